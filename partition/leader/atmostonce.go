package leader

import (
	"fmt"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/internal/suspicion"
	"github.com/reprise-run/reprise/partition"
)

// An activity that runs at most once must not be dispatched again after an attempt may have
// begun. So the leader commits an intent in the pending row before it dispatches an attempt.
// A new leader that finds an intent, while no node has the attempt, fails the activity.
// Attempts that may end their process have an intent, too; see losses.go.

func atMostOnce(row *partition.Activity) bool {
	return row.Options != nil && row.Options.AtMostOnce
}

func (a *attempt) hasIntent() bool { return !a.row.MayHaveBegun.IsZero() || a.row.Losses.Running > 0 }

// recordIntent records that an attempt is about to begin, at a level of suspicion. The attempt is dispatched
// when that is committed. It returns false and records nothing if no node would take the attempt now.
func (ac *activities) recordIntent(a *attempt, level int) bool {
	q, l := ac.waiting.queueOf(a.id.Hub, a.row), &a.row.Losses
	if ac.handsOver() {
		return false
	}
	if level >= suspicion.Suspect {
		node, program, ok := ac.cfg.Warden.Admit(suspectOf(a.id, a.row, level))
		if !ok {
			return false
		}
		if l.Node = node; level >= suspicion.Alone {
			l.Programs = suspicion.WithProgram(l.Programs, program)
		}
	} else if !ac.cfg.Dispatcher.HasRoom(activityWork(a.id.Hub, a.row), a.row.Options, q.recordingIntent+1) {
		return false
	}
	if level > 0 {
		l.Running, l.Since = level, history.StoredTime(ac.cfg.Clock())
	}
	q.recordingIntent++
	a.recordingIntent = true
	a.id.Fence = ac.nextFence()
	if atMostOnce(a.row) {
		partition.RecordIntent(&ac.state, a.instance.addr, a.id.TaskID, a.row, a.id.Fence)
	} else {
		partition.RecordLosses(&ac.state, a.instance.addr, a.id.TaskID, a.row)
	}
	ac.setState(a, attemptCommitting)
	ac.state.open.dispatch = append(ac.state.open.dispatch, a)
	return true
}

// withdrawIntent removes the intent of an attempt that certainly did not begin.
func (ac *activities) withdrawIntent(a *attempt) {
	a.row.Losses.EndRun()
	partition.RecordIntent(&ac.state, a.instance.addr, a.id.TaskID, a.row, history.Fence{})
}

// refusedAttempts is an input: attempts that nodes did not begin.
type refusedAttempts []contract.AttemptID

func (ids refusedAttempts) fail() {}

func (ids refusedAttempts) handle(l *loop) error {
	for _, id := range ids {
		a := l.activities.runningAttempt(id)
		if a == nil {
			continue
		}
		l.activities.takeBack(a)
		l.activities.dispatch(a)
	}
	return nil
}

// takeBack undoes the dispatch of an attempt that its host did not begin.
func (ac *activities) takeBack(a *attempt) {
	ac.permits.returnPermit(a)
	ac.setState(a, attemptCommitting)
	if a.hasIntent() {
		ac.withdrawIntent(a)
	}
	if a.row.StartBy.IsZero() { // the attempt was recorded as begun
		ac.restartQueueTimeout(a)
	}
	a.refused = true
}

// addPromises gives a call the options that its host has missed, and dispatches it again when that is committed.
// Only the host knows for sure what it binds, so this also holds for one that has just connected.
func (ac *activities) addPromises(a *attempt, r *result) error {
	ac.takeBack(a)
	partition.RecordPromises(&ac.state, a.instance.addr, a.instance.record, a.id.TaskID, a.row, *r.Lacks)
	ac.state.open.recorded = append(ac.state.open.recorded, resultNotice{r.recorded, nil})
	if atMostOnce(a.row) && a.row.First.Before(ac.restored.AnswersSince) { // the old cluster may have begun it after the backup
		return ac.fail(a, outcomeUnknown(a, r.OnWorker))
	}
	ac.state.open.dispatch = append(ac.state.open.dispatch, a)
	return nil
}

// outcomeUnknown is the failure of an activity whose only attempt may have acted.
func outcomeUnknown(a *attempt, onWorker bool) *history.Failure {
	host := "node"
	if onWorker {
		host = "worker"
	}
	return &history.Failure{Type: history.FailureOutcomeUnknown, NonRetriable: true, Message: fmt.Sprintf(
		"attempt %d of activity %q may have run on a %s that was lost; it is not repeated, because the activity runs at most once", a.row.Attempt, a.row.Name, host)}
}
