package remotecode

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster/internal/hosts/rollout"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/internal/peer"
	"github.com/reprise-run/reprise/internal/reason"
)

// releases are those that may run a step. Nil: all may.
type releases []uint64

// haveWorker is also true for nil, which stands for a node.
func (only releases) haveWorker(w *history.Worker) bool {
	return only == nil || w == nil || slices.Contains(only, rollout.ReleaseID(codeOf(w)))
}

func (e *Executor) mayRunOn(node peer.NodeID, only releases) bool {
	return only == nil || slices.Contains(only, e.Cluster.ReleaseOf(nil, node))
}

func (e *Executor) nodesAmong(nodes []peer.NodeID, only releases) []peer.NodeID {
	if only == nil {
		return nodes
	}
	return slices.DeleteFunc(slices.Clone(nodes), func(node peer.NodeID) bool { return !e.mayRunOn(node, only) })
}

func runOf(req *contract.EpisodeRequest) rollout.Run {
	work := history.Work{Hub: req.Key.Hub, Kind: history.OrchestratorWork, Name: req.Name, Version: req.Version}
	return rollout.Run{Work: work, Instance: req.Key.Instance, Begun: req.Episodes > 0 || req.Origin.Rewound, Origin: req.Origin,
		NeedsSetup: req.NeedsSetup, OnlyCheck: req.OnlyCheck}
}

// inputOfChild returns where the start of a child will be, once a host has got it: as news, or for a replay. It returns
// nil for other runs.
func inputOfChild(req *contract.EpisodeRequest) *atomic.Pointer[history.ExecutionStarted] {
	if req.Origin.Caller == 0 {
		return nil
	}
	start, whole, pages := new(atomic.Pointer[history.ExecutionStarted]), req.History, req.Pages
	look := func(events []history.Event) {
		for i := 0; i < len(events) && start.Load() == nil; i++ {
			if b, ok := events[i].Body.(*history.ExecutionStarted); ok {
				start.Store(b)
			}
		}
	}
	look(req.Arrived)
	req.History = func(ctx context.Context) ([]history.Event, error) {
		events, err := whole(ctx)
		look(events)
		return events, err
	}
	if pages != nil {
		req.Pages = func(ctx context.Context, fn func([]history.Event) error) error {
			return pages(ctx, func(page []history.Event) error {
				look(page)
				return fn(page)
			})
		}
	}
	return start
}

// inOrder offers a step to the releases of a route. If none runs it, the error is the one that says most.
func inOrder[A any](r *rollout.Route, run func(releases) (A, error)) (answer A, err error) {
	switch {
	case r == nil:
		return run(nil)
	case r.Wait != nil:
		return answer, r.Wait
	}
	answer, err = run(append(releases{}, r.First...))
	then := func(only releases) {
		before := err
		if answer, err = run(only); err != nil && !isFinal(err) {
			err = weightier(before, err, true)
		}
	}
	if len(r.Second) > 0 && (asksOthers(err) || doesNotFit(err) || errors.Is(err, api.ErrOverloaded)) {
		then(r.Second)
	}
	if len(r.Last) > 0 && doesNotFit(err) {
		then(r.Last)
	} else if len(r.Rescue) > 0 && (unfit(err) || reason.Of(err).Code.IsOfType()) {
		then(r.Rescue)
	}
	return answer, err
}

// doesNotFit reports whether the code that was asked is not meant for a step. Code that panics is.
func doesNotFit(err error) bool {
	_, entity := errors.AsType[*history.UnfitError](err)
	return entity || unfit(err) || errors.Is(err, contract.ErrNoHandler) || err != nil && weightOf(err) == 0
}

// splitError has the leader repeat an episode with so many messages.
type splitError int

func (splitError) Error() string      { return "the episode has an update that another release may handle" }
func (e splitError) MaxMessages() int { return int(e) }

// isolateNewUpdate returns a [splitError] if an episode has other messages beside an update that its code has not
// handled so far, and there are several releases. Once a local activity has run, the episode could not move to another one.
// A first episode stays whole: it must see the update that came with the start, or it may end without it.
func (hs *hosts) isolateNewUpdate(s *search, req *contract.EpisodeRequest) error {
	i := slices.IndexFunc(req.Arrived, func(e history.Event) bool {
		u, ok := e.Body.(*history.UpdateRequested)
		return ok && !slices.Contains(req.Updates, u.Name)
	})
	if i < 0 || len(req.Arrived) <= 2 || req.Episodes == 0 {
		return nil
	}
	hs.mu.Lock()
	defer hs.mu.Unlock()
	all := slices.DeleteFunc(slices.Clone(hs.workersFor(s.work)), s.excludes)
	if !slices.ContainsFunc(all, func(h *host) bool { return codeOf(h.worker) != codeOf(all[0].worker) }) {
		return nil
	}
	return splitError(max(i-1, 1))
}

// askOtherRelease returns an error if a worker has no handler for an update, and another release may have one:
// [contract.ErrNoHandler] if nothing else has happened in the episode, or else a [splitError]. That is left for an update that
// only the release of the last episode handles. An episode that has run a local activity stands, or that would run twice.
func (hs *hosts) askOtherRelease(v *visit, episode *history.Episode, arrived []history.Event) error {
	i := slices.IndexFunc(episode.Unrecorded, func(u history.UnrecordedUpdate) bool {
		return u.Failure != nil && u.Failure.Type == history.FailureNoHandler
	})
	if i < 0 || v.worker == nil {
		return nil
	}
	hs.mu.Lock()
	defer hs.mu.Unlock()
	isOther := func(h *host) bool { return codeOf(h.worker) != codeOf(v.worker) && !v.search.excludes(h) }
	switch before := episode.Unrecorded[i].Index; {
	case !slices.ContainsFunc(hs.workersFor(v.search.work), isOther):
	case episode.Empty(arrived) && len(arrived) == 2:
		return contract.ErrNoHandler
	case len(arrived) > 2 && before < len(arrived)-1 &&
		!slices.ContainsFunc(episode.Decided, func(e history.Event) bool { return e.Body.Kind() == history.KindLocalTaskRun }):
		return splitError(max(before, 1))
	}
	return nil
}
