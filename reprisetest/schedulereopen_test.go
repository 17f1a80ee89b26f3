package reprisetest_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/reprisetest"
	"github.com/reprise-run/reprise/schedule"
)

var (
	payroll     = reprise.NewOrchestrator[int, int]("payroll")
	openPayroll = reprise.NewActivity[int, int]("payroll.open")
)

// payrolls is an hourly schedule whose runs take 20 minutes, and return their hour. That of 1:00 has failed.
type payrolls struct {
	*reprisetest.Node
	t      *testing.T
	failed history.InstanceID
}

func startPayrolls(t *testing.T, rules rules, opts ...reprise.ScheduleOption) payrolls {
	var repaired atomic.Bool
	r := rules.registry()
	reprise.Bind(r, openPayroll, func(_ context.Context, hour int) (int, error) {
		if !repaired.Swap(true) {
			return 0, reprise.NonRetryable(errors.New("the bank is closed"))
		}
		return hour, nil
	})
	reprise.Bind(r, payroll, func(o *reprise.Orchestration, hour int) (int, error) {
		if _, err := openPayroll.Call(o, hour); err != nil {
			return 0, err
		}
		return hour, errors.Join(o.SetTag("bank", "open"), o.Sleep(20*time.Minute))
	})
	reprise.Schedule(r, "pay", payroll, 0, append(opts, reprise.Every(time.Hour), reprise.InputTemplate("{{.Time.Hour}}"))...)
	p := payrolls{Node: reprisetest.Start(t, r), t: t}
	p.failed = p.at(1, 5).Recent[0].Instance
	return p
}

// at returns the schedule at a later time of the day.
func (p payrolls) at(hour, minute time.Duration) schedule.View {
	time.Sleep(time.Until(time.Now().Truncate(24 * time.Hour).Add(hour*time.Hour + minute*time.Minute))) // simulated
	v, err := p.Client().Schedules().Get(p.t.Context(), "pay")
	if err != nil {
		p.t.Fatal(err)
	}
	return v
}

func (p payrolls) wantLastResult(want int) {
	p.t.Helper()
	if got, _, err := client.LastResult(p.t.Context(), p.Client(), "pay", payroll); got != want || err != nil {
		p.t.Errorf("the last result is %d (%v), want %d", got, err, want)
	}
}

var waysToReopen = []string{"rewind", "restart", "copy", "fork"}

func (p payrolls) reopen(way string) (err error) {
	ctx, c := p.t.Context(), p.Client()
	switch way {
	case "rewind":
		err = c.Rewind(ctx, p.failed, "")
	case "restart":
		_, err = c.Restart(ctx, p.failed, client.AllowRepeats())
	case "copy":
		_, err = c.Restart(ctx, p.failed, client.AllowRepeats(), client.AsNew("copy"))
	case "fork":
		_, err = c.ForkWith(ctx, p.failed, 5, client.ForkOptions{ID: "copy", Undone: history.Undone("").AllowRepeats()})
	}
	return err
}

func TestNextTimeMeetsAReopenedRun(t *testing.T) {
	for policy, want := range map[schedule.Overlap]string{
		schedule.Skip:   "open [1], waiting 1, skipped 0",
		schedule.Queue:  "open [1], waiting 1, skipped 0",
		schedule.Cancel: "open [2], waiting 0, skipped 0",
		schedule.Allow:  "open [2 1], waiting 0, skipped 0",
	} {
		for _, way := range waysToReopen {
			t.Run(string(policy)+"/"+way, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					p := startPayrolls(t, newRules, reprise.IfRunning(policy))
					p.at(1, 48)
					if err := p.reopen(way); err != nil {
						t.Fatal(err)
					}
					p.Crash()
					v := p.at(2, 5)
					var open []int
					for in, err := range p.Client().List(t.Context(), client.Filter{Status: []history.Status{history.Running}}) {
						if err != nil {
							t.Fatal(err)
						}
						open = append(open, schedule.TimeOf(in.ID, in.Tags).Hour())
					}
					if got := fmt.Sprintf("open %v, waiting %d, skipped %d", open, v.Waiting, v.SkippedCount); got != want {
						t.Errorf("%s, want %s", got, want)
					}
					if v := p.at(2, 50); len(v.Running) > 0 {
						t.Errorf("the schedule still waits for %+v", v.Running)
					}
					p.wantLastResult(2)
				})
			})
		}
	}
}

