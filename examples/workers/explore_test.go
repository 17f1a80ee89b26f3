//go:build long

package main

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/internal/testing/exploretest"
	"github.com/reprise-run/reprise/reprisetest"
)

// Only a yes within 72 hours charges the card, even if the run stalls for longer.
func TestExplore(t *testing.T) {
	for _, c := range []struct {
		after  time.Duration
		answer bool
	}{{71 * time.Hour, true}, {71 * time.Hour, false}, {73 * time.Hour, true}} {
		exploretest.Run(t, func(x *exploretest.Trial) {
			x.Registry = register()
			exploretest.Effect(x, Charge, Receipt{})
			h := exploretest.Begin(x, Place, Order{"piano", 4200_00})
			exploretest.Raise(x, c.after, Approved, c.answer)
			_, ok := exploretest.End(x, h, ErrDeclined)
			if ok || !x.Disturbed() {
				x.Equal(ok, fmt.Sprint(c.answer && c.after < 72*time.Hour))
			}
			x.Settled(ok, Charge.Name(), Charge.Name(), "")
		}, reprisetest.StallRuns(100*time.Hour))
	}
}

// This is the test of docs/develop/testing.md.
func TestNoSilentCharge(t *testing.T) {
	reprisetest.Explore(t, func(t testing.TB) {
		var charged atomic.Bool // the ledger
		node := reprisetest.Start(t, register(), reprisetest.Fake(Charge, func(context.Context, Order) (Receipt, error) {
			charged.Store(true)
			return Receipt{"paid"}, nil
		}))

		_, failure := client.Execute(t.Context(), node.Client(), Place, Order{"book", 12_00}, client.WithID("o1"))
		if failure != nil && !node.Disturbed() {
			t.Fatal(failure)
		}
		status, err := node.Client().Status(t.Context(), "o1")
		if err != nil {
			t.Fatal(err)
		}
		if charged.Load() != (failure == nil) && len(status.ToCheck) == 0 {
			t.Errorf("charged: %v, but the order says: %v", charged.Load(), failure)
		}
	}, reprisetest.AllFaults(), reprisetest.Runs(20))
}
