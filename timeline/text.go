package timeline

import (
	"strconv"
	"strings"
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/patches"
)

// textOf says what an event means.
func textOf(body history.Body, about topic) string {
	if did := stepText(body, about.earlier); did != "" {
		return about.label() + " (task " + strconv.Itoa(int(about.task)) + ") " + did
	}
	switch b := body.(type) {
	case *history.ExecutionStarted:
		return b.Name + " started" + optional(" in version ", b.Version) + queueText(b.Queue)
	case *history.ExecutionCompleted:
		if b.Status == history.ContinuedAsNew {
			return "continued as new" + optional(" in version ", b.NextVersion)
		}
		return "orchestration ended: " + strings.ToLower(b.Status.String())
	case *history.ExecutionTerminated:
		return "termination requested"
	case *history.ExecutionCancelRequested:
		return "cancellation requested" + optional(": ", b.Reason)
	case *history.ExecutionSuspended:
		return "suspended" + optional(": ", b.Reason)
	case *history.ExecutionResumed:
		return "resumed" + optional(": ", b.Reason)
	case *history.ExecutionRewound:
		if b.Fork != "" {
			return "forked as " + string(b.Fork) + optional(": ", b.Reason)
		}
		return "rewound" + optional(": ", b.Reason) + optional("; it had failed with: ", b.Failure)
	case *history.EventRaised:
		return "event " + b.Name + " arrived"
	case *history.EventSent:
		return "event " + b.Name + " sent to " + string(b.Instance)
	case *history.UpdateRequested:
		return "update " + b.Name + " requested"
	case *history.UpdateCompleted:
		return "update " + b.Name + " " + ending(b)
	case *history.PatchApplied:
		if activity, ok := history.BeginsLocal(b); ok && activity == "" {
			return "outcome of the local activity saved"
		} else if ok {
			return "local activity " + activity + " begins"
		}
		if event, ok := history.IsLook(b); ok {
			return "looks for event " + event
		}
		if _, reason, ok := history.SkipsEvent(b); ok {
			return "event skipped: " + reason
		}
		if why, ok := strings.CutPrefix(b.Patch, patches.RefusedResult); ok {
			return "result refused: " + why
		}
		if strings.HasPrefix(b.Patch, patches.DroppedFields) {
			return "extra fields dropped"
		}
		if history.EditionOf(b) > 0 {
			return "rules of the run recorded"
		}
		if history.IsTurnFull(b) {
			return "turn is full, and continues in the next one"
		}
		return "patch " + b.Patch + " applied"
	case *history.PlaceReleased:
		return "place in the queue given up"
	}
	return body.Kind().String()
}

// stepText says what an event does to a numbered step. It is empty for other events.
func stepText(body history.Body, earlier int32) string {
	switch b := body.(type) {
	case *history.TaskScheduled:
		return "scheduled" + attemptText(" for", earlier+1)
	case *history.TaskCompleted, *history.TaskFailed:
		all := history.AttemptsIn(b)
		if len(all) == 0 || !all[len(all)-1].End.IsZero() {
			return ending(b)
		}
		return ending(b) + attemptText(" in", earlier+all[len(all)-1].Number)
	case *history.LocalTaskRun:
		return ending(b) + " locally" + attemptText(" in", b.Attempt)
	case *history.SubOrchestrationInstanceCompleted, *history.SubOrchestrationInstanceFailed,
		*history.EntityOperationCompleted, *history.EntityOperationFailed:
		return ending(b)
	case *history.TaskCancelRequested:
		return "asked to end within " + b.Grace.String() + optional(": ", b.Reason)
	case *history.TaskCanceled:
		return "canceled" + optional(": ", b.Reason)
	case *history.TimerCanceled, *history.EntityOperationCanceled:
		return "canceled"
	case *history.TimerCreated:
		if b.FireAt.Equal(history.LastTime) {
			return "set to wait until it is canceled"
		}
		return "set for " + b.FireAt.UTC().Format(time.DateTime) + " UTC"
	case *history.TimerFired:
		if b.NotBegun {
			return "ended: the step never began"
		}
		return "fired"
	case *history.SubOrchestrationInstanceCreated:
		if b.Detached {
			return "started" + queueText(b.Queue) + ", detached"
		}
		return "started" + queueText(b.Queue)
	case *history.SubOrchestrationInstanceCanceled:
		if b.Request {
			return "asked to end" + optional(": ", b.Reason)
		}
		return "canceled" + optional(": ", b.Reason)
	case *history.EntityOperationSignaled:
		return "signaled"
	case *history.EntityOperationCalled:
		return "called"
	case *history.EntityLockRequested, *history.PlaceRequested:
		return "requested"
	case *history.EntityLockGranted, *history.PlaceGranted:
		return "granted"
	case *history.EntityUnlockSent:
		return "released"
	}
	return ""
}

func (s subject) label() string {
	switch s.kind {
	case "":
		return "step" // it has ended before
	case Child:
		return "child " + s.name
	case Entity:
		return "operation " + s.name
	case Lock:
		return "lock on " + s.name
	}
	return s.name
}

func ending(outcome history.Body) string {
	if history.FailureIn(outcome) != nil {
		return "failed"
	}
	return "completed"
}

func attemptText(preposition string, number int32) string {
	if number <= 1 {
		return ""
	}
	return preposition + " attempt " + strconv.Itoa(int(number))
}

func queueText(e *history.QueueEntry) string {
	if e == nil {
		return ""
	}
	text := " in queue " + e.Queue + optional(" for ", e.Key)
	if e.Priority != 0 {
		text += " with priority " + strconv.Itoa(e.Priority)
	}
	return text
}

func optional(before, text string) string {
	if text == "" {
		return ""
	}
	return before + text
}
