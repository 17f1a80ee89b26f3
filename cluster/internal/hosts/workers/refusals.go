package workers

import (
	"errors"
	"fmt"
	"strings"
	"unicode/utf8"

	"github.com/reprise-run/reprise/api/durabletask"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/decision"
	"github.com/reprise-run/reprise/schedule"
)

// IDs and values come from users' data, so another worker would send the same invalid one. Such an answer is
// accepted, and something fails:
//   - A call fails, and the code can catch that; package partition does it.
//   - For other actions the protocol has no way to tell the code. So the orchestration, or the operation of the
//     entity, fails as if the action had thrown an error.

// refusal returns why a decision cannot be carried out; nil if it can.
func refusal(body history.Body) *history.Failure {
	if err := refuseSchedules(body); err != nil {
		return decision.Invalid(err)
	}
	return decision.Refusal(body)
}

// endsOrchestration returns the failure with which a decision ends its orchestration; nil if it does not.
// ends says that the same answer ends the execution, so that the code would not see a call fail.
func endsOrchestration(e history.Event, ends bool) *history.Failure {
	f := refusal(e.Body)
	switch {
	case f == nil || decision.RefusedCall(e) == nil:
		return f
	case ends && e.Body.Kind() != history.KindTaskScheduled: // not even a valid activity would run
		return f
	}
	return nil
}

// failInstead ends an episode with a failure. end is how the worker wanted to end it, and may be nil.
func (p *position) failInstead(episode *history.Episode, f *history.Failure, end *durabletask.OrchestratorAction) {
	if own := end.GetCompleteOrchestration().GetFailureDetails(); own != nil {
		f.Inner = []*history.Failure{failureOf(own)}
	}
	episode.Decided = append(episode.Decided, history.Event{ID: p.LastID + 1, Body: &history.ExecutionCompleted{Status: history.Failed, Failure: f.Bounded()}})
}

// refuseEnd returns why an execution cannot end as it wants; nil if it can. next has the tags and the carried events.
func refuseEnd(end *history.ExecutionCompleted, next *history.Episode) *history.Failure {
	if err := history.ValidateTags(next.Tags); err != nil {
		return decision.Invalid(fmt.Errorf("set the tags: %w", err))
	}
	if err := history.ValidateName(end.NextVersion); err != nil {
		return decision.Invalid(fmt.Errorf("continue as new with a version: %w", err))
	}
	for _, e := range next.Carried {
		if err := history.ValidateEventName(e.Name); err != nil {
			return decision.Invalid(fmt.Errorf("carry an event over: %w", err))
		}
		if len(e.Input) > history.MaxPayloadBytes {
			return decision.Invalid(fmt.Errorf("carry an event over: it has %d bytes; at most %d are allowed", len(e.Input), history.MaxPayloadBytes))
		}
	}
	return nil
}

// refuseBatch returns why the operations of an entity cannot have their effects; nil if they can.
func refuseBatch(b history.Batch) *history.Failure {
	if !utf8.Valid(b.State) {
		return notText("the new state of the entity", b.State)
	}
	for _, e := range b.Decided {
		if f := refusal(e.Body); f != nil {
			return f
		}
	}
	return nil
}

// refuseSchedules refuses a message to a schedule. Schedules are entities, but the role of a worker does not
// allow to change them.
func refuseSchedules(body history.Body) error {
	var targets []history.InstanceID
	switch b := body.(type) {
	case *history.EntityOperationSignaled:
		targets = append(targets, b.Target)
	case *history.EntityOperationCalled:
		targets = append(targets, b.Target)
	case *history.EntityLockRequested:
		targets = b.LockSet
	}
	for _, id := range targets {
		if name, _ := id.Entity(); name == schedule.EntityName {
			return fmt.Errorf("%.128q is a schedule; only clients may change it", id)
		}
	}
	return nil
}

// refuseEntityEvent refuses the events in which the plain gRPC worker of .NET wraps its messages to entities.
// A deployment repairs that, so the instance waits.
func refuseEntityEvent(b *history.EventSent) error {
	if name, _, _ := strings.Cut(b.Name, "@"); b.Instance.IsEntity() && (name == "op" || name == "release") {
		return errors.New("it sends an event to an entity; in .NET, connect with UseDurableTaskScheduler to use entities")
	}
	return nil
}
