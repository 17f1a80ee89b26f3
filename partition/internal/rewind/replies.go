package rewind

import (
	"slices"

	"github.com/reprise-run/reprise/history"
)

// A reply that a caller has got is an effect, so a guarded run must claim it: with the same result, or a failure again.
// But it is no fallback, and it may depend on any step before it. So it overtakes no step, and holds back only the steps
// that had followed it, and new ones.

// Reply is one that the history loses.
type Reply struct {
	*Mark
	Decided *history.UpdateCompleted
}

// markReplies finds those that the code must claim. A refused update is not delivered again, a caller who has heard of
// the end of the run knows nothing, and the callers of an original do not hear its fork.
func (w *Plan) markReplies() {
	copied := make(map[string]bool)
	for _, e := range slices.Concat(w.Past.Rows[:w.Past.forkedIn]...) {
		if u, ok := e.Body.(*history.UpdateRequested); ok {
			copied[u.Request] = true
		}
	}
	for _, e := range slices.Concat(w.Past.Rows[w.Cut:]...) {
		u, ok := e.Body.(*history.UpdateCompleted)
		if !ok || e.ID == history.NoID || w.Past.Decisions[e.ID].refuses || IsUnanswered(u) || copied[u.Request] {
			continue
		}
		line := &history.PlannedStep{Number: e.ID, Kind: history.StepReply, Name: u.Name, Before: history.WasCompleted}
		if u.Failure != nil {
			line.Before, line.Failure = history.WasFailed, ShownFailure(u.Failure)
		}
		w.Replies = append(w.Replies, Reply{&Mark{Step: line, InForce: true, rewind: w.identity()}, u})
	}
}

// IsUnanswered reports whether a reply only says that the code has given none.
func IsUnanswered(u *history.UpdateCompleted) bool {
	return u.Failure != nil && u.Failure.Type == history.FailureEnded
}

func (m *Mark) isReply() bool { return m.Step.Kind == history.StepReply }
