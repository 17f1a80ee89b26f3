//go:build long

package nodetest

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"testing"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/cluster/internal/jobs"
	"github.com/reprise-run/reprise/cluster/internal/manage"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/testing/dose"
)

// A job raises an event for each of 250 instances, exactly once, although two nodes die meanwhile.
func TestJobThroughCrashes(t *testing.T) {
	dose.FullOnly(t, "it keeps a whole cluster busy for long")
	bubble(t, func(t *testing.T, w *testCluster) {
		for _, n := range []string{"a", "b", "c"} {
			w.start(n, 3)
		}
		w.ready()
		const count = 250
		for i := range count {
			if _, err := w.nodes["a"].StartInstance(w.within(time.Minute), startOf("list", fmt.Sprint("l", i), collection{Want: 2})); err != nil {
				t.Fatal(err)
			}
		}
		other := startOf("list", "other", collection{Want: 1}) // does not match
		if _, err := w.nodes["a"].StartInstance(w.within(time.Minute), other); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second) // the job changes instances that were created before it
		request := func(id string) manage.JobRequest {
			return manage.JobRequest{
				ID: history.InstanceID(id), Execution: history.ExecutionID("x-" + id), Hub: other.Instance.Hub,
				Filter: history.Filter{IDPrefix: "l", Status: []history.Status{history.Running}}, Change: history.Change{Action: history.Raise, Event: "Item", Data: history.JSONPayload("7")},
				Identity: api.RequestIdentity{ID: id, Sent: time.Now()},
			}
		}
		for _, expected := range []int64{0, -1, count - 1} { // -1: none
			r := request("refused")
			r.Expected = expected
			if n, err := w.nodes["a"].StartJob(w.within(time.Minute), r); !errors.Is(err, cluster.ErrUnconfirmed) || n != count {
				t.Errorf("a job for %d instances, expected %d: %v", n, expected, err)
			}
		}
		r := request("job")
		r.Expected = count
		if _, err := w.nodes["a"].StartJob(w.within(time.Minute), r); err != nil {
			t.Fatal(err)
		}
		w.crash("b")
		time.Sleep(time.Second) // the job goes on
		w.start("b", 3)
		w.ready()
		w.crash("c")
		if _, err := w.nodes["a"].Wait(w.within(time.Minute), api.WaitRequest{Instance: api.InstanceRef{Hub: jobs.Hub, ID: "job"}, Ended: true}); err != nil {
			t.Fatal(err)
		}
		job, err := w.nodes["a"].Job(w.within(time.Minute), r.Hub, "job")
		if err != nil || job.Status != history.Completed || job.Matched != count || job.Done != count || job.Skipped+job.Failed > 0 {
			t.Errorf("%+v, %v", job, err)
		}
		running := cluster.CountQuery{Hub: r.Hub, Filter: r.Filter}
		if n, err := w.nodes["a"].CountInstances(w.within(time.Minute), running); err != nil || n.Groups[""] != count {
			t.Errorf("%v of %d instances wait for their second event, %v", n.Groups, count, err)
		}
		second := request("second")
		second.Confirmed = true
		if _, err := w.nodes["a"].StartJob(w.within(time.Minute), second); err != nil {
			t.Fatal(err)
		}
		for i := range count {
			ref := api.InstanceRef{Hub: r.Hub, ID: history.InstanceID(fmt.Sprint("l", i))}
			in, err := w.nodes["a"].Wait(w.within(time.Minute), api.WaitRequest{Instance: ref, Ended: true, Payloads: true})
			if err != nil || string(in.Output) != "[7,7]" {
				t.Fatalf("%s: %s, %v", ref, in.Output, err)
			}
		}
		if all, _, err := w.nodes["a"].Jobs(w.within(time.Minute), r.Hub, ""); err != nil || len(all) != 2 || all[1].ID != "job" {
			t.Errorf("jobs: %+v, %v", all, err)
		}
		if all, _, err := w.nodes["a"].Jobs(w.within(time.Minute), "elsewhere", ""); err != nil || len(all) != 0 {
			t.Errorf("jobs of another task hub: %+v, %v", all, err)
		}
	})
}

