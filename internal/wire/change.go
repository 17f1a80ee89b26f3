package wire

import (
	"github.com/reprise-run/reprise/api/reprisev1"
	"github.com/reprise-run/reprise/history"
)

// Change reads what a job does.
func Change(m *reprisev1.Change) history.Change {
	c := history.Change{
		Action: history.Action(m.GetAction()), Reason: m.GetReason(), Recursive: m.GetRecursive(),
		Event: m.GetEvent(), Data: history.JSONPayload(Payload(m.GetData())), NewIDs: m.GetNewIds(), Undone: history.Undone(m.GetUndone()), Guard: Guard(m.GetGuard()),
	}
	c.WithoutChildren = m.GetWithoutChildren() || c.Action == history.Terminate && !c.Recursive
	if c.Action == history.Suspend {
		c = c.WithDefaults()
	}
	unmarkRedo(&c)
	return c
}

// FromChange is the inverse of [Change].
func FromChange(c history.Change) *reprisev1.Change {
	m := &reprisev1.Change{
		Action: string(c.Action), Reason: c.Reason, Recursive: c.Recursive, WithoutChildren: c.WithoutChildren,
		Event: c.Event, Data: FromPayload(history.Payload(c.Data)), NewIds: c.NewIDs, Undone: text(string(c.Undone)),
	}
	if c.Action == history.Suspend && !c.WithoutChildren { // a node of release 0.6 refuses it with the field recursive
		m.Recursive, m.WithoutChildren = false, !c.Recursive
	}
	if c.Action == history.Rewind || c.Guard != nil { // a node refuses a guard for any other action
		m.Guard = FromGuard(c.Guard)
	}
	return m
}
