//go:build long

package nodetest

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/api/reprisev1"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/goworker"
	"github.com/reprise-run/reprise/internal/workerconn"
)

// The orchestration "walker" takes a step for each update, and says where it runs.
var (
	walker      = reprise.NewOrchestrator[int, int]("walker")
	walkerAdd   = reprise.NewUpdate[walkerOrder, int]("add")
	walkerState = reprise.NewQuery[reprise.None, walkerView]("state")
	walkerLocal = reprise.NewActivity[int, int]("walker-local", reprise.Local())
	walkerBook  = reprise.NewEntity[int]("walker-book")
	walkerNote  = reprise.NewOperation[int, int](walkerBook, "note")
)

type walkerOrder struct {
	// Locals is how many local activities add 1.
	Locals int
	// Ballast only makes the history large.
	Ballast string
	Hang    bool
	End     bool
}

type walkerView struct {
	Host string
	Sum  int
}

// bindWalker binds the walker. hang ends the steps that hang.
func bindWalker(r *reprise.Registry, host string, hang <-chan struct{}) *reprise.Registry {
	reprise.Bind(r, walkerLocal, func(_ context.Context, sum int) (int, error) { return sum + 1, nil })
	reprise.Bind(r, walkerNote, func(_ *reprise.EntityContext, total *int, n int) (int, error) {
		*total += n
		return *total, nil
	})
	reprise.Bind(r, walker, func(o *reprise.Orchestration, sum int) (int, error) {
		walkerState.Handle(o, func(reprise.None) (walkerView, error) { return walkerView{host, sum}, nil })
		for {
			asked, err := walkerAdd.Receive(o).Await(o)
			if err != nil {
				return 0, err
			}
			order := asked.In
			if order.Hang {
				//reprisevet:ignore the test wants a step that hangs
				<-hang
			}
			for range order.Locals {
				if sum, err = walkerLocal.Call(o, sum); err != nil {
					return 0, err
				}
			}
			asked.Reply(sum, nil)
			if order.End {
				return walkerNote.Call(o, walkerBook.Key("book"), sum)
			}
		}
	})
	return r
}

// plainNodes starts the nodes a, b and c without code.
func (w *testCluster) plainNodes() {
	w.bindsNothing = true
	w.three()
}

func walkerWorker(w *testCluster, name, node string) *testGoWorker {
	w.t.Helper()
	return w.goWorker(name, node, bindWalker(reprise.NewRegistry(), name, nil))
}

// startWalker starts an instance that a leads.
func startWalker(w *testCluster, prefix string) api.InstanceRef {
	w.t.Helper()
	return w.launch(w.nodes["a"], startOf("walker", w.idLedBy("a", prefix), 0))
}

func (w *testCluster) order(ctx context.Context, ref api.InstanceRef, order walkerOrder) (string, error) {
	input, err := json.Marshal(order)
	if err != nil {
		return "", err
	}
	now := time.Now()
	reply, err := w.nodes["a"].Update(ctx, api.UpdateRequest{
		Instance: ref, Name: "add", Input: input, Identity: api.RequestIdentity{ID: rand.Text(), Sent: now},
	})
	if err == nil && reply.Failure != nil {
		err = fmt.Errorf("%s", reply.Failure.Message)
	}
	return string(reply.Result), err
}

// addsUpTo has a walker take a step, and checks its sum.
func addsUpTo(w *testCluster, ref api.InstanceRef, order walkerOrder, want int) {
	w.t.Helper()
	if got, err := w.order(w.within(time.Minute), ref, order); err != nil || got != fmt.Sprint(want) {
		w.t.Fatalf("%s has the sum %s, want %d: %v", ref.ID, got, want, err)
	}
}

func viewOf(w *testCluster, ref api.InstanceRef) (v walkerView) {
	w.t.Helper()
	a, err := w.nodes["a"].Query(w.within(time.Minute), api.QueryRequest{Instance: ref, Name: "state"})
	if err == nil {
		err = json.Unmarshal(a.Result, &v)
	}
	if err != nil {
		w.t.Fatalf("query %s: %v, %+v", ref.ID, err, a.Failure)
	}
	return v
}

func TestStepsRunOnAGoWorker(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		w.plainNodes()
		ref := startWalker(w, "s")
		time.Sleep(time.Minute) // until it is parked, and the cluster is idle
		walkerWorker(w, "w1", "b")
		addsUpTo(w, ref, walkerOrder{Locals: 2}, 2)
		if v := viewOf(w, ref); v != (walkerView{"w1", 2}) {
			t.Errorf("the query says %+v", v)
		}
		addsUpTo(w, ref, walkerOrder{Locals: 1, End: true}, 3)
		if in := w.end("c", ref); in.Status != history.Completed || string(in.Output) != "3" {
			t.Errorf("it is %v with %s: %+v", in.Status, in.Output, in.Failure)
		}
	})
}

// beginWalkers starts some walkers with the sum 1.
func beginWalkers(w *testCluster, n int) (all []api.InstanceRef) {
	w.t.Helper()
	for i := range n {
		all = append(all, startWalker(w, fmt.Sprint("s", i, "-")))
		addsUpTo(w, all[i], walkerOrder{Locals: 1}, 1)
	}
	return all
}

