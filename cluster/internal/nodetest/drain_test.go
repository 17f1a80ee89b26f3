//go:build long

package nodetest

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/cluster/internal/hosts/workers"
	"github.com/reprise-run/reprise/history"
)

func nodeIn(d api.Cluster, name string) api.Node {
	return d.Nodes[slices.IndexFunc(d.Nodes, func(n api.Node) bool { return n.Name == name })]
}

// drain drains a node by way of another, and waits until the drain waits for exactly these reasons.
func (w *testCluster) drain(by, node string, waitsFor ...string) {
	w.t.Helper()
	if _, err := w.nodes[by].DrainNode(w.within(time.Minute), node); err != nil {
		w.t.Fatalf("drain %s: %v", node, err)
	}
	w.drainWaits(by, node, waitsFor...)
}

func (w *testCluster) drainWaits(by, node string, waitsFor ...string) {
	w.t.Helper()
	w.eventually(w.nodes[by], fmt.Sprintf("the drain of %s waits for %q", node, waitsFor), func(d api.Cluster) bool {
		n, led := nodeIn(d, node), everyGroup(func(p api.Partition) bool { return p.Leader != "" })
		return n.Drained && slices.Equal(n.DrainWaitsFor, waitsFor) && led(d)
	})
}

func undoDrain(w *testCluster, by, node string) {
	w.t.Helper()
	if _, err := w.nodes[by].UndoDrain(w.within(time.Minute), node); err != nil {
		w.t.Fatalf("undo the drain of %s: %v", node, err)
	}
}

// waitsForDrained waits until why names a drained node, and advises to undo its drain.
func waitsForDrained(w *testCluster, by string, ref api.InstanceRef, node string) {
	w.t.Helper()
	var answer string
	for range 100 {
		time.Sleep(100 * time.Millisecond) // until the instance has had its turn
		a, err := w.nodes[by].Why(w.within(time.Minute), ref)
		answer = fmt.Sprint(a.Sentences, a.Advice, err)
		if strings.Contains(answer, "drained nodes: "+node) && strings.Contains(answer, "reprise cluster drain "+node+" --undo") {
			return
		}
	}
	w.t.Fatalf("why does %s wait? %s", ref.ID, answer)
}

// fansOutTo fails unless many activities run on exactly these nodes.
func fansOutTo(w *testCluster, id string, nodes ...string) {
	w.t.Helper()
	by := w.nodes[nodes[0]]
	output := string(w.run(by, by, startOf("fan", id, 200)).Output)
	for name := range w.nodes {
		if strings.Contains(output, `"`+name+`"`) != slices.Contains(nodes, name) {
			w.t.Errorf("%s ran on %s, want %v", id, output, nodes)
		}
	}
}

func TestDrainThroughKills(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		var began ledger
		w.bind, w.configure = bindJobs(takes(20*time.Second, &began), reprise.AtMostOnce(), reprise.OnNodes("node=c")), labelByName
		w.three()
		running := w.begin("c", 2)
		w.until("both run", func() bool { return len(began.read()) == 2 })
		w.drain("a", "c", `c runs 2 attempts of the activity "`+job.Name()+`"`)
		fansOutTo(w, "meanwhile", "a", "b")
		w.drainWaits("a", "c")
		if in := w.end("a", running); string(in.Output) != `["c","c"]` {
			t.Errorf("the running activities ended with %s and %+v", in.Output, in.Failure)
		}
		waiting := w.begin("a", 1)
		waitsForDrained(w, "b", waiting, "c")

		for _, name := range []string{"a", "b", "c"} {
			w.crash(name)
		}
		w.start("c", 3)
		w.start("b", 3)
		w.drainWaits("c", "c") // its vote is needed now
		fansOutTo(w, "after the power cut", "b")
		if c, b := gathered(t, w.nodes["c"])["reprise_node_drained"], gathered(t, w.nodes["b"])["reprise_node_drained"]; c != 1 || b != 0 {
			t.Errorf("the gauge is %v on c and %v on b", c, b)
		}
		w.until("the drained node is ready", func() bool { return w.nodes["c"].Serving(t.Context()) == nil })
		if len(began.read()) != 2 {
			t.Errorf("the drained node has begun %v", began.read())
		}

		w.start("a", 3)
		undoDrain(w, "b", "c")
		if in := w.end("b", waiting); string(in.Output) != `["c"]` {
			t.Errorf("the waiting activity ended with %s and %+v", in.Output, in.Failure)
		}
		w.eventually(w.nodes["a"], "c leads again", spreadAsPreferred)
	})
}

