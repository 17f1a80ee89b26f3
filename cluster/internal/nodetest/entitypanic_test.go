//go:build long

package nodetest

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/history"
)

var (
	moneybox     = reprise.NewEntity[int]("moneybox")
	moneyboxFill = reprise.NewOperation[int, int](moneybox, "fill")
)

// bindMoneybox binds an operation that panics in all nodes whose program is not "repaired".
func bindMoneybox(w *testCluster, programs map[string]string) {
	w.configure = func(c *cluster.Config) { c.Program = programs[c.Name] }
	w.bind = func(r *reprise.Registry, node string) {
		repaired := programs[node] == "repaired"
		reprise.Bind(r, moneyboxFill, func(_ *reprise.EntityContext, sum *int, cents int) (int, error) {
			if *sum += cents; !repaired {
				panic("the slot is stuck")
			}
			return *sum, nil
		})
	}
}

func hasPanicked(e api.Entity) bool {
	return slices.ContainsFunc(e.Causes, history.Cause.MayLetFail)
}

// The entities are in all partitions, so most leaders must find the repaired code on another node.
func TestEntitiesThatPanicContinueOnARepairedNode(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		programs := map[string]string{"n1": "bad", "n2": "bad", "n3": "bad"}
		bindMoneybox(w, programs)
		for _, name := range []string{"n1", "n2", "n3"} {
			w.start(name, 3)
		}
		restart := func(name string) { w.crash(name); w.start(name, 3); w.ready() }
		w.ready()
		n := w.nodes["n1"]
		var ids []history.InstanceID
		for i := range 12 {
			ids = append(ids, moneybox.Key(fmt.Sprint(i)).ID())
			for _, cents := range []int{1, 2, 4} {
				w.signal(n, ids[i], "fill", cents, api.RequestIdentity{})
			}
			w.settled(n, ids[i], hasPanicked)
		}
		restart("n2")
		if err := n.LetFail(w.within(time.Minute), api.LetFailRequest{Instance: entityRef(ids[0])}); err != nil {
			t.Fatal(err)
		}
		w.settled(n, ids[0], func(e api.Entity) bool { return hasPanicked(e) && e.Backlog == 2 })

		programs["n3"] = "repaired"
		restart("n3")
		w.settled(n, ids[0], hasState("6"))
		for _, id := range ids[1:] {
			w.settled(n, id, hasState("7"))
		}
		if failed := w.failedSignals(n); len(failed) != 1 {
			t.Errorf("failed signals: %+v; want only the one that was let fail", failed)
		}
	})
}

func TestPanicFailsItsOperationUntilTheUpgrade(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		bindMoneybox(w, nil)
		w.threeOlder()
		a, id := w.nodes["a"], moneybox.Key("1").ID()
		w.signal(a, id, "fill", 1, api.RequestIdentity{})
		w.until("the signal has failed", func() bool { return len(w.failedSignals(a)) == 1 })
	})
}
