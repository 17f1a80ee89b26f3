//go:build long

package nodetest

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/cluster/internal/jobs"
	"github.com/reprise-run/reprise/cluster/internal/manage"
	"github.com/reprise-run/reprise/history"
)

// These tests are about what the clients of the Durable Task SDKs expect of a cluster.

func (w *testCluster) mustStart(req api.StartRequest) {
	w.t.Helper()
	if _, err := w.nodes["a"].StartInstance(w.within(time.Minute), req); err != nil {
		w.t.Fatal(err)
	}
}

func (w *testCluster) untilStatus(id string, want history.Status) {
	w.t.Helper()
	w.until(fmt.Sprint(id, " is ", want), func() bool {
		in, err := w.nodes["a"].Status(w.t.Context(), api.StatusRequest{Instance: refOf(id)})
		return err == nil && in.Status == want
	})
}

func TestEmptyTaskHub(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		w.three()
		a := w.nodes["a"]
		settings := history.HubSettings{Limits: history.HubLimits{OpenInstances: 1000}}
		if err := a.SetTaskHub(t.Context(), "default", &settings); err != nil {
			t.Fatal(err)
		}
		for i := range 12 {
			req := startOf([]string{"list", "unbound"}[i%2], fmt.Sprint("i", i), collection{Want: i % 4})
			w.mustStart(req)
			req.Instance.Hub = "other"
			w.mustStart(req)
		}
		w.signal(a, "@unbound@x", "add", 1, api.RequestIdentity{})
		w.mustStart(startOf("tree", "growing", branch{Width: 3, Depth: 4}))
		if err := a.EmptyTaskHub(t.Context(), "default"); err != nil {
			t.Fatal(err)
		}
		w.run(w.nodes["b"], a, startOf("chain", "i1", 1))
		time.Sleep(3 * time.Second) // nothing comes back, and nothing more is deleted
		if hub, err := a.TaskHub(t.Context(), "default"); err != nil || hub.Open != 0 || hub.Ended != 1 || hub.Settings != settings {
			t.Errorf("%+v, %v", hub, err)
		}
		if hub, err := a.TaskHub(t.Context(), "other"); err != nil || hub.Open+hub.Ended != 12 {
			t.Errorf("%+v, %v", hub, err)
		}
		if list, err := a.Entities(t.Context(), cluster.EntitiesQuery{Hub: "default", Transient: true}); err != nil || len(list.Entities) > 0 {
			t.Errorf("entities %+v, %v", list, err)
		}
	})
}

func TestRequestsWithoutIdentitySurviveTheLeader(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		w.three()
		a := w.nodes["a"]
		const entities, signals = 24, 10
		var halfway, all sync.WaitGroup
		halfway.Add(1)
		for i := range entities {
			all.Go(func() {
				for n := range signals {
					if i == 0 && n == 2 {
						halfway.Done()
					}
					w.signal(a, history.EntityID("unbound", fmt.Sprint(i)), "add", 1, api.RequestIdentity{})
				}
			})
		}
		halfway.Wait()
		w.crash("b")
		all.Wait()
		list, err := a.Entities(t.Context(), cluster.EntitiesQuery{Hub: "default", Transient: true})
		if err != nil || len(list.Entities) != entities || slices.ContainsFunc(list.Entities, func(e api.Entity) bool { return e.Backlog != signals }) {
			t.Errorf("%+v, %v", list, err)
		}
	})
}

// After a purge, the partition refuses requests that are not newer than those it has forgotten.
func TestRequestWithoutIdentityIsNeverTooOld(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		w.three()
		a := w.nodes["a"]
		req := startOf("chain", "i", 1)
		req.Identity = api.RequestIdentity{ID: "ahead", Sent: time.Now().Add(time.Minute)}
		w.run(a, a, req)
		req.Identity = api.RequestIdentity{}
		for _, n := range w.nodes {
			if _, err := n.Purge(t.Context(), api.PurgeRequest{Instance: req.Instance}, false); err != nil {
				t.Fatal(err)
			}
			req.Execution = history.NextExecution(req.Execution)
			w.run(n, n, req)
		}
	})
}

func TestPagesFitIntoMessages(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		a := w.start("a", 1)
		w.ready()
		for i := range 2 {
			w.mustStart(startOf("unbound", fmt.Sprint("i", i), strings.Repeat("x", 2<<20)))
			w.signal(a, history.EntityID("unbound", fmt.Sprint(i)), "add", 1, api.RequestIdentity{})
		}
		var instances cluster.InstancesList
		var entities cluster.EntitiesList
		var err error
		for _, last := range []bool{false, true} {
			instances, err = a.Instances(t.Context(), cluster.InstancesQuery{Hub: "default", Payloads: true, Cursor: instances.Cursor})
			if err != nil || len(instances.Instances) != 1 || (instances.Cursor == "") != last {
				t.Errorf("%d instances, cursor %q, %v", len(instances.Instances), instances.Cursor, err)
			}
			entities, err = a.Entities(t.Context(), cluster.EntitiesQuery{Hub: "default", Transient: true, Limit: 1, Token: entities.Token})
			if err != nil || len(entities.Entities) != 1 || (entities.Token == "") != last {
				t.Errorf("%+v, %v", entities, err)
			}
		}
	})
}

