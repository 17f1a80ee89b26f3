package rewind

import "github.com/reprise-run/reprise/history"

// RefuseSection refuses a rewind that would finish a critical section under another lock than it began with.
func (w *Plan) RefuseSection() error {
	advice := "do the remaining work by hand"
	if w.Guard == nil { // as in release 0.5
		advice = "restart it instead"
	}
	return NotRewindable(Refuse(history.ObjectionLock, "it failed in a critical section, and others may have changed the entities since; %s", advice))
}

// CheckSections refuses a guarded rewind if a critical section behind the cut would get old answers from its entities,
// and also call one anew, or do more afterwards. Others may have changed the entities in between. The plan must have
// been settled.
func (w *Plan) CheckSections() error {
	if w.Guard == nil {
		return nil
	}
	stale, fresh := false, false // the present section has got an old answer, or a new one
	for _, d := range w.Past.InDecidedOrder() {
		call, _ := d.Body.(*history.EntityOperationCalled)
		locked := call != nil && call.Section != history.NoID
		switch {
		case d.Row < w.Cut:
		case d.Body.Kind() == history.KindEntityUnlockSent:
			stale, fresh = false, false
		case w.RunsAgain(d):
			if stale && !d.Skipped {
				return w.RefuseSection()
			}
			fresh = fresh || locked && !d.Skipped
		case locked:
			if lock := w.Past.Decisions[call.Section]; fresh || lock != nil && lock.IsOpen(w.failedIn) {
				return w.RefuseSection()
			}
			stale = true
		}
	}
	return nil
}
