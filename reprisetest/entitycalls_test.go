//go:build long

package reprisetest_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/reprisetest"
)

var (
	purse      = reprise.NewEntity[int]("purse")
	purseAdd   = reprise.NewOperation[int, int](purse, "add")
	pursePass  = reprise.NewOperation[int, reprise.None](purse, "pass")
	purseEnded = reprise.NewOperation[reprise.Outcome, reprise.None](purse, "ended")
	purseHold  = reprise.NewOrchestrator[time.Duration, reprise.None]("hold-purse")
	purseSend  = reprise.NewOrchestrator[int, reprise.None]("send-to-purse")

	errPurseDeaf = reprise.NewError("test.deaf", "does not listen")
)

type overdrawn struct{ Missing int }

func (e *overdrawn) Error() string   { return fmt.Sprint(e.Missing, " are missing") }
func (*overdrawn) ErrorCode() string { return "test.overdrawn" }

func purses() *reprise.Registry {
	r := reprise.NewRegistry()
	reprise.Bind(r, purseAdd, func(_ *reprise.EntityContext, n *int, by int) (int, error) {
		if *n += by; *n < 0 {
			return 0, &overdrawn{-*n}
		}
		return *n, nil
	})
	reprise.Bind(r, pursePass, func(e *reprise.EntityContext, _ *int, by int) (reprise.None, error) {
		_, err := purseSend.StartDetached(e, by-1, reprise.TellEndTo(purseEnded))
		return reprise.None{}, errors.Join(err, purseAdd.Signal(e, purse.Key("a"), by))
	})
	reprise.Bind(r, purseEnded, func(*reprise.EntityContext, *int, reprise.Outcome) (reprise.None, error) {
		return reprise.None{}, errPurseDeaf
	})
	reprise.Bind(r, purseSend, func(o *reprise.Orchestration, by int) (reprise.None, error) {
		return reprise.None{}, purseAdd.Signal(o, purse.Key("a"), by)
	})
	reprise.Bind(r, purseHold, func(o *reprise.Orchestration, d time.Duration) (reprise.None, error) {
		return reprise.None{}, reprise.Critical(o, reprise.Lock(purse.Key("a")), func(*reprise.Section) error { return o.Sleep(d) })
	})
	return r
}

func TestClientCallsEntity(t *testing.T) {
	bothWays(t, func(t *testing.T, start starter) {
		node, ctx, a := start(t, purses()), t.Context(), purse.Key("a")
		c := node.Client()
		_, err := client.CallEntity(ctx, c, a, purseAdd, -3)
		if missing, ok := errors.AsType[*overdrawn](err); !ok || missing.Missing != 3 {
			t.Errorf("the error is %v", err)
		}
		if _, err := client.CallEntity(ctx, c, a, purseEnded, reprise.Outcome{}); !errors.Is(err, errPurseDeaf) {
			t.Errorf("the error is %v", err)
		}

		// The lock lasts for longer than answers are remembered.
		if _, err := client.Run(ctx, c, purseHold, 15*time.Minute); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second) // simulated; until it has the lock
		if err := client.Signal(ctx, c, a, purseAdd, 1); err != nil {
			t.Fatal(err)
		}
		brief, cancel := context.WithTimeout(ctx, time.Minute)
		defer cancel()
		if _, err := client.CallEntity(brief, c, a, purseAdd, 10); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("a call of a locked entity: %v", err)
		}
		if e, err := c.DescribeEntity(ctx, a.ID()); err != nil || len(e.Queue) != 2 || e.Queue[0].Client || !e.Queue[1].Client {
			t.Errorf("the queue is %+v, %v", e.Queue, err)
		}
		time.AfterFunc(12*time.Minute, node.Crash)
		for _, want := range []int{111, 211} {
			if got, err := client.CallEntity(ctx, c, a, purseAdd, 100); got != want || err != nil {
				t.Errorf("got %d, want %d: %v", got, want, err)
			}
		}
		if o, err := c.Overview(ctx); err != nil || len(o.Troubles) > 0 {
			t.Errorf("calls have left troubles: %+v, %v", o.Troubles, err)
		}
	})
}

func failedSignalsOf(t *testing.T, c *client.Client, prefix history.InstanceID) (all []history.FailedSignal) {
	t.Helper()
	for f, err := range c.FailedSignals(t.Context(), prefix) {
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, f)
	}
	return all
}

