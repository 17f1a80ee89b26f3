package partition

import (
	"slices"
	"time"

	"github.com/reprise-run/reprise/history"
)

// MayLetFail reports whether the instance is parked instead of failing.
func (r *Record) MayLetFail() bool {
	return r.Parked.Cause == Panicked || r.Parked.Cause == Nondeterministic && r.Worker != nil
}

// LetFail lets such an instance have turns again, in which its failure takes its course. For an entity,
// that holds for its next operation.
func LetFail(s Store, a Address, r *Record, now time.Time) error {
	unpark(s, a, r)
	r.LetFail, r.Updated = true, now
	setReady(s, a, r)
	return writeRecord(s, a, r)
}

// endsFailure reports whether that failure is over with an episode, so that the next one parks again. The panic of an
// update handler fails only its update.
func endsFailure(episode history.Episode) bool {
	return episode.Completion() != nil || slices.ContainsFunc(episode.Decided, func(e history.Event) bool {
		reply, ok := e.Body.(*history.UpdateCompleted)
		return ok && reply.Failure != nil && reply.Failure.Type == history.FailurePanic
	})
}
