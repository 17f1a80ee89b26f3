//go:build long

package reprisetest_test

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/reprisetest"
)

var payslips = reprise.NewOrchestrator[int, int]("payroll.slips")

var failedPayroll = client.Filter{Name: payroll.Name(), Status: []history.Status{history.Failed}}

// failedPayrolls returns at 4:01. Three runs have failed in a child, and the fourth takes its time.
func failedPayrolls(t *testing.T, rules rules, takes time.Duration) (_ payrolls, paid *atomic.Int32) {
	paid = new(atomic.Int32)
	var last atomic.Int64
	r := rules.registry()
	reprise.Bind(r, openPayroll, func(_ context.Context, hour int) (int, error) {
		now := time.Now()
		if now.Hour() < 4 {
			return 0, reprise.NonRetryable(errors.New("the bank is closed"))
		}
		if now.Sub(time.Unix(last.Swap(now.Unix()), 0)) < takes {
			t.Errorf("the run of %d:00 pays while another one is open", hour)
		}
		return int(paid.Add(1)), nil
	})
	reprise.Bind(r, payslips, func(o *reprise.Orchestration, hour int) (int, error) { return openPayroll.Call(o, hour) })
	reprise.Bind(r, payroll, func(o *reprise.Orchestration, hour int) (int, error) {
		if _, err := payslips.Call(o, hour); err != nil {
			return 0, err
		}
		return hour, o.Sleep(takes)
	})
	reprise.Schedule(r, "pay", payroll, 0, reprise.Cron("0 1-4 * * *"), reprise.InputTemplate("{{.Time.Hour}}"))
	p := payrolls{Node: reprisetest.Start(t, r), t: t}
	p.at(4, 1)
	return p, paid
}

func TestJobRepairsScheduledRunsInTurn(t *testing.T) {
	for name, c := range map[string]struct {
		rules  rules
		takes  time.Duration
		only   string
		change client.Change
		done   int64
	}{
		"old rules":    {oldRules, 2 * time.Minute, "", client.Change{Action: history.Rewind}, 0},
		"with repeats": {newRules, 2 * time.Minute, "", client.Change{Action: history.Rewind, Undone: history.Undone("").AllowRepeats()}, 3},
		"overtaken":    {newRules, 2 * time.Minute, "", client.Change{Action: history.Rewind}, 0},
		"slow restart": {newRules, 35 * time.Minute, "payroll", client.Change{Action: history.Restart}, 3},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				p, paid := failedPayrolls(t, c.rules, c.takes)
				id, _, err := p.Client().StartJob(t.Context(), client.Filter{Name: c.only, Status: []history.Status{history.Failed}}, c.change, client.RepeatAllSteps())
				if err != nil {
					t.Fatal(err)
				}
				p.at(4, 3)
				p.Crash()
				time.Sleep(4*c.takes + 5*time.Minute) // simulated
				job, err := p.Client().Job(t.Context(), id)
				if err != nil || !job.Status.Ended() || job.EndedEarly() || job.Done != c.done || job.Failed != 3-c.done || int64(paid.Load()) != 1+c.done {
					t.Errorf("%d runs have paid: %+v, %v", paid.Load(), job, err)
				}
			})
		})
	}
}

func TestJobSkipsARunThatWasRepairedMeanwhile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, paid := failedPayrolls(t, newRules, 2*time.Minute)
		var ids []string
		for range 2 {
			id, _, err := p.Client().StartJob(t.Context(), failedPayroll, client.Change{Action: history.Restart}, client.RepeatAllSteps())
			if ids = append(ids, id); err != nil {
				t.Fatal(err)
			}
			time.Sleep(20 * time.Second) // simulated
		}
		p.at(4, 30)
		var done int64
		for _, id := range ids {
			job, err := p.Client().Job(t.Context(), id)
			if done += job.Done; err != nil || job.Status != history.Completed || job.Done+job.Skipped != 3 {
				t.Errorf("%+v, %v", job, err)
			}
		}
		if done != 3 || paid.Load() != 4 {
			t.Errorf("%d runs were restarted, and %d have paid", done, paid.Load())
		}
	})
}

func TestHeldRunsDoNotStopTheRestOfAJob(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, ctx, begin := reprise.NewRegistry(), t.Context(), time.Now()
		reprise.Bind(r, payroll, func(o *reprise.Orchestration, _ int) (int, error) {
			if o.Now().Sub(begin) < 2*time.Minute {
				return 0, errors.New("the bank is closed")
			}
			return 0, o.Sleep(time.Hour)
		})
		reprise.Schedule(r, "pay", payroll, 0, reprise.Every(time.Hour))
		c := reprisetest.Start(t, r).Client()
		if _, err := client.Execute(ctx, c, payroll, 0, client.WithID("oldest")); err == nil {
			t.Fatal("the run has not failed")
		}
		time.Sleep(5 * time.Second) // simulated: the schedule is declared
		if _, err := c.Schedules().Backfill(ctx, "pay", begin.Add(-210*time.Hour), begin); err != nil {
			t.Fatal(err)
		}
		time.Sleep(2 * time.Minute) // simulated: two pages of runs fail
		_, matched, err := c.StartJob(ctx, failedPayroll, client.Change{Action: history.Restart}, client.RepeatAllSteps(), client.AnyNumber())
		if err != nil || matched < 210 {
			t.Fatal(matched, err)
		}
		time.Sleep(time.Minute) // simulated
		if in, err := c.Status(ctx, "oldest"); err != nil || in.Status != history.Running {
			t.Errorf("the run on the last page: %v, %v", in.Status, err)
		}
	})
}

func TestChildOfAScheduledRunIsNotRewoundAlone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, _ := failedPayrolls(t, newRules, 2*time.Minute)
		ctx, c := t.Context(), p.Client()
		var child history.InstanceID
		for in, err := range c.List(ctx, client.Filter{Name: payslips.Name(), Status: []history.Status{history.Failed}}) {
			if child = in.ID; err != nil {
				t.Fatal(err)
			}
		}
		dry, err := c.Preview(ctx, child, client.Change{Action: history.Rewind})
		if err != nil || !slices.Contains(dry.Plan.Objections, history.ObjectionParent) || c.Rewind(ctx, child, "") == nil {
			t.Errorf("%+v, %v", dry, err)
		}
		p.at(4, 5)
		if err := errors.Join(c.Schedules().Delete(ctx, "pay"), c.RewindWith(ctx, child, decide(history.RunAgain, payslips.Name()))); err != nil {
			t.Errorf("without the schedule: %v", err)
		}
	})
}
