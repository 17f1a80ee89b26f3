//go:build long

package nodetest

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/goworker"
	"github.com/reprise-run/reprise/internal/testing/dose"
)

// burst is the input of the orchestration "bursts", which starts Count attempts of an activity at once, and returns
// how often each result or error came.
type burst struct {
	Activity string
	Count    int
	Takes    time.Duration
	Label    string
	Timeout  time.Duration
	Once     bool
	Priority int32
}

var (
	bursts = reprise.NewOrchestrator[burst, map[string]int]("bursts")
	// Both take as long as their input says, and return who ran them. The second one ignores its context.
	burstHeeds = reprise.NewActivity[time.Duration, string]("heeds")
	burstDeaf  = reprise.NewActivity[time.Duration, string]("deaf")
)

func runBursts(o *reprise.Orchestration, e burst) (map[string]int, error) {
	options := []reprise.ActivityOption{reprise.Priority(e.Priority)}
	if e.Label != "" {
		options = append(options, reprise.OnNodes(e.Label))
	}
	if e.Timeout > 0 {
		options = append(options, reprise.Timeout(e.Timeout), reprise.Retry(1, 0))
	}
	if e.Once {
		options = append(options, reprise.AtMostOnce())
	}
	var futures []reprise.Future[string]
	for range e.Count {
		futures = append(futures, reprise.NewActivity[time.Duration, string](e.Activity, options...).Start(o, e.Takes))
	}
	outcomes := make(map[string]int)
	for _, f := range futures {
		outcome, err := f.Await(o)
		for _, known := range []error{reprise.ErrTimeout, reprise.ErrOutcomeUnknown} {
			if errors.Is(err, known) {
				outcome, err = known.Error(), nil
			}
		}
		if err != nil {
			return nil, err
		}
		outcomes[outcome]++
	}
	return outcomes, nil
}

// burstCluster has three nodes that run "bursts", and counts the functions of its activities.
type burstCluster struct {
	*testCluster
	limits    reprise.ActivityLimits // of both activities
	instances int

	counting      sync.Mutex     // guards the fields below
	running, most map[string]int // by node or worker; "" is the sum
	begun         []time.Time
	order         []string // the activities, as they began
}

// burstBubble runs a test with a burstCluster. inNodes makes the nodes bind the activities, too.
func burstBubble(t *testing.T, limits reprise.ActivityLimits, inNodes bool, f func(*testing.T, *burstCluster)) {
	bubble(t, func(t *testing.T, w *testCluster) {
		c := &burstCluster{testCluster: w, limits: limits, running: make(map[string]int), most: make(map[string]int)}
		w.bind = func(r *reprise.Registry, node string) {
			if reprise.Bind(r, bursts, runBursts); inNodes {
				c.bindActivities(r)
			}
		}
		w.three()
		f(t, c)
	})
}

func (c *burstCluster) bindActivities(r *reprise.Registry) {
	counted := func(ctx context.Context, wait func()) (string, error) {
		c.count(reprise.Attempt(ctx), 1)
		defer c.count(reprise.Attempt(ctx), -1)
		wait()
		return reprise.Attempt(ctx).Node, nil
	}
	reprise.Bind(r, burstHeeds, func(ctx context.Context, d time.Duration) (string, error) {
		return counted(ctx, func() {
			select {
			case <-time.After(d):
			case <-ctx.Done():
			}
		})
	})
	reprise.Bind(r, burstDeaf, func(ctx context.Context, d time.Duration) (string, error) {
		return counted(ctx, func() { time.Sleep(d) }) // simulated work
	})
	reprise.LimitActivity(r, burstHeeds, c.limits)
	reprise.LimitActivity(r, burstDeaf, c.limits)
}

func (c *burstCluster) count(a reprise.AttemptInfo, n int) {
	c.counting.Lock()
	defer c.counting.Unlock()
	for _, key := range []string{a.Node, ""} {
		c.running[key] += n
		c.most[key] = max(c.most[key], c.running[key])
	}
	if n > 0 {
		c.begun, c.order = append(c.begun, time.Now()), append(c.order, a.Name)
	}
}

func (c *burstCluster) untilRunning(n int) {
	c.t.Helper()
	c.until(fmt.Sprintf("%d functions run", n), func() bool {
		c.counting.Lock()
		defer c.counting.Unlock()
		return c.running[""] == n
	})
}

