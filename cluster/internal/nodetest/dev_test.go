//go:build long

package nodetest

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/api"
	dt "github.com/reprise-run/reprise/api/durabletask"
	"github.com/reprise-run/reprise/api/reprisev1"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/cluster/internal/hosts/workers"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/goworker"
	"github.com/reprise-run/reprise/internal/workerconn"
	"github.com/reprise-run/reprise/raftlog"
)

// startAlone starts the only node, n1, with or without the setting Dev.
func startAlone(w *testCluster, dev bool) *testNode {
	w.bindsNothing = true
	w.configure = func(c *cluster.Config) {
		c.Dev, c.APIAddr, c.Partitions = dev, "127.0.0.1:1", 1
		c.TuneRaft = func(r *raftlog.Config) { // idle hours cost less
			const pace = 10 * time.Second
			r.HeartbeatTimeout, r.ElectionTimeout, r.LeaderLeaseTimeout, r.CompactAtOnce = pace, pace, pace, true
		}
	}
	defer w.ready()
	return w.start("n1", 1)
}

// debugger stops the code and the streams of workers. Their timers go on, which is harder on them than a real stop.
type debugger struct {
	until             atomic.Int64 // Unix nanoseconds
	steps, activities atomic.Int64 // that have begun
}

func (d *debugger) wait() { time.Sleep(time.Until(time.Unix(0, d.until.Load()))) }

type debuggedStream struct {
	workerconn.Stream
	*debugger
}

func (s debuggedStream) Send(m *reprisev1.WorkFrames) error {
	s.wait()
	return s.Stream.Send(m)
}

func (s debuggedStream) Recv() (*reprisev1.WorkFrames, error) {
	defer s.wait()
	return s.Stream.Recv()
}

func (d *debugger) attach(c *goworker.Config) {
	connect := c.Connect
	c.Connect = func(ctx context.Context, serve func(workerconn.Stream) error) error {
		return connect(ctx, func(s workerconn.Stream) error { return serve(debuggedStream{s, d}) })
	}
}

// registry binds "rare", which calls "work". Both call breakpoint first.
func (d *debugger) registry(breakpoint func()) *reprise.Registry {
	r := reprise.NewRegistry()
	reprise.Bind(r, rare, func(o *reprise.Orchestration, n int) (int, error) {
		d.steps.Add(1)
		breakpoint()
		_, err := work.Call(o, n)
		return n, err
	})
	reprise.Bind(r, work, func(ctx context.Context, _ int) (string, error) {
		d.activities.Add(1)
		breakpoint()
		return "of the worker", ctx.Err()
	})
	return r
}

func TestAGoWorkerStandsAtBreakpoints(t *testing.T) {
	for dev, pause := range map[bool]time.Duration{true: time.Hour, false: time.Minute} {
		t.Run(fmt.Sprint("dev=", dev), func(t *testing.T) {
			bubble(t, func(t *testing.T, w *testCluster) {
				n, d := startAlone(w, dev), new(debugger)
				w.goWorker("debugged", "n1", d.registry(func() {
					d.until.Store(time.Now().Add(pause).UnixNano())
					d.wait()
				}), d.attach)
				w.logged()
				ref := w.submit(startOf("rare", "a", 7))
				time.Sleep(pause / 2)
				if !dev { // it shows that the pause is one that an ordinary node does not bear
					if log := w.logged(); !strings.Contains(log, "worker disconnected") {
						t.Errorf("the worker was not given up:\n%s", log)
					}
					return
				}
				other := w.goWorker("other", "n1", d.registry(func() {}))
				time.Sleep(time.Minute)
				other.stop()
				w.logged()
				for range 2 { // in the orchestrator, and in the activity
					if in := w.status(n, ref); in.Status.Ended() || slices.ContainsFunc(in.Causes, func(c history.Cause) bool { return c.NeedsPerson || c.Kind == history.WaitsForCode }) {
						t.Errorf("at a breakpoint it is %v, and waits for %q", in.Status, in.Waiting)
					}
					time.Sleep(pause)
				}
				w.endsAs(ref, history.Completed, "7")
				if log := w.logged(); d.steps.Load() != 1 || d.activities.Load() != 1 || strings.Contains(log, "connected") {
					t.Errorf("the orchestrator began %d times, and the activity %d times:\n%s", d.steps.Load(), d.activities.Load(), log)
				}
			})
		})
	}
}

func TestAWorkerOfAnotherSDKStandsAtBreakpoints(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		startAlone(w, true)
		p := w.puppet("n1", workers.Hello{})
		ref := w.submit(startOf("script", "a", 0))
		step := p.next()
		time.Sleep(11 * time.Minute)
		p.getsNothing()
		p.decide(step, taskAction(1, "slow", ""))
		activity := p.next()
		time.Sleep(61 * time.Minute)
		p.getsNothing()
		p.finish(activity, "1")
		p.decide(p.next(), endAction(history.Completed, "1"))
		w.endsAs(ref, history.Completed, "1")
	})
}

