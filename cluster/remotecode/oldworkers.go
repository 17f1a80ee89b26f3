package remotecode

import (
	"context"
	"errors"
	"slices"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/partition/leader"
)

// The format level says nothing about Go workers. One that cannot decode a history answers with an error that looks
// transient, and would be asked again for ever. So the leader's node does not send it such a history.

// releaseWithoutGraces is the only release of Go workers that lacks [history.AwaitedStep].
const releaseWithoutGraces = "0.4"

// errOldWorker parks one instance. The worker still gets the others.
var errOldWorker = contract.Because(leader.ErrNoLocal, "its history needs a Go worker that was built with Reprise 0.5 or later")

// readableBy returns a request whose history fails with [errOldWorker] where the worker could not decode it.
func readableBy(w *history.Worker, req *leader.EpisodeRequest) *leader.EpisodeRequest {
	if w.Go.Release != releaseWithoutGraces {
		return req
	}
	checked := *req
	checked.Pages = func(ctx context.Context, fn func([]history.Event) error) error {
		return req.Pages(ctx, func(page []history.Event) error {
			if slices.ContainsFunc(page, isGrace) {
				return errOldWorker
			}
			return fn(page)
		})
	}
	return &checked
}

func isGrace(e history.Event) bool {
	timer, ok := e.Body.(*history.TimerCreated)
	return ok && timer.Step != nil
}

// asksNewer unwraps [errOldWorker]. As an error of reading, it would end the search for a host.
func asksNewer(err error) error {
	if errors.Is(err, errOldWorker) {
		return errOldWorker
	}
	return err
}