func (c *burstCluster) wantMost(want map[string]int) {
	c.t.Helper()
	c.counting.Lock()
	defer c.counting.Unlock()
	for who, n := range want {
		if c.most[who] != n {
			c.t.Errorf("at most %v ran at a time, want %v", c.most, want)
			return
		}
	}
}

// join starts a worker with the activities and so many slots, and waits until all nodes know it.
func (c *burstCluster) join(name, node string, slots int, change ...func(*goworker.Config)) *testGoWorker {
	c.t.Helper()
	r := reprise.NewRegistry(reprise.WithLogger(slog.New(slog.DiscardHandler)))
	c.bindActivities(r)
	g := c.goWorker(name, node, r, append(change, func(cfg *goworker.Config) { cfg.Limits[history.ActivityWork] = slots })...)
	for by := range c.nodes {
		c.until(by+" knows "+name, func() bool { return c.nodeOfWorker(by, name) == node })
	}
	return g
}

// send starts an instance whose partition a node leads.
func (c *burstCluster) send(node string, e burst) api.InstanceRef {
	c.t.Helper()
	c.instances++
	return c.launch(c.nodes[node], startOf("bursts", c.idLedBy(node, fmt.Sprint("e", c.instances, "-")), e))
}

// sendToAll starts an instance on each node.
func (c *burstCluster) sendToAll(e burst) []api.InstanceRef {
	return []api.InstanceRef{c.send("a", e), c.send("b", e), c.send("c", e)}
}

// outcomes waits for instances, and adds their outputs.
func (c *burstCluster) outcomes(refs ...api.InstanceRef) map[string]int {
	c.t.Helper()
	sum := make(map[string]int)
	for _, ref := range refs {
		var output map[string]int
		if in := c.end("a", ref); json.Unmarshal(in.Output, &output) != nil {
			c.t.Fatalf("%s is %v with %+v", ref.ID, in.Status, in.Failure)
		}
		for outcome, n := range output {
			sum[outcome] += n
		}
	}
	return sum
}

func (c *burstCluster) wantOutcomes(want map[string]int, refs ...api.InstanceRef) {
	c.t.Helper()
	if got := c.outcomes(refs...); !maps.Equal(got, want) {
		c.t.Errorf("got %v, want %v", got, want)
	}
}

// waitsAs waits until an activity of an instance has a state, and a reason that contains a text.
func (c *burstCluster) waitsAs(ref api.InstanceRef, state history.CauseState, text string) {
	c.t.Helper()
	c.until(fmt.Sprintf("%s waits as %s with %q", ref.ID, state, text), func() bool {
		return slices.ContainsFunc(c.status(c.nodes["a"], ref).Causes, func(cause history.Cause) bool {
			return cause.State == state && strings.Contains(cause.Reason, text)
		})
	})
}

func TestAttemptsSpreadOverGoWorkers(t *testing.T) {
	burstBubble(t, reprise.ActivityLimits{}, false, func(t *testing.T, c *burstCluster) {
		early := c.send("a", burst{Activity: "heeds", Count: 3})
		c.waitsAs(early, history.ActivityUnbound, "")
		c.join("w1", "b", 4)
		c.wantOutcomes(map[string]int{"w1": 3}, early)

		backlog := c.sendToAll(burst{Activity: "heeds", Count: 40, Takes: time.Second})
		c.waitsAs(backlog[0], history.ActivityQueued, "all workers that run it are full")
		c.join("w2", "b", 4)
		c.join("w3", "c", 4)
		if got := c.outcomes(backlog...); min(got["w1"], got["w2"], got["w3"]) < 30 {
			t.Errorf("the workers ran %v", got)
		}
		c.wantMost(map[string]int{"w1": 4, "w2": 4, "w3": 4, "": 12})
	})
}

func TestNodesAndGoWorkersShareAnActivity(t *testing.T) {
	burstBubble(t, reprise.ActivityLimits{}, true, func(t *testing.T, c *burstCluster) {
		c.join("w1", "a", 256, func(cfg *goworker.Config) { cfg.Labels = map[string]string{"gpu": "yes"} })
		if got := c.outcomes(c.sendToAll(burst{Activity: "heeds", Count: 100})...); len(got) != 4 {
			t.Errorf("not all got work: %v", got)
		}
		c.wantOutcomes(map[string]int{"w1": 30}, c.sendToAll(burst{Activity: "heeds", Count: 10, Label: "gpu=yes"})...)
	})
}