func TestReopeningMeetsTheNextRun(t *testing.T) {
	for _, policy := range []schedule.Overlap{schedule.Skip, schedule.Queue, schedule.Cancel} {
		synctest.Test(t, func(t *testing.T) {
			p := startPayrolls(t, newRules, reprise.IfRunning(policy))
			ctx, c, next := t.Context(), p.Client(), string(p.at(2, 5).Running[0].Instance)
			for _, way := range waysToReopen {
				if err := p.reopen(way); !errors.Is(err, client.ErrRefused) || !strings.Contains(err.Error(), next) {
					t.Errorf("%s: %s beside %s: %v", policy, way, next, err)
				}
			}
			for _, action := range []history.Action{history.Rewind, history.Restart} {
				if dry, err := c.Preview(ctx, p.failed, client.Change{Action: action}); err != nil || !strings.Contains(dry.Refusal, next) {
					t.Errorf("%s: preview of a %s: %+v, %v", policy, action, dry, err)
				}
			}
			if why, err := c.Why(ctx, p.failed); err != nil || !strings.Contains(fmt.Sprint(why.Advice), "when the other run has ended") {
				t.Errorf("%s: why: %v, %v", policy, why, err)
			}

			p.at(2, 25)
			dry, err := c.Preview(ctx, p.failed, client.Change{Action: history.Rewind})
			if err != nil || !slices.Equal(dry.Plan.Objections, []history.Objection{history.ObjectionRepeats}) || p.reopen("rewind") == nil {
				t.Errorf("%s: a rewind after the next run: %+v, %v", policy, dry, err)
			}
			if _, err := c.Restart(ctx, p.failed, client.AllowRepeats(), client.AsNew(history.InstanceID(next))); !errors.Is(err, client.ErrExists) {
				t.Errorf("%s: a restart under an ID in use: %v", policy, err) // it must leave no reservation behind
			}
			if err := c.RewindWith(ctx, p.failed, client.RewindOptions{Undone: history.Undone("").AllowRepeats()}); err != nil {
				t.Fatal(err)
			}
			if v := p.at(2, 50); v.Started != 2 || v.Failed != 0 || len(v.Recent) != 2 {
				t.Errorf("%s: %+v", policy, v)
			}
			p.wantLastResult(2)
		})
	}
}

func TestReopeningUnderOldRules(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := startPayrolls(t, oldRules)
		p.at(2, 5)
		for _, way := range waysToReopen {
			if err := p.reopen(way); !errors.Is(err, client.ErrRefused) {
				t.Errorf("%s beside the next run: %v", way, err)
			}
		}
		p.at(2, 50)
		if err := p.reopen("rewind"); !errors.Is(err, client.ErrRefused) {
			t.Errorf("a rewind after the next run: %v", err)
		}
		if err := p.reopen("restart"); err != nil || p.at(3, 5).Waiting != 1 {
			t.Errorf("%v, %+v", err, p.at(3, 6))
		}
	})
}

func TestRepairOfAnOldRunCorrectsTheCounts(t *testing.T) {
	for way, want := range map[string][2]int64{"rewind": {12, 0}, "restart": {12, 0}, "copy": {13, 1}} {
		t.Run(way, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				p := startPayrolls(t, newRules, reprise.IfRunning(schedule.Allow))
				p.at(12, 25)
				if err := p.reopen(way); err != nil {
					t.Fatal(err)
				}
				if v := p.at(12, 55); [2]int64{v.Started, v.Failed} != want {
					t.Errorf("%d runs, %d failed; want %v", v.Started, v.Failed, want)
				}
			})
		})
	}
}
