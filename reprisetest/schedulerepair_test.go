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

// failedPayrolls returns at 4:01. Three runs have failed in a child, and the fourth takes its time.
func failedPayrolls(t *testing.T, edition int, takes time.Duration) (_ payrolls, paid *atomic.Int32) {
	paid = new(atomic.Int32)
	var last atomic.Int64
	r := reprise.NewRegistry(reprise.Edition(edition))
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
		edition int
		takes   time.Duration
		only    string
		change  client.Change
		done    int64
	}{
		"rewind":       {1, 2 * time.Minute, "", client.Change{Action: history.Rewind}, 3},
		"with repeats": {2, 2 * time.Minute, "", client.Change{Action: history.Rewind, Undone: history.Undone("").AllowRepeats()}, 3},
		"overtaken":    {2, 2 * time.Minute, "", client.Change{Action: history.Rewind}, 0},
		"slow restart": {2, 35 * time.Minute, "payroll", client.Change{Action: history.Restart}, 3},
		"gives up":     {1, 10 * time.Hour, "", client.Change{Action: history.Rewind}, 0},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				p, paid := failedPayrolls(t, c.edition, c.takes)
				id, _, err := p.Client().StartJob(t.Context(), client.Filter{Name: c.only, Status: []history.Status{history.Failed}}, c.change)
				if err != nil {
					t.Fatal(err)
				}
				p.at(4, 3)
				p.Crash()
				p.at(7, 0)
				job, err := p.Client().Job(t.Context(), id)
				if err != nil || job.Status != history.Completed || job.Done != c.done || job.Failed != 3-c.done || int64(paid.Load()) != 1+c.done {
					t.Errorf("%d runs have paid: %+v, %v", paid.Load(), job, err)
				}
			})
		})
	}
}

func TestChildOfAScheduledRunIsNotRewoundAlone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, _ := failedPayrolls(t, 2, 2*time.Minute)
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
		if err := errors.Join(c.Schedules().Delete(ctx, "pay"), c.Rewind(ctx, child, "")); err != nil {
			t.Errorf("without the schedule: %v", err)
		}
	})
}
