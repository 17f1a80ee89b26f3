package schedule

import "time"

// The old cluster may have run the times since the backup, each on the result of the one before. If a restored schedule
// ran only the latest, that run would do the work of all of them again, under other keys. So it repeats them in order.

// EndedInEdition2Operation is another name of the operation that calls [State.Ended]. Most runs report their end with it.
const EndedInEdition2Operation = "ended-in-edition-2"

// repeats reports whether the times that have come are the first after a restore, and must all run. missed is the
// latest that was missed. It can be later than the restore: the old cluster may go on while the new one is paused.
func (st *step) repeats(missed time.Time) bool {
	inOrder := !st.mayOverlap() && st.Spec.Missed != RunNone
	if !inOrder || !st.Decided.Before(st.Restored) {
		return false
	}
	return !missed.IsZero() || !st.calendar.upTo(st.Decided, st.Restored).IsZero()
}
