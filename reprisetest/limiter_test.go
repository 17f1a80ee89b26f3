//go:build long

package reprisetest_test

import (
	"context"
	"errors"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/reprisetest"
)

var (
	limitedCall  = reprise.NewActivity[int, int]("limited", reprise.Uses(reprise.NewLimiter("provider", reprise.AtMost(20, time.Second))), reprise.Retry(2, time.Second))
	limitedCalls = reprise.NewOrchestrator[int, int]("limited-calls")
)

// limitedProvider notes when it is called.
type limitedProvider struct {
	first error // the answer to the first call

	mu    sync.Mutex
	calls []time.Time
}

func (p *limitedProvider) registry() *reprise.Registry {
	r := reprise.NewRegistry()
	reprise.Bind(r, limitedCall, func(context.Context, int) (int, error) {
		p.mu.Lock()
		defer p.mu.Unlock()
		if p.calls = append(p.calls, time.Now()); len(p.calls) == 1 {
			return 0, p.first
		}
		return 0, nil
	})
	reprise.Bind(r, limitedCalls, func(o *reprise.Orchestration, n int) (int, error) {
		var all []reprise.Future[int]
		for i := range n {
			all = append(all, limitedCall.Start(o, i))
		}
		_, err := reprise.All(o, all...)
		return n, err
	})
	return r
}

// run makes 20 calls in each of 5 instances. It checks that no second has 10 % more than the limiter allows.
func (p *limitedProvider) run(t *testing.T, c *client.Client) (calls []time.Time) {
	var runs sync.WaitGroup
	for range 5 {
		runs.Go(func() {
			if _, err := client.Execute(t.Context(), c, limitedCalls, 20); err != nil {
				t.Error(err)
			}
		})
	}
	runs.Wait()
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.calls) < 100 {
		t.Fatalf("only %d calls", len(p.calls))
	}
	for i, at := range p.calls[22:] {
		if d := at.Sub(p.calls[i]); d < time.Second {
			t.Fatalf("23 calls in %v, from number %d on", d, i)
		}
	}
	return slices.Clone(p.calls)
}

func TestLimiterKeepsAndUsesItsRate(t *testing.T) {
	bothWays(t, func(t *testing.T, start starter) {
		var p limitedProvider
		calls := p.run(t, start(t, p.registry()).Client())
		if rate := float64(len(calls)-1) / calls[len(calls)-1].Sub(calls[0]).Seconds(); rate < 18 {
			t.Errorf("%.1f calls a second, of 20", rate)
		}
	})
}

func TestHoldAllClosesTheLimiter(t *testing.T) {
	bothWays(t, func(t *testing.T, start starter) {
		p := limitedProvider{first: reprise.HoldAll(errors.New("429"), time.Minute)}
		calls := p.run(t, start(t, p.registry()).Client())
		if d := calls[1].Sub(calls[0]); d < time.Minute {
			t.Errorf("the next call came after %v", d)
		}
	})
}

func TestLimiterHoldsThroughKills(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var p limitedProvider
		n := reprisetest.Start(t, p.registry(), reprisetest.Nodes(3))
		var kills sync.WaitGroup
		defer kills.Wait()
		kills.Go(func() {
			for _, name := range []string{"n1", "n2", "n3"} {
				time.Sleep(time.Second) // of simulated time, for some calls
				n.Kill(name)
				time.Sleep(time.Second) // while it is down
				n.Restart(name)
			}
		})
		p.run(t, n.Client())
	})
}
