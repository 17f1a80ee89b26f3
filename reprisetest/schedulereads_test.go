//go:build long

package reprisetest_test

import (
	"context"
	"encoding/json"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/schedule"
)

func TestLastResultDoesNotListABackfill(t *testing.T) {
	bothWays(t, func(t *testing.T, start starter) {
		r, ctx, begin := reprise.NewRegistry(), t.Context(), time.Now().Truncate(time.Hour)
		reprise.Bind(r, payroll, func(_ *reprise.Orchestration, at int) (int, error) { return at, nil })
		reprise.Schedule(r, "pay", payroll, 0, reprise.Every(time.Hour), reprise.InputTemplate("{{.Time.Unix}}"))
		var calls atomic.Int32
		type counted struct{} // the client also refreshes its routes in the background
		c := start(t, r).clientWith(t, client.WithDialOptions(grpc.WithChainUnaryInterceptor(
			func(ctx context.Context, method string, in, out any, conn *grpc.ClientConn, next grpc.UnaryInvoker, opts ...grpc.CallOption) error {
				if ctx.Value(counted{}) != nil {
					calls.Add(1)
				}
				return next(ctx, method, in, out, conn, opts...)
			})))
		callsFor := func(want time.Time) int32 {
			time.Sleep(10 * time.Second) // simulated: the runs end
			calls.Store(0)
			if got, _, err := client.LastResult(context.WithValue(ctx, counted{}, true), c, "pay", payroll); int64(got) != want.Unix() || err != nil {
				t.Errorf("the last result is %d (%v), want %d", got, err, want.Unix())
			}
			return calls.Load()
		}
		time.Sleep(5 * time.Second) // simulated: the schedule is declared
		newest, err := c.Schedules().Trigger(ctx, "pay")
		if err != nil {
			t.Fatal(err)
		}
		afterBackfill := func(hours time.Duration) int32 {
			if _, err := c.Schedules().Backfill(ctx, "pay", begin.Add(-hours*time.Hour), begin.Add(-time.Hour)); err != nil {
				t.Fatal(err)
			}
			return callsFor(schedule.TimeOf(newest, nil))
		}
		if few, many := afterBackfill(35), afterBackfill(70); few == 0 || many > few {
			t.Errorf("%d calls after 35 runs, and %d after 70", few, many)
		}
		if _, err := c.Purge(ctx, newest); err != nil {
			t.Fatal(err)
		}
		callsFor(begin.Add(-time.Hour))

		// A schedule that is created again knows only its backfill.
		if newest, err = c.Schedules().Trigger(ctx, "pay"); err != nil {
			t.Fatal(err)
		}
		callsFor(schedule.TimeOf(newest, nil))
		v, err := c.Schedules().Get(ctx, "pay")
		if err = errors.Join(err, c.Schedules().Delete(ctx, "pay"), c.Schedules().Replace(ctx, v.Spec)); err != nil {
			t.Fatal(err)
		}
		afterBackfill(35)
	})
}

func TestReadersGetNoSeedOfASchedule(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, c, id := t.Context(), startPayrolls(t, newRules).Client(), schedule.EntityID("pay")
		check := func(way string, state history.Payload, err error) {
			var s schedule.State
			if err = errors.Join(err, json.Unmarshal(state, &s)); err != nil || s.Seed != "" || !s.Exists() {
				t.Errorf("%s: %s, %v", way, state, err)
			}
		}
		e, err := c.Entity(ctx, id)
		check("read", e.State, err)
		d, err := c.DescribeEntity(ctx, id)
		check("describe", history.Payload(d.State), err)
		for e, err := range c.Entities(ctx, client.WithEntityPrefix(id), client.WithStates()) {
			check("list", e.State, err)
		}
	})
}
