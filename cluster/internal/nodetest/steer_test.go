//go:build long

package nodetest

import (
	"errors"
	"testing"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/history"
)

// An instance stays suspended through a change of leader, keeps a cancellation until it is resumed,
// and is restarted once, however often the request comes.
func TestSteerThroughACrash(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		for _, n := range []string{"a", "b", "c"} {
			w.start(n, 3)
		}
		w.ready()
		ref := api.InstanceRef{Hub: "default", ID: "order"}
		sent := func(id string) api.RequestIdentity { return api.RequestIdentity{ID: id, Sent: time.Now()} }
		statusIs := func(want history.Status) api.Instance {
			t.Helper()
			in, err := w.nodes["a"].Status(w.within(time.Minute), api.StatusRequest{Instance: ref})
			if err != nil || in.Status != want {
				t.Fatalf("the instance is %v (%v), want %v", in.Status, err, want)
			}
			return in
		}
		if _, err := w.nodes["a"].StartInstance(w.within(time.Minute), startOf("careful", "order", nil)); err != nil {
			t.Fatal(err)
		}
		if _, err := w.nodes["a"].Wait(w.within(time.Minute), api.WaitRequest{Instance: ref}); err != nil {
			t.Fatal(err)
		}
		if err := w.nodes["a"].Suspend(w.within(time.Minute), api.SuspendRequest{Instance: ref, Reason: "a check", Identity: sent("s")}); err != nil {
			t.Fatal(err)
		}
		w.crash("b")
		w.crash("c")
		w.start("b", 3)
		w.start("c", 3)
		if in := statusIs(history.Suspended); in.SuspendReason != "a check" || in.Suspended.IsZero() {
			t.Errorf("suspended at %v, because of %q", in.Suspended, in.SuspendReason)
		}
		if err := w.nodes["a"].Cancel(w.within(time.Minute), api.CancelRequest{Instance: ref, Identity: sent("c")}); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute) // of the bubble's time
		statusIs(history.Suspended)
		again := cluster.AnewRequest{Undone: allowRepeats, Instance: ref, As: ref.ID, Execution: "x2", Identity: sent("r")}
		if _, err := w.nodes["a"].Restart(w.within(time.Minute), again); !errors.Is(err, api.ErrNotEnded) {
			t.Errorf("restart of a live instance: %v", err)
		}
		if err := w.nodes["a"].Resume(w.within(time.Minute), api.ResumeRequest{Instance: ref, Identity: sent("u")}); err != nil {
			t.Fatal(err)
		}
		if in, err := w.nodes["a"].Wait(w.within(time.Minute), api.WaitRequest{Instance: ref, Ended: true}); err != nil || in.Status != history.Canceled {
			t.Fatalf("the instance ended as %v, %v", in.Status, err)
		}
		for _, as := range []history.InstanceID{"order", "copy"} {
			req := cluster.AnewRequest{Undone: allowRepeats, Instance: ref, As: as, Execution: "first-" + history.ExecutionID(as), Identity: sent("r-" + string(as))}
			for _, node := range []string{"a", "b"} { // the second time, another node gets the request again
				a, err := w.nodes[node].Restart(w.within(time.Minute), req)
				if err != nil || a.Execution != "first-"+history.ExecutionID(as) || !a.Started {
					t.Errorf("restart as %s: %+v, %v", as, a, err)
				}
				req.Execution = "second"
			}
		}
	})
}