// Each action of a job does to all what its command does to one.
func TestJobActions(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		w.start("a", 1)
		w.ready()
		n := w.nodes["a"]
		const count = 3
		for i := range count {
			if _, err := n.StartInstance(w.within(time.Minute), startOf("list", fmt.Sprint("l", i), collection{Want: 1})); err != nil {
				t.Fatal(err)
			}
		}
		hub := startOf("list", "l", collection{}).Instance.Hub
		for i, step := range []struct {
			change history.Change
			of     history.Status // the status that the change is for
			then   map[string]int64
		}{
			{history.Change{Action: history.Suspend, Reason: "a check"}, history.Running, map[string]int64{"Suspended": count}},
			{history.Change{Action: history.Resume}, history.Suspended, map[string]int64{"Running": count}},
			{history.Change{Action: history.Terminate, Reason: "enough"}, history.Running, map[string]int64{"Terminated": count}},
			{history.Change{Action: history.Restart, Undone: allowRepeats}, history.Terminated, map[string]int64{"Running": count}},
			{history.Change{Action: history.Restart, NewIDs: true, Undone: allowRepeats}, history.Running, map[string]int64{"Running": 2 * count}},
			{history.Change{Action: history.Cancel, Reason: "enough"}, history.Running, map[string]int64{"Canceled": 2 * count}},
			{history.Change{Action: history.Purge}, history.Canceled, map[string]int64{}},
		} {
			time.Sleep(time.Second) // a job changes instances that were created before it
			id := fmt.Sprint("job", i)
			_, err := n.StartJob(w.within(time.Minute), manage.JobRequest{
				ID: history.InstanceID(id), Execution: history.ExecutionID(id), Hub: hub, Filter: history.Filter{Status: []history.Status{step.of}},
				Change: step.change, Identity: api.RequestIdentity{ID: id, Sent: time.Now()},
			})
			if err != nil {
				t.Fatal(err)
			}
			if _, err := n.Wait(w.within(time.Minute), api.WaitRequest{Instance: api.InstanceRef{Hub: jobs.Hub, ID: history.InstanceID(id)}, Ended: true}); err != nil {
				t.Fatal(err)
			}
			time.Sleep(time.Second) // until the orchestrators have ended that were canceled
			job, err := n.Job(w.within(time.Minute), hub, history.InstanceID(id))
			if err != nil || job.Done != job.Matched || job.Matched == 0 {
				t.Errorf("%s: %+v, %v", step.change.Action, job, err)
			}
			if got, err := n.CountInstances(w.within(time.Minute), cluster.CountQuery{Hub: hub, By: history.GroupByStatus}); err != nil || !maps.Equal(got.Groups, step.then) {
				t.Errorf("after %s: %v, %v; want %v", step.change.Action, got.Groups, err, step.then)
			}
		}
	})
}

// A job changes everything that matched, although most nodes are down for longer than answers are
// remembered. What it has changed before does not match any more, and counts nevertheless.
func TestJobThroughLongOutage(t *testing.T) {
	dose.FullOnly(t, "it simulates many minutes of a cluster")
	bubble(t, func(t *testing.T, w *testCluster) {
		for _, n := range []string{"a", "b", "c"} {
			w.start(n, 3)
		}
		w.ready()
		const count = 150
		for i := range count {
			if _, err := w.nodes["a"].StartInstance(w.within(time.Minute), startOf("list", fmt.Sprint("l", i), collection{Want: 1})); err != nil {
				t.Fatal(err)
			}
		}
		time.Sleep(time.Second) // a job changes instances that were created before it
		r := manage.JobRequest{
			ID: "job", Execution: "x", Hub: startOf("list", "l", nil).Instance.Hub, Confirmed: true,
			Filter: history.Filter{Status: []history.Status{history.Running}}, Change: history.Change{Action: history.Terminate},
			Identity: api.RequestIdentity{ID: "job", Sent: time.Now()},
		}
		if _, err := w.nodes["a"].StartJob(w.within(time.Minute), r); err != nil {
			t.Fatal(err)
		}
		w.crash("b")
		w.crash("c")
		time.Sleep(11 * time.Minute) // of the bubble's time
		w.start("b", 3)
		w.start("c", 3)
		w.ready()
		if _, err := w.nodes["a"].Wait(w.within(time.Hour), api.WaitRequest{Instance: api.InstanceRef{Hub: jobs.Hub, ID: "job"}, Ended: true}); err != nil {
			t.Fatal(err)
		}
		job, err := w.nodes["a"].Job(w.within(time.Minute), r.Hub, "job")
		if err != nil || job.Matched != count || job.Done != count {
			t.Errorf("%+v, %v", job, err)
		}
		if left, err := w.nodes["a"].CountInstances(w.within(time.Minute), cluster.CountQuery{Hub: r.Hub, Filter: r.Filter}); err != nil || left.Groups[""] != 0 {
			t.Errorf("%v are left, %v", left.Groups, err)
		}
	})
}