// goOnAt has walkers with the sum 1 take a step within a time, and checks where they are then.
func goOnAt(w *testCluster, host string, within time.Duration, walkers []api.InstanceRef) {
	w.t.Helper()
	ctx := w.within(within)
	for _, ref := range walkers {
		if got, err := w.order(ctx, ref, walkerOrder{Locals: 1}); err != nil || got != "2" {
			w.t.Fatalf("%s has the sum %s: %v", ref.ID, got, err)
		}
	}
	for _, ref := range walkers {
		if v := viewOf(w, ref); v != (walkerView{host, 2}) {
			w.t.Fatalf("%s says %+v, want the host %s", ref.ID, v, host)
		}
	}
}

// frozenStream delivers nothing while frozen is set.
type frozenStream struct {
	workerconn.Stream
	frozen *atomic.Bool
}

func (s frozenStream) Recv() (*reprisev1.WorkFrames, error) {
	m, err := s.Stream.Recv()
	for err == nil && s.frozen.Load() {
		time.Sleep(10 * time.Millisecond) // until the test thaws it
	}
	return m, err
}

func freezableWorker(w *testCluster, name, node string, frozen *atomic.Bool) *testGoWorker {
	w.t.Helper()
	return w.goWorker(name, node, bindWalker(reprise.NewRegistry(), name, nil), func(c *goworker.Config) {
		connect := c.Connect
		c.Connect = func(ctx context.Context, serve func(workerconn.Stream) error) error {
			return connect(ctx, func(s workerconn.Stream) error { return serve(frozenStream{s, frozen}) })
		}
	})
}

func TestStepsLeaveAWorkerWithinTwoSeconds(t *testing.T) {
	for _, fate := range []string{"killed", "frozen", "stopped", "node killed", "node drained"} {
		t.Run(fate, func(t *testing.T) {
			bubble(t, func(t *testing.T, w *testCluster) {
				w.plainNodes()
				var frozen atomic.Bool
				defer frozen.Store(false)
				first := freezableWorker(w, "w1", "b", &frozen)
				walkers := beginWalkers(w, 3)
				walkerWorker(w, "w2", "c")
				switch fate {
				case "killed":
					first.moveTo(nil)
				case "frozen":
					frozen.Store(true)
				case "stopped":
					first.stop()
				case "node killed":
					w.crash("b")
					first.moveTo(nil)
				case "node drained":
					w.drain("a", "b")
				}
				goOnAt(w, "w2", 2*time.Second, walkers)
			})
		})
	}
}

func TestStepsWaitUntilTheOnlyWorkerThaws(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		w.plainNodes()
		var frozen atomic.Bool
		defer frozen.Store(false)
		freezableWorker(w, "w1", "b", &frozen)
		walkers := beginWalkers(w, 1)
		frozen.Store(true)
		sent := startWalker(w, "sent")
		time.Sleep(2 * time.Second) // until the worker counts as silent
		parked := startWalker(w, "parked")
		if in, err := w.nodes["a"].Status(w.within(time.Minute), api.StatusRequest{Instance: parked}); err != nil || !strings.Contains(in.Parked, "do not answer") {
			t.Errorf("it is parked with %q, %v", in.Parked, err)
		}
		frozen.Store(false)
		for _, ref := range []api.InstanceRef{sent, parked} {
			w.until(string(ref.ID)+" has begun", func() bool {
				in, err := w.nodes["a"].Status(w.within(time.Minute), api.StatusRequest{Instance: ref})
				return err == nil && in.Status == history.Running
			})
		}
		goOnAt(w, "w1", time.Second, walkers)
	})
}

func TestStepThatHangsOnAWorkerHoldsUpNoOthers(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		w.plainNodes()
		hang := make(chan struct{})
		release := sync.OnceFunc(func() { close(hang) })
		defer release()
		w.goWorker("w1", "b", bindWalker(reprise.NewRegistry(), "w1", hang), func(c *goworker.Config) { c.Limits[history.OrchestratorWork] = 1 })
		walkers := beginWalkers(w, 3)
		if _, err := w.order(w.within(100*time.Millisecond), walkers[0], walkerOrder{Hang: true}); err == nil {
			t.Fatal("the step did not hang")
		}
		goOnAt(w, "w1", 2*time.Second, walkers[1:])
		time.Sleep(70 * time.Second) // until the leader gives up waiting
		if in, err := w.nodes["a"].Status(w.within(time.Minute), api.StatusRequest{Instance: walkers[0]}); err != nil || !strings.Contains(in.Parked, "did not yield") {
			t.Errorf("it is parked with %q, %v", in.Parked, err)
		}
		release()
		goOnAt(w, "w1", 2*time.Second, walkers[:1])
	})
}

// The instance begins on the node c, whose code the leader's node lacks. Its history needs several pieces.
func TestInstanceMovesBetweenNodeAndWorker(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		w.bind = func(r *reprise.Registry, node string) {
			if node == "c" {
				bindWalker(r, node, nil)
			}
		}
		w.three()
		ref, sum := startWalker(w, "s"), 0
		stepsOn := func(host string) {
			t.Helper()
			for range 2 {
				sum++
				addsUpTo(w, ref, walkerOrder{Locals: 1, Ballast: strings.Repeat("x", 600<<10)}, sum)
			}
			if v := viewOf(w, ref); v != (walkerView{host, sum}) {
				t.Fatalf("the query says %+v, want the host %s", v, host)
			}
		}
		stepsOn("c")
		g := walkerWorker(w, "w1", "b")
		w.crash("c")
		stepsOn("w1")
		w.start("c", 3)
		g.stop()
		stepsOn("c")
	})
}