func TestCodeOfADrainedNodeWaits(t *testing.T) {
	withThreeNodes(t, func(t *testing.T, w *testCluster) {
		w.drain("n3", "n3")
		orchestration, caller := w.submit(startOf("rare", "r", 1)), w.submit(startOf("take", "t", "x"))
		for _, by := range []string{"n1", "n3"} {
			waitsForDrained(w, by, orchestration, "n3")
			waitsForDrained(w, by, caller, "n3")
		}
		undoDrain(w, "n1", "n3")
		w.endsAs(orchestration, history.Completed, "2")
		w.endsAs(caller, history.Completed, "1")
	})
}

// An operation that nobody binds fails after a time. That must not happen to one that a drained node binds.
func TestOperationOfADrainedNodeDoesNotFail(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		double := reprise.NewOperation[int, int](tally, "double")
		w.configure = func(c *cluster.Config) { c.OperationWait = time.Second }
		w.bind = func(r *reprise.Registry, node string) {
			if node == "c" {
				reprise.Bind(r, double, func(_ *reprise.EntityContext, n *int, by int) (int, error) { *n = 2 * by; return *n, nil })
			}
		}
		w.three()
		w.drain("a", "c")
		id := tally.Key("k").ID()
		w.signal(w.nodes["a"], id, "double", 21, requestNow("double"))
		time.Sleep(5 * time.Second) // longer than the wait
		waitsForDrained(w, "b", entityRef(id), "c")
		undoDrain(w, "a", "c")
		w.settled(w.nodes["a"], id, hasState("42"))
	})
}

// A worker finishes what it has, and is then sent away. Its work waits until it has reached another node.
func TestWorkersLeaveADrainedNode(t *testing.T) {
	withThreeNodes(t, func(t *testing.T, w *testCluster) {
		p, idle := w.puppet("n2", workers.Hello{}), w.puppet("n2", workers.Hello{Caller: workers.Caller{Hub: "other"}})
		first := w.submit(startOf("script", w.idLedBy("n1", "first"), 0))
		step := p.next()
		stays := w.idLedBy("n1", "second") // a new leader would make its item again
		w.drain("n1", "n2", "n2 or its workers run orchestrators or entities for other nodes")
		sentAway := func(err error) {
			t.Helper()
			if !errors.Is(err, cluster.ErrUnavailable) || !strings.Contains(err.Error(), "drained") {
				t.Errorf("the stream ends with %v", err)
			}
		}
		sentAway(<-idle.ended)
		second := w.submit(startOf("script", stays, 0))
		waitsForDrained(w, "n3", second, "n2")
		if len(p.ended) > 0 || len(p.items) > 0 {
			t.Fatal("the worker was sent away with its item, or has got another one")
		}
		p.decide(step, taskAction(1, "foreign", ""))
		sentAway(<-p.ended)
		w.drainWaits("n1", "n2")
		sentAway(w.nodes["n2"].ConnectWorker(w.within(time.Minute), workers.Hello{Caller: p.from}, nil))
		waitsForDrained(w, "n3", first, "n2")
		waitsForDrained(w, "n3", second, "n2")

		p = w.puppet("n3", workers.Hello{})
		if a, b := p.next(), p.next(); (a.GetActivityRequest() == nil) == (b.GetActivityRequest() == nil) {
			t.Errorf("the worker gets %v and %v, want an activity and an episode", a, b)
		}
		undoDrain(w, "n2", "n2")
		pass(time.Second) // n2 may still be storing its new layout; unlike this worker, a real one connects again
		w.puppet("n2", workers.Hello{})
	})
}

