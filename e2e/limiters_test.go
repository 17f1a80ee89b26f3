//go:build long

package e2e

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/api/durabletask"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/testing/dose"
	"github.com/reprise-run/reprise/internal/testing/testcluster"
	"github.com/reprise-run/reprise/internal/testing/testworker"
	"github.com/reprise-run/reprise/worker"
)

var (
	// The provider's margin is a tenth of the window. This window is long, so that the margin covers a call that a
	// busy machine delays by 1.5 s more than others.
	steadyLimiter = reprise.NewLimiter("steady", reprise.AtMost(150, 15*time.Second))
	// This one is used up at once. An owner that forgot its window would grant another burst, whatever the timing.
	hourlyLimiter = reprise.NewLimiter("hourly", reprise.AtMost(20, time.Hour), reprise.Burst(20))

	askUntilDone = reprise.NewOrchestrator[errand, reprise.None]("e2e.ask-until-done")
)

// The names of the activities that call a provider.
const askOnNode, askOnGoWorker, askOnSDKWorker = "e2e.ask-on-node", "e2e.ask-on-go-worker", "e2e.ask-on-sdk-worker"

// errand says which activity calls which provider.
type errand struct {
	Activity, URL string
	Hourly        bool
}

func askActivity(name string) reprise.Activity[errand, bool] {
	return reprise.NewActivity[errand, bool](name, reprise.Retry(10, 100*time.Millisecond))
}

func bindLimited(r *reprise.Registry) {
	reprise.Bind(r, askActivity(askOnNode), askProvider)
	reprise.Bind(r, askUntilDone, func(o *reprise.Orchestration, e errand) (reprise.None, error) {
		limiter := steadyLimiter
		if e.Hourly {
			limiter = hourlyLimiter
		}
		for {
			if done, err := askActivity(e.Activity).Call(o, e, reprise.Uses(limiter)); done || err != nil {
				return reprise.None{}, err
			}
		}
	})
}

// askProvider reports whether the provider wants no more calls.
func askProvider(_ context.Context, e errand) (done bool, err error) {
	answer, err := http.Post(e.URL+"/"+e.Activity, "", nil)
	if err != nil {
		return false, err
	}
	return answer.StatusCode == http.StatusGone, answer.Body.Close()
}

// provider refuses what exceeds the rate of a limiter by more than 10 %, in any window. It is safe for concurrent use.
type provider struct {
	url   string
	quota history.Quota

	mu      sync.Mutex
	calls   []time.Time
	by      map[string]int // the calls of each activity
	fullest int            // the most calls in a window
	refused int
	done    bool
}

func newProvider(t *testing.T, l reprise.Limiter) *provider {
	p := &provider{quota: l.Rates().Calls, by: map[string]int{}}
	server := httptest.NewServer(p)
	t.Cleanup(server.Close)
	p.url = server.URL
	return p
}

func (p *provider) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	p.mu.Lock()
	defer p.mu.Unlock()
	now := time.Now()
	p.calls = append(p.calls, now)
	p.by[r.URL.Path[1:]]++
	inWindow := len(p.calls) - slices.IndexFunc(p.calls, func(at time.Time) bool { return now.Sub(at) < p.quota.Window })
	switch p.fullest = max(p.fullest, inWindow); {
	case inWindow > int(p.quota.Amount*11/10):
		p.refused++
		w.WriteHeader(http.StatusTooManyRequests)
	case p.done:
		w.WriteHeader(http.StatusGone)
	}
}

func (p *provider) count() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(p.calls)
}

// await waits for more calls.
func (p *provider) await(t *testing.T, more int) {
	t.Helper()
	enough := p.count() + more
	eventually(t, fmt.Sprintf("the provider has had %d calls", enough), func() bool { return p.count() >= enough })
}

// finish lets each caller end after its next call.
func (p *provider) finish() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.done = true
}

// check fails if the provider has refused a call, or has missed one of the activities.
func (p *provider) check(t *testing.T, activities ...string) {
	t.Helper()
	p.mu.Lock()
	defer p.mu.Unlock()
	t.Logf("limit %v: at most %d in a window; calls in all: %v", p.quota, p.fullest, p.by)
	if p.refused > 0 {
		t.Errorf("limit %v: the provider has refused %d of %d calls", p.quota, p.refused, len(p.calls))
	}
	for _, name := range activities {
		if p.by[name] == 0 {
			t.Errorf("void: limit %v has had no call of %s", p.quota, name)
		}
	}
}

