package leader

import (
	"cmp"
	"strings"
	"sync/atomic"
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/partition"
	"github.com/reprise-run/reprise/partition/leader/internal/state"
)

// activities gives the pending activities of the partition to nodes, and takes their results. It decides what
// happens to one attempt. Its parts keep the attempts that cannot begin yet, and find those of earlier leaders.
type activities struct {
	*base
	instances *instances
	timers    *timers
	tracer    *tracer
	readers   *readers

	lastFence uint64       // the newest fence of this leadership
	running   int          // attempts that nodes run
	episodes  taskEpisodes // where the inputs of the activities are

	waiting  waitingAttempts
	permits  permitWaits
	notes    waitNotes
	recovery activityRecovery

	holds    atomic.Int32 // calls of [Leader.HoldAttempts] that are not released; any goroutine may change it
	suspects suspects
	repairs  repairWaits
}

// connectParts creates the parts of ac, and gives them pointers to each other. ac must not move afterwards.
func (ac *activities) connectParts() {
	ac.waiting = waitingAttempts{
		base: ac.base, activities: ac, instances: ac.instances, permits: &ac.permits, recovery: &ac.recovery, notes: &ac.notes,
		queues: waitingQueues{disk: diskQueues{rows: state.Scratch{Find: ac.cfg.Scratch}}},
	}
	ac.permits = permitWaits{base: ac.base, activities: ac, readers: ac.readers, waiting: &ac.waiting, recovery: &ac.recovery}
	ac.notes = waitNotes{base: ac.base, activities: ac, instances: ac.instances, waiting: &ac.waiting, recovery: &ac.recovery}
	ac.recovery = activityRecovery{
		base: ac.base, activities: ac, instances: ac.instances, timers: ac.timers, waiting: &ac.waiting, notes: &ac.notes,
		lostBeforeSurvey: make(map[contract.AttemptID]bool),
	}
}

// attempt is a pending activity in memory. Its id is that of the newest attempt.
type attempt struct {
	instance *loadedInstance
	id       contract.AttemptID
	row      *partition.Activity
	state    attemptState
	// scheduled holds the input. Nil: it has to be read from the history.
	scheduled *history.TaskScheduled
	// waitingBytes is what it has taken from the node's pool while it is queued.
	waitingBytes int64
	// ticket is its place among those that wait; zero: it has none yet.
	ticket ticket
	// turn is the turn of its fairness key in which it has left its queue; zero: it has not waited.
	turn ticket
	// recovered is set until an attempt that a new leader has found is in its queue.
	recovered bool
	// admitted is set if it has had its turn in its queue, and waits for a commit.
	admitted bool
	// recordingIntent is set while the attempt is in the counter of the same name in its queue.
	recordingIntent bool
	// refused is set if a node has refused it: then it keeps its place before the others.
	refused bool
	// permit is nil if it has none, or an earlier leader has got that.
	permit *grantedPermit
	// began is when the running attempt began; zero: not known. node is set when it ends or is lost.
	began time.Time
	node  string
	// release is set when its host reports its end.
	release string
	// counted counts it while it runs.
	counted *workCount
	// reported is set if it has finished with the result that its host has sent.
	reported bool
	// duplicates holds the callbacks of nodes that sent a result after it had finished, and before that was written.
	duplicates []func(error)
}

// attemptState is where an attempt is.
type attemptState uint8

const (
	attemptCommitting attemptState = iota // will be dispatched when what the loop wrote is committed
	attemptQueued                         // waits for a node with room
	attemptRunning                        // a node has it
	attemptFinished                       // has a result, which is not written yet
	attemptGone                           // removed from memory
)

// schedule takes a new activity. It is dispatched once its row is committed.
func (ac *activities) schedule(in *loadedInstance, task partition.Task) {
	a := ac.newAttempt(in, task.ID, task.Activity)
	if a.row.Retry.AwaitsRepair() {
		ac.holdForLocal(a)
		return
	}
	a.scheduled = task.Scheduled
	if caller := ac.callerOf(a); caller != a.row.Caller() { // so that it waits in the queue of that release
		partition.RecordCaller(&ac.state, in.addr, task.ID, a.row, caller)
	}
	if a.row.Canceled && !ac.notes.isUnsent(a) || ac.handsOver() && ac.notes.needsNote(a) {
		partition.RecordWaits(&ac.state, in.addr, task.ID, a.row, ac.epoch, true)
	}
	in.attach(a)
	ac.state.open.dispatch = append(ac.state.open.dispatch, a)
}

// callerIn returns [partition.Turn].Caller.
func (ac *activities) callerIn(in *loadedInstance, e *history.Episode) uint64 {
	for _, decided := range e.Decided {
		if task, ok := decided.Body.(*history.TaskScheduled); ok && ac.cfg.NeedsCaller != nil && ac.cfg.NeedsCaller(in.ref.Hub, task.Name) {
			return e.Release
		}
	}
	return 0
}

