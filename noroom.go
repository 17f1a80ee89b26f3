package reprise

import "github.com/reprise-run/reprise/internal/patches"

// If a turn has no room for a decision, the leader refuses it, and the code panics there. The run then fails, and its sagas
// undo their steps. So the panic must leave nothing half begun that their cleanup would wait for, or cancel.

// errNoRoom ends a future whose next decision was refused.
var errNoRoom = &CanceledError{Reason: "its turn had no room for it"}

// unlessRefused calls decide. If that panics because of a refusal, it also calls refused, and the panic goes on.
func (r *running) unlessRefused(decide, refused func()) {
	decided := false
	defer func() {
		if !decided && r.h.IsRefusing() && r.h.Rules().Corrected(patches.RefusedCallEnds) {
			refused()
		}
	}()
	decide()
	decided = true
}

// decide makes a decision for the future. After a refusal no outcome will arrive, so the future ends as if it was
// canceled between two attempts.
func (f *future) decide(decide func()) {
	f.o.unlessRefused(decide, func() {
		if f.ending { // the attempt of a local activity contains the decision for its back-off
			return
		}
		if f.canceled, f.ending, f.trail.notBegun = errNoRoom, true, true; f.call != nil {
			f.call.fail(nil)
			return
		}
		f.aborted = true
		f.settle(nil, errNoRoom)
	})
}
