//go:build long

package preflight_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/embedded"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/replay"
	"github.com/reprise-run/reprise/preflight"
	"github.com/reprise-run/reprise/reprisetest"
)

var (
	reserve = reprise.NewActivity[int, int]("reserve")
	charge  = reprise.NewActivity[int, int]("charge")
	pack    = reprise.NewActivity[int, int]("pack")
	notify  = reprise.NewActivity[int, int]("notify")
	packing = reprise.NewOrchestrator[int, int]("packing")
	next    = reprise.NewEvent[int]("next")
	poke    = reprise.NewEvent[int]("poke") // nobody waits for it, but it makes the code run
)

// step is a step of an order with a price.
type step func(o *reprise.Orchestration, price int) error

func call[Out any](a reprise.Activity[int, Out]) step {
	return func(o *reprise.Orchestration, price int) error {
		_, err := a.Call(o, price)
		return err
	}
}

// stages are the code of an order. It waits for an event before each stage, and at its end. So an order at
// place 2 has done two stages.
type stages [3][]step

func (s stages) run(o *reprise.Orchestration, price int) (int, error) {
	for _, stage := range s {
		if _, err := next.Await(o); err != nil {
			return 0, err
		}
		for _, do := range stage {
			if err := do(o, price); err != nil {
				return 0, err
			}
		}
	}
	return next.Await(o)
}

var old = stages{{call(reserve), call(charge)}, {call(pack)}, {call(notify), call(notify)}}

func with(stage int, steps ...step) stages {
	s := old
	s[stage] = steps
	return s
}

