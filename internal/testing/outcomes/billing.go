//go:build long

package outcomes

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/schedule"
)

// A run of billing takes most of a period, so a slow one lasts into the next.
const period, billingTime = 2 * lag, 3 * lag / 2

// billing returns its scheduled time.
var billing = reprise.NewOrchestrator[dueDate, int64]("billing")

var lastBilled = reprise.NewActivity[string, int64]("billing.last", reprise.Retry(100, lag/10))

func (r *trial) lastBilled(ctx context.Context, program string) (int64, error) {
	last, _, err := client.LastResult(ctx, r.client, program, billing)
	return last, err
}

// dueDate is the input of a scheduled run. Its times are in Unix seconds.
type dueDate struct {
	Program     string
	First, Time int64
}

// bill calls a service when it begins, and again before it ends. The times of its schedule take the steps in turn.
func (c code) bill(o *reprise.Orchestration, due dueDate) (int64, error) {
	program := c.order(due.Program)
	steps, periods := program.program.Steps, int(time.Duration(due.Time-due.First)*time.Second/period)
	in := call{Path: steps[max(periods, -periods)%len(steps)].Path, Time: due.Time}
	program.enrol(o.InstanceID(), nil)
	//reprisevet:ignore it only aims the fates
	program.scheduled.Store(in.Path, o.InstanceID())
	c.at(Reached, in.Path)
	err := report{in.Path: {Release: c.process.release}}.show(o)
	if err == nil && program.program.has(Accrues) {
		in.Since, err = lastBilled.Call(o, due.Program)
	}
	if err == nil {
		in.After, err = act.Call(o, in)
	}
	if err != nil {
		return 0, err
	}
	if err = o.Sleep(billingTime); err == nil {
		_, err = act.Call(o, in)
	}
	c.at(Passed, in.Path)
	return due.Time, err
}

// playBilling creates a schedule with a time for each step, and acts as its operator around those times.
func (o *order) playBilling(ctx context.Context, e *evidence) error {
	if _, err := client.Execute(ctx, o.client, contender, o.name, client.WithID(o.currentRoot())); err != nil { // the evidence needs a root
		return err
	}
	first := time.Now().Truncate(period).Add(period)
	if left := time.Until(first); left < lag/10 { // the schedule would be created after its first time, and lose a step
		pause(ctx, left)
		first = first.Add(period)
	}
	timeOf := func(step int) time.Time { return first.Add(time.Duration(step) * period) }
	spec := schedule.Spec{Name: o.name, Every: schedule.Duration(period), Until: timeOf(len(o.program.Steps)).Add(-lag), Target: schedule.Target{
		Orchestration: billing.Name(), Template: fmt.Sprintf(`{"Program":%q,"First":%d,"Time":{{.Time.Unix}}}`, o.name, first.Unix()),
	}}
	if len(o.program.Steps)%2 == 0 { // the others have the defaults
		spec.Missed, spec.Overlap = schedule.RunLatest, schedule.Skip
	}
	if o.program.has(CatchesUp) {
		spec.Missed = schedule.RunAll
	}
	if o.program.has(Queued) {
		spec.Overlap = schedule.Queue
	}
	if err := o.client.Schedules().Create(ctx, spec); err != nil {
		return err
	}
	for i, s := range o.program.Steps {
		if pause(ctx, time.Until(timeOf(i))-lag/4); !s.has(Early) {
			pause(ctx, lag/2)
		}
		if s.has(Backfilled) {
			_, err := o.client.Schedules().Backfill(ctx, o.name, timeOf(-i-1), timeOf(-i-1).Add(lag))
			o.tolerate("backfill", err)
		}
		if s.has(Mended) {
			o.repairFailed(ctx, e)
		}
	}
	if o.await() && o.program.has(Belated) {
		o.repairFailed(ctx, e)
	}
	if o.program.has(Accrues) && o.await() {
		o.restartLastResult(ctx)
	}
	o.settle(e, func(j judge) {
		last, err := o.lastBilled(ctx, o.name)
		o.tolerate("last result", err)
		j.billing(last)
		if v, over := o.billingIsOver(ctx); over {
			times := int64(spec.Until.Sub(v.Created.Truncate(period)) / period)
			if v.Counted+v.SkippedCount < times || v.SkippedCount > 0 && spec.Overlap == "" {
				j.complain(timeIsDecided, "of %d times, %d have run, and %d were skipped", times, v.Counted, v.SkippedCount)
			}
		}
	})
	return nil
}

