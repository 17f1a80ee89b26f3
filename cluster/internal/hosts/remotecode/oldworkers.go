package remotecode

import (
	"context"
	"errors"
	"slices"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/internal/reason"
	"github.com/reprise-run/reprise/internal/workerwire"
)

// A Go worker of an earlier release would misread a history with a form that it does not know. So the leader's node
// does not send it such a history.

// errOldWorker parks one instance. The worker still gets the others.
var errOldWorker = func() error {
	why := reason.OldWorker.With("history")
	return why.Mark(contract.Because(contract.ErrNoLocal, why.Text()))
}()

// cannotRead reports whether the worker could not replay one of the events.
func cannotRead(w *history.Worker, events []history.Event) bool {
	return slices.ContainsFunc(events, func(e history.Event) bool { return !workerwire.CanRead(w.Go.Release, e) })
}

// readableBy returns a request whose history fails with [errOldWorker] where the worker could not replay it.
func readableBy(w *history.Worker, req *contract.EpisodeRequest) *contract.EpisodeRequest {
	if workerwire.CanReadAll(w.Go.Release) {
		return req
	}
	checked := *req
	checked.Pages = func(ctx context.Context, fn func([]history.Event) error) error {
		return req.Pages(ctx, func(page []history.Event) error {
			if cannotRead(w, page) {
				return errOldWorker
			}
			return fn(page)
		})
	}
	return &checked
}

// asksNewer unwraps [errOldWorker]. As an error of reading, it would end the search for a host.
func asksNewer(err error) error {
	if errors.Is(err, errOldWorker) {
		return errOldWorker
	}
	return err
}
