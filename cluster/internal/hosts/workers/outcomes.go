package workers

import (
	"github.com/reprise-run/reprise/api/durabletask"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/tasktags"
	"github.com/reprise-run/reprise/internal/wire"
)

// An SDK hands its code only the type, the message and the stack of a failure. Programs decide by the first two, so
// the first line of the stack says what is known of the outcome.
const (
	unknownLine  = "reprise.outcome=unknown"
	notBegunLine = "reprise.outcome=not-begun"
	canceledLine = "reprise.outcome=canceled"
)

// showOutcome notes the failure of a call, and adds the line to its wire form. An earlier try of the action counts, too.
func (x *execution) showOutcome(decision int32, isChild bool, f *history.Failure, m *durabletask.TaskFailureDetails) {
	action, line := x.sdk.ActionID(decision), notBegunLine
	if f == nil {
		return
	}
	if x.steps != nil && x.steps.WasAsked(decision) { // the retry policy of an SDK would start the step again
		m.IsNonRetriable = true
	}
	switch {
	case !x.unknown[action] && isChild && tasktags.IsCleanCancel(f):
		line = canceledLine
	case x.unknown[action] || tasktags.IsUnknown(f):
		if x.unknown == nil {
			x.unknown = make(map[int32]bool)
		}
		x.unknown[action], line = true, unknownLine
	case !f.NotBegun():
		return
	}
	if stack := m.GetStackTrace().GetValue(); stack != "" {
		line += "\n" + stack
	}
	m.StackTrace = wire.FromText(line)
}

// passUnknownOn marks the failure of a child that has a step with an unknown outcome. SDKs drop the mark when the code
// passes an error on, so the server cannot tell which error has ended the child.
func (x *execution) passUnknownOn(episode history.Episode) {
	end := episode.Completion()
	if end == nil || end.Failure == nil || !x.isChild {
		return
	}
	cutOff := end.Status == history.Canceled && x.activities+len(x.children) > 0
	if cutOff || len(x.unknown)+len(episode.ToCheck) > 0 {
		end.Failure.MayHaveActed = true
	}
}
