//go:build long

package nodetest

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster"
)

func bindMisspeltActivity(r *reprise.Registry, _ string) {
	reprise.Bind(r, reprise.NewActivity[int, int]("inspect"), func(context.Context, int) (int, error) { return 0, nil })
	reprise.Bind(r, reprise.NewOrchestrator[int, int]("typist"), func(o *reprise.Orchestration, _ int) (int, error) {
		return reprise.NewActivity[int, int]("inspetc").Call(o, 0)
	})
}

func TestAdviceForMisspeltNames(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		w.bind = bindMisspeltActivity
		w.start("n1", 1)
		w.ready()
		n, activity, run := w.nodes["n1"], w.submit(startOf("typist", "a", 0)), w.submit(startOf("typsit", "b", 0))
		time.Sleep(time.Minute) // simulated; both get as far as they can
		for ref, meant := range map[api.InstanceRef]string{activity: "inspect", run: "typist"} {
			a, err := n.Why(w.within(time.Minute), ref)
			if err != nil || !strings.HasPrefix(a.Advice[0].Text, fmt.Sprintf("If you meant %q", meant)) || !strings.HasPrefix(a.Advice[1].Text, "If the name is right, deploy") && !strings.HasPrefix(a.Advice[1].Text, "If the name is right, start a worker") {
				t.Errorf("%s: the advice is %q, %v", ref, a.Advice, err)
			}
		}
		const want = `no node binds it, and no worker asks for it (did you mean "inspect"?)`
		if in := w.status(n, activity); in.Causes[0].Reason != want || !strings.HasSuffix(in.Waiting[0], want) {
			t.Errorf("it waits for %q, because %s", in.Waiting, in.Causes[0].Reason)
		}
		if o, err := n.Overview(w.within(time.Minute), run.Hub); err != nil || !strings.Contains(fmt.Sprint(o.Troubles), want) {
			t.Errorf("the troubles are %+v, %v", o.Troubles, err)
		}
	})
}

func TestUnboundActivityIsNotLostWithTheQuorum(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		w.bind = bindMisspeltActivity
		w.configure = func(cfg *cluster.Config) { cfg.Limits.Attempts = 2 } // the others wait on the disk
		nodes := []string{"n1", "n2", "n3"}
		for _, node := range nodes {
			w.start(node, 3)
		}
		w.ready()
		refs := w.submitMany("typist", 30)
		time.Sleep(time.Second / 2) // simulated; until the waits are noted
		for _, down := range [][]string{nodes[:2], nodes[1:], nodes} {
			for _, node := range down {
				w.crash(node)
			}
			time.Sleep(10 * time.Second) // simulated; the last leaders step down
			for _, node := range down {
				w.start(node, 3)
			}
			w.ready()
			time.Sleep(20 * time.Second) // simulated; the surveys end
			for _, ref := range refs {
				if c := w.status(w.nodes["n1"], ref).Causes[0]; c.Lost || c.Target != "inspetc" {
					t.Fatalf("after the crash of %v, %s waits for %#v", down, ref, c)
				}
			}
		}
	})
}
