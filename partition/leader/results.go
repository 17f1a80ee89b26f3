package leader

import (
	"cmp"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/builtin"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/partition"
)

// result is an input: how an attempt ended.
type result struct {
	contract.ActivityResult
	recorded func(error) // see [Leader.Complete]
}

func (r *result) fail() { r.recorded(api.ErrNotLeading) }

func (r *result) handle(l *loop) error {
	id := r.Attempt
	in, err := l.instances.load(api.InstanceRef{Hub: id.Hub, ID: id.Instance})
	if err == nil {
		err = l.activities.recovery.adoptByResult(in, id)
	}
	if err != nil {
		r.fail()
		return err
	}
	l.noteReleaseOfResult(in, r)
	a := in.attempts[id.TaskID]
	if a != nil && a.id == id && a.state == attemptFinished {
		a.duplicates = append(a.duplicates, r.answerWhenWritten(a))
		return nil
	}
	if a == nil || a.id != id || a.state != attemptRunning {
		l.activities.handleStrayResult(r)
		return nil
	}
	if r.Lacks != nil {
		return l.activities.addPromises(a, r)
	}
	if handled, err := l.activities.takeWritten(a, r); handled {
		return err
	}
	l.activities.permits.tellLimiter(a, r.Spent, r.Failure)
	if r.Idle && !a.row.Canceled {
		return l.activities.repeatIdle(a, r)
	}
	if r.Lost || a.row.Canceled && gaveUp(r.Failure) {
		why := "its worker was lost, or gave it back"
		if !r.OnWorker {
			why = "its node is stopping"
		}
		if !a.takesProgress(r.Progress) && r.Written.Progress == nil {
			r.recorded(nil) // if the node forgets the attempt, the next leader finds it lost, too
		} else {
			l.activities.saveProgress(a, r.Progress)
			l.state.open.recorded = append(l.state.open.recorded, resultNotice{r.recorded, nil})
		}
		ran := noDeath
		if r.WorkerDied && l.cfg.Warden != nil {
			ran = r.Ran
		}
		return l.activities.replace(a, r.Node, why, ran, r.OnWorker)
	}
	l.activities.noteReturned(a)
	a.node, a.began = r.Node, l.now.Add(-r.Ran)
	if in.activitiesAreAwaited() {
		l.gathering.workers.activityEnded(r.Ran, l.uptime)
	}
	if why := l.cfg.whyAboveLimit(r.Result); why != "" {
		r.Failure = &history.Failure{Type: history.FailureTooLarge, NonRetriable: true, Message: "the activity returned " + why}
	}
	if r.Pending {
		return l.activities.expectCompletionByToken(a, r)
	}
	if r.Failure != nil {
		l.activities.saveProgress(a, r.Progress)
		if l.activities.retry(a, r.Failure) {
			l.state.open.recorded = append(l.state.open.recorded, resultNotice{r.recorded, nil})
			return nil
		}
	}
	m := r.message(l.now)
	l.activities.noteWorker(a, r, m)
	a.reported, m.keyRead = true, r.KeyRead && l.cfg.formatLevel() >= history.RerunLevel
	return l.activities.finishAttempt(a, m)
}

// answerWhenWritten returns the callback for a result whose attempt has an outcome already. That may be another one,
// such as a timeout.
func (r *result) answerWhenWritten(a *attempt) func(error) {
	if a.reported {
		return r.recorded
	}
	recorded := r.recorded
	return func(err error) { recorded(cmp.Or(err, api.ErrStale)) }
}

// finishAttempt is like finish for an outcome that is the attempt's own. So a success keeps what it has written.
func (ac *activities) finishAttempt(a *attempt, m *message) error {
	if _, ok := m.Event.Body.(*history.TaskCompleted); ok && a.row.HasWriter() {
		m.Event.Extra = a.row.ResultNote(a.id.Fence)
	}
	if err := ac.finish(a, m); err != nil || a.instance.record.Streams.Open <= partition.MaxOpenWriters {
		return err
	}
	return ac.instances.store(a.instance)
}

// message returns the result as a message to the instance.
func (r *result) message(now time.Time) *message {
	var end history.Body = &history.TaskCompleted{TaskID: r.Attempt.TaskID, Result: r.Result}
	if r.Failure != nil {
		end = &history.TaskFailed{TaskID: r.Attempt.TaskID, Failure: r.Failure}
	}
	m := newMessage(now, end)
	m.recorded = r.recorded
	return m
}

// handleStrayResult answers a result that does not belong to a running attempt.
func (ac *activities) handleStrayResult(r *result) {
	switch epoch := r.Attempt.Fence.Epoch; {
	case epoch > ac.epoch:
		r.recorded(api.ErrNotLeading) // a newer leader dispatched the attempt
	case epoch == ac.epoch || ac.recovery.surveyed:
		ac.refuseResult(r.recorded)
	case !ac.recovery.postpone(r): // the survey may find the attempt
		r.recorded(api.ErrOverloaded)
	}
}

// The pause of an activity that waits for the key of its input grows with its age, within these bounds.
const minKeyPause, maxKeyPause = time.Second, time.Minute

