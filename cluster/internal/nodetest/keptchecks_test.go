//go:build long

package nodetest

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
)

// bindBooking binds "booking", which waits for a minute. An amount above 0 is paid in a saga before that.
func bindBooking(r *reprise.Registry, _ string) {
	pay, refund := reprise.NewActivity[int, reprise.None]("booking.pay"), reprise.NewActivity[int, reprise.None]("booking.refund")
	reprise.Bind(r, pay, reprise.NoOutput(func(context.Context, int) error { return nil }))
	reprise.Bind(r, refund, reprise.NoOutput(func(context.Context, int) error { return nil }))
	reprise.Bind(r, reprise.NewOrchestrator[int, reprise.None]("booking"), func(o *reprise.Orchestration, amount int) (none reprise.None, err error) {
		var saga reprise.Saga
		defer saga.Compensate(o, &err)
		if amount > 0 {
			if _, err := reprise.Step(o, &saga, pay, refund, amount).Await(o); err != nil {
				return none, err
			}
		}
		return none, o.Sleep(time.Minute)
	})
}

func TestRetentionKeepsStepsToCheck(t *testing.T) {
	underEachRules(t, func(t *testing.T, rules rules) {
		bubble(t, func(t *testing.T, w *testCluster) {
			w.options, w.bind = rules.options(), bindBooking
			w.three()
			by, dir, order := "a", t.TempDir(), api.InstanceRef{Hub: "default", ID: "order"}
			settings := &history.HubSettings{Retain: history.Retention{Terminated: 10 * time.Second}, Archive: dir, PlainArchive: true}
			if err := w.nodes[by].SetTaskHub(t.Context(), "", settings); err != nil {
				t.Fatal(err)
			}
			terminated := func(req api.StartRequest) api.Instance {
				ref := w.launch(w.nodes[by], req)
				time.Sleep(time.Second) // of simulated time, in which it pays
				if err := w.nodes[by].Terminate(w.within(time.Minute), api.TerminateRequest{Instance: ref}); err != nil {
					t.Fatal(err)
				}
				return w.end(by, ref)
			}
			gone := func(ref api.InstanceRef) bool {
				_, err := w.nodes[by].Status(w.within(time.Minute), api.StatusRequest{Instance: ref})
				return errors.Is(err, api.ErrNotFound)
			}
			partitionOf := func(id history.InstanceID) uint32 {
				return w.nodes[by].Layouts.PartitionOf(history.SlotOf(order.Hub, id))
			}
			// Retention goes by the time of the end, so it has passed the order when a later run of its partition is gone.
			passOrder := func(id string) {
				for partitionOf(history.InstanceID(id)) != partitionOf(order.ID) {
					id += "x"
				}
				later := terminated(startOf("booking", id, 0))
				time.Sleep(time.Minute) // a leader trusts its clock after that
				w.until("a later run is purged", func() bool { return gone(later.Ref) })
			}

			if in := terminated(startOf("booking", "order", 4200)); len(in.ToCheck) != 1 {
				t.Fatalf("the steps to check are %v", in.ToCheck)
			}
			answer, err := w.nodes[by].Why(w.within(time.Minute), order)
			if says := strings.Contains(fmt.Sprint(answer.Sentences), "Retention keeps order until you dismiss these steps"); err != nil || says != (rules == newRules) {
				t.Errorf("why says %q, %v", answer.Sentences, err)
			}
			if passOrder("first"); gone(order) != (rules == oldRules) {
				t.Fatalf("the order is gone: %v", gone(order))
			}
			if rules == oldRules {
				return
			}

			for name, n := range w.nodes {
				if n.Replicas.Leads(partitionOf(order.ID)) {
					w.crash(name)
					break
				}
			}
			for name := range w.nodes {
				by = name
			}
			if passOrder("second"); len(w.nodes) != 2 || gone(order) {
				t.Fatalf("with %d nodes, the order is gone: %v", len(w.nodes), gone(order))
			}
			for name, n := range w.nodes {
				w.until(name+" shows no lag", func() bool { return gathered(t, n)["reprise_retention_lag_seconds"] == 0 })
			}
			for _, line := range readArchive(t, dir) {
				if line.ID == "order" {
					t.Error("the order is archived, although it stays")
				}
			}

			// A program that reuses the ID has not looked at the payment.
			again := startOf("booking", "order", 0)
			again.Execution, again.Identity.ID = history.ExecutionID(strings.Repeat("a", 32)), "again"
			again.Reuse = api.ReusePolicy{history.Terminated: api.ReuseReplace}
			if steps := terminated(again).ToCheck; history.DescribeSteps(steps) != `activity "booking.pay" of an earlier execution may not have been undone` {
				t.Errorf("the next run has %v", steps)
			}
			if passOrder("third"); gone(order) {
				t.Fatal("the next run is gone")
			}
			in := w.end(by, order)
			if len(in.Earlier) != 1 || in.Earlier[0].ID != in.ToCheck[0].Execution {
				t.Errorf("the steps are %+v, and the kept executions %+v", in.ToCheck, in.Earlier)
			}
			dismissed := terminated(startOf("booking", "dismissed", 4200))
			time.Sleep(time.Minute) // retention passes over it
			if err := w.nodes[by].Dismiss(w.within(time.Minute), api.DismissRequest{Entity: dismissed.Ref, Until: dismissed.ToCheck[0].Time, Checks: true}); err != nil {
				t.Fatal(err)
			}
			w.until("retention comes back to the dismissed run", func() bool { return gone(dismissed.Ref) })
			if _, err := w.nodes[by].Purge(w.within(time.Minute), api.PurgeRequest{Instance: order}, false); err != nil || !gone(order) {
				t.Errorf("the purge by hand: %v", err)
			}
		})
	})
}
