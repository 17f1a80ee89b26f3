package reprisetest_test

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/testing/dose"
	"github.com/reprise-run/reprise/reprisetest"
	"github.com/reprise-run/reprise/schedule"
	"github.com/reprise-run/reprise/worker"
)

var (
	billWeek   = reprise.NewOrchestrator[int64, int]("weekly") // from the scheduled time to its day
	lastBilled = reprise.NewActivity[reprise.None, int]("weekly.last", reprise.NoEffect())
	billDays   = reprise.NewActivity[[2]int, int]("weekly.bill")
)

// weeklyBills bills the days since the last result. Its bank ignores keys, so each repetition shows.
type weeklyBills struct {
	t     *testing.T
	c     *client.Client
	day   time.Duration
	begin time.Time

	mu       sync.Mutex // guards the fields below
	declines []int      // weeks that fail once
	billed   []int
	releases []string
}

func newWeeklyBills(t *testing.T, day time.Duration, declines ...int) *weeklyBills {
	week := int64(7 * day / time.Second)
	return &weeklyBills{t: t, day: day, declines: declines, begin: time.Unix((time.Now().Unix()/week+1)*week, 0)}
}

func (b *weeklyBills) code(rules rules, release string) *reprise.Registry {
	r := rules.registry()
	reprise.Bind(r, lastBilled, func(ctx context.Context, _ reprise.None) (int, error) {
		day, _, err := client.LastResult(ctx, client.From(ctx), "weekly", billWeek)
		return day, err
	})
	reprise.Bind(r, billDays, func(_ context.Context, days [2]int) (int, error) {
		b.mu.Lock()
		defer b.mu.Unlock()
		b.releases = slices.Compact(append(b.releases, release))
		if i := slices.Index(b.declines, days[1]/7); i >= 0 {
			b.declines = slices.Delete(b.declines, i, i+1)
			return 0, reprise.NonRetryable(errors.New("declined"))
		}
		for day := days[0] + 1; day <= days[1]; day++ {
			b.billed = append(b.billed, day)
		}
		return days[1], nil
	})
	begin, day := b.begin, b.day
	reprise.Bind(r, billWeek, func(o *reprise.Orchestration, at int64) (int, error) {
		last, err := lastBilled.Call(o, reprise.None{})
		if err != nil {
			return 0, err
		}
		return billDays.Call(o, [2]int{last, int(time.Unix(at, 0).Sub(begin) / day)})
	})
	reprise.Schedule(r, "weekly", billWeek, 0, reprise.Every(7*day), reprise.InputTemplate("{{.Time.Unix}}"), func(s *schedule.Spec) { s.From = b.timeOf(1) })
	return r
}

func (b *weeklyBills) timeOf(week int) time.Time { return b.begin.Add(time.Duration(7*week) * b.day) }

// after returns the run that has ended last, two days after the time of a week.
func (b *weeklyBills) after(week int) history.InstanceID {
	b.t.Helper()
	time.Sleep(time.Until(b.timeOf(week).Add(2 * b.day))) // simulated
	v, err := b.c.Schedules().Get(b.t.Context(), "weekly")
	b.must(err)
	return v.Recent[0].Instance
}

func (b *weeklyBills) must(err error) {
	b.t.Helper()
	if err != nil {
		b.t.Fatal(err)
	}
}

func (b *weeklyBills) backfill(week int) {
	b.t.Helper()
	_, err := b.c.Schedules().Backfill(b.t.Context(), "weekly", b.timeOf(week), b.timeOf(week), client.RunAgain())
	b.must(err)
}

func (b *weeklyBills) wantStored(id history.InstanceID, want bool) {
	b.t.Helper()
	if _, err := b.c.Status(b.t.Context(), id); want && err != nil || !want && !errors.Is(err, client.ErrNotFound) {
		b.t.Errorf("%s: %v; want it to be stored: %v", id, err, want)
	}
}

func (b *weeklyBills) wantEachDayOnce(weeks int, releases ...string) {
	b.t.Helper()
	b.after(weeks)
	b.mu.Lock()
	defer b.mu.Unlock()
	var want []int
	for day := range 7 * weeks {
		want = append(want, day+1)
	}
	if !slices.Equal(b.billed, want) || !slices.Equal(b.releases, releases) || len(b.declines) > 0 && b.declines[0] <= weeks {
		b.t.Errorf("the releases %q have billed the days %v; the weeks %v have not failed", b.releases, b.billed, b.declines)
	}
}

func TestRetentionSparesTheLastResult(t *testing.T) {
	for _, rules := range eachRules {
		synctest.Test(t, func(t *testing.T) {
			weeks := dose.Hunt(5, 52)
			b := newWeeklyBills(t, 24*time.Hour, 3, weeks+1)
			n := reprisetest.Start(t, b.code(rules, "1"))
			b.c = n.Client()
			first, second := b.after(1), b.after(2)
			n.Crash()
			b.after(3)
			b.wantStored(first, false)
			b.wantStored(second, true)
			b.after(4)
			b.wantStored(second, false)
			b.backfill(3)
			b.wantEachDayOnce(weeks, "1")

			last := b.after(weeks)
			b.after(weeks + 1)
			b.wantStored(last, true)
			if rules == newRules {
				_, err := b.c.Purge(t.Context(), last)
				b.must(err)
			} else {
				b.must(b.c.Schedules().Delete(t.Context(), "weekly"))
				time.Sleep(2 * b.day) // simulated
			}
			b.wantStored(last, false)
		})
	}
}