// SDKs say "no bound" with the first and the last time that they have.
func TestListsWithExtremeTimes(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		a := w.start("a", 1)
		w.ready()
		w.run(a, a, startOf("chain", "i", 1))
		first, last := time.Time{}.Add(time.Hour), time.Date(9999, 12, 31, 0, 0, 0, 0, time.UTC)
		for period, want := range map[history.Period]int{{From: first, To: last}: 1, {From: time.Unix(0, 0)}: 1, {From: last, To: first}: 0} {
			list, err := a.Instances(t.Context(), cluster.InstancesQuery{Hub: "default", Filter: history.Filter{Created: period}})
			ended, err2 := a.EndedInstances(t.Context(), manage.EndedQuery{Hub: "default", Completed: period})
			if err != nil || err2 != nil || len(list.Instances) != want || len(ended.Instances) != want {
				t.Errorf("%v: %d and %d, want %d; %v, %v", period, len(list.Instances), len(ended.Instances), want, err, err2)
			}
		}
	})
}

func TestPurgingJobCountsChildrenOnce(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		a := w.start("a", 1)
		w.ready()
		for _, prefix := range []history.InstanceID{"root", ""} { // without and with the children
			w.run(a, a, startOf("tree", "root-"+string(prefix), branch{Width: 2, Depth: 2}))
			time.Sleep(time.Second) // of simulated time, so that what follows begins later
			id := "job-" + prefix
			_, err := a.StartJob(t.Context(), manage.JobRequest{
				ID: id, Execution: history.ExecutionID(id), Hub: "default", Filter: history.Filter{IDPrefix: prefix},
				Change: history.Change{Action: history.Purge, Recursive: true}, Identity: requestNow(string(id)),
			})
			_, err2 := a.Wait(t.Context(), api.WaitRequest{Instance: api.InstanceRef{Hub: jobs.Hub, ID: id}, Ended: true})
			job, err3 := a.Job(t.Context(), "default", id)
			if err := errors.Join(err, err2, err3); err != nil || job.Done+job.Below != 7 {
				t.Errorf("%s: %+v, %v", id, job, err)
			}
		}
	})
}

func TestWaitForStartEndsWithSuspension(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		a := w.start("a", 1)
		w.ready()
		w.mustStart(startOf("unbound", "i", 1))
		wait := func() {
			in, err := a.Wait(w.within(10*time.Second), api.WaitRequest{Instance: refOf("i"), OrSuspended: true, Payloads: true})
			if err != nil || in.Status != history.Suspended || string(in.Input) != "1" {
				t.Errorf("%+v, %v", in, err)
			}
		}
		var before sync.WaitGroup
		before.Go(wait)
		time.Sleep(time.Second) // of simulated time, until the wait has begun
		if err := a.Suspend(t.Context(), api.SuspendRequest{Instance: refOf("i")}); err != nil {
			t.Error(err)
		}
		before.Wait()
		wait()
	})
}

// lineage starts the first ID as a child, which gets the other IDs. Each waits for an item, not for its child.
var lineage = reprise.NewOrchestrator[[]history.InstanceID, int]("lineage")

func startLineage(w *testCluster, ids ...history.InstanceID) *testNode {
	w.bind = func(r *reprise.Registry, _ string) {
		reprise.Bind(r, lineage, func(o *reprise.Orchestration, ids []history.InstanceID) (int, error) {
			if len(ids) > 0 {
				lineage.Start(o, ids[1:], reprise.ChildID(ids[0]))
			}
			return item.Await(o)
		})
	}
	a := w.start("a", 1)
	w.ready()
	w.mustStart(startOf("lineage", "root", ids))
	return a
}

func TestTerminationPassesEndedChildren(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		w.options = oldRules.options() // a child outlives its parent, as those of the SDKs do
		a := startLineage(w, "child", "grandchild")
		w.untilStatus("grandchild", history.Running)
		if err := a.Raise(t.Context(), api.RaiseRequest{Instance: refOf("child"), Name: "item", Data: history.Payload("1")}); err != nil {
			t.Fatal(err)
		}
		w.untilStatus("child", history.Completed)
		req := api.TerminateRequest{Instance: refOf("root"), Recurse: true}
		if err := a.Terminate(t.Context(), req); err != nil {
			t.Fatal(err)
		}
		w.untilStatus("grandchild", history.Terminated)
		w.untilStatus("child", history.Completed)
	})
}

// With IDs that are used again, two instances can be each other's parent.
func TestPurgeOfCircle(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		swap := reprise.NewOrchestrator[[2]history.InstanceID, int]("swap")
		w.bind = func(r *reprise.Registry, _ string) {
			reprise.Bind(r, swap, func(o *reprise.Orchestration, ids [2]history.InstanceID) (int, error) {
				if _, err := item.Await(o); err != nil {
					return 0, err
				}
				return swap.Call(o, [2]history.InstanceID{ids[1], ids[0]}, reprise.ChildID(ids[1]))
			})
		}
		a := w.start("a", 1)
		w.ready()
		raise := func(id string) {
			if err := a.Raise(t.Context(), api.RaiseRequest{Instance: refOf(id), Name: "item", Data: history.Payload("1")}); err != nil {
				t.Fatal(err)
			}
		}
		w.mustStart(startOf("swap", "x", []string{"x", "y"}))
		raise("x")
		w.untilStatus("y", history.Running)
		err := a.Terminate(t.Context(), api.TerminateRequest{Instance: refOf("x")})
		if _, err2 := a.Purge(t.Context(), api.PurgeRequest{Instance: refOf("x")}, false); err != nil || err2 != nil {
			t.Fatal(err, err2)
		}
		raise("y")
		w.untilStatus("x", history.Running)
		raise("x")
		w.untilStatus("y", history.Failed)
		if n, err := a.Purge(w.within(time.Minute), api.PurgeRequest{Instance: refOf("x")}, true); n != 2 || err != nil {
			t.Errorf("purged %d, %v", n, err)
		}
	})
}
