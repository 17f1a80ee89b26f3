package leader

import (
	"fmt"
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/internal/reason"
	"github.com/reprise-run/reprise/partition"
)

// The host of an attempt interrupts it if it shows no sign of life; see [contract.FirstIdleLimit]. The leader only chooses
// the limit, counts the interruptions in the row, and tells people about attempts that stay idle.

// idleLevel is the format level from which attempts are interrupted. An older leader would not double the limit.
const idleLevel = 8

// idleSlack is how long an interrupted function has to return, before people are told.
const idleSlack = time.Minute

// idleLimit returns [contract.ActivityTask].IdleLimit. There is none with [Config].Dev, where code may stand at a breakpoint.
func (ac *activities) idleLimit(row *partition.Activity, scheduled *history.TaskScheduled) time.Duration {
	if ac.cfg.Dev || atMostOnce(row) || !contract.MayHang(row.Name, scheduled.Timeout, row.Options) || ac.cfg.formatLevel() < idleLevel {
		return 0
	}
	return contract.IdleLimit(row.Interruptions)
}

// repeatIdle dispatches an activity again whose function has returned an error after an interruption.
func (ac *activities) repeatIdle(a *attempt, r *result) error {
	why := fmt.Sprintf("it showed no sign of life for %v", contract.IdleLimit(a.row.Interruptions))
	a.row.Interruptions++ // it is written with the lost attempt
	ac.saveProgress(a, r.Progress)
	ac.state.open.recorded = append(ac.state.open.recorded, resultNotice{r.recorded, nil})
	return ac.replace(a, r.Node, why, noDeath, r.OnWorker)
}

// addIdle adds to the causes of running activities if they are idle, or were.
func (rd *readers) addIdle(cs *causes, rec *partition.Record) {
	for i := range cs.all {
		if c := &cs.all[i]; cs.err == nil && c.State == history.ActivityRunning {
			var idle partition.IdleAttempt
			if idle, cs.err = rd.idleAttempt(cs.state, cs.addr, rec, *c.Task); idle.Code != "" {
				c.Code, c.Reason = string(idle.Code), idle.Text
			}
		}
	}
}

// idleAttempt returns the zero value unless an attempt runs, and is idle or follows one that was.
func (rd *readers) idleAttempt(s partition.Reader, addr partition.Address, rec *partition.Record, taskID int32) (idle partition.IdleAttempt, err error) {
	run, runs := rd.attempts.find(contract.AttemptID{Partition: addr.Partition, Hub: addr.Hub, Instance: addr.ID, Execution: rec.Execution, TaskID: taskID})
	if !runs || rd.cfg.Dev {
		return idle, nil
	}
	limit := contract.IdleLimit(run.interruptions)
	if rd.cfg.Clock().Sub(run.lastSign) < limit+idleSlack {
		if run.interruptions > 0 {
			idle.Code, idle.Text = reason.Interrupted, fmt.Sprintf("it was interrupted before, after %v without a sign of life; now it has %v", limit/2, limit)
		}
		return idle, nil
	}
	row, err := partition.ReadUnlimited(s, addr, rec, taskID, contract.MayHang)
	if err != nil || row == nil || rd.runsOnSDK(addr, rec, row) {
		return idle, err
	}
	idle.Code, idle.Text = reason.Idle, "it has shown no sign of life since "+run.lastSign.UTC().Format(time.RFC3339)
	if atMostOnce(row) {
		idle.Code = reason.IdleAtMostOnce
	}
	return idle, nil
}

// runsOnSDK reports whether an activity stays among the workers of Microsoft's SDKs, which have their own time limit.
func (rd *readers) runsOnSDK(addr partition.Address, rec *partition.Record, row *partition.Activity) bool {
	w, work := rd.cfg.Workers, activityWork(addr.Hub, row)
	return rec.Worker != nil && w != nil && w.Wants(work) && !w.WantsInGo(work)
}