func TestFailedSignalsOfAllSenders(t *testing.T) {
	bothWays(t, func(t *testing.T, start starter) {
		node, ctx, a := start(t, purses()), t.Context(), purse.Key("a")
		c := node.Client()
		err := errors.Join(
			client.Signal(ctx, c, a, purseAdd, -1),
			client.Signal(ctx, c, a, purseAdd, -4, client.WithSignalAt(time.Now().Add(time.Minute))),
			client.Signal(ctx, c, purse.Key("b"), pursePass, -2),
		)
		if err != nil {
			t.Fatal(err)
		}
		time.Sleep(2 * time.Minute) // simulated; until all have run
		node.Crash()

		e, err := c.DescribeEntity(ctx, a.ID())
		var got []string
		for _, f := range e.Failed {
			got = append(got, fmt.Sprintf("%s %s: %s", f.Operation, f.Input, f.Failure.Text()))
		}
		slices.Sort(got)
		want := []string{"add -1: 1 are missing", "add -2: 2 are missing", "add -3: 3 are missing", "add -4: 4 are missing"}
		if err != nil || e.Exists || e.FailedCount != 4 || !slices.Equal(got, want) {
			t.Fatalf("exists=%t, %d failed: %q, %v", e.Exists, e.FailedCount, got, err)
		}
		if b := failedSignalsOf(t, c, "@Purse@b"); len(b) != 1 || !errors.Is(reprise.ErrorOf(reprise.JSON, b[0].Failure), errPurseDeaf) {
			t.Errorf("the end of the orchestration: %+v", b)
		}
		o, err := c.Overview(ctx)
		if err != nil || len(o.Troubles) != 1 || o.Troubles[0].Kind != history.TroubleSignal || o.Troubles[0].Count != 5 || o.Troubles[0].Name != "@purse" {
			t.Errorf("troubles %+v, %v", o.Troubles, err)
		}

		if err := c.DismissFailedSignals(ctx, a.ID(), time.Time{}); !errors.Is(err, client.ErrInvalid) {
			t.Errorf("dismiss without a time: %v", err)
		}
		if err := c.DismissFailedSignals(ctx, a.ID(), e.Failed[1].Time); err != nil {
			t.Fatal(err)
		}
		if left := failedSignalsOf(t, c, a.ID()); len(left) != 1 || string(left[0].Input) != "-4" {
			t.Errorf("left are %+v", left)
		}
	})
}

func TestPagesOfFailedSignals(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := reprisetest.Start(t, purses()).Client()
		const n = 250
		for i := range n {
			if err := client.Signal(t.Context(), c, purse.Key(fmt.Sprint(i%50)), purseAdd, -1-i); err != nil {
				t.Fatal(err)
			}
		}
		time.Sleep(time.Second) // simulated; until all have run
		all, inputs := failedSignalsOf(t, c, ""), map[string]bool{}
		for _, f := range all {
			inputs[string(f.Input)] = true
		}
		if len(all) != n || len(inputs) != n {
			t.Errorf("listed %d with %d inputs, want %d", len(all), len(inputs), n)
		}
	})
}

func TestCallOfEntityIsTracedAndIntercepted(t *testing.T) {
	bothWays(t, func(t *testing.T, start starter) {
		trace := history.Trace{Parent: "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01"}
		r, traced := reprise.NewRegistry(), reprise.NewOperation[reprise.None, string](purse, "traced")
		reprise.Bind(r, traced, func(e *reprise.EntityContext, _ *int, _ reprise.None) (string, error) { return e.Trace().Parent, nil })
		call := func(c *client.Client) (string, error) {
			return client.CallEntity(t.Context(), c, purse.Key("a"), traced, reprise.None{}, client.WithCallTrace(trace))
		}
		if got, err := call(start(t, r).Client()); err != nil || !strings.HasPrefix(got, trace.Parent[:36]) {
			t.Errorf("the operation has the trace %q: %v", got, err)
		}

		c, err := client.Dial([]string{"127.0.0.1:1"}, client.WithInterceptor(func(client.Handler) client.Handler {
			return func(_ context.Context, call *client.Call) error { // it sends nothing
				return fmt.Errorf("%s %s %s %s", call.Operation, call.Name, call.Instance, call.Trace.Parent)
			}
		}))
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		if _, err := call(c); err == nil || err.Error() != "call traced @purse@a "+trace.Parent {
			t.Errorf("the interceptor saw %v", err)
		}
	})
}