func TestRepairsBillNoDayTwice(t *testing.T) {
	for _, rules := range eachRules {
		synctest.Test(t, func(t *testing.T) {
			b, ctx := newWeeklyBills(t, time.Hour, 2), t.Context()
			b.c = reprisetest.Start(t, b.code(rules, "1")).Client()
			failed, last := b.after(2), b.after(3)
			if dry, err := b.c.Preview(ctx, last, client.Change{Action: history.Restart}); err != nil || !strings.Contains(dry.Refusal, "holds the last result") {
				t.Errorf("preview of a restart of the last result: %+v, %v", dry, err)
			}
			if _, err := b.c.Restart(ctx, last, client.AllowRepeats()); !errors.Is(err, client.ErrRefused) {
				t.Errorf("restart of the last result: %v", err)
			}
			in, err := b.c.Status(ctx, failed)
			b.must(err)
			event := int(in.HistoryEvents - 1)
			if dry, err := previewFork(ctx, b.c, failed, event, client.ForkOptions{}); err != nil || !slices.Contains(dry.Plan.Objections, history.ObjectionRepeats) {
				t.Errorf("preview of a fork of a billed week: %+v, %v", dry, err)
			}
			if _, err := b.c.ForkWith(ctx, failed, event, client.ForkOptions{ID: "fork"}); !errors.Is(err, client.ErrRefused) || !strings.Contains(err.Error(), "restart this run if it uses the last result") {
				t.Errorf("fork of a billed week: %v", err)
			}
			_, err = b.c.Restart(ctx, last, client.AllowRepeats(), client.AsNew("copy"))
			b.must(err)
			b.wantEachDayOnce(4, "1")
			_, err = b.c.ForkWith(ctx, failed, event, client.ForkOptions{ID: "fork", Undone: history.Undone("").AllowRepeats()})
			b.must(err)
		})
	}
}

// Several nodes never sleep, so a day has only ten seconds here.
func TestYearOfWeeklyBilling(t *testing.T) {
	dose.FullOnly(t, "it keeps a whole cluster busy for long")
	synctest.Test(t, func(t *testing.T) {
		b, ctx := newWeeklyBills(t, 10*time.Second, 3, 11, 20, 21, 22, 31, 40), t.Context()
		n := reprisetest.Start(t, b.code(newRules, "v1"), reprisetest.Plain(), reprisetest.Nodes(3), reprisetest.Retention(7*b.day))
		b.c = n.Client()
		deploy := func(release string) (stop func()) {
			ctx, cancel := context.WithCancel(ctx)
			var running sync.WaitGroup
			running.Go(func() {
				err := worker.Run(ctx, b.c, b.code(newRules, release), worker.WithName(release), worker.WithProgram(release), worker.WithLogger(slog.New(slog.DiscardHandler)))
				if err != nil {
					t.Errorf("worker %s: %v", release, err)
				}
			})
			t.Cleanup(running.Wait)
			return func() { cancel(); running.Wait() }
		}
		canary := func(release string) (stop func()) {
			b.must(b.c.SetCanary(ctx, history.Canary{Release: release, Percent: 100}))
			return deploy(release)
		}

		stopV1 := deploy("v1")
		b.after(5)
		b.backfill(3)

		b.after(9)
		canary("v2") // it takes over
		b.must(b.c.Rewind(ctx, b.after(11), ""))
		b.after(13)
		stopV1()
		b.must(b.c.EndCanary(ctx))

		spared := b.after(19)
		victim := n.Leader(spared)
		failed := b.after(20)
		n.Kill(victim)
		b.after(22)
		n.Restart(victim)
		b.after(23)
		if err := b.c.Rewind(ctx, failed, ""); !errors.Is(err, client.ErrRefused) {
			t.Errorf("the rewind of a week that a later run has billed: %v", err)
		}

		b.after(30)
		stopV3 := canary("v3") // it is taken back
		failed = b.after(31)
		stopV3()
		b.must(b.c.WithdrawRelease(ctx, "v3"))
		b.must(b.c.EndCanary(ctx))
		_, err := b.c.Restart(ctx, failed, client.AllowRepeats())
		b.must(err)

		failed, victim = b.after(40), n.Leader(schedule.EntityID("weekly"))
		n.Kill(victim)
		b.must(b.c.Rewind(ctx, failed, ""))
		b.after(41)
		n.Restart(victim)

		b.wantEachDayOnce(52, "v1", "v2", "v3", "v2")
		b.wantStored(spared, false)
	})
}

func previewFork(ctx context.Context, c *client.Client, id history.InstanceID, event int, o client.ForkOptions) (history.Preview, error) {
	from := &history.Guard{From: strconv.Itoa(event), Pick: history.PickEvent}
	return client.Do(ctx, c, api.PreviewChange, api.PreviewParams{ID: id, NewID: o.ID, Change: client.Change{Action: history.Fork, Undone: o.Undone, Guard: from}})
}
