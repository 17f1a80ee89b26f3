package engine

import (
	"strings"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/patches"
)

// tooLarge is the panic of code whose turn exceeds a limit.
type tooLarge struct{ reason string }

// Error implements error.
func (t *tooLarge) Error() string { return t.reason }

func (t *tooLarge) failure() *history.Failure {
	return &history.Failure{Type: history.FailureTooLarge, NonRetriable: true, Message: t.reason}
}

// RefuseStart makes the code panic with the reason when it starts or sends something in the next
// episode. So it can still undo what it has done before.
func (x *Execution) RefuseStart(reason string) { x.refusal = reason }

// checkRoom panics if a start was refused, and records that.
func (h *Handle) checkRoom(decision history.Body) {
	reason := h.x.refusalOf(decision)
	if reason == "" {
		return
	}
	h.x.refusal, h.x.refused = "", true
	h.decide(&history.PatchApplied{Patch: patches.RefusedStart + reason})
	h.x.panicForLimit(&tooLarge{reason})
}

// IsRefusing reports whether the panic of a refused start runs the deferred functions of the caller.
func (h *Handle) IsRefusing() bool {
	return h.MayDecide() && h.x.current.panic.forLimit && isPanicking()
}

// refusalOf returns why the code must not make the decision; "" if it may.
func (x *Execution) refusalOf(decision history.Body) string {
	switch b := decision.(type) {
	case *history.TimerCreated:
		if b.Step != nil { // it is a part of a cancellation
			return ""
		}
	case *history.TaskScheduled, *history.SubOrchestrationInstanceCreated, *history.EventSent,
		*history.EntityOperationSignaled, *history.EntityOperationCalled, *history.EntityLockRequested:
	default:
		return ""
	}
	if x.replay.active {
		if x.replay.cursor < len(x.replay.recorded) {
			if p, ok := x.replay.recorded[x.replay.cursor].Body.(*history.PatchApplied); ok && strings.HasPrefix(p.Patch, patches.RefusedStart) {
				return strings.TrimPrefix(p.Patch, patches.RefusedStart)
			}
		}
		return ""
	}
	if x.refusal == "" || callSite() == "" { // the timer for the deadline of the orchestration is ours
		return ""
	}
	return x.refusal
}
