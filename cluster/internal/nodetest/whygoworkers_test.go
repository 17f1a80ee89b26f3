//go:build long

package nodetest

import (
	"cmp"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/goworker"
)

// whySays checks the answer to "why" at n3, or at the only node, after all that can begin has begun.
func (w *testCluster) whySays(ref api.InstanceRef, want ...string) {
	w.t.Helper()
	answer, err := cmp.Or(w.nodes["n3"], w.nodes["n1"]).Why(w.within(time.Minute), ref)
	if err != nil {
		w.t.Fatal(err)
	}
	text := fmt.Sprint(answer.Sentences, answer.Advice)
	for _, part := range want {
		if !strings.Contains(text, part) {
			w.t.Errorf("why %s lacks %q: %s", ref.ID, part, text)
		}
	}
	for _, wrong := range []string{"probably", "work item", "Python", "--worker-step-timeout", "Deploy a node", "inside the nodes", "add a node", "its node"} {
		if strings.Contains(text, wrong) {
			w.t.Errorf("why %s says %q of Go workers: %s", ref.ID, wrong, text)
		}
	}
}

func (w *testCluster) nowSays(want ...string) {
	w.t.Helper()
	o, err := w.nodes["n3"].Overview(w.within(time.Minute), history.DefaultTaskHub)
	if err != nil {
		w.t.Fatal(err)
	}
	var text string
	for _, t := range o.Troubles {
		text += fmt.Sprintf("%d × %s: %s\n", t.Count, t.Title, t.Detail)
	}
	for _, part := range want {
		if !strings.Contains(text, part) {
			w.t.Errorf("now lacks %q:\n%s", part, text)
		}
	}
}

func withPlainNodes(t *testing.T, f func(*testing.T, *testCluster)) {
	bubble(t, func(t *testing.T, w *testCluster) {
		w.bindsNothing = true
		for _, name := range []string{"n1", "n2", "n3"} {
			w.start(name, 3)
		}
		w.ready()
		f(t, w)
	})
}

// settleWork lets all work begin that can.
func settleWork() { time.Sleep(3 * time.Second) }

func TestWhyKnowsTheActivitiesOfGoWorkers(t *testing.T) {
	withPlainNodes(t, func(t *testing.T, w *testCluster) {
		lengthy := reprise.NewActivity[int, int]("lengthy")
		call := reprise.NewOrchestrator[string, int]("call")
		callers, runners := reprise.NewRegistry(), reprise.NewRegistry()
		reprise.Bind(callers, call, func(o *reprise.Orchestration, gpu string) (int, error) {
			return lengthy.Call(o, 0, reprise.OnNodes("gpu="+gpu))
		})
		bindSpread(runners, "")
		w.goWorker("caller", "n1", callers)
		runner := w.goWorker("runner", "n2", runners, func(c *goworker.Config) {
			c.Labels, c.Limits[history.ActivityWork] = map[string]string{"gpu": "small"}, 1
		})
		first := w.launch(w.nodes["n1"], startOf("call", "first", "small"))
		settleWork()
		second := w.launch(w.nodes["n1"], startOf("call", "second", "small"))
		large := w.launch(w.nodes["n1"], startOf("call", "large", "large"))
		settleWork()
		w.whySays(first, `running on worker "runner" of node n2`, "release 1 and the labels gpu=small. It uses 1 of its 1 slots")
		w.whySays(second, "all workers that run it are full", "start more workers")
		w.whySays(large, "has the labels gpu=large", "worker.WithLabels")
		w.wantWork(map[string]int{"activity lengthy running": 1, "activity lengthy waiting": 2})
		all, err := w.nodes["n3"].Workers(w.within(time.Minute), history.DefaultTaskHub)
		if err != nil || len(all) != 2 || all[1].Running != [history.WorkKinds]int{history.ActivityWork: 1} {
			t.Errorf("the workers are %+v, %v", all, err)
		}

		runner.moveTo(nil)
		time.Sleep(time.Minute) // longer than its grace
		w.whySays(first, "An earlier run was lost with a worker", "no worker that binds it is connected", `Start a worker that binds activity "lengthy"`)
		w.nowSays(`3 × no worker runs activity "lengthy": no worker that binds it is connected`)
		w.wantWork(map[string]int{"activity lengthy waiting": 3})
	})
}

func TestWhyKnowsTheStepsOfGoWorkers(t *testing.T) {
	withPlainNodes(t, func(t *testing.T, w *testCluster) {
		order := reprise.NewOrchestrator[int, int]("order")
		r, hold := reprise.NewRegistry(), make(chan struct{})
		reprise.Bind(r, order.Version("1"), func(o *reprise.Orchestration, _ int) (int, error) { return item.Await(o) })
		slow := reprise.NewOperation[int, int](reprise.NewEntity[int]("mill"), "grind")
		reprise.Bind(r, slow, func(*reprise.EntityContext, *int, int) (int, error) { <-hold; return 0, nil })
		start := func(id, version string) api.InstanceRef {
			req := startOf("order", id, 0)
			req.Version = version
			defer settleWork()
			return w.launch(w.nodes["n1"], req)
		}
		one := start("one", "1")
		answer, err := w.nodes["n3"].Why(w.within(time.Minute), one)
		if text := fmt.Sprint(answer.Advice); err != nil || !strings.Contains(text, "Start a worker that has the code of") {
			t.Errorf("before the first worker: %s, %v", text, err)
		}

		g := w.goWorker("w1", "n2", r)
		two := start("two", "2")
		w.whySays(one, `for event "item"`)
		w.whySays(two, "the connected workers bind only other versions: 1", `Start a worker that binds version "2" of orchestrator "order"`)
		uses, err := w.nodes["n3"].CodeInUse(w.within(time.Minute), history.DefaultTaskHub)
		if err != nil || len(uses) != 2 || uses[0].Workers != 1 || uses[1].Workers != 0 {
			t.Errorf("the code in use is %+v, %v", uses, err)
		}
		w.signal(w.nodes["n1"], "@mill@1", "grind", 1, api.RequestIdentity{})
		settleWork()
		w.whySays(refOf("@mill@1"), `It runs on worker "w1".`, "the log of its worker")
		close(hold)
		settleWork()

		g.stop()
		w.signal(w.nodes["n1"], "@mill@1", "grind", 1, api.RequestIdentity{})
		three := start("three", "1")
		w.whySays(three, `for a worker that runs version "1" of orchestrator "order"`, "no worker that binds it is connected", "autoscaler")
		w.whySays(refOf("@mill@1"), "no worker that binds it is connected", `Start a worker that binds entity "mill"`)
		w.nowSays(`1 × version "1" of orchestrator "order" waits for a worker: no worker that binds it is connected`)
		w.wantWork(map[string]int{"orchestrator order waiting": 2, "entity mill waiting": 1})

		bad := reprise.NewRegistry()
		reprise.Bind(bad, order.Version("1"), func(o *reprise.Orchestration, _ int) (int, error) { return chain.Call(o, 1) })
		w.goWorker("w2", "n1", bad, func(c *goworker.Config) { c.Program, c.Preflight = "2", true })
		time.Sleep(time.Minute) // for its check
		w.whySays(three, "passed preflight", "start workers that pass preflight")
		w.nowSays(`1 × new workers for "order" have not passed preflight: Worker "w2" of release 2 does not run it`)
	})
}
