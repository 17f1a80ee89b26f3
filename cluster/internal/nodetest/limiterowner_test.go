//go:build long

package nodetest

import (
	"errors"
	"sync"
	"testing"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition/leader"
)

func TestEachNodeReachesTheOwnerOfALimiter(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		var transports sync.Map // by node
		w.configure = func(c *cluster.Config) {
			c.TuneLeader = func(l *leader.Config) { transports.Store(c.Name, l.Permits) }
		}
		w.three()
		const hub = "shop"
		ctx, node, number := t.Context(), w.nodes["a"], uint64(0)
		askAll := func(held bool) {
			t.Helper()
			for name, permits := range transports.Range {
				number++
				answered := make(chan struct{})
				permits.(leader.Permits).Ask(leader.PermitCall{
					Hub: hub, Limiter: "provider", Key: "acme", From: 1, Epoch: 1, Number: number, Declared: time.Now(),
					Rates:   history.Rates{Calls: history.Quota{Amount: 20, Window: time.Second}},
					Demands: []leader.PermitDemand{{Costs: []int64{1}}},
				}, func(a leader.PermitAnswer, err error) {
					if err != nil || (a.Hold != nil) != held || (len(a.Permits) == 0) != held {
						t.Errorf("%s, held %t: %+v, %v", name, held, a, err)
					}
					close(answered)
				})
				<-answered
			}
		}
		change := func(c history.LimiterChange, want error) {
			t.Helper()
			c.Limiter = "provider"
			if _, err := node.ChangeLimiter(ctx, hub, c, api.RequestIdentity{}); !errors.Is(err, want) {
				t.Fatalf("%+v: %v, want %v", c, err, want)
			}
		}
		change(history.LimiterChange{Hold: true}, api.ErrNotFound)
		askAll(false)
		for name, n := range w.nodes {
			d, err := n.Limiter(ctx, hub, history.LimiterQuery{Limiter: "provider"})
			if err != nil || len(d.KeyStates) != 1 || d.KeyStates[0].Calls != int64(number) || number < 2 {
				t.Errorf("%s after %d permits: %+v, %v", name, number, d, err)
			}
		}
		change(history.LimiterChange{Key: new("acme"), Hold: true}, nil)
		askAll(true)
		change(history.LimiterChange{Open: true}, nil)
		askAll(false)
		change(history.LimiterChange{Delete: true}, nil)
		change(history.LimiterChange{Delete: true}, api.ErrNotFound)
		askAll(false)
		if all, err := node.Limiters(ctx, hub); err != nil || len(all) != 1 {
			t.Fatalf("limiters: %+v, %v", all, err)
		}
		if err := node.EmptyTaskHub(ctx, hub); err != nil {
			t.Fatal(err)
		}
		change(history.LimiterChange{Open: true}, api.ErrNotFound)
	})
}
