package partition

import (
	"errors"
	"fmt"

	"github.com/reprise-run/reprise/history"
)

// An orchestration can ask a child to end and repeat it at once, with the same ID: after a timeout,
// for example. The older child may still clean up, and its ID is not free until it has ended. So the
// newer one is held back: it has its row, but its start is not sent before the end of the older one
// arrives.
//
// After a rewind or a fork, children are also held back until their parent has its place in a queue. So is a request
// to end that the parent had sent them: otherwise they would clean up before that.

// endingChildren returns the instances that no child may have now, because an older one was asked to
// end. It reads the rows of the children once in a turn, and only if the turn starts children: when a
// large fan-out is canceled, there are many turns.
func (fx *Effects) endingChildren(s Store, a Address, r *Record) (map[history.InstanceID]bool, error) {
	if !r.EndingChildren || fx.ending != nil {
		return fx.ending, nil
	}
	fx.ending = make(map[history.InstanceID]bool)
	add := func(_ int32, c Child) bool {
		if c.Ending {
			fx.ending[c.Instance] = true
		}
		return true
	}
	err := errors.Join(ReadChildren(s, a, add), readFormerChildren(s, a, add))
	r.EndingChildren = len(fx.ending) > 0
	return fx.ending, err
}

// startHeldChildren starts the children that were held back, if the older ones have ended. again is set if
// the children may exist, because the instance was rewound.
func startHeldChildren(s Store, a Address, r *Record, again *kept, fx *Effects) error {
	if r.HeldChildren == 0 {
		return nil
	}
	fx.ending = nil // the turn may have dropped some
	fx.again = again
	ending, err := fx.endingChildren(s, a, r)
	if err != nil {
		return err
	}
	type held struct {
		taskID int32
		child  Child
	}
	var free []held
	err = ReadChildren(s, a, func(taskID int32, c Child) bool {
		if c.HeldIn != 0 && (c.Ending || !ending[c.Instance]) {
			free = append(free, held{taskID, c})
		}
		return true
	})
	if err != nil {
		return err
	}
	decided := heldDecisions[*history.SubOrchestrationInstanceCreated]{}
	for _, h := range free {
		b, err := decided.read(s, a, r, h.child.HeldIn, h.taskID)
		if err != nil {
			return err
		}
		note, err := decided[h.taskID].Note()
		if err == nil {
			note.Point, err = takeChildPoint(s, a, r, h.child.Instance, fx)
		}
		if err != nil {
			return err
		}
		b.Generated = false // it may have run before a rewind
		sendStart(a, r, h.taskID, h.child, b, note, fx)
		if h.child.Ending {
			fx.Sent = append(fx.Sent, messageTo(a, r, h.child.Instance, h.child.Execution, &history.ExecutionCancelRequested{Reason: h.child.Reason}))
		}
		h.child.HeldIn, h.child.Reason = 0, ""
		r.HeldChildren--
		s.Set(childKey(a, h.taskID), h.child.Encode())
	}
	return nil
}

// heldDecisions has the decisions of one type from the episode that was read last, by their IDs.
type heldDecisions[B history.Body] map[int32]history.Event

// read returns a decision that was held back. heldIn is its row of history, from 1.
func (d heldDecisions[B]) read(s Store, a Address, r *Record, heldIn int64, taskID int32) (B, error) {
	if b, ok := d[taskID].Body.(B); ok {
		return b, nil
	}
	clear(d)
	events, err := ReadEpisode(s, a, r.StoredAs(), heldIn-1)
	for _, e := range events {
		if _, ok := e.Body.(B); ok {
			d[e.ID] = e
		}
	}
	b, ok := d[taskID].Body.(B)
	if err == nil && !ok {
		err = fmt.Errorf("carry out decision %d of %s: episode %d does not have it", taskID, a, heldIn-1)
	}
	return b, err
}
