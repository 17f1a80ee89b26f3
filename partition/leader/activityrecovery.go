package leader

import (
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/partition"
)

// activityRecovery brings the pending activities that are only in the state into memory: after a change of leader,
// and when their instance is resumed.
//
// A new leader does not know which attempts of earlier leaders still run, so it surveys the
// nodes first. Then it reads the pending activities from the state, page by page, and
// queues those that no node runs.
type activityRecovery struct {
	*base
	activities *activities
	instances  *instances
	timers     *timers
	waiting    *waitingAttempts
	notes      *waitNotes

	// Until the survey is over, it is not known which attempts of earlier leaders still run.
	surveyed         bool
	surveyedAt       time.Duration               // by the loop's uptime
	afterSurvey      []input                     // results and requests that wait for the survey
	lostBeforeSurvey map[contract.AttemptID]bool // attempts whose nodes died during the survey
	late             lateSurvey

	// Pending activities that are only in the state.
	nextPending []byte      // where the next page of them begins; nil: all were read once
	recovering  int         // of those that were read so far: how many wait for a commit
	released    [][2][]byte // ranges of them whose instances were resumed, or have canceled many
}

// surveyResult is an input: the attempts that nodes run, or hold the results of.
type surveyResult []contract.AttemptID

func (ids surveyResult) fail() {}

