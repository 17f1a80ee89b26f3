//go:build long

package nodetest

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/testing/dose"
)

// TestPurgeTreeThroughACrash: the leaders of some partitions are dead when a purge comes there. It waits for
// new ones, ends with the right number, and leaves nothing.
func TestPurgeTreeThroughACrash(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		w.three()
		a := w.nodes["a"]
		w.run(a, a, startOf("tree", "root", branch{3, 4}))
		const all = 1 + 3 + 9 + 27 + 81
		w.crash("b")
		req := api.PurgeRequest{Instance: entityRef("root"), Identity: requestNow("purge", 1)}
		for _, by := range []string{"a", "c"} { // the second request is a repetition
			if n, err := w.nodes[by].Purge(w.within(5*time.Minute), req, true); err != nil || n != all {
				t.Errorf("%d purged, not %d: %v", n, all, err)
			}
		}
		if hub, err := a.TaskHub(w.within(time.Minute), "default"); err != nil || hub.Open+hub.Ended != 0 {
			t.Errorf("something is left: %+v, %v", hub, err)
		}
	})
}

var descend = reprise.NewOrchestrator[int, int]("descend")

// TestEndDeepTree: a termination reaches the last of many levels, although leaders die on its way. Then a purge
// finds all of them.
func TestEndDeepTree(t *testing.T) {
	dose.FullOnly(t, "it keeps a whole cluster busy for long")
	bubble(t, func(t *testing.T, w *testCluster) {
		w.bind = func(r *reprise.Registry, _ string) {
			reprise.Bind(r, descend, func(o *reprise.Orchestration, levels int) (int, error) {
				if levels == 0 {
					return 0, o.Sleep(24 * time.Hour)
				}
				return descend.Call(o, levels-1)
			})
		}
		w.three()
		const levels = 300
		a, c := w.nodes["a"], w.nodes["c"]
		if _, err := a.StartInstance(w.within(time.Minute), startOf("descend", "root", levels-1)); err != nil {
			t.Fatal(err)
		}
		open := func() int64 {
			hub, err := c.TaskHub(w.within(time.Minute), "default")
			if err != nil {
				return -1
			}
			return hub.Open
		}
		w.until("all levels run", func() bool { return open() == levels })
		if err := a.Terminate(w.within(time.Minute), api.TerminateRequest{Instance: entityRef("root"), Recurse: true}); err != nil {
			t.Fatal(err)
		}
		w.crash("b")
		w.until("all have ended", func() bool { return open() == 0 })
		req := api.PurgeRequest{Instance: entityRef("root"), Identity: requestNow("purge", 1)}
		if n, err := c.Purge(w.within(5*time.Minute), req, true); err != nil || n != levels {
			t.Errorf("%d purged, not %d: %v", n, levels, err)
		}
	})
}

// TestPurgeTreeAfterRewind: a child that had completed before its parent was rewound is purged with it.
func TestPurgeTreeAfterRewind(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		broken := atomic.Bool{}
		broken.Store(true)
		parcel := reprise.NewOrchestrator[reprise.None, reprise.None]("parcel")
		label := reprise.NewActivity[reprise.None, reprise.None]("label")
		order := reprise.NewOrchestrator[reprise.None, reprise.None]("order")
		w.bind = func(r *reprise.Registry, _ string) {
			reprise.Bind(r, label, func(context.Context, reprise.None) (none reprise.None, err error) {
				if broken.Load() {
					err = reprise.NewError("refused", "no paper")
				}
				return none, err
			})
			reprise.Bind(r, parcel, func(*reprise.Orchestration, reprise.None) (none reprise.None, err error) { return none, nil })
			reprise.Bind(r, order, func(o *reprise.Orchestration, none reprise.None) (reprise.None, error) {
				if _, err := parcel.Call(o, none); err != nil {
					return none, err
				}
				return label.Call(o, none)
			})
		}
		w.start("a", 1)
		w.ready()
		a, start := w.nodes["a"], startOf("order", "o", nil)
		if _, err := a.StartInstance(w.within(time.Minute), start); err != nil {
			t.Fatal(err)
		}
		for _, want := range []history.Status{history.Failed, history.Completed} {
			in, err := a.Wait(w.within(time.Hour), api.WaitRequest{Instance: start.Instance, Ended: true})
			if err != nil || in.Status != want {
				t.Fatalf("it is %v, %v", in.Status, err)
			}
			if want == history.Failed {
				broken.Store(false)
				if err := a.Rewind(w.within(time.Minute), api.RewindRequest{Instance: start.Instance}); err != nil {
					t.Fatal(err)
				}
			}
		}
		if n, err := a.Purge(w.within(time.Minute), api.PurgeRequest{Instance: start.Instance}, true); n != 2 || err != nil {
			t.Errorf("%d instances were purged, %v; want the order and its parcel", n, err)
		}
	})
}
