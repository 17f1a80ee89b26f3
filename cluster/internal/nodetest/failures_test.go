//go:build long

package nodetest

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/cluster/internal/jobs"
	"github.com/reprise-run/reprise/cluster/internal/manage"
	"github.com/reprise-run/reprise/history"
)

var (
	packing = reprise.NewActivity[int, string]("pack")
	ship    = reprise.NewOrchestrator[int, string]("ship")
)

// TestFailuresOfAllPartitions: an operator counts the failures, looks at one, and lets a job rewind those
// with the bug that is fixed.
func TestFailuresOfAllPartitions(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		fixed := false // guarded by w.mu
		w.bind = func(r *reprise.Registry, _ string) {
			reprise.Bind(r, packing, func(_ context.Context, order int) (string, error) {
				w.mu.Lock()
				defer w.mu.Unlock()
				switch {
				case order%4 == 0:
					return "", reprise.NewError("refused", fmt.Sprintf("item %d is sold out", order))
				case order%4 == 1 && !fixed:
					panic("no box for order " + fmt.Sprint(order))
				}
				return "packed", nil
			})
			reprise.Bind(r, ship, func(o *reprise.Orchestration, order int) (string, error) {
				parcel, err := packing.Call(o, order, reprise.Retry(1, 0))
				if err != nil {
					return "", fmt.Errorf("order %d: %w", order, err)
				}
				return parcel, nil
			})
		}
		for _, n := range []string{"a", "b", "c"} {
			w.start(n, 3)
		}
		w.ready()
		const count = 20
		await := func() {
			for i := range count {
				ref := api.InstanceRef{Hub: "default", ID: history.InstanceID(fmt.Sprint("s", i))}
				if _, err := w.nodes["a"].Wait(w.within(time.Minute), api.WaitRequest{Instance: ref, Ended: true}); err != nil {
					t.Fatal(err)
				}
			}
		}
		for i := range count {
			if _, err := w.nodes["a"].StartInstance(w.within(time.Minute), startOf("ship", fmt.Sprint("s", i), i)); err != nil {
				t.Fatal(err)
			}
		}
		await()

		byFailure := cluster.CountQuery{Hub: "default", By: history.GroupByFailure}
		const soldOut, noBox = `order #: item # is sold out (activity "pack")`, `order #: panic: no box for order # (activity "pack")`
		counts, err := w.nodes["b"].CountInstances(w.within(time.Minute), byFailure)
		if err != nil || !maps.Equal(counts.Groups, map[string]int64{soldOut: count / 4, noBox: count / 4}) {
			t.Errorf("counted %v, %v", counts.Groups, err)
		}
		boxes := history.Filter{Failure: noBox}
		list, err := w.nodes["c"].Instances(w.within(time.Minute), cluster.InstancesQuery{Hub: "default", Filter: boxes})
		if err != nil || len(list.Instances) != count/4 {
			t.Fatalf("%d orchestrations had no box, %v", len(list.Instances), err)
		}
		for _, in := range list.Instances {
			var failed *history.Failure
			for f := range in.Failure.All() {
				if f.Activity != nil {
					failed = f
				}
			}
			if failed == nil || *failed.Activity != (history.FailedActivity{Instance: in.Ref.ID, TaskID: 1, Name: "pack", Attempts: 1}) || failed.Stack == "" {
				t.Errorf("%s does not say where it failed: %+v", in.Ref, failed)
			}
		}
		unfit := cluster.InstancesQuery{Hub: "default", Filter: history.Filter{Failure: "box", Status: []history.Status{history.Completed}}}
		if _, err := w.nodes["a"].Instances(w.within(time.Minute), unfit); !errors.Is(err, api.ErrInvalid) {
			t.Errorf("completed ones with a failure: %v", err)
		}

		w.mu.Lock()
		fixed = true
		w.mu.Unlock()
		time.Sleep(time.Second) // of the bubble's time: the job changes instances that were created before it
		_, err = w.nodes["a"].StartJob(w.within(time.Minute), manage.JobRequest{
			ID: "again", Execution: "x-again", Hub: "default", Filter: boxes, Change: history.Change{Action: history.Rewind, Reason: "boxes have come"},
			Identity: api.RequestIdentity{ID: "again", Sent: time.Now()},
		})
		if err != nil {
			t.Fatal(err)
		}
		if _, err := w.nodes["a"].Wait(w.within(time.Minute), api.WaitRequest{Instance: api.InstanceRef{Hub: jobs.Hub, ID: "again"}, Ended: true}); err != nil {
			t.Fatal(err)
		}
		await()
		counts, err = w.nodes["b"].CountInstances(w.within(time.Minute), byFailure)
		if err != nil || !maps.Equal(counts.Groups, map[string]int64{soldOut: count / 4}) {
			t.Errorf("after the rewind, there are %v, %v", counts.Groups, err)
		}
	})
}
