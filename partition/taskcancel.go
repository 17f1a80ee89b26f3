package partition

import (
	"cmp"
	"slices"
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition/internal/rows"
)

// maxAskedBytes bounds the rows that one turn writes again in full. Further ones lose what is only for people, so that
// the cancellation of the largest fan-out fits into an entry.
const maxAskedBytes = 1 << 20

// askActivityToEnd notes a request in the row of its activity. The leader makes the outcome. A request changes nothing
// if the outcome is stored already, or if it is not the first.
func askActivityToEnd(s Store, a Address, b *history.TaskCancelRequested, now time.Time, fx *Effects) error {
	row, err := ReadActivity(s, a, b.TaskID)
	if err != nil || row == nil || row.Canceled {
		return err
	}
	size := len(row.Encode())
	fx.Armed = append(fx.Armed, row.update(s, a, b.TaskID, func() {
		row.Canceled, row.CancelReason = true, history.BriefReason(b.Reason)
		row.NextAttempt, row.StartBy, row.CloseBy = time.Time{}, time.Time{}, rows.NormalTime(now.Add(b.Grace))
		if fx.askedBytes += size + len(row.CancelReason); fx.askedBytes > maxAskedBytes {
			row.CancelReason, row.LastFailure, row.Attempts, row.Retry, row.Panic = "", "", nil, nil, nil
		}
	})...)
	if i, isNew := slices.BinarySearchFunc(fx.Tasks, b.TaskID, func(t Task, id int32) int { return cmp.Compare(t.ID, id) }); isNew {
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
	return a.update(s, of, taskID, func() { a.CloseBy = rows.NormalTime(until) })
}