// billingIsOver reports whether the schedule will start no further run. A command lets it decide all that is due.
func (o *order) billingIsOver(ctx context.Context) (schedule.View, bool) {
	ended := time.Now()
	o.tolerate("resume", o.client.Schedules().Resume(ctx, o.name))
	v, err := o.client.Schedules().Get(ctx, o.name)
	o.tolerate("schedule", err)
	return v, err == nil && ended.After(v.Spec.Until) && v.Waiting == 0 && len(v.Running) == 0
}

// restartLastResult must be refused. The judge would see the effects.
func (o *order) restartLastResult(ctx context.Context) {
	v, over := o.billingIsOver(ctx)
	last, err := o.lastBilled(ctx, o.name)
	o.tolerate("last result", err)
	for _, r := range v.Recent {
		if over && r.Time.Unix() == last && r.Status == history.Completed.String() {
			_, err := o.client.Restart(ctx, r.Instance, client.AllowRepeats())
			o.tolerate(fmt.Sprint("restart ", r.Instance), err)
		}
	}
}

// repairFailed repairs the service, and rewinds, restarts or forks each run that has failed.
func (o *order) repairFailed(ctx context.Context, e *evidence) {
	_, _, ids := o.ledger.read()
	for _, id := range ids {
		in, err := o.client.Status(ctx, id)
		if o.tolerate(fmt.Sprint("status of ", id), err); in.Status != history.Failed {
			continue
		}
		o.ledger.setLife(1)
		how, undone := Rewind, choices[Fork]
		switch as := id + "f"; {
		case o.program.has(Restart):
			how = Restart
			_, err = o.client.Restart(ctx, id, client.AllowRepeats())
		case o.program.has(Fork):
			if _, err := o.client.Status(ctx, as); err == nil {
				continue
			}
			if how = Fork; !o.program.has(Accrues) {
				undone = undone.AllowRepeats()
			}
			o.enrol(as, nil)
			err = fork(ctx, o.client, id, int(in.HistoryEvents-1), as, undone)
		case o.program.has(Accrues):
			err = o.client.Rewind(ctx, id, "repaired")
		default:
			err = o.client.RewindWith(ctx, id, client.RewindOptions{Reason: "repaired", Undone: undone.AllowRepeats()}) // a later time may have completed
		}
		if o.tolerate(fmt.Sprint(how, " ", id), err); err == nil {
			o.meet(how)
			e.repairs = append(e.repairs, how)
		}
	}
}

// billed is a run that has completed. It was certainly open between its two effects.
type billed struct {
	effect
	until time.Time
}

func (j judge) billing(lastResult int64) {
	j.sceneEnds(nil)
	j.attemptReleases()
	var runs []billed
	var newest int64
	for _, f := range j.effects {
		second := slices.IndexFunc(j.effects, func(g effect) bool { return g.After == f.receipt })
		if second >= 0 && j.runs[f.instance].Status == history.Completed {
			if j.program.has(Accrues) && f.Since != newest {
				j.complain(billedOnce, "%s has billed from %d, and those before it up to %d", f.instance, f.Since, newest)
			}
			runs, newest = append(runs, billed{f, j.effects[second].at}), max(newest, f.Time)
		}
		if n := count(j.effects, func(g effect) bool { return g.Time == f.Time }); n > 2 {
			j.complain(callActsOnce, "the two calls for the time %d had %d effects", f.Time, n)
		}
	}
	for i := 1; i < len(runs); i++ {
		if runs[i].at.Before(runs[i-1].until) {
			j.complain(runsTakeTurns, "%s acted while %s was open", runs[i].instance, runs[i-1].instance)
		}
	}
	if lastResult != newest {
		j.complain(lastIsLatest, "the last result is that of the time %d, and the latest that has completed is %d", lastResult, newest)
	}
}