// changes are the kinds of changes, each with how many of its eight orders it parks: there is a cheap and an
// expensive one at each of four places.
var changes = []struct {
	name  string
	code  stages
	parks int
}{
	{"added", with(1, call(notify), call(pack)), 4},
	{"removed", with(0, call(reserve)), 6},
	{"reordered", with(0, call(charge), call(reserve)), 6},
	{"renamed", with(1, call(reprise.NewActivity[int, int]("wrap"))), 4},
	{"arguments", with(1, func(o *reprise.Orchestration, price int) error { return call(pack)(o, price+1) }), 0}, // a release may pass other values
	{"type", with(1, call(reprise.NewActivity[int, []string]("pack"))), 4},
	{"timer", with(1, func(o *reprise.Orchestration, _ int) error { return o.Sleep(time.Second) }), 4},
	{"branch", with(1, call(pack), func(o *reprise.Orchestration, price int) error {
		if price < 100 {
			return nil
		}
		return call(notify)(o, price)
	}), 2},
	{"loop", with(2, slices.Repeat([]step{call(notify)}, 3)...), 2},
	{"child", with(1, func(o *reprise.Orchestration, price int) error {
		_, err := packing.Call(o, price)
		return err
	}), 4},
	{"patched", with(1, func(o *reprise.Orchestration, price int) error {
		if !o.Patched("notify") {
			return nil
		}
		return call(notify)(o, price)
	}, call(pack)), 0},
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// release returns the old or the new program. No activity may run in the new one.
func release(t *testing.T, isNew bool) *reprise.Registry {
	r := reprise.NewRegistry()
	for _, a := range []reprise.Activity[int, int]{reserve, charge, pack, notify} {
		reprise.Bind(r, a, func(_ context.Context, n int) (int, error) {
			if isNew {
				t.Errorf("the activity %s ran", a.Name())
			}
			return n, nil
		})
	}
	for _, c := range changes {
		if !isNew {
			c.code = old
		}
		reprise.Bind(r, reprise.NewOrchestrator[int, int](c.name), c.code.run)
	}
	return r
}

// deploy runs a program on a node while use runs.
func deploy(t *testing.T, dir string, r *reprise.Registry, use func(*embedded.Node)) {
	n, err := embedded.Start(t.Context(), cluster.Config{Name: "n", DataDir: dir, APIAddr: "127.0.0.1:0", Partitions: 2, Logger: slog.New(slog.DiscardHandler)}, r)
	must(t, err)
	defer func() { must(t, n.Stop(t.Context())) }()
	must(t, n.Ready(t.Context()))
	use(n)
}

// settled waits until an order is parked, or has handled all that has arrived.
func settled(t *testing.T, c *client.Client, id history.InstanceID) client.Instance {
	for {
		in, err := c.Status(t.Context(), id)
		must(t, err)
		if in.Parked != "" || in.Status.Ended() || len(in.Causes) == 1 && in.Causes[0].Kind == history.WaitsForEvent {
			return in
		}
	}
}

// TestPredictsWhatParks compares the report with what happens when the program is deployed all the same.
func TestPredictsWhatParks(t *testing.T) {
	dir, ctx := t.TempDir(), t.Context()
	var report replay.Report
	var orders []history.InstanceID
	deploy(t, dir, release(t, false), func(n *embedded.Node) {
		c := n.Client()
		for _, change := range changes {
			for i := range 8 {
				place, price := i/2, 1+i%2*500
				id := history.InstanceID(fmt.Sprintf("%s-%d-%d", change.name, place, price))
				_, err := client.Run(ctx, c, reprise.NewOrchestrator[int, int](change.name), price, client.WithID(id))
				must(t, err)
				for range place {
					must(t, client.Raise(ctx, c, id, next, 0))
					settled(t, c, id)
				}
				orders = append(orders, id)
			}
		}
		var err error
		if report, err = preflight.Run(ctx, c, release(t, true)); !errors.Is(err, preflight.ErrMismatch) || report.Instances != len(orders) {
			t.Fatalf("%v: %v", err, report)
		}
		t.Log(report)
		var out strings.Builder
		if err := preflight.Command(ctx, &out, " "+n.APIAddr()+", ", reprise.NewRegistry()); err != nil || !strings.Contains(out.String(), "Not checked: added (8 open)") {
			t.Errorf("without code: %v: %s", err, &out)
		}
	})
	deploy(t, dir, release(t, true), func(n *embedded.Node) {
		c := n.Client()
		parked := map[string][]client.Instance{}
		for _, id := range orders {
			must(t, client.Raise(ctx, c, id, poke, 0))
			if in := settled(t, c, id); in.Parked != "" {
				parked[in.Name] = append(parked[in.Name], in)
			}
		}
		for _, change := range changes {
			got := parked[change.name]
			predicted := slices.DeleteFunc(slices.Clone(report.Mismatches), func(m replay.Mismatch) bool { return m.Name != change.name })
			if len(got) != change.parks || len(predicted) != min(change.parks, 1) {
				t.Fatalf("%s: %d are parked, want %d; predicted: %v", change.name, len(got), change.parks, predicted)
			}
			for _, m := range predicted {
				want := m.Err.Error() + "\n" + history.WaysOut
				if change.name == "type" {
					want = strings.TrimPrefix(m.Err.Error(), replay.ErrUnbound.Error()+": ")
				}
				if m.Instances != len(got) || m.Example != got[0].ID || got[0].Parked != want {
					t.Errorf("predicted %v\nbut %d are parked, the first is %s: %s", m, len(got), got[0].ID, got[0].Parked)
				}
			}
		}
		// So they are the same instances: none that does not fit is left running.
		if after, err := preflight.Run(ctx, c, release(t, true)); err != nil || len(after.Mismatches) != len(report.Mismatches) {
			t.Errorf("after the deployment: %v: %v", err, after)
		}
	})
}

// Instances also park if their version is gone, or if the code blocks.
func TestMissingAndBlockingCode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		only := func(version string, code func(*reprise.Orchestration, int) (int, error)) *reprise.Registry {
			r := reprise.NewRegistry()
			reprise.Bind(r, packing.Version(version), code)
			return r
		}
		c := reprisetest.Start(t, only("1", old.run)).Client()
		for range 40 {
			h, err := client.Run(t.Context(), c, packing.Version("1"), 1)
			must(t, err)
			_, err = c.WaitStart(t.Context(), h.ID())
			must(t, err)
		}
		report, err := preflight.Run(t.Context(), c, only("2", old.run))
		if !errors.Is(err, preflight.ErrMismatch) || report.WouldPark != 40 || !errors.Is(report.Mismatches[0].Err, replay.ErrUnbound) {
			t.Errorf("without the version: %v: %v", err, report)
		}
		over := make(chan int)
		defer close(over)
		//reprisevet:ignore this code must block
		report, err = preflight.Run(t.Context(), c, only("1", func(*reprise.Orchestration, int) (int, error) { return <-over, nil }))
		if !errors.Is(err, preflight.ErrMismatch) || report.Instances == 40 || !errors.Is(report.Mismatches[0].Err, replay.ErrStuck) {
			t.Errorf("with code that blocks: %v: %v", err, report)
		}
	})
}