// retry schedules the next attempt after a failure. It returns false if there is none. Until its
// timer fires, the activity needs no memory.
func (ac *activities) retry(a *attempt, f *history.Failure) bool {
	next, again := a.row.RetryAt(ac.now, f)
	waitsForKey := f.Type == history.FailureNoKey
	switch {
	case a.row.Canceled:
		return false
	case waitsForKey:
		next = ac.now.Add(min(max(ac.now.Sub(a.row.First)/4, minKeyPause), maxKeyPause))
	case !again:
		return false
	case ac.cfg.RetryJitter:
		next = a.row.AddJitter(a.instance.addr, a.id.TaskID, ac.now, next)
	}
	if next.Equal(history.UntilRepair) {
		ac.beginRepairWait(a)
	} else if a.row.Retry.RepeatsTrouble() {
		ac.beginDefaultBackOff(a, next, f)
	}
	ac.endIfFailed(ac.retract(a))
	ac.noteFailed(a, f, next)
	if f.RetryAfter() == 0 {
		a.row.Failures++
	}
	if waitsForKey {
		a.row.Attempt-- // the function has not run, so the next attempt has the same number
	}
	ac.notes.noteBackOff(a, next)
	ac.timers.addAll(partition.ScheduleRetry(&ac.state, a.instance.addr, a.id.TaskID, a.row, next, f, a.id.Fence))
	ac.detach(a)
	ac.notes.planNote(a, longWait)
	return true
}

// fail ends an activity with a failure of the server's own. It is not retried.
func (ac *activities) fail(a *attempt, f *history.Failure) error {
	if a.state == attemptRunning {
		ac.state.open.cancel = append(ac.state.open.cancel, cancellation{a.id, f.Message})
	}
	return ac.finish(a, newMessage(ac.now, &history.TaskFailed{TaskID: a.id.TaskID, Failure: f}))
}

// finish sends the outcome of an activity to its instance.
func (ac *activities) finish(a *attempt, m *message) error {
	if err := ac.noteSuccess(a, m); err != nil {
		return err
	}
	ac.addAttempts(a, m)
	failed, ok := m.Event.Body.(*history.TaskFailed)
	neverBegan := ok && !failed.Failure.MayHaveActed && ac.notes.neverBegan(a)
	ac.setState(a, attemptFinished)
	m.attempt = a
	if ok {
		f := *failed.Failure.AsBegun()
		if neverBegan {
			f = *f.AsNotBegun()
		}
		f.MayHaveActed = f.MayHaveActed || a.row.MayHaveActed
		if a.instance.record.Worker != nil && atMostOnce(a.row) && !neverBegan && f.OutcomeUnclear() {
			f.NonRetriable = true // or the retry policy of the SDK would repeat it
		}
		if a.row.BoundOnce && !neverBegan && f.OutcomeUnclear() {
			f = *f.AsOnce() // or the caller's own retries would repeat it
		}
		scheduled, err := ac.scheduledOf(a)
		if err != nil {
			return err
		}
		f.Activity = &history.FailedActivity{
			Instance: a.instance.ref.ID, TaskID: a.id.TaskID, Name: a.row.Name, Attempts: scheduled.Earlier + int32(a.row.Attempt),
		}
		failed.Failure = &f
	}
	if ok && a.row.Progress && (a.row.Retry == nil || builtin.IsPart(a.instance.record.Name)) && !a.row.Canceled { // the code of the orchestrator may retry
		var err error
		if failed.Progress, err = partition.ReadProgress(&ac.state, a.instance.addr, a.id.TaskID); err != nil {
			return err
		}
	}
	return ac.instances.post(a.instance, m)
}

// lostAttempts is an input: attempts whose node is dead.
type lostAttempts struct {
	node string
	ids  []contract.AttemptID
}

func (lostAttempts) fail() {}

func (lost lostAttempts) handle(l *loop) error {
	ac := &l.activities
	for _, id := range lost.ids {
		if ac.recovery.surveys(id.Hub) && id.Fence.Epoch < ac.epoch {
			ac.recovery.lostBeforeSurvey[id] = true // the survey may still report it
		}
		if a := ac.runningAttempt(id); a != nil {
			if err := ac.replace(a, lost.node, "the node was lost", ac.ranUntilCrash(a, lost.node), false); err != nil {
				return err
			}
		}
	}
	return nil
}

// replace dispatches an activity again whose attempt is lost, or holds it, or fails it if it runs at most once.
// ran is how long the attempt had run when its process died, or [noDeath].
func (ac *activities) replace(a *attempt, node, why string, ran time.Duration, onWorker bool) error {
	a.node = node
	if a.row.Canceled {
		ac.watchFunctions(a)
		return nil
	}
	if atMostOnce(a.row) {
		if ran >= 0 { // for its name
			ac.countLoss(a.instance.addr, a.id, a.row, ran)
		}
		return ac.fail(a, outcomeUnknown(a, onWorker))
	}
	if err := ac.retract(a); err != nil {
		return err
	}
	ac.noteLost(a, why)
	if held := ac.endLostRun(a, ran); held {
		ac.detach(a)
		return nil
	}
	ac.setState(a, attemptCommitting)
	ac.restartQueueTimeout(a)
	ac.dispatchAgain(a)
	return nil
}

// runningAttempt returns an attempt if it is the newest one of its activity and a node has it.
func (ac *activities) runningAttempt(id contract.AttemptID) *attempt {
	in := ac.instances.loaded[api.InstanceRef{Hub: id.Hub, ID: id.Instance}]
	if in == nil {
		return nil
	}
	if a := in.attempts[id.TaskID]; a != nil && a.id == id && a.state == attemptRunning {
		return a
	}
	return nil
}
