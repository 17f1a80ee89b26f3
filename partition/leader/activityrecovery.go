package leader

import (
	"time"

	"github.com/reprise-run/reprise/partition"
)

// A new leader does not know which attempts of earlier leaders still run, so it surveys the
// nodes first. Then it reads the pending activities from the state, page by page, and
// queues those that no node runs.

// surveyResult is an input: the attempts that nodes run, or hold the results of.
type surveyResult []AttemptID

func (ids surveyResult) fail() {}

func (ids surveyResult) handle(l *loop) error {
	postponed, err := l.activities.endSurvey(ids)
	if err != nil {
		return err
	}
	// The inputs that waited come next. They go back into the queue, and not all into the
	// open entry, because one entry may not have room for them.
	taken := l.taken
	l.taken = append(postponed, taken...)
	clear(taken)
	return nil
}

// postpone makes an input wait until the survey is over. It returns false if too many wait.
func (ac *activities) postpone(i input) bool {
	if len(ac.afterSurvey) >= ac.cfg.Limits.Results {
		return false
	}
	ac.afterSurvey = append(ac.afterSurvey, i)
	return true
}

// endSurvey takes over the attempts that the survey found, and begins to read the pending
// activities. It returns the inputs that waited for the survey.
func (ac *activities) endSurvey(found []AttemptID) (postponed []input, err error) {
	for _, id := range found {
		if ac.lostBeforeSurvey[id] {
			continue // its node died during the survey
		}
		if err := ac.adopt(id); err != nil {
			return nil, err
		}
	}
	postponed, ac.afterSurvey = ac.afterSurvey, nil
	if len(ac.late.awaited) == 0 {
		ac.lostBeforeSurvey = nil
	}
	if !ac.surveyed {
		ac.surveyed, ac.surveyedAt = true, ac.uptime
		ac.nextPending, _ = partition.TableRange(ac.cfg.Partition, partition.TableActivities)
	}
	ac.readSettled()
	return postponed, nil
}

// superseded is the reason for cancelling an attempt that is not the newest.
const superseded = "there is a newer attempt"

// sameEra reports whether no restore and no recovery lies between two epochs; those raise the epoch by multiples
// of 1<<32. Both may take the state back. An attempt from before may then have an input that the history does not
// lead to any more, and may have written items that its streams lack.
func sameEra(a, b uint64) bool { return a>>32 == b>>32 }

// adopt takes over an attempt of an earlier leader, or cancels it.
func (ac *activities) adopt(id AttemptID) error {
	if id.Fence.Epoch >= ac.epoch {
		return nil // this leader dispatched it during the survey
	}
	in, err := ac.instances.load(InstanceRef{id.Hub, id.Instance})
	if err != nil {
		return err
	}
	var row *partition.Activity
	if in.record != nil && in.record.Execution == id.Execution && id.Partition == ac.cfg.Partition {
		if row, err = ac.pendingRow(in, id.TaskID); err != nil {
			return err
		}
	}
	a := in.attempts[id.TaskID]
	switch {
	case !sameEra(id.Fence.Epoch, ac.epoch), row == nil, row.Execution != id.Execution, !row.Outside.IsZero(), // it waits for completion by its token
		atMostOnce(row) && row.MayHaveBegun != id.Fence,
		id.Fence.Compare(row.LastFailed) <= 0, row.Outdates(id.Fence):
		ac.cfg.Dispatcher.Cancel(id, "")
	case a == nil:
		a := &attempt{instance: in, id: id, row: row}
		ac.removeNote(a)
		ac.setState(a, attemptRunning)
		in.attach(a)
		ac.tellIfCanceled(a)
		if isPast(row.StartBy, ac.now) {
			partition.RecordBegun(&ac.state, in.addr, id.TaskID, row)
		}
		return ac.retractOther(a)
	case a.id == id && a.state == attemptRunning: // two nodes have it, because its worker has moved
	case a.state == attemptRunning && a.id.Fence.Epoch < ac.epoch && id.Fence.Compare(a.id.Fence) > 0:
		ac.cfg.Dispatcher.Cancel(a.id, superseded)
		a.id = id
		ac.setState(a, attemptRunning)
		ac.tellIfCanceled(a)
		return ac.retractOther(a)
	default:
		ac.cfg.Dispatcher.Cancel(id, superseded)
	}
	return nil
}

// pendingRow reads the row of a pending activity; nil: there is none.
func (ac *activities) pendingRow(in *loadedInstance, taskID int32) (*partition.Activity, error) {
	value, err := ac.state.Get(in.addr.ActivityKey(taskID))
	if err != nil || value == nil {
		return nil, err
	}
	return partition.DecodeActivity(value)
}

// due: pending activities are read when the survey is over, when an instance was resumed, and to find repaired ones.
func (ac *activities) due() time.Duration {
	return dueIf(ac.surveyed && (ac.nextPending != nil || len(ac.released) > 0 || ac.repairs.next != nil))
}

