package wire

import (
	"cmp"

	"github.com/reprise-run/reprise/api/reprisev1"
	"github.com/reprise-run/reprise/history"
)

// Change reads what a job does.
func Change(m *reprisev1.Change) history.Change {
	action, undone := history.Action(m.GetAction()), history.Undone(m.GetUndone())
	if action == rewindAndRedo {
		action, undone = history.Rewind, cmp.Or(undone, history.RedoUndone)
	}
	return history.Change{
		Action: action, Reason: m.GetReason(), Recursive: m.GetRecursive(),
		Event: m.GetEvent(), Data: Payload(m.GetData()), NewIDs: m.GetNewIds(), Undone: undone, Guard: Guard(m.GetGuard()),
	}
}

// FromChange is the inverse of [Change].
func FromChange(c history.Change) *reprisev1.Change {
	if c.Action == history.Rewind && c.Undone.Choice() == history.RedoUndone {
		c.Action = rewindAndRedo
	}
	return &reprisev1.Change{
		Action: string(c.Action), Reason: c.Reason, Recursive: c.Recursive,
		Event: c.Event, Data: FromPayload(c.Data), NewIds: c.NewIDs, Undone: text(string(c.Undone)), Guard: FromGuard(c.Guard),
	}
}

// rewindAndRedo is an action that older nodes refuse. They would ignore a new field, and keep the undone steps.
const rewindAndRedo history.Action = "rewind and redo"
