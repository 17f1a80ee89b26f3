package reprise

import (
	"fmt"
	"strings"
)

// TellEndTo is like [TellEnd], but takes the operation itself. So an operation whose input is not an [Outcome] does not
// compile, and one of another entity is an error of the start.
//
//	Ended = reprise.NewOperation[reprise.Outcome, reprise.None](Inbox, "ended")
//
//	id, err := Work.StartDetached(e, in, reprise.TellEndTo(Ended))
func TellEndTo[State, Out any](p Operation[State, Outcome, Out]) ChildOption {
	return childOption(func(s *childOptions) {
		TellEnd(p.plain.name).child(s)
		s.tellEndOf = p.plain.entity
	})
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