// callerOf returns the release to which a new activity belongs; 0: its input decides. A call has none of its own if a
// rewind, a guard or a fork has made it. It goes where its run is if that stays with its release, or during a canary.
func (ac *activities) callerOf(a *attempt) uint64 {
	in := a.instance
	if a.row.Caller() != 0 || in.record.Writer == 0 || ac.cfg.NeedsCaller == nil || !ac.cfg.NeedsCaller(in.ref.Hub, a.row.Name) {
		return a.row.Caller()
	}
	if in.record.StaysWithRelease() || ac.cfg.Hub(in.ref.Hub).Canary.IsSet() {
		return in.record.Writer
	}
	return 0
}

// newAttempt returns a pending activity without adding it to its instance.
func (ac *activities) newAttempt(in *loadedInstance, taskID int32, row *partition.Activity) *attempt {
	return &attempt{instance: in, row: row, id: contract.AttemptID{
		Partition: ac.cfg.Partition, Hub: in.ref.Hub, Instance: in.ref.ID, Execution: row.Execution, TaskID: taskID,
	}}
}

// setState moves an attempt to another state. It counts the attempts that nodes run, and tells readers.
func (ac *activities) setState(a *attempt, to attemptState) {
	if a.state == attemptRunning {
		ac.running--
		ac.countEnded(a.counted)
		ac.readers.attempts.remove(a.id)
		a.permit = nil
	}
	if to == attemptFinished || to == attemptGone {
		ac.permits.returnPermit(a)
	}
	if a.state == attemptQueued {
		ac.waiting.giveBytes(a)
	}
	if to == attemptRunning {
		ac.running++
		a.counted = ac.countRunning(activityWork(a.id.Hub, a.row))
		a.began, a.node, a.release = ac.now, "", ""
		if a.id.Fence.Epoch < ac.epoch {
			a.began = time.Time{}
		}
		ac.readers.attempts.set(a.id, runningAttempt{began: a.began, lastSign: ac.now, interruptions: a.row.Interruptions})
	}
	a.state = to
}

// attach adds a pending activity to its instance.
func (in *loadedInstance) attach(a *attempt) {
	if in.attempts == nil {
		in.attempts = make(map[int32]*attempt)
	}
	in.attempts[a.id.TaskID] = a
}

// dispatch gives a committed attempt to a node, or puts it into its queue.
func (ac *activities) dispatch(a *attempt) {
	q := ac.waiting.queueOf(a.id.Hub, a.row)
	recovered, admitted := a.recovered, a.admitted
	a.recovered, a.admitted = false, false
	if a.recordingIntent {
		a.recordingIntent = false
		q.recordingIntent--
		if !a.hasIntent() && a.permit != nil && a.permit.expires <= ac.uptime {
			ac.permits.returnPermit(a) // the removal of its note took too long
		}
	}
	if a.state != attemptCommitting {
		return
	}
	if a.row.Canceled { // a node has refused it
		ac.endIfFailed(ac.settleCanceled(a))
		return
	}
	hasIntent := a.hasIntent()
	if a.instance.record.IsStopped() || ac.paused { // its row stays, and is read again afterwards
		if hasIntent {
			ac.withdrawIntent(a)
		}
		ac.notes.planNote(a, longWait)
		ac.detach(a)
		return
	}
	if a.ticket == (ticket{}) {
		a.ticket = ac.waiting.ticketFor(a.row)
	}
	if recovered {
		ac.waiting.serving.wanted = true
	} else if (hasIntent || admitted || q.empty()) && ac.tryDispatch(a) {
		if admitted {
			ac.waiting.serving.countBegun(ac.uptime, 1)
		}
		return
	}
	if hasIntent {
		ac.withdrawIntent(a)
	}
	if isPast(a.row.StartBy, ac.now) {
		ac.endIfFailed(ac.fail(a, startTimeout(a)))
		return
	}
	if ac.keepSuspect(a) {
		return
	}
	ac.permits.returnPermit(a)
	a.refused = a.refused || hasIntent || admitted
	ac.notes.planNote(a, ac.notes.kindOfWait(q, a))
	ac.endIfFailed(ac.waiting.enqueue(q, a))
}

