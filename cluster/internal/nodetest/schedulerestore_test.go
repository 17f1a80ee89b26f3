//go:build long

package nodetest

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/schedule"
)

func TestRestoredScheduleRepeatsItsKeys(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		var mu sync.Mutex // guards keys
		var keys []string
		take := func() (all []string) {
			time.Sleep(5 * time.Second) // simulated, as all waits here: the runs end
			mu.Lock()
			defer mu.Unlock()
			all, keys = slices.Sorted(slices.Values(keys)), nil
			return all
		}
		pay, part := reprise.NewActivity[string, reprise.None]("keyed.pay"), reprise.NewOrchestrator[reprise.None, reprise.None]("keyed.part")
		w.bind = func(r *reprise.Registry, _ string) {
			reprise.Bind(r, pay, func(ctx context.Context, id string) (reprise.None, error) {
				key := reprise.Attempt(ctx).Key
				mu.Lock()
				defer mu.Unlock()
				keys = append(keys, key, id)
				return reprise.None{}, nil
			})
			reprise.Bind(r, part, func(o *reprise.Orchestration, _ reprise.None) (reprise.None, error) { return pay.Call(o, o.NewID()) })
			reprise.Bind(r, onTime, func(o *reprise.Orchestration, _ scheduled) (reprise.None, error) {
				if _, err := pay.Call(o, fmt.Sprint(o.NewID(), o.Rand().Int())); err != nil {
					return reprise.None{}, err
				}
				return part.Call(o, reprise.None{})
			})
		}
		n := w.start("a", 3)
		w.start("b", 3)
		w.start("c", 3)
		w.ready()
		change := func(c schedule.Command) {
			t.Helper()
			if _, err := w.schedule(n, c, "keyed"); err != nil {
				t.Fatal(err)
			}
		}
		first := time.Now().Truncate(time.Minute).Add(2 * time.Minute)
		change(schedule.Command{Action: schedule.Create, Spec: &schedule.Spec{
			Name: "keyed", Every: schedule.Duration(10 * time.Second), From: first, Until: first.Add(30 * time.Second), Target: schedule.Target{Orchestration: "on-time", Input: []byte("{}")},
		}})
		backup, _, _ := w.backUp(n)
		change(schedule.Command{Action: schedule.Trigger})
		triggered := take()
		time.Sleep(time.Until(first.Add(2 * time.Minute))) // simulated; two more times run
		before := take()
		for _, name := range []string{"a", "b", "c"} {
			w.crash(name)
		}
		time.Sleep(2 * testDeathDelay) // simulated; the old cluster is gone

		n = w.restore("d", backup)
		latest := take()
		backfill := schedule.Command{Action: schedule.Backfill, From: first, To: time.Now()}
		change(backfill)
		if after := slices.Sorted(slices.Values(append(latest, take()...))); len(before) != 3*4 || !slices.Equal(before, after) {
			t.Errorf("keys and IDs before the restore:\n%q\nand after it:\n%q", before, after)
		}
		backfill.Again = true
		change(schedule.Command{Action: schedule.Trigger})
		change(backfill)
		if all := slices.Compact(slices.Sorted(slices.Values(slices.Concat(triggered, before, take())))); len(all) != 8*4 {
			t.Errorf("three times that ran twice and two triggers have %d keys and IDs, want 32", len(all))
		}
	})
}

// Each run bills the time since the last result. The ledger takes each key once.
func TestRestoredScheduleBillsNothingTwice(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		const period = 30 * time.Second
		var mu sync.Mutex // guards billed
		billed := map[string]time.Duration{}
		first := time.Now().Truncate(period).Add(period)
		billing, bill := reprise.NewOrchestrator[scheduled, time.Time]("billing"), reprise.NewActivity[time.Time, time.Time]("billing.bill")
		serving := make(chan *testNode, 1) // empty during the restore
		w.bind = func(r *reprise.Registry, _ string) {
			reprise.Bind(r, bill, func(ctx context.Context, until time.Time) (time.Time, error) {
				n := <-serving
				serving <- n
				v, err := n.Schedule(ctx, entityRef("").Hub, "billing") // these nodes have no client for LastResult
				if err != nil {
					return until, err
				}
				from := first.Add(-period)
				if len(v.Recent) > 0 {
					from = slices.MaxFunc(v.Recent, func(a, b schedule.Run) int { return a.Time.Compare(b.Time) }).Time
				}
				mu.Lock()
				defer mu.Unlock()
				if key := reprise.Attempt(ctx).Key; billed[key] == 0 {
					billed[key] = until.Sub(from)
				}
				return until, nil
			})
			reprise.Bind(r, billing, func(o *reprise.Orchestration, in scheduled) (time.Time, error) { return bill.Call(o, in.At) })
		}
		n := w.start("a", 1)
		serving <- n
		w.ready()
		spec := &schedule.Spec{Name: "billing", Every: schedule.Duration(period), Target: schedule.Target{Orchestration: "billing", Template: atTemplate}}
		if _, err := w.schedule(n, schedule.Command{Action: schedule.Create, Spec: spec}, "billing"); err != nil {
			t.Fatal(err)
		}
		after := func(periods time.Duration) { time.Sleep(time.Until(first.Add(periods*period + 5*time.Second))) } // simulated
		after(0)
		backup, _, _ := w.backUp(n)
		after(2)
		w.crash("a")
		after(5)
		<-serving
		serving <- w.restore("d", backup)
		after(6)
		mu.Lock()
		defer mu.Unlock()
		if got := slices.Collect(maps.Values(billed)); !slices.Equal(got, slices.Repeat([]time.Duration{period}, 7)) {
			t.Errorf("seven periods of %v were billed as %v", period, got)
		}
	})
}