func TestDrainedNodesLeadIfNoOtherCan(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		w.three()
		w.drain("a", "b")
		w.drain("a", "c")
		if _, err := w.nodes["b"].DrainNode(t.Context(), "a"); !errors.Is(err, cluster.ErrDrainRefused) {
			t.Errorf("drain the last node: %v", err)
		}
		if _, err := w.nodes["b"].DrainNode(t.Context(), "x"); !errors.Is(err, cluster.ErrNoNode) {
			t.Errorf("drain an unknown node: %v", err)
		}
		if err := w.nodes["b"].RemoveNode(t.Context(), "a", true); !errors.Is(err, cluster.ErrRemovalRefused) {
			t.Errorf("remove the last node that takes work: %v", err)
		}
		w.crash("a")
		b := w.nodes["b"]
		w.run(b, b, startOf("count", "entities only", "k"))
		ref := w.launch(b, startOf("chain", "with an activity", 1))
		waitsForDrained(w, "c", ref, "b")
		w.eventually(b, "a drain says why it cannot end", func(d api.Cluster) bool {
			return strings.Contains(fmt.Sprint(nodeIn(d, "b").DrainWaitsFor, nodeIn(d, "c").DrainWaitsFor), "drained or down")
		})
		w.start("a", 3)
		w.endsSoon(ref)
		w.drainWaits("a", "b")
		w.drainWaits("a", "c")
	})
}

func TestDrainOfTheOnlyVoter(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		w.start("a", 2)
		w.start("b", 2)
		w.ready()
		w.drain("b", "a")
		w.eventually(w.nodes["b"], "only b votes", everyGroup(func(p api.Partition) bool {
			return len(p.Replicas) == 2 && !p.Replicas[0].Voter
		}))
		w.crash("a")
		fansOutTo(w, "without a", "b")
	})
}

// Each node in turn has the only share of the limit, or borrows it.
func TestDrainedNodeLendsItsShareOfALimit(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		var began ledger
		w.bind = func(r *reprise.Registry, node string) {
			bindJobs(takes(time.Second, &began))(r, node)
			reprise.LimitActivity(r, job, reprise.ActivityLimits{AtOncePerCluster: 1})
		}
		w.three()
		for _, node := range []string{"a", "b", "c"} {
			w.drain("a", node)
			if in := w.run(w.nodes["a"], w.nodes["a"], startOf("jobs", "without "+node, 2)); strings.Contains(string(in.Output), node) {
				t.Errorf("%s is drained, and the activities ran on %s", node, in.Output)
			}
			undoDrain(w, "a", node)
		}
	})
}

func TestWhoInheritsADrain(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		w.three()
		w.drain("a", "c")
		backup, _, _ := w.backUp(w.nodes["a"])
		replace := func(remove bool) {
			w.crash("c")
			delete(w.disks, "c")
			time.Sleep(2 * testDeathDelay) // until it counts as dead
			if remove {
				if err := w.nodes["a"].RemoveNode(t.Context(), "c", false); err != nil {
					t.Fatal(err)
				}
			}
			w.start("c", 0)
			w.until("c serves", func() bool { return w.nodes["c"].Serving(t.Context()) == nil })
		}
		replace(false)
		fansOutTo(w, "with a new disk", "a", "b")
		replace(true)
		fansOutTo(w, "after the removal", "a", "b", "c")

		for _, name := range []string{"a", "b", "c"} {
			w.crash(name)
		}
		time.Sleep(2 * testDeathDelay) // until they count as dead
		delete(w.disks, "c")
		w.restore("c", backup)
		fansOutTo(w, "restored", "c")
	})
}

// A node that is alone cannot know whether the drained one still works.
func TestDrainSeenByALoneNode(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		w.three()
		w.drain("a", "c")
		w.crash("b")
		w.crash("c")
		w.eventually(w.nodes["a"], "a says that it cannot tell", func(d api.Cluster) bool {
			return strings.Contains(fmt.Sprint(nodeIn(d, "c").DrainWaitsFor), "a cannot tell whether c is down")
		})
		w.start("b", 3)
		w.drainWaits("a", "c")
	})
}

func TestStopOfTheLastNodeThatTakesWork(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		w.three()
		for _, node := range []string{"b", "c"} {
			w.drain("a", node)
			cost, err := w.nodes["a"].SafeToStop(w.within(time.Minute), "a")
			if refused := strings.Contains(fmt.Sprint(cost.Reasons()), "all other nodes are drained"); err != nil || refused != (node == "c") {
				t.Errorf("after the drain of %s: %+v, %v", node, cost, err)
			}
		}
	})
}
