package decision

import (
	"cmp"
	"errors"
	"fmt"

	"github.com/reprise-run/reprise/history"
)

// failureInvalid is the type of the failure for an invalid ID, name, version or tag.
const failureInvalid = "invalid-value"

// Invalid returns the failure for a value that a worker has sent. A retry would send the same value.
func Invalid(err error) *history.Failure {
	const maxBytes = 512 // one entry may have a failure for each of its decisions
	return &history.Failure{Type: failureInvalid, NonRetriable: true, Message: history.Shorten(err.Error(), maxBytes)}
}

// Refusal returns why the decision of a worker cannot be carried out; nil if it can. It depends on nothing but
// the decision, so a rewind comes to the same result.
func Refusal(body history.Body) *history.Failure { return refusal(history.Event{Body: body}) }

// refusal also counts an input that was not read.
func refusal(e history.Event) *history.Failure {
	var what string
	err := Check(e.Body)
	switch b := e.Body.(type) {
	case *history.TaskScheduled:
		if b.Options != nil && b.Options.Refused != nil {
			return new(*b.Options.Refused)
		}
		if what = "call an activity"; b.Name == "" {
			err = errors.New("the activity has no name")
		}
		err = cmp.Or(err, history.ValidateName(b.Version), history.ValidateTags(b.Tags))
	case *history.SubOrchestrationInstanceCreated:
		what = "start an orchestration"
	case *history.EntityOperationCalled:
		what = "call an entity"
	case *history.EntityOperationSignaled:
		what = "signal an entity"
	case *history.EntityLockRequested:
		what = "lock entities"
	case *history.EventSent:
		what = "send an event"
	default:
		return nil
	}
	switch {
	case err != nil:
		return Invalid(fmt.Errorf("%s: %w", what, err))
	case history.PayloadBytes([]history.Event{e}) > history.OldPayloadBytes:
		return &history.Failure{
			Type: history.FailureTooLarge, NonRetriable: true,
			Message: fmt.Sprintf("%s: the input has more than %d bytes; pass a reference to the data", what, history.OldPayloadBytes),
		}
	}
	return nil
}

// RefusedCall returns the outcome of a worker's call that has a [Refusal]. It returns nil for other calls, and for
// decisions that cannot fail.
func RefusedCall(e history.Event) history.Body {
	switch b := e.Body.(type) {
	case *history.TaskScheduled:
		if f := refusal(e); f != nil {
			return &history.TaskFailed{TaskID: e.ID, Failure: f}
		}
	case *history.SubOrchestrationInstanceCreated:
		if f := refusal(e); f != nil && !b.Detached {
			return &history.SubOrchestrationInstanceFailed{TaskID: e.ID, Failure: f}
		}
	case *history.EntityOperationCalled:
		if f := refusal(e); f != nil {
			return &history.EntityOperationFailed{TaskID: e.ID, Failure: f}
		}
	}
	return nil
}