// recoverPage reads a page of pending activities and dispatches those that no node runs. It
// reads all activities once, and later those of instances that were resumed.
func (ac *activities) recoverPage() (err error) {
	if ac.nextPending != nil {
		_, end := partition.TableRange(ac.cfg.Partition, partition.TableActivities)
		ac.nextPending, err = ac.recoverFrom(ac.nextPending, end)
		ac.readSettled()
		return err
	}
	if len(ac.released) == 0 {
		return ac.searchRepairs()
	}
	next := &ac.released[0]
	if next[0], err = ac.recoverFrom(next[0], next[1]); next[0] == nil {
		ac.released = ac.released[1:]
	}
	return err
}

// recoverFrom recovers a page of the pending activities in a range. It returns where the next page
// begins; nil at the end.
func (ac *activities) recoverFrom(from, to []byte) (next []byte, err error) {
	return ac.readPending(from, to, func(addr partition.Address, id int32, row *partition.Activity) error {
		if err := ac.recover(addr, id, row); err != nil {
			return err
		}
		ac.wakeIfRepaired(addr, id, row)
		return nil
	})
}

// readPending is like recoverFrom, but calls visit.
func (ac *activities) readPending(from, to []byte, visit func(partition.Address, int32, *partition.Activity) error) (next []byte, err error) {
	type pending struct {
		addr partition.Address
		id   int32
		row  *partition.Activity
	}
	var rows []pending
	next, err = ac.state.Page(from, to, func(key, value []byte) (bool, error) {
		addr, id, err := partition.ParseActivityKey(key)
		if err != nil {
			return false, err
		}
		row, err := partition.DecodeActivity(value)
		if err == nil && !ac.skipsHub(addr.Hub) {
			rows = append(rows, pending{addr, id, row})
		}
		return true, err
	})
	if err != nil {
		return nil, err
	}
	for _, p := range rows {
		if err := visit(p.addr, p.id, p.row); err != nil {
			return nil, err
		}
	}
	return next, nil
}

// mostRecovered bounds the attempts whose instances a new leader loads. Their bytes count only once they are queued.
const mostRecovered = 4096

// recover dispatches a pending activity, unless it is in memory already.
func (ac *activities) recover(addr partition.Address, id int32, row *partition.Activity) error {
	ref := InstanceRef{addr.Hub, addr.ID}
	if in := ac.instances.loaded[ref]; in != nil && in.attempts[id] != nil || ac.mayBeFound(addr.Hub, row) {
		return nil
	}
	if row.Retry.AwaitsRepair() && !row.Canceled {
		return ac.recoverForLocal(ref, id, row)
	}
	if err := ac.retractLost(ref, id, row); err != nil {
		return err
	}
	if row.Canceled {
		return ac.recoverCanceled(ref, id)
	}
	if done, err := ac.recoverLosses(addr, id, row); done {
		return err
	}
	if row.NextAttempt.After(ac.now) || !row.Outside.IsZero() {
		return nil // it waits for its retry timer, or for completion by its token
	}
	fails := !row.MayHaveBegun.IsZero() || isPast(row.StartBy, ac.now)
	recovered := ac.nextPending != nil && !fails
	if recovered {
		ac.serving.heldUntil = ac.surveyedAt + longestHold
	}
	q := ac.queueOf(addr.Hub, row)
	if !fails && (q.disk != nil || recovered && ac.waiting.inMemory+ac.recovering >= min(ac.cfg.Limits.Attempts, mostRecovered)) {
		return ac.enqueueUnchecked(q, addr.ActivityKey(id), row)
	}
	in, err := ac.instances.load(ref)
	if err != nil {
		return err
	}
	if in.record == nil {
		return withoutRecord(ref, id)
	}
	a := ac.newAttempt(in, id, row)
	a.ticket = ac.ticketFor(row)
	a.recovered = recovered
	if err = ac.begin(a); recovered {
		ac.countUntilCommitted(&ac.recovering)
	}
	return err
}

// countUntilCommitted counts an attempt until the commit at which it is dispatched.
func (ac *activities) countUntilCommitted(count *int) {
	*count++
	ac.whenCommitted(func() { *count-- })
}

// begin dispatches an activity that was only in the state and that no node runs, or fails it.
func (ac *activities) begin(a *attempt) error {
	if err := ac.retract(a); err != nil {
		return err
	}
	if !a.hasIntent() && a.instance.record.IsStopped() {
		return nil // it begins when the instance is resumed
	}
	a.instance.attach(a)
	switch {
	case a.hasIntent():
		return ac.fail(a, outcomeUnknown(a, false))
	case isPast(a.row.StartBy, ac.now):
		return ac.fail(a, startTimeout(a))
	case !atMostOnce(a.row) && !ac.isFirstDispatch(a.row):
		ac.dispatchAgain(a)
	default:
		ac.dispatchWhenCommitted(a)
	}
	return nil
}

// isFirstDispatch reports whether no earlier leader can have dispatched the present attempt:
// the activity was scheduled in this leadership, or the attempt before failed in it, or its row says so.
func (ac *activities) isFirstDispatch(row *partition.Activity) bool {
	return isFirstDispatch(row, ac.clock.ContinuedFrom(), ac.epoch)
}

func isFirstDispatch(row *partition.Activity, continuedFrom time.Time, epoch uint64) bool {
	return row.First.After(continuedFrom) || row.LastFailed.Epoch == epoch || row.WaitedIn == epoch || hasNote(row, epoch)
}
