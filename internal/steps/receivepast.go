package steps

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/reprise-run/reprise/history"
)

// transferTimeout is how long a request waits for its next piece, and a piece for its request. It frees the host of
// calls that the network has repeated.
const transferTimeout = 2 * time.Minute

var (
	errLacks      = errors.New("the host does not have the execution")
	errIncomplete = fmt.Errorf("the rest of the history has not arrived within %v", transferTimeout)
	errUnasked    = errors.New("no turn waits for this piece of a history")
)

// transfers brings pieces to their requests. Either may arrive first. It is safe for concurrent use.
type transfers struct {
	mu   sync.Mutex // guards byID and the calls of each
	byID map[uint64]*transfer
}

type transfer struct {
	pieces chan *piece // without a buffer, so a host has at most two pieces of a history
	calls  int
}

// join returns the transfer with an ID. It lasts until all have left it.
func (ts *transfers) join(id uint64) (_ *transfer, leave func()) {
	ts.mu.Lock()
	defer ts.mu.Unlock()
	t := ts.byID[id]
	if t == nil {
		t = &transfer{pieces: make(chan *piece)}
		ts.byID[id] = t
	}
	t.calls++
	return t, func() {
		ts.mu.Lock()
		defer ts.mu.Unlock()
		if t.calls--; t.calls == 0 {
			delete(ts.byID, id)
		}
	}
}

// deliver returns when the request has taken a piece. That takes as long as the code needs for the one before.
func (ts *transfers) deliver(ctx context.Context, p *piece) (struct{}, error) {
	t, leave := ts.join(p.Transfer)
	defer leave()
	for {
		select {
		case t.pieces <- p:
			return struct{}{}, nil
		case <-ctx.Done():
			return struct{}{}, ctx.Err()
		case <-time.After(transferTimeout):
		}
		ts.mu.Lock()
		alone := t.calls == 1
		ts.mu.Unlock()
		if alone {
			return struct{}{}, errUnasked
		}
	}
}

// receiver gives the executor the past of an execution. One goroutine uses it at a time.
type receiver struct {
	ctx    context.Context // of the request; the replay for a query has one that does not end
	inline *piece
	pieces <-chan *piece

	received int
	complete bool
	head     []byte // of the next page
	kept     []history.KeptDecision
}

// pages is [contract.EpisodeRequest].Pages.
func (r *receiver) pages(_ context.Context, fn func([]history.Event) error) error {
	for !r.complete {
		p, err := r.next()
		if err != nil {
			return err
		}
		r.received, r.complete, r.kept = r.received+1, p.Last, append(r.kept, p.Kept...)
		omitted, index := p.Omitted, int32(0)
		for _, page := range p.Pages {
			if r.head != nil {
				page, r.head = append(r.head, page...), nil
			}
			events, err := history.DecodeEvents(page)
			if err != nil {
				return fmt.Errorf("decode history: %w", err)
			}
			for i := range events {
				if len(omitted) >= 2 && omitted[0] == index {
					events[i].Omitted, omitted = omitted[1], omitted[2:]
				}
				index++
			}
			if err := fn(events); err != nil {
				return err
			}
		}
		r.head = append(r.head, p.Head...)
	}
	return nil
}

func (r *receiver) next() (*piece, error) {
	switch {
	case r.inline != nil && r.inline.Last:
		return r.inline, nil
	case r.pieces == nil:
		return nil, errLacks
	}
	for {
		select {
		case p := <-r.pieces:
			if p.Number == r.received { // or the network has repeated it
				return p, nil
			}
		case <-r.ctx.Done():
			return nil, r.ctx.Err()
		case <-time.After(transferTimeout):
			return nil, errIncomplete
		}
	}
}

// whole is [contract.EpisodeRequest].History.
func (r *receiver) whole(ctx context.Context) (all []history.Event, err error) {
	err = r.pages(ctx, func(page []history.Event) error {
		all = append(all, page...)
		return nil
	})
	return all, err
}

// keptDecisions is [contract.EpisodeRequest].Kept. Executors call it after the replay.
func (r *receiver) keptDecisions(ctx context.Context) ([]history.KeptDecision, error) {
	_, err := r.whole(ctx)
	return r.kept, err
}
