package remotecode

import (
	"context"
	"errors"
	"slices"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/internal/patches"
	"github.com/reprise-run/reprise/internal/reason"
	"github.com/reprise-run/reprise/partition/leader"
)

// The format level says nothing about Go workers. One that cannot decode a history answers with an error that looks
// transient, and would be asked again for ever. So the leader's node does not send it such a history.

// oldWorkerLevels has the format level of each earlier release of Go workers.
var oldWorkerLevels = map[string]int{"0.4": 5, "0.5": 6}

// These park one instance. The worker still gets the others.
var (
	errOldWorker   = needsNewerWorker("history")
	errCannotGuard = needsNewerWorker("guarded rewind")
)

func needsNewerWorker(what string) error {
	why := reason.OldWorker.With(what)
	return why.Mark(contract.Because(leader.ErrNoLocal, why.Text()))
}

// CanGuard reports whether a Go worker lets the leader hold its local activities back after a guarded rewind.
func CanGuard(w history.Worker) bool { return knowsEditions(&w) }

// knowsEditions reports whether a Go worker knows the forms of [history.EditionLevel].
func knowsEditions(w *history.Worker) bool {
	level, old := oldWorkerLevels[w.Go.Release]
	return !old || level >= history.EditionLevel
}

// cannotRead reports whether the worker could not decode or replay one of the events.
func cannotRead(w *history.Worker, events []history.Event) bool {
	known, old := oldWorkerLevels[w.Go.Release]
	return old && slices.ContainsFunc(events, func(e history.Event) bool {
		return needsEditions(e) || known < history.EffectsLevel && needsEffects(e)
	})
}

// readableBy returns a request whose history fails with [errOldWorker] where the worker could not decode it.
func readableBy(w *history.Worker, req *leader.EpisodeRequest) *leader.EpisodeRequest {
	if _, old := oldWorkerLevels[w.Go.Release]; !old {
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

// needsEditions reports whether an event has a form of [history.EditionLevel].
func needsEditions(e history.Event) bool {
	switch b := e.Body.(type) {
	case *history.PatchApplied:
		return patches.Table[patches.NameOf(b.Patch)].Level >= history.EditionLevel
	case *history.TaskCancelRequested:
		return true
	}
	return false
}

// needsEffects reports whether an event has a field of [history.EffectsLevel].
func needsEffects(e history.Event) bool {
	switch b := e.Body.(type) {
	case *history.TimerCreated:
		return b.Step != nil
	case *history.EventSent:
		return len(b.Tags) > 0
	case *history.EventRaised:
		return len(b.Tags) > 0
	case *history.UpdateRequested:
		return len(b.Tags) > 0
	}
	return false
}

// asksNewer unwraps [errOldWorker]. As an error of reading, it would end the search for a host.
func asksNewer(err error) error {
	if errors.Is(err, errOldWorker) {
		return errOldWorker
	}
	return err
}