func TestLabelsAreThoseOfTheGoWorker(t *testing.T) {
	burstBubble(t, reprise.ActivityLimits{}, false, func(t *testing.T, c *burstCluster) {
		c.join("plain", "b", 16)
		c.send("a", burst{Activity: "heeds", Count: 10, Takes: time.Hour})
		picky := c.send("a", burst{Activity: "heeds", Count: 5, Takes: time.Second, Label: "gpu=yes"})
		c.waitsAs(picky, history.ActivityUnbound, "has the labels gpu=yes")
		c.untilRunning(10)
		c.join("gpu", "b", 2, func(cfg *goworker.Config) { cfg.Labels = map[string]string{"gpu": "yes"} })
		c.wantOutcomes(map[string]int{"gpu": 5}, picky)
	})
}

func TestLimitsOnGoWorkers(t *testing.T) {
	dose.FullOnly(t, "it starts seven clusters")
	perSecond := reprise.Rate{Count: 2, Per: time.Second}
	for name, test := range map[string]struct {
		limits  reprise.ActivityLimits
		hub     int
		inNodes bool
		most    map[string]int
		rate    int // of all workers together
	}{
		"per worker":       {limits: reprise.ActivityLimits{AtOnce: 2}, most: map[string]int{"w1": 2, "w2": 2, "w3": 2, "": 6}},
		"per cluster":      {limits: reprise.ActivityLimits{AtOncePerCluster: 5}, most: map[string]int{"": 5}},
		"one per cluster":  {limits: reprise.ActivityLimits{AtOncePerCluster: 1}, most: map[string]int{"": 1}},
		"with nodes":       {limits: reprise.ActivityLimits{AtOnce: 1, AtOncePerCluster: 3}, inNodes: true, most: map[string]int{"": 3}},
		"of the task hub":  {hub: 4, most: map[string]int{"": 4}},
		"rate per worker":  {limits: reprise.ActivityLimits{Rate: perSecond}, rate: 6},
		"rate per cluster": {limits: reprise.ActivityLimits{RatePerCluster: perSecond}, rate: 2},
	} {
		t.Run(name, func(t *testing.T) {
			burstBubble(t, test.limits, test.inNodes, func(t *testing.T, c *burstCluster) {
				state := history.ActivityLimited
				if test.hub > 0 {
					c.limitHub(history.HubLimits{ConcurrentActivities: test.hub})
					state = history.ActivityHubLimited
				}
				c.join("w1", "a", 16)
				c.join("w2", "a", 16)
				c.join("w3", "b", 16)
				all := c.sendToAll(burst{Activity: "heeds", Count: 8, Takes: 300 * time.Millisecond})
				c.waitsAs(all[2], state, "")
				c.outcomes(all...)
				c.wantMost(test.most)
				for i, at := range c.begun {
					if allowed := float64(test.rate) * (1 + at.Sub(c.begun[0]).Seconds()); test.rate > 0 && float64(i+1) > allowed+0.01 {
						t.Fatalf("%d attempts began where the rate allows %.1f", i+1, allowed)
					}
				}
			})
		})
	}
}

func TestFunctionThatRunsOnInAGoWorkerCounts(t *testing.T) {
	burstBubble(t, reprise.ActivityLimits{AtOnce: 1}, false, func(t *testing.T, c *burstCluster) {
		c.join("w1", "b", 4)
		deaf := burst{Activity: "deaf", Count: 1, Takes: reprise.DefaultGrace + 10*time.Second, Timeout: time.Second}
		c.wantOutcomes(map[string]int{reprise.ErrTimeout.Error(): 1}, c.send("a", deaf))
		next := c.send("a", burst{Activity: "deaf", Count: 1})
		c.waitsAs(next, history.ActivityLimited, "on all workers")
		if causes := c.status(c.nodes["a"], next).Causes; causes[0].Overdue != 1 {
			t.Errorf("the causes are %+v", causes)
		}
		c.wantOutcomes(map[string]int{"w1": 1}, next)
		c.wantMost(map[string]int{"w1": 1})
	})
}

func TestHangingActivityLeavesRoomInAGoWorker(t *testing.T) {
	burstBubble(t, reprise.ActivityLimits{}, false, func(t *testing.T, c *burstCluster) {
		c.join("w1", "b", 16)
		hanging := c.sendToAll(burst{Activity: "heeds", Count: 10, Takes: time.Hour})
		c.untilRunning(14)
		c.waitsAs(hanging[2], history.ActivityQueued, "heeds")
		c.wantOutcomes(map[string]int{"w1": 15}, c.sendToAll(burst{Activity: "deaf", Count: 5})...)
	})
}