// TestLimitersThroughKills has nodes, a Go worker and the worker of an SDK call providers as often as their limiters
// allow. It kills the owners of the limiters, and another node.
func TestLimitersThroughKills(t *testing.T) {
	dose.ProofOnly(t, "starts three nodes")
	c, api, _ := cluster(t, "node")
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	steady, hourly := newProvider(t, steadyLimiter), newProvider(t, hourlyLimiter)
	runLimitedWorkers(t, c, api)
	start := func(e errand) history.InstanceID {
		run, err := client.Run(ctx, api, askUntilDone, e)
		if err != nil {
			t.Fatal(err)
		}
		return run.ID()
	}
	activities := []string{askOnNode, askOnGoWorker, askOnSDKWorker}
	var runs []history.InstanceID
	for range 6 {
		start(errand{Activity: askOnNode, URL: hourly.url, Hourly: true})
		for _, name := range activities {
			runs = append(runs, start(errand{Activity: name, URL: steady.url}))
		}
	}

	for _, limiter := range []string{"steady", "hourly", "", "steady"} {
		steady.await(t, 25)
		victim := ownerOf(ctx, t, c, api, limiter)
		if err := victim.Kill(); err != nil {
			t.Fatal(err)
		}
		steady.await(t, 15)
		if err := victim.Start(ctx); err != nil {
			t.Fatal(err)
		}
		if err := c.Ready(ctx); err != nil {
			t.Fatal(err)
		}
	}

	steady.finish()
	awaitCompleted(ctx, t, api, runs)
	steady.check(t, activities...)
	hourly.check(t, askOnNode)
}

func awaitCompleted(ctx context.Context, t *testing.T, api *client.Client, ids []history.InstanceID) {
	t.Helper()
	for _, id := range ids {
		if in, err := api.Wait(ctx, id); err != nil || in.Status != history.Completed {
			t.Fatalf("%s is %v: %v, %v", id, in.Status, in.Failure, err)
		}
	}
}

// ownerOf returns the node that owns a limiter. For the empty name, it returns a node that owns none.
func ownerOf(ctx context.Context, t *testing.T, c *testcluster.Cluster, api *client.Client, limiter string) (found *testcluster.Node) {
	t.Helper()
	if limiter == "" {
		owners := []*testcluster.Node{ownerOf(ctx, t, c, api, steadyLimiter.Name()), ownerOf(ctx, t, c, api, hourlyLimiter.Name())}
		return c.Nodes[slices.IndexFunc(c.Nodes, func(n *testcluster.Node) bool { return !slices.Contains(owners, n) })]
	}
	slot := uint32(history.SlotOf(api.TaskHubName(), history.LimiterOwner(limiter)))
	eventually(t, "limiter "+limiter+" has an owner", func() bool {
		d, err := api.Cluster(ctx)
		if err != nil {
			t.Fatal(err)
		}
		for _, p := range d.Partitions {
			for _, s := range p.Slots {
				if s.First <= slot && slot <= s.Last {
					found = c.Node(p.Leader)
				}
			}
		}
		return found != nil
	})
	return found
}

// runLimitedWorkers runs a Go worker, and the worker of an SDK at each node, until the test ends.
func runLimitedWorkers(t *testing.T, c *testcluster.Cluster, api *client.Client) {
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	registry := reprise.NewRegistry()
	reprise.Bind(registry, askActivity(askOnGoWorker), askProvider)
	running.Go(func() {
		if err := worker.Run(t.Context(), api, registry, worker.WithLogger(slog.New(slog.DiscardHandler))); err != nil {
			t.Errorf("the Go worker: %v", err)
		}
	})
	sdk := &testworker.Worker{
		Activities: map[string]testworker.Func[context.Context]{askOnSDKWorker: testworker.JSON(askProvider)},
		Request: &durabletask.GetWorkItemsRequest{
			WorkItemFilters: &durabletask.WorkItemFilters{Activities: []*durabletask.ActivityFilter{{Name: askOnSDKWorker}}},
		},
		Failed: func(error) {}, // its node is killed
	}
	for _, address := range c.APIAddrs() {
		running.Go(func() { sdk.RunAt(t.Context(), address) })
	}
}
