package partition

import "github.com/reprise-run/reprise/history"

// An instance is suspended while it has a suspension of its own, or its parent passes one down. A parent passes down
// its own if that covers children, and otherwise the one that it has got. Whenever that changes, the same entry sends
// a [history.SuspendedAbove] to each awaited child. The message takes the lane that the child's start has taken. So it
// arrives after the start, the last one counts, and no crash loses one.
//
// A suspended instance has no turns, so it keeps its children. Only its end drops them, and that releases them.

// SuspendedItself reports whether the instance has a suspension of its own.
func (r *Record) SuspendedItself() bool { return r.IsSuspended() && !r.OnlyAbove }

// SuspensionDue reports whether the suspension of an ancestor has arrived, but has not stopped the instance yet. It
// waits for the outcome of a local attempt, which would be lost otherwise.
func (r *Record) SuspensionDue() bool { return r.Above.By != "" && !r.IsSuspended() }

// PassedDown returns what the children of the instance id have been told.
func (r *Record) PassedDown(id history.InstanceID) history.SuspendedAbove {
	switch {
	case !r.IsSuspended():
		return history.SuspendedAbove{}
	case r.SuspendsChildren:
		return history.SuspendedAbove{By: id, Reason: history.BriefReason(r.SuspendReason)}
	}
	return r.Above
}

// PassSuspensionDown writes the record after a change of its suspensions, and returns the messages for the children.
// before is what [Record.PassedDown] had returned until then.
func PassSuspensionDown(s Store, a Address, r *Record, before history.SuspendedAbove) ([]OutboxMessage, error) {
	if r.OnlyAbove {
		r.SuspendReason = r.Above.Text()
	}
	if err := writeRecord(s, a, r); err != nil || r.PassedDown(a.ID) == before {
		return nil, err
	}
	return tellChildrenOfSuspension(s, a, r, r.PassedDown(a.ID))
}

// SuspensionReminder returns the message by which an instance has a suspension carried out that is due. The turn before
// it may have filled its entry, so the messages to the children need another one.
func SuspensionReminder(a Address, r *Record) OutboxMessage {
	return messageTo(a, r, a.ID, r.Execution, &history.SuspendedAbove{})
}

// endSuspension is called when an execution ends. Children that outlive it go on, because nothing could resume them later.
func endSuspension(s Reader, a Address, r *Record, t Turn, fx *Effects) error {
	held := r.PassedDown(a.ID).By != ""
	if r.clearSuspension(); !held || recursiveTermination(t.Messages) != nil {
		return nil
	}
	sent, err := tellChildrenOfSuspension(s, a, r, history.SuspendedAbove{})
	fx.Sent = append(fx.Sent, sent...)
	return err
}

func tellChildrenOfSuspension(s Reader, a Address, r *Record, above history.SuspendedAbove) (sent []OutboxMessage, _ error) {
	if r.Children == 0 {
		return nil, nil
	}
	if int64(len(above.By)+len(above.Reason))*r.Children > maxReasonsBytes {
		above.Reason = ""
	}
	err := ReadChildren(s, a, func(_ int32, c Child) bool {
		sent = append(sent, messageTo(a, r, c.Instance, c.Execution, &above))
		return true
	})
	return sent, err
}
