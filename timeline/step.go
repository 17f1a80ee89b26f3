package timeline

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/reprise-run/reprise/history"
)

// Lengths to which texts are shortened.
const (
	shortBytes = 200
	longBytes  = 2048
)

// subject says what a step is.
type subject struct {
	kind, name string
	target     history.InstanceID
}

// begunBy returns the step that an event begins, and whether another event ends it. The kind is empty if
// there is no such step.
func begunBy(body history.Body) (s subject, lasts bool) {
	switch b := body.(type) {
	case *history.TaskScheduled:
		return subject{Activity, b.Name, ""}, true
	case *history.LocalTaskRun:
		return subject{Activity, b.Name, ""}, false
	case *history.TimerCreated:
		if b.Step != nil {
			return subject{Timer, "grace of " + b.Step.Name, ""}, true
		}
		return subject{Timer, "timer", ""}, true
	case *history.SubOrchestrationInstanceCreated:
		return subject{Child, b.Name, b.Instance}, !b.Detached
	case *history.EventRaised:
		return subject{Event, b.Name, ""}, false
	case *history.UpdateRequested:
		return subject{Update, b.Name, ""}, false
	case *history.EventSent:
		return subject{Event, b.Name, b.Instance}, false
	case *history.EntityOperationSignaled:
		return subject{Entity, b.Operation, b.Target}, false
	case *history.EntityOperationCalled:
		return subject{Entity, b.Operation, b.Target}, true
	case *history.EntityLockRequested:
		return lockOf(b.LockSet), true
	case *history.PlaceRequested:
		return subject{Place, "place in the queue", ""}, true
	}
	return subject{}, false
}

// nameTimer adds the name that the code has given to a timer, if any.
func (s *subject) nameTimer(e history.Event) {
	if timer, ok := e.Body.(*history.TimerCreated); ok && timer.Step == nil {
		s.name += optional(" ", e.TimerName())
	}
}

func lockOf(entities []history.InstanceID) subject {
	switch len(entities) {
	case 0:
		return subject{kind: Lock}
	case 1:
		return subject{Lock, string(entities[0]), entities[0]}
	case 2:
		return subject{Lock, fmt.Sprintf("%s and %s", entities[0], entities[1]), entities[0]}
	}
	return subject{Lock, fmt.Sprintf("%s and %d others", entities[0], len(entities)-1), entities[0]}
}

// canceledBy returns the step for which the code stops waiting with an event.
func canceledBy(body history.Body) (task int32, ok bool) {
	switch b := body.(type) {
	case *history.TaskCancelRequested:
		return b.TaskID, false
	case *history.TaskCanceled:
		return b.TaskID, true
	case *history.TimerCanceled:
		return b.TimerID, true
	case *history.SubOrchestrationInstanceCanceled:
		return b.TaskID, !b.Request
	case *history.EntityOperationCanceled:
		return b.TaskID, true
	case *history.EntityUnlockSent:
		return b.TaskID, true
	}
	return history.NoID, false
}

// rewind adapts a step that is open at a rewind: a fork starts its children anew, with other IDs.
func (s *subject) rewind(task int32, b *history.ExecutionRewound) {
	if s.kind == Child && b.Fork != "" {
		s.target = history.ChildInstance(b.Execution, task)
	}
}

// failureText returns the failure in an event. It is empty only if there is none.
func failureText(body history.Body, limit int) string {
	f := history.FailureIn(body)
	if f == nil {
		return ""
	}
	return shorten(cmp.Or(f.Text(), f.Type, "no message"), limit) + f.WaitNote()
}

// shorten returns the beginning of a text, as valid UTF-8.
func shorten[T ~string | ~[]byte](text T, limit int) string {
	if history.Payload(text[:min(len(text), len(history.EncryptedPrefix))]).Encrypted() {
		return history.EncryptedText
	}
	return strings.ToValidUTF8(history.Shorten(string(text[:min(len(text), limit+1)]), limit), "?")
}
