//go:build long

package nodetest

import (
	"encoding/json"
	"errors"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster/internal/jobs"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/schedule"
)

var restartAsCopy = history.Change{Action: history.Restart, NewIDs: true, Undone: allowRepeats}

// busySchedule returns the first run of a schedule whose second run has just begun.
func busySchedule(w *testCluster, t *testing.T, takes time.Duration) (*testNode, api.InstanceRef) {
	w.bind = func(r *reprise.Registry, _ string) {
		reprise.Bind(r, onTime, func(o *reprise.Orchestration, _ scheduled) (reprise.None, error) {
			return reprise.None{}, o.Sleep(takes)
		})
	}
	n := w.start("a", 1)
	w.ready()
	tell := func(c schedule.Command) api.InstanceRef {
		a, err := w.schedule(n, c, "n")
		if err != nil {
			t.Fatal(err)
		}
		return refOf(string(a.Instance))
	}
	spec := &schedule.Spec{Name: "n", Cron: "@yearly", Target: schedule.Target{Orchestration: "on-time", Input: []byte("{}")}}
	tell(schedule.Command{Action: schedule.Create, Spec: spec})
	first := tell(schedule.Command{Action: schedule.Trigger})
	time.Sleep(takes + 5*time.Second) // simulated: it ends
	tell(schedule.Command{Action: schedule.Trigger})
	return n, first
}

// A job repeats its request after a crash. If the refusal came back as "not found", the job would skip the run.
func TestScheduleRefusesARestartOnlyForNow(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		n, first := busySchedule(w, t, 5*time.Second)
		who := requestNow("copy")
		if _, err := n.Changer.Apply(t.Context(), restartAsCopy, first, who); !errors.Is(err, api.ErrNotEnded) {
			t.Errorf("beside the second run: %v", err)
		}
		time.Sleep(10 * time.Second) // simulated: it ends
		if _, err := n.Changer.Apply(t.Context(), restartAsCopy, first, who); err != nil {
			t.Errorf("after the second run: %v", err)
		}
	})
}

// The job begins near the end of that day, which would take long to simulate.
func TestJobWaitsADayForASchedule(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		n, first := busySchedule(w, t, 3*time.Minute)
		job := jobs.Job{Hub: first.Hub, Change: restartAsCopy, Matched: 1}
		start, err := jobs.Start("j", "x", job, requestNow("j"))
		if err == nil {
			start.Input, err = json.Marshal(jobs.State{Job: job, Held: []history.InstanceID{first.ID}, Waited: 24*time.Hour - 2*time.Minute})
		}
		if err == nil {
			_, err = n.StartInstance(t.Context(), start)
		}
		if err != nil {
			t.Fatal(err)
		}
		for failed, status := range []history.Status{history.Running, history.Failed} {
			time.Sleep(70 * time.Second) // simulated: it tries once
			if v, err := n.Job(t.Context(), job.Hub, "j"); err != nil || v.Status != status || v.Failed != int64(failed) {
				t.Errorf("%+v, %v; want it to be %v", v, err, status)
			}
		}
	})
}