// Orchestrations fill all nodes with activities that do not end. The job that terminates them must not
// wait for a free node.
func TestJobOnFullNodes(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		w.configure = func(c *cluster.Config) { c.Activities = 2 }
		w.bind = bindJobs(func(ctx context.Context, _, _ string) (string, error) {
			<-ctx.Done()
			return "", ctx.Err()
		})
		w.three()
		for i := range 5 {
			if _, err := w.nodes["a"].StartInstance(w.within(time.Minute), startOf("jobs", fmt.Sprint("o", i), 3)); err != nil {
				t.Fatal(err)
			}
		}
		time.Sleep(10 * time.Second)
		r := manage.JobRequest{
			ID: "job", Execution: "x", Hub: "default", Change: history.Change{Action: history.Terminate},
			Identity: api.RequestIdentity{ID: "job", Sent: time.Now()},
		}
		if _, err := w.nodes["a"].StartJob(w.within(time.Minute), r); err != nil {
			t.Fatal(err)
		}
		if _, err := w.nodes["a"].Wait(w.within(time.Minute), api.WaitRequest{Instance: api.InstanceRef{Hub: jobs.Hub, ID: "job"}, Ended: true}); err != nil {
			job, _ := w.nodes["a"].Status(w.within(time.Minute), api.StatusRequest{Instance: api.InstanceRef{Hub: jobs.Hub, ID: "job"}})
			t.Fatalf("the job waits for %q: %v", job.Waiting, err)
		}
	})
}

// Settings for all task hubs do not hold for jobs, and nobody can delete all jobs.
func TestTaskHubOfJobs(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		w.start("a", 1)
		w.ready()
		n := w.nodes["a"]
		if err := n.DeleteTaskHub(w.within(time.Minute), jobs.Hub); !errors.Is(err, api.ErrInvalid) {
			t.Errorf("delete the task hub of jobs: %v", err)
		}
		if err := n.SetTaskHub(w.within(time.Minute), "", &history.HubSettings{Limits: history.HubLimits{StartsPerSecond: 1}}); err != nil {
			t.Fatal(err)
		}
		for i := range 5 {
			id := fmt.Sprint("job", i)
			r := manage.JobRequest{
				ID: history.InstanceID(id), Execution: history.ExecutionID("x" + id), Hub: "default", Change: history.Change{Action: history.Cancel},
				Identity: api.RequestIdentity{ID: id, Sent: time.Now()},
			}
			if _, err := n.StartJob(w.within(time.Minute), r); err != nil {
				t.Error(err)
			}
		}
	})
}

// A job that starts instances again waits for the limits of the task hub.
func TestJobWaitsForLimits(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		w.start("a", 1)
		w.ready()
		n := w.nodes["a"]
		const count = 40
		hub := startOf("list", "l", nil).Instance.Hub
		for i := range count {
			start := startOf("list", fmt.Sprint("l", i), collection{Want: 1})
			if _, err := n.StartInstance(w.within(time.Minute), start); err != nil {
				t.Fatal(err)
			}
			if err := n.Terminate(w.within(time.Minute), api.TerminateRequest{Instance: start.Instance}); err != nil {
				t.Fatal(err)
			}
		}
		if err := n.SetTaskHub(w.within(time.Minute), hub, &history.HubSettings{Limits: history.HubLimits{StartsPerSecond: 2}}); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second) // a job changes instances that were created before it
		r := manage.JobRequest{ID: "job", Execution: "x", Hub: hub, Change: history.Change{Action: history.Restart, Undone: allowRepeats}, Identity: api.RequestIdentity{ID: "job", Sent: time.Now()}}
		if _, err := n.StartJob(w.within(time.Minute), r); err != nil {
			t.Fatal(err)
		}
		if _, err := n.Wait(w.within(5*time.Minute), api.WaitRequest{Instance: api.InstanceRef{Hub: jobs.Hub, ID: "job"}, Ended: true}); err != nil {
			t.Fatal(err)
		}
		if job, err := n.Job(w.within(time.Minute), hub, "job"); err != nil || job.Done != count {
			t.Errorf("%+v, %v", job, err)
		}
	})
}
