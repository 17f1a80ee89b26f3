package rewind

import "github.com/reprise-run/reprise/history"

// RefuseSection refuses a rewind that would finish a critical section under another lock than it began with.
func (w *Plan) RefuseSection() error {
	return NotRewindable(Refuse(history.ObjectionImpossible, "it would go on in the middle of a critical section, and others may have changed the entities since; do the remaining work by hand"))
}

// CheckSections refuses a rewind if a critical section behind the cut would get old answers from its entities,
// and also call one anew, or run a step again. Others may have changed the entities in between. The plan must have
// been settled.
func (w *Plan) CheckSections() error {
	var stale *Decision // the present section, if it has got an old answer
	fresh := false      // it has got a new one
	for _, d := range w.Past.InDecidedOrder() {
		call, _ := d.Body.(*history.EntityOperationCalled)
		locked := call != nil && call.Section != history.NoID
		switch {
		case d.Row < w.Cut:
		case d.Body.Kind() == history.KindEntityUnlockSent:
			stale, fresh = nil, false
		case w.RunsAgain(d):
			// A step that outlasts the section belongs to another coroutine.
			if stale != nil && (locked || d.EndedIn() <= stale.CanceledRow) {
				return w.RefuseSection()
			}
			fresh = fresh || locked
		case locked:
			if stale = w.Past.Decisions[call.Section]; fresh || stale != nil && stale.IsOpen(w.failedIn) {
				return w.RefuseSection()
			}
		}
	}
	return nil
}
