package partition

import (
	"slices"
	"time"

	"github.com/reprise-run/reprise/history"
)

// askActivityToEnd notes a request in the row of its activity. The leader makes the outcome. A request changes nothing
// if the outcome is stored already, or if it is not the first.
func askActivityToEnd(s Store, a Address, b *history.TaskCancelRequested, now time.Time, fx *Effects) error {
	value, err := s.Get(a.ActivityKey(b.TaskID))
	if err != nil || value == nil {
		return err
	}
	row, err := DecodeActivity(value)
	if err != nil || row.Canceled {
		return err
	}
	fx.Armed = append(fx.Armed, row.update(s, a, b.TaskID, func() {
		row.Canceled, row.CancelReason = true, history.BriefReason(b.Reason)
		row.NextAttempt, row.StartBy, row.CloseBy = time.Time{}, time.Time{}, normalTime(now.Add(b.Grace))
	})...)
	if i := slices.IndexFunc(fx.Tasks, func(t Task) bool { return t.ID == b.TaskID }); i >= 0 {
		fx.Tasks[i].Activity = row
	}
	fx.AskedToEnd = append(fx.AskedToEnd, Task{ID: b.TaskID, Activity: row})
	return nil
}

// GraceTimer returns the only timer of a canceled activity.
func (a *Activity) GraceTimer(of Address, taskID int32) Timer {
	return Timer{Due: a.CloseBy, Address: of, Kind: CloseByTimer, ID: taskID}
}

// ExtendGrace moves the end of a canceled activity's grace. It returns the timers that were armed.
func ExtendGrace(s Store, of Address, taskID int32, a *Activity, until time.Time) []Timer {
	return a.update(s, of, taskID, func() { a.CloseBy = normalTime(until) })
}