// tryDispatch gives an attempt to the dispatcher, with a new fence. It returns false if no
// node has room, or if it lacks its permit. If the activity is attempted at most once, or may end its process, the
// intent is recorded first, and the attempt is dispatched when that is committed.
func (ac *activities) tryDispatch(a *attempt) bool {
	if a.lacksPermit() || ac.holdsAttempts() {
		return false
	}
	if !a.hasIntent() {
		if ac.handsOver() {
			return false
		}
		if hasNote(a.row, ac.epoch) {
			return ac.notes.dispatchNoted(a)
		}
		if level := ac.levelOf(a); level > 0 || atMostOnce(a.row) {
			return ac.recordIntent(a, level)
		}
	}
	if !ac.waiting.worthReading(a) {
		return false
	}
	scheduled, err := ac.scheduledOf(a)
	if err != nil {
		ac.broken = err
		return false
	}
	task := contract.ActivityTask{
		Number: int(scheduled.Earlier) + a.row.Attempt,
		Name:   scheduled.Name, Version: scheduled.Version, FilterVersion: a.row.Version, Input: scheduled.Input,
		Key:     a.idempotencyKey(scheduled),
		Timeout: scheduled.Timeout,
		Trace:   scheduled.Trace,
		Tags:    scheduled.Tags,
		Options: a.row.Options.Promises().AddTo(scheduled.Options),

		IdleLimit:    ac.idleLimit(a.row, scheduled),
		Orchestrator: a.instance.record.Name,
		Home:         a.row.Home(),

		Progress: scheduled.Progress,
		Unread:   strings.HasPrefix(a.row.LastFailure, history.FailureNoKey), // it begins with the type
	}
	if a.row.Caller() != 0 {
		task.Options = a.row.Options
	}
	if a.row.Progress {
		if task.Progress, err = partition.ReadProgress(&ac.state, a.instance.addr, a.id.TaskID); err != nil {
			ac.broken = err
			return false
		}
	}
	if !a.hasIntent() {
		a.id.Fence = ac.nextFence()
	}
	if l := &a.row.Losses; l.Node != "" {
		task.Suspicion, task.TrialNode = l.Running, l.Node
	}
	task.Attempt = a.id
	if err := ac.invite(a, &task); err != nil {
		ac.broken = err
		return false
	}
	if !ac.cfg.Dispatcher.Dispatch(task) {
		ac.waiting.readInVain(a, &task)
		return false
	}
	ac.endIfFailed(ac.inheritBlobs(&task))
	a.refused = false
	ac.notes.unnoted.remove(taskRef{a.instance.ref, a.id.TaskID})
	ac.setState(a, attemptRunning)
	a.scheduled = nil // it may be large, and is rarely needed again
	return true
}

func (ac *activities) nextFence() history.Fence {
	ac.lastFence++
	return history.Fence{Epoch: ac.epoch, N: ac.lastFence}
}

// idempotencyKey returns the key of an activity. It stays the same if the instance is rewound.
func (a *attempt) idempotencyKey(scheduled *history.TaskScheduled) string {
	if key := cmp.Or(a.row.TaskKey, scheduled.Key.String()); key != "" {
		return partition.KeyPrefix(a.instance.addr, a.instance.record) + key
	}
	return IdempotencyKey(contract.ExecutionKey{Hub: a.id.Hub, Instance: a.id.Instance, Execution: a.id.Execution}, a.id.TaskID-scheduled.SinceFirst)
}

// IdempotencyKey returns the key that all attempts of an activity share.
func IdempotencyKey(key contract.ExecutionKey, taskID int32) string {
	return contract.IdempotencyKey(key, taskID)
}

// dispatchWhenCommitted dispatches an attempt once all that the loop has written so far is
// committed.
func (ac *activities) dispatchWhenCommitted(a *attempt) {
	if e := ac.newestEntry(); e != nil {
		e.dispatch = append(e.dispatch, a)
		return
	}
	ac.dispatch(a)
}

// dispatchAgain dispatches an activity whose last attempt was lost. That attempt may have
// acted, so this is committed first: a later leader that adopts the new attempt does not know
// of the lost one.
func (ac *activities) dispatchAgain(a *attempt) {
	if a.row.MayHaveActed {
		ac.dispatchWhenCommitted(a)
		return
	}
	partition.RecordMayHaveActed(&ac.state, a.instance.addr, a.id.TaskID, a.row)
	ac.state.open.dispatch = append(ac.state.open.dispatch, a)
}

// cancellation tells a node that the result of an attempt is not needed, and why.
type cancellation struct {
	id     contract.AttemptID
	reason string
}

// cancel forgets an activity that is no longer needed. When that is committed, its node is
// told the reason.
func (ac *activities) cancel(in *loadedInstance, taskID int32, reason string) {
	a := in.attempts[taskID]
	if a == nil {
		return
	}
	if a.state == attemptRunning {
		ac.state.open.cancel = append(ac.state.open.cancel, cancellation{a.id, reason})
	}
	for _, recorded := range a.duplicates {
		ac.refuseResult(recorded)
	}
	ac.tracer.activitySpan(a, ac.now, history.Canceled, nil)
	ac.detach(a)
}

// detach removes an activity from memory.
func (ac *activities) detach(a *attempt) {
	ac.setState(a, attemptGone)
	a.scheduled = nil // a queue may still point to the attempt
	if a.instance.attempts[a.id.TaskID] == a {
		delete(a.instance.attempts, a.id.TaskID)
	}
	ac.instances.checkIdle(a.instance)
}
