package family

import (
	"context"
	"sync"

	"github.com/reprise-run/reprise/history"
)

// childSearches runs one search for children at a time in each task hub. All callers who arrive meanwhile share
// the next one, so a job does not read the task hub for each of its instances. No caller gets the result of a
// search that began before its call. It is safe for concurrent use, and its zero value is ready.
type childSearches struct {
	mu     sync.Mutex // protects latest, and begun and wanted of each search
	latest map[history.TaskHub]*sharedSearch
}

// childSearch returns at least the wanted children, by their parents.
type childSearch func(context.Context, history.TaskHub, wantedChildren) (map[history.InstanceID][]child, error)

// wantedChildren has for each parent the period in which its children were created.
type wantedChildren map[history.InstanceID]history.Period

// sharedSearch is run by the first of its callers.
type sharedSearch struct {
	before <-chan struct{} // done of the search before; nil: none
	wanted wantedChildren
	begun  bool

	done      chan struct{} // closed when the fields below are set
	found     map[history.InstanceID][]child
	err       error
	abandoned bool // the first caller has given up, which is no error for the others
}

// do returns the result of a search, which the caller must not change.
func (s *childSearches) do(ctx context.Context, hub history.TaskHub, wanted wantedChildren, search childSearch) (map[history.InstanceID][]child, error) {
	for ctx.Err() == nil {
		shared, first := s.join(hub, wanted)
		if first {
			s.run(ctx, hub, shared, search)
		}
		select {
		case <-shared.done:
			if !shared.abandoned {
				return shared.found, shared.err
			}
		case <-ctx.Done():
		}
	}
	return nil, ctx.Err()
}

// join adds children to the next search.
func (s *childSearches) join(hub history.TaskHub, wanted wantedChildren) (next *sharedSearch, first bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	latest := s.latest[hub]
	next, first = latest, latest == nil || latest.begun
	if first {
		next = &sharedSearch{wanted: make(wantedChildren), done: make(chan struct{})}
		if latest != nil {
			next.before = latest.done
		}
		if s.latest == nil {
			s.latest = make(map[history.TaskHub]*sharedSearch)
		}
		s.latest[hub] = next
	}
	for parent, created := range wanted {
		next.wanted.add(parent, created)
	}
	return next, first
}

func (s *childSearches) run(ctx context.Context, hub history.TaskHub, shared *sharedSearch, search childSearch) {
	defer close(shared.done)
	if shared.before != nil {
		select {
		case <-shared.before:
		case <-ctx.Done():
		}
	}
	s.mu.Lock()
	shared.begun = true
	s.mu.Unlock()

	if ctx.Err() == nil {
		shared.found, shared.err = search(ctx, hub, shared.wanted)
	}
	shared.abandoned = ctx.Err() != nil

	s.mu.Lock()
	defer s.mu.Unlock()
	if s.latest[hub] == shared {
		delete(s.latest, hub)
	}
}

// add widens the period of a parent, so that it contains another one.
func (w wantedChildren) add(parent history.InstanceID, created history.Period) {
	if old, ok := w[parent]; ok {
		if old.From.Before(created.From) {
			created.From = old.From
		}
		if old.To.IsZero() || !created.To.IsZero() && old.To.After(created.To) {
			created.To = old.To
		}
	}
	w[parent] = created
}
