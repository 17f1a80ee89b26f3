package leader

import (
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition"
)

// An activity that has used up its default attempts waits for a repair. That is a back-off without an end, so it needs
// no memory, and all that ends a back-off ends it, too. Its row names the programs that could run it. When the
// bindings change, the leader reads the pending activities, and wakes those whose programs have changed.

// repairWaits plans that search.
type repairWaits struct {
	any  bool   // an activity may wait
	next []byte // where the search goes on; nil: there is none
}

// beginRepairWait notes the programs in the row in memory. The caller writes the row.
func (ac *activities) beginRepairWait(a *attempt) {
	a.row.Losses.Programs = ac.programsOf(a.id.Hub, a.row)
	ac.repairs.any = true
}

// longBackOff is from which length a new program ends a default back-off, too.
const longBackOff = time.Minute

// beginDefaultBackOff is beginRepairWait for a long back-off, unless the service has asked for it.
func (ac *activities) beginDefaultBackOff(a *attempt, next time.Time, f *history.Failure) {
	if a.row.Losses.Any() { // the programs are those that it may have ended
		return
	}
	if a.row.Losses.Programs = nil; next.Sub(ac.now) >= longBackOff && f.RetryAfter() == 0 {
		ac.beginRepairWait(a)
	}
}

// inLongBackOff reports whether beginDefaultBackOff has noted the programs for the present wait.
func (ac *activities) inLongBackOff(row *partition.Activity) bool {
	return len(row.Losses.Programs) > 0 && !row.Losses.Any() && row.Retry.RepeatsTrouble() && row.NextAttempt.After(ac.now)
}

func (ac *activities) programsOf(hub history.TaskHub, row *partition.Activity) []string {
	if ac.cfg.ActivityPrograms == nil {
		return nil
	}
	return ac.cfg.ActivityPrograms(activityWork(hub, row))
}

// planRepairs is called when there may be a new program.
func (ac *activities) planRepairs() {
	if r := &ac.repairs; r.any || r.next != nil {
		r.any = false
		r.next, _ = partition.TableRange(ac.cfg.Partition, partition.TableActivities)
	}
}

// searchRepairs reads a page of the pending activities.
func (ac *activities) searchRepairs() (err error) {
	_, end := partition.TableRange(ac.cfg.Partition, partition.TableActivities)
	ac.repairs.next, err = ac.recovery.readPending(ac.repairs.next, end, func(addr partition.Address, id int32, row *partition.Activity) error {
		ac.wakeIfRepaired(addr, id, row)
		return nil
	})
	return err
}

// wakeIfRepaired ends the wait of an activity that has a new program. So does the end of a rollout: all attempts may
// have gone to the program that has left.
func (ac *activities) wakeIfRepaired(addr partition.Address, id int32, row *partition.Activity) {
	if !row.AwaitsRepair() && !ac.inLongBackOff(row) || row.NextAttempt.Equal(history.UntilOperator) {
		return
	}
	now, before := ac.programsOf(addr.Hub, row), row.Losses.Programs
	if isNewTo(now, before) || len(now) > 0 && isNewTo(before, now) {
		ac.timers.addAll(partition.EndBackoff(&ac.state, addr, id, row, ac.now))
	} else {
		ac.repairs.any = true
	}
}

// holdForLocal takes a new task with [history.AwaitRepair].
func (ac *activities) holdForLocal(a *attempt) {
	until := ac.now // a rewind has brought it back, and that is a repair
	switch {
	case a.row.TaskKey != "":
	case a.row.Retry.AwaitsOperator():
		until = history.UntilOperator
	default:
		until = history.UntilRepair
		ac.beginRepairWait(a)
	}
	ac.timers.addAll(partition.RecordHeld(&ac.state, a.instance.addr, a.id.TaskID, a.row, until))
}

// recoverForLocal ends such a task when its wait is over.
func (ac *activities) recoverForLocal(ref api.InstanceRef, id int32, row *partition.Activity) error {
	if row.NextAttempt.After(ac.now) {
		return nil
	}
	in, err := ac.instances.load(ref)
	if err != nil {
		return err
	}
	if in.record == nil {
		return withoutRecord(ref, id)
	}
	a := ac.newAttempt(in, id, row)
	in.attach(a)
	row.MayHaveActed = false // the task itself has done nothing
	return ac.fail(a, &history.Failure{Type: history.FailureRepaired, Message: "the local activity is tried again"})
}

// describeRepairWait completes the cause of an activity that waits for a repair.
func describeRepairWait(c *history.Cause, row *partition.Activity) {
	why := row.WhyRepair().With()
	c.State, c.Reason, c.Until = history.ActivityHeld, why.Text(), time.Time{}
	setCode(c, why)
}

// maxFailing bounds the tasks in a [api.Forecast].
const maxFailing = 10_000

// forecastFailing lists the activities with a name that have failed, and wait for their next attempt.
func (rd *readers) forecastFailing(s partition.Reader, addr partition.Address, name string, f *api.Forecast) error {
	now := rd.cfg.Clock()
	return partition.ReadActivities(s, addr, func(id int32, row *partition.Activity) bool {
		if row.NextAttempt.After(now) && row.Name == name {
			f.Failing = append(f.Failing, id)
		}
		f.MoreFailing = len(f.Failing) == maxFailing
		return !f.MoreFailing
	})
}