func (ids surveyResult) handle(l *loop) error {
	postponed, err := l.activities.recovery.endSurvey(ids)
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
func (rc *activityRecovery) postpone(i input) bool {
	if len(rc.afterSurvey) >= rc.cfg.Limits.Results {
		return false
	}
	rc.afterSurvey = append(rc.afterSurvey, i)
	return true
}

// endSurvey takes over the attempts that the survey found, and begins to read the pending
// activities. It returns the inputs that waited for the survey.
func (rc *activityRecovery) endSurvey(found []contract.AttemptID) (postponed []input, err error) {
	for _, id := range found {
		if rc.lostBeforeSurvey[id] {
			continue // its node died during the survey
		}
		if err := rc.adopt(id); err != nil {
			return nil, err
		}
	}
	postponed, rc.afterSurvey = rc.afterSurvey, nil
	if len(rc.late.awaited) == 0 {
		rc.lostBeforeSurvey = nil
	}
	if !rc.surveyed {
		rc.surveyed, rc.surveyedAt = true, rc.uptime
		rc.nextPending, _ = partition.TableRange(rc.cfg.Partition, partition.TableActivities)
	}
	rc.readSettled()
	return postponed, nil
}

// superseded is the reason for cancelling an attempt that is not the newest.
const superseded = "there is a newer attempt"

// sameEra reports whether no restore and no recovery lies between two epochs; those raise the epoch by multiples
// of 1<<32. Both may take the state back. An attempt from before may then have an input that the history does not
// lead to any more, and may have written items that its streams lack.
func sameEra(a, b uint64) bool { return a>>32 == b>>32 }

// adopt takes over an attempt of an earlier leader, or cancels it.
func (rc *activityRecovery) adopt(id contract.AttemptID) error {
	if id.Fence.Epoch >= rc.epoch {
		return nil // this leader dispatched it during the survey
	}
	in, err := rc.instances.load(api.InstanceRef{Hub: id.Hub, ID: id.Instance})
	if err != nil {
		return err
	}
	var row *partition.Activity
	if in.record != nil && in.record.Execution == id.Execution && id.Partition == rc.cfg.Partition {
		if row, err = rc.activities.pendingRow(in, id.TaskID); err != nil {
			return err
		}
	}
	a := in.attempts[id.TaskID]
	switch {
	case !sameEra(id.Fence.Epoch, rc.epoch), row == nil, row.Execution != id.Execution, !row.Outside.IsZero(), // it waits for completion by its token
		atMostOnce(row) && row.MayHaveBegun != id.Fence,
		id.Fence.Compare(row.LastFailed) <= 0, row.Outdates(id.Fence):
		rc.cfg.Dispatcher.Cancel(id, "")
	case a == nil:
		a := &attempt{instance: in, id: id, row: row}
		rc.notes.removeNote(a)
		rc.activities.setState(a, attemptRunning)
		in.attach(a)
		rc.activities.tellIfCanceled(a)
		if isPast(row.StartBy, rc.now) {
			partition.RecordBegun(&rc.state, in.addr, id.TaskID, row)
		}
		return rc.activities.retractOther(a)
	case a.id == id && a.state == attemptRunning: // two nodes have it, because its worker has moved
	case a.state == attemptRunning && a.id.Fence.Epoch < rc.epoch && id.Fence.Compare(a.id.Fence) > 0:
		rc.cfg.Dispatcher.Cancel(a.id, superseded)
		a.id = id
		rc.activities.setState(a, attemptRunning)
		rc.activities.tellIfCanceled(a)
		return rc.activities.retractOther(a)
	default:
		rc.cfg.Dispatcher.Cancel(id, superseded)
	}
	return nil
}

// pendingRow reads the row of a pending activity; nil: there is none.
func (ac *activities) pendingRow(in *loadedInstance, taskID int32) (*partition.Activity, error) {
	return partition.ReadActivity(&ac.state, in.addr, taskID)
}

// due: pending activities are read when the survey is over, when an instance was resumed, and to find repaired ones.
func (rc *activityRecovery) due() time.Duration {
	return dueIf(rc.surveyed && (rc.nextPending != nil || len(rc.released) > 0 || rc.activities.repairs.next != nil))
}

// recoverPage reads a page of pending activities and dispatches those that no node runs. It
// reads all activities once, and later those of instances that were resumed.
func (rc *activityRecovery) recoverPage() (err error) {
	if rc.nextPending != nil {
		_, end := partition.TableRange(rc.cfg.Partition, partition.TableActivities)
		rc.nextPending, err = rc.recoverFrom(rc.nextPending, end)
		rc.readSettled()
		return err
	}
	if len(rc.released) == 0 {
		return rc.activities.searchRepairs()
	}
	next := &rc.released[0]
	if next[0], err = rc.recoverFrom(next[0], next[1]); next[0] == nil {
		rc.released = rc.released[1:]
	}
	return err
}

// recoverFrom recovers a page of the pending activities in a range. It returns where the next page
// begins; nil at the end.
func (rc *activityRecovery) recoverFrom(from, to []byte) (next []byte, err error) {
	return rc.readPending(from, to, func(addr partition.Address, id int32, row *partition.Activity) error {
		if err := rc.recover(addr, id, row); err != nil {
			return err
		}
		rc.activities.wakeIfRepaired(addr, id, row)
		return nil
	})
}

// readPending is like recoverFrom, but calls visit.
func (rc *activityRecovery) readPending(from, to []byte, visit func(partition.Address, int32, *partition.Activity) error) (next []byte, err error) {
	type pending struct {
		addr partition.Address
		id   int32
		row  *partition.Activity
	}
	var rows []pending
	next, err = rc.state.Page(from, to, func(key, value []byte) (bool, error) {
		addr, id, row, err := partition.ActivityOfRow(&rc.state, key, value)
		if err == nil && !rc.skipsHub(addr.Hub) {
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
func (rc *activityRecovery) recover(addr partition.Address, id int32, row *partition.Activity) error {
	ref := api.InstanceRef{Hub: addr.Hub, ID: addr.ID}
	if in := rc.instances.loaded[ref]; in != nil && in.attempts[id] != nil || rc.mayBeFound(addr.Hub, row) {
		return nil
	}
	if row.Retry.AwaitsRepair() && !row.Canceled {
		return rc.activities.recoverForLocal(ref, id, row)
	}
	if err := rc.activities.retractLost(ref, id, row); err != nil {
		return err
	}
	if row.Canceled {
		return rc.activities.recoverCanceled(ref, id)
	}
	if done, err := rc.activities.recoverLosses(addr, id, row); done {
		return err
	}
	if row.NextAttempt.After(rc.now) || !row.Outside.IsZero() {
		return nil // it waits for its retry timer, or for completion by its token
	}
	fails := !row.MayHaveBegun.IsZero() || isPast(row.StartBy, rc.now)
	recovered := rc.nextPending != nil && !fails
	if recovered {
		rc.waiting.serving.heldUntil = rc.surveyedAt + longestHold
	}
	q := rc.waiting.queueOf(addr.Hub, row)
	if !fails && (q.disk != nil || recovered && rc.waiting.queues.inMemory+rc.recovering >= min(rc.cfg.Limits.Attempts, mostRecovered)) {
		return rc.waiting.enqueueUnchecked(q, addr.ActivityKey(id), row)
	}
	in, err := rc.instances.load(ref)
	if err != nil {
		return err
	}
	if in.record == nil {
		return withoutRecord(ref, id)
	}
	a := rc.activities.newAttempt(in, id, row)
	a.ticket = rc.waiting.ticketFor(row)
	a.recovered = recovered
	if err = rc.begin(a); recovered {
		rc.countUntilCommitted(&rc.recovering)
	}
	return err
}

// countUntilCommitted counts an attempt until the commit at which it is dispatched.
func (rc *activityRecovery) countUntilCommitted(count *int) {
	*count++
	rc.whenCommitted(func() { *count-- })
}

// begin dispatches an activity that was only in the state and that no node runs, or fails it.
func (rc *activityRecovery) begin(a *attempt) error {
	if err := rc.activities.retract(a); err != nil {
		return err
	}
	if !a.hasIntent() && a.instance.record.IsStopped() {
		return nil // it begins when the instance is resumed
	}
	a.instance.attach(a)
	switch {
	case a.hasIntent():
		return rc.activities.fail(a, outcomeUnknown(a, false))
	case isPast(a.row.StartBy, rc.now):
		return rc.activities.fail(a, startTimeout(a))
	case !atMostOnce(a.row) && !rc.isFirstDispatch(a.row):
		rc.activities.dispatchAgain(a)
	default:
		rc.activities.dispatchWhenCommitted(a)
	}
	return nil
}

// isFirstDispatch reports whether no earlier leader can have dispatched the present attempt:
// the activity was scheduled in this leadership, or the attempt before failed in it, or its row says so.
func (rc *activityRecovery) isFirstDispatch(row *partition.Activity) bool {
	return isFirstDispatch(row, rc.clock.ContinuedFrom(), rc.epoch)
}

func isFirstDispatch(row *partition.Activity, continuedFrom time.Time, epoch uint64) bool {
	return row.First.After(continuedFrom) || row.LastFailed.Epoch == epoch || row.WaitedIn == epoch || hasNote(row, epoch)
}