func TestTheNextWorkerOfAnotherSDKGoesOnSoon(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		startAlone(w, true)
		killed := w.puppet("n1", workers.Hello{})
		w.submit(startOf("script", "a", 0))
		killed.decide(killed.next(), taskAction(1, "slow", ""))
		killed.next()
		killed.leave()
		began := time.Now()
		if it := w.puppet("n1", workers.Hello{}).next(); it.GetActivityRequest() == nil || time.Since(began) > 2*time.Second {
			t.Errorf("after %v of simulated time, the next worker got %v", time.Since(began), it)
		}
	})
}

func TestAHotReloaderGetsNothingQuarantined(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		startAlone(w, true)
		d, ref := new(debugger), w.submit(startOf("rare", "a", 7))
		for i := range 16 { // the first half is killed in the orchestrator, and the second in the activity
			var calls atomic.Int64
			reached, killed := make(chan struct{}, 1), make(chan struct{})
			g := w.goWorker(fmt.Sprint("w", i), "n1", d.registry(func() {
				if calls.Add(1) > 1 || i != 8 {
					reached <- struct{}{}
					<-killed
				}
			}), func(c *goworker.Config) { c.Program = fmt.Sprint("build ", i/2) })
			select {
			case <-reached:
			case <-time.After(3 * time.Second):
				t.Fatalf("after %d kills, it waits for %q", i, w.status(w.nodes["n1"], ref).Waiting)
			}
			g.moveTo(nil)
			time.Sleep(time.Millisecond)
			close(killed)
		}
		began := time.Now()
		w.goWorker("last", "n1", d.registry(func() {}))
		if w.endsAs(ref, history.Completed, "7"); time.Since(began) > 3*time.Second || d.activities.Load() != 9 {
			t.Errorf("it ended after %v, and %d attempts", time.Since(began), d.activities.Load())
		}
	})
}

func TestADevNodeIsNeverPartOfACluster(t *testing.T) {
	for _, c := range []cluster.Config{{Join: []string{"127.0.0.1:1"}}, {BootstrapExpect: 3}, {APIAddr: ":4001", Insecure: true}, {HTTPAddr: "0.0.0.0:80", Insecure: true}} {
		if c.Dev = true; !errors.Is(c.Validate(), cluster.ErrConfig) {
			t.Errorf("accepted: %+v", c)
		}
	}
	for _, dev := range []bool{true, false} {
		bubble(t, func(t *testing.T, w *testCluster) {
			startAlone(w, dev)
			w.crash("n1")
			w.configure = func(c *cluster.Config) { c.Dev, c.APIAddr, c.Name = !dev, "", "other" }
			if _, err := w.tryStart("n1", 1); !errors.Is(err, cluster.ErrConfig) || !strings.Contains(err.Error(), "has the data of") {
				t.Errorf("the directory of a node with dev=%v, for the other kind: %v", dev, err)
			}
			w.network.Crash("n1")
			startAlone(w, dev)
		})
	}
}

func TestAWorkerReplacesSamples(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		w.configure = func(c *cluster.Config) { c.Samples = []string{"rare", "work", "fan"} }
		all := []string{"n1", "n2", "n3"}
		for _, name := range all {
			w.start(name, 3, "rare")
		}
		w.ready()
		d := new(debugger)
		g := w.goWorker("w", "n1", d.registry(func() {}))
		time.Sleep(time.Second)
		for i := range 8 {
			w.endsAs(w.submit(startOf("rare", fmt.Sprint(i), 7)), history.Completed, "7")
		}
		w.endsAs(w.submit(startOf("fan", "fan", 2)), history.Completed, `["of the worker","of the worker"]`)

		// The samples do not come back, not even after a restart.
		g.stop()
		time.Sleep(time.Second)
		for _, name := range all {
			w.crash(name)
		}
		for _, name := range all {
			w.start(name, 3, "rare")
		}
		w.ready()
		ref := w.submit(startOf("rare", "later", 7))
		time.Sleep(5 * time.Second)
		w.goWorker("w", "n2", d.registry(func() {}))
		w.endsAs(ref, history.Completed, "7")

		// A worker of another SDK must name it.
		p := w.puppet("n1", workers.Hello{Request: &dt.GetWorkItemsRequest{WorkItemFilters: &dt.WorkItemFilters{Orchestrations: []*dt.OrchestrationFilter{{Name: "fan"}}}}})
		time.Sleep(time.Second)
		w.submit(startOf("fan", "sdk", 2))
		p.decide(p.next(), endAction(history.Completed, "1"))
		w.endsAs(api.InstanceRef{Hub: "default", ID: "sdk"}, history.Completed, "1")

		// Another task hub keeps them.
		other := startOf("fan", "fan", 2)
		other.Instance.Hub = "other"
		if in := w.run(w.nodes["n1"], w.nodes["n1"], other); in.Status != history.Completed || strings.Contains(string(in.Output), "worker") {
			t.Errorf("in another task hub, the sample is %v with %s", in.Status, in.Output)
		}
	})
}
