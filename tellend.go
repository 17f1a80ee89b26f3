package reprise

import (
	"errors"
	"fmt"
	"strings"

	"github.com/reprise-run/reprise/history"
)

// Outcome says how an orchestration ended. It is the input of the operation that [TellEndTo] names.
type Outcome = history.Outcome

// TellEndTo lets an entity follow an orchestration that one of its operations starts with
// [Orchestrator.StartDetached]. When the orchestration has ended, the entity gets a signal for the
// operation, once for each end. An operation of another entity is an error of the start.
//
//	Ended = reprise.NewOperation[reprise.Outcome, reprise.None](Inbox, "ended")
//
//	id, err := Work.StartDetached(e, in, reprise.TellEndTo(Ended))
//
// The signal also comes if the orchestration was canceled or terminated, or was not started because
// an instance has its ID. An orchestration that is rewound and ends again tells it again. If the
// entity was deleted meanwhile, [EntityContext.Exists] returns false in the operation.
//
// "reprise list --parent @NAME@KEY" lists the orchestrations that an entity follows, and [EntityContext.Cancel]
// cancels one.
func TellEndTo[State, Out any](p Operation[State, Outcome, Out]) ChildOption {
	return tellEnd(p.plain.entity, p.plain.name)
}

func tellEnd(entity, operation string) ChildOption {
	return childOption(func(s *childOptions) {
		s.tellEnd, s.tellEndOf = operation, entity
		if err := history.ValidateOperationName(operation); err != nil {
			s.err = errors.Join(s.err, fmt.Errorf("tell its end: %w", err))
		}
	})
}

// refuseTellEnd returns an error if [TellEndTo] is set. It is for starters that are not entities.
func (s childOptions) refuseTellEnd() error {
	if s.tellEnd != "" {
		return errors.New("TellEndTo is only for StartDetached in an operation of an entity; an orchestration waits for the end with Start or Call")
	}
	return nil
}

// checkTellEnd returns an error if the starter cannot get the outcome that the options ask for.
func (s childOptions) checkTellEnd(from Sender) error {
	e, ok := from.(*EntityContext)
	if !ok {
		return s.refuseTellEnd()
	}
	if name, _ := e.ID().Entity(); s.tellEndOf != "" && !strings.EqualFold(name, s.tellEndOf) {
		return fmt.Errorf("TellEndTo has operation %q of entity %q, but only the starter, %s, can be told", s.tellEnd, s.tellEndOf, e.ID())
	}
	return nil
}
