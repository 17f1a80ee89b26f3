//go:build long

package nodetest

import (
	"crypto/rand"
	"encoding/json"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster/internal/schedules"
	"github.com/reprise-run/reprise/schedule"
)

func TestScheduleWithBothKindsOfDays(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		n := w.start("a", 1)
		w.ready()
		create := func(cron string) error {
			spec := &schedule.Spec{Name: "n", Cron: cron, Target: schedule.Target{Orchestration: "on-time"}}
			_, err := w.schedule(n, schedule.Command{Action: schedule.Replace, Spec: spec}, "n")
			return err
		}
		if err := create("0 9 13 * +fri"); err != nil {
			t.Errorf("with +: %v", err)
		}
		if err := create("*/60 4 1-7 * 05"); err != nil {
			t.Fatal(err)
		}
		v, err := n.Schedule(w.within(time.Minute), "default", "n")
		if err != nil || v.Spec.Cron != "0 4 1-7 * 5" || len(v.Warnings) != 1 || !strings.Contains(v.Warnings[0], `write "0 4 * * fri#1"`) {
			t.Errorf("%+v, %v", v, err)
		}
	})
}

// To the node that asks, a deleted schedule looks like one whose node lacks the zone. Neither request was invalid.
func TestRepeatedCreateOfDeletedSchedule(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		n := w.start("a", 1)
		w.ready()
		spec := schedule.Spec{Name: "n", Cron: "0 2 * * *", Zone: "Europe/Berlin", Target: schedule.Target{Orchestration: "on-time"}}
		who := api.RequestIdentity{ID: rand.Text(), Sent: time.Now()}
		create := func() error {
			_, err := n.ChangeSchedule(w.within(time.Minute), "default", "n", schedule.Command{Action: schedule.Create, Spec: &spec}, who)
			return err
		}
		if err := create(); err != nil {
			t.Fatal(err)
		}
		if _, err := w.schedule(n, schedule.Command{Action: schedule.Delete}, "n"); err != nil {
			t.Fatal(err)
		}
		if err := create(); !errors.Is(err, api.ErrRequestExpired) || !strings.Contains(err.Error(), `the zone "Europe/Berlin", or another request has deleted it`) {
			t.Errorf("the repeated request: %v", err)
		}
	})
}

func TestZoneThatDependsOnTheNode(t *testing.T) {
	if _, err := time.LoadLocation("localtime"); err != nil {
		t.Skip("this machine has no zone localtime")
	}
	bubble(t, func(t *testing.T, w *testCluster) {
		w.log = w
		n := w.start("a", 1)
		w.ready()
		spec := schedule.Spec{Name: "n", Cron: "0 2 * * *", Zone: "localtime", Target: schedule.Target{Orchestration: "on-time"}}
		create := schedule.Command{Action: schedule.Create, Spec: &spec, Request: "1"}
		if _, err := w.schedule(n, create, "n"); !errors.Is(err, api.ErrInvalid) || !strings.Contains(err.Error(), "another zone on each node") {
			t.Errorf("a new schedule: %v", err)
		}

		// This is how release 0.3 has stored such a schedule.
		input, err := json.Marshal(create)
		if err == nil {
			err = n.Signal(w.within(time.Minute), api.SignalRequest{
				Entity: api.InstanceRef{Hub: "default", ID: schedule.EntityID("n")}, Operation: schedules.ChangeOperation, Input: input,
				Identity: api.RequestIdentity{ID: rand.Text(), Sent: time.Now()},
			})
		}
		if err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second) // until the operation has run
		spec.Cron = "0 3 * * *"
		for _, action := range []schedule.Action{schedule.Pause, schedule.Replace, schedule.Resume} {
			if _, err := w.schedule(n, schedule.Command{Action: action, Spec: &spec}, "n"); err != nil {
				t.Errorf("%s: %v", action, err)
			}
		}

		w.crash("a")
		w.bind = func(r *reprise.Registry, _ string) {
			reprise.Schedule(r, "n", onTime, scheduled{}, func(s *schedule.Spec) { *s = spec })
		}
		w.start("a", 1)
		w.ready()
		time.Sleep(5 * time.Second) // until it has declared the schedule
		if log := w.logged(); !strings.Contains(log, "another zone on each node") || strings.Contains(log, "could not create or change a schedule that the program declares\"") || strings.Contains(log, "differs") {
			t.Error(log)
		}
	})
}