func TestPriorityOnAGoWorker(t *testing.T) {
	burstBubble(t, reprise.ActivityLimits{}, false, func(t *testing.T, c *burstCluster) {
		low := c.send("a", burst{Activity: "deaf", Count: 3, Takes: time.Second})
		high := c.launch(c.nodes["a"], startOf("bursts", c.idBeside(low), burst{Activity: "heeds", Count: 3, Takes: time.Second, Priority: 1}))
		c.join("w1", "b", 1)
		c.outcomes(low, high)
		if got := strings.Join(c.order, " "); got != "heeds heeds heeds deaf deaf deaf" {
			t.Errorf("they began in the order %s", got)
		}
	})
}

// idBeside returns another ID in the partition of an instance.
func (c *burstCluster) idBeside(ref api.InstanceRef) string {
	partitionOf := c.nodes["a"].Layouts.PartitionOf
	for i := 0; ; i++ {
		if id := history.InstanceID(fmt.Sprint("beside", i)); partitionOf(history.SlotOf(ref.Hub, id)) == partitionOf(history.SlotOf(ref.Hub, ref.ID)) {
			return string(id)
		}
	}
}

func TestAtMostOnceOnGoWorkers(t *testing.T) {
	burstBubble(t, reprise.ActivityLimits{}, false, func(t *testing.T, c *burstCluster) {
		killed := c.join("w1", "b", 2)
		c.join("w2", "b", 2)
		all := c.sendToAll(burst{Activity: "heeds", Count: 4, Takes: 5 * time.Second, Once: true})
		c.untilRunning(4)
		killed.moveTo(nil)
		c.wantOutcomes(map[string]int{"w2": 10, reprise.ErrOutcomeUnknown.Error(): 2}, all...)
		if len(c.order) != 12 {
			t.Errorf("%d attempts began for 12 activities", len(c.order))
		}
	})
}

// An attempt saves progress and falls silent. The next one goes on from there, and is completed by its token. Another
// one learns why it is canceled.
func TestGoWorkerTalksWithItsAttempts(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		act := reprise.NewActivity[bool, int]("talks", reprise.HeartbeatTimeout(2*time.Second), reprise.Retry(2, time.Second))
		w.bind = func(r *reprise.Registry, _ string) {
			reprise.Bind(r, reprise.NewOrchestrator[bool, int]("listens"), func(o *reprise.Orchestration, endless bool) (int, error) { return act.Call(o, endless) })
		}
		w.three()
		heard := make(chan string, 2)
		r := reprise.NewRegistry(reprise.WithLogger(slog.New(slog.DiscardHandler)))
		reprise.Bind(r, act, func(ctx context.Context, endless bool) (int, error) {
			if saved, err := reprise.Progress[int](ctx); err != nil || saved > 0 {
				heard <- fmt.Sprint(saved, " ", reprise.Attempt(ctx).Token())
				return 0, cmp.Or(err, error(reprise.ErrPending))
			}
			if endless {
				heard <- "began"
			}
			for n := 1; (endless || n <= 50) && reprise.Heartbeat(ctx, n) == nil; n++ {
				time.Sleep(100 * time.Millisecond) // simulated work
			}
			if <-ctx.Done(); endless {
				heard <- context.Cause(ctx).Error()
			}
			return 0, ctx.Err()
		})
		w.goWorker("w1", "b", r)
		a := w.nodes["a"]

		ref := w.launch(a, startOf("listens", w.idLedBy("a", "token"), false))
		progress, text, _ := strings.Cut(<-heard, " ")
		token, err := history.ParseAttemptToken(text)
		if err == nil {
			err = a.CompleteActivity(w.within(time.Minute), api.CompleteRequest{Token: token, Result: history.Payload("7")})
		}
		if in := w.end("a", ref); err != nil || progress != "50" || string(in.Output) != "7" {
			t.Errorf("went on from %s, and ended with %s: %v", progress, in.Output, err)
		}

		ref = w.launch(a, startOf("listens", w.idLedBy("a", "cancel"), true))
		<-heard
		if err := a.Cancel(w.within(time.Minute), api.CancelRequest{Instance: ref, Reason: "the customer left"}); err != nil {
			t.Fatal(err)
		}
		if cause := <-heard; !strings.Contains(cause, "the customer left") {
			t.Errorf("the function was told %q", cause)
		}
	})
}
