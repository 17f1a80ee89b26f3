//go:build long

package nodetest

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/testing/dose"
	"github.com/reprise-run/reprise/schedule"
)

type scheduled struct{ At time.Time }

var (
	onTime   = reprise.NewOrchestrator[scheduled, reprise.None]("on-time")
	logbook  = reprise.NewEntity[[]time.Time]("logbook")
	noteTime = reprise.NewOperation[time.Time, reprise.None](logbook, "note")
)

func bindScheduled(r *reprise.Registry, _ string) {
	reprise.Bind(r, onTime, func(o *reprise.Orchestration, in scheduled) (reprise.None, error) {
		if _, err := work.Call(o, 2000); err != nil {
			return reprise.None{}, err
		}
		return reprise.None{}, noteTime.Signal(o, logbook.Key(""), in.At)
	})
	reprise.Bind(r, noteTime, func(_ *reprise.EntityContext, all *[]time.Time, at time.Time) (reprise.None, error) {
		*all = append(*all, at)
		return reprise.None{}, nil
	})
}

const atTemplate = `{"At": "{{.Time.Format "2006-01-02T15:04:05Z07:00"}}"}`

func (w *testCluster) schedule(by *testNode, c schedule.Command, name string) (schedule.Answer, error) {
	who := api.RequestIdentity{ID: rand.Text(), Sent: time.Now()}
	return by.ChangeSchedule(w.within(time.Minute), "default", name, c, who)
}

// Each time runs exactly once, although one node after the other dies.
func TestScheduleThroughCrashes(t *testing.T) {
	dose.FullOnly(t, "it keeps a whole cluster busy for long")
	bubble(t, func(t *testing.T, w *testCluster) {
		w.bind = bindScheduled
		for _, n := range []string{"a", "b", "c"} {
			w.start(n, 3)
		}
		w.ready()
		begin := time.Now()
		spec := &schedule.Spec{
			Name: "often", Every: schedule.Duration(5 * time.Second), Missed: schedule.RunAll, Overlap: schedule.Allow,
			Target: schedule.Target{Orchestration: "on-time", Template: atTemplate},
		}
		if _, err := w.schedule(w.nodes["a"], schedule.Command{Action: schedule.Create, Spec: spec}, "often"); err != nil {
			t.Fatal(err)
		}
		for i := range 6 {
			time.Sleep(7 * time.Second) // one or two times come
			victim := string("abc"[i%3])
			w.crash(victim)
			time.Sleep(8 * time.Second) // the others go on
			w.start(victim, 3)
			w.ready()
		}
		if _, err := w.schedule(w.nodes["b"], schedule.Command{Action: schedule.Pause, Reason: "the test ends"}, "often"); err != nil {
			t.Fatal(err)
		}
		var v schedule.View
		for {
			var err error
			if v, err = w.nodes["a"].Schedule(w.within(time.Minute), "default", "often"); err != nil {
				t.Fatal(err)
			}
			if len(v.Running) == 0 {
				break
			}
			time.Sleep(time.Second) // until all runs have ended
		}
		time.Sleep(time.Second) // until the last signal has arrived
		e, err := w.nodes["a"].Entity(w.within(time.Minute), api.EntityStatusRequest{Entity: api.InstanceRef{Hub: "default", ID: logbook.Key("").ID()}, State: true})
		var got, want []time.Time
		if err == nil {
			err = json.Unmarshal(e.State, &got)
		}
		slices.SortFunc(got, time.Time.Compare)
		for at := begin.Truncate(5 * time.Second).Add(5 * time.Second); at.Before(v.Changed); at = at.Add(5 * time.Second) {
			want = append(want, at.UTC())
		}
		if err != nil || !slices.EqualFunc(got, want, time.Time.Equal) || v.Status != schedule.Paused || v.Failed+v.SkippedCount+v.Waiting != 0 || int(v.Started) != len(want) {
			t.Errorf("%v; got %v, want %v; %+v", err, got, want, v)
		}
	})
}

// What people do with a schedule.
func TestChangeSchedule(t *testing.T) {
	dose.FullOnly(t, "it keeps a whole cluster busy for long")
	bubble(t, func(t *testing.T, w *testCluster) {
		w.bind = bindScheduled
		n := w.start("a", 1)
		w.ready()
		spec := schedule.Spec{Name: "tens", Cron: "*/10 * * * *", Target: schedule.Target{Orchestration: "on-time", Template: atTemplate}}
		change := func(c schedule.Command, want error) schedule.Answer {
			t.Helper()
			a, err := w.schedule(n, c, "tens")
			if !errors.Is(err, want) {
				t.Errorf("%s: %v, want %v", c.Action, err, want)
			}
			return a
		}
		change(schedule.Command{Action: schedule.Pause}, api.ErrNotFound)
		change(schedule.Command{Action: schedule.Create}, api.ErrInvalid)
		change(schedule.Command{Action: schedule.Create, Spec: &spec}, nil)
		change(schedule.Command{Action: schedule.Create, Spec: &spec}, api.ErrExists)
		first := change(schedule.Command{Action: schedule.Trigger}, nil)
		change(schedule.Command{Action: schedule.Trigger}, cluster.ErrNotTriggered) // the first run has not ended
		in, err := n.Wait(w.within(time.Minute), api.WaitRequest{Instance: api.InstanceRef{Hub: "default", ID: first.Instance}, Ended: true})
		if err != nil || in.Status != history.Completed {
			t.Errorf("%+v, %v", in, err)
		}
		time.Sleep(30 * time.Minute) // three times come
		past := schedule.Command{Action: schedule.Backfill, From: time.Now().Add(-70 * time.Minute), To: time.Now(), DryRun: true}
		if a := change(past, nil); a.Times != 4 {
			t.Errorf("%d times would run", a.Times)
		}
		past.DryRun = false
		if a := change(past, nil); a.Times != 4 {
			t.Errorf("%d times run", a.Times)
		}
		time.Sleep(time.Minute) // until all have ended
		past.Again = true
		if a := change(past, nil); a.Times != 7 {
			t.Errorf("%d times run again", a.Times)
		}
		time.Sleep(time.Minute) // until all have ended
		if v, err := n.Schedule(w.within(time.Minute), "default", "tens"); err != nil || v.Started != 1+3+4+7 || len(v.Recent) != 10 || len(v.Next) != 5 || v.Waiting+v.Failed+v.SkippedCount != 0 {
			t.Errorf("%+v, %v", v, err)
		}
		spec.Cron = "0 1 * * *" // in less than half an hour
		change(schedule.Command{Action: schedule.Replace, Spec: &spec}, nil)
		all, next, err := n.Schedules(w.within(time.Minute), "default", "", 10)
		if err != nil || next != "" || len(all) != 1 || all[0].Next[0].Hour() != 1 {
			t.Errorf("%+v, %q, %v", all, next, err)
		}
		change(schedule.Command{Action: schedule.Delete}, nil)
		change(schedule.Command{Action: schedule.Delete}, api.ErrNotFound)
		time.Sleep(30 * time.Minute) // its wake-up still comes
		if all, _, err := n.Schedules(w.within(time.Minute), "default", "", 10); err != nil || len(all) != 0 {
			t.Errorf("%+v, %v", all, err)
		}
	})
}

// All nodes of a cluster declare the same schedule. One creates it, and one that starts later with other settings changes it.
func TestDeclaredSchedules(t *testing.T) {
	dose.FullOnly(t, "it keeps a whole cluster busy for long")
	bubble(t, func(t *testing.T, w *testCluster) {
		var mu sync.Mutex // guards zone
		zone := "Europe/Berlin"
		w.log = w
		w.bind = func(r *reprise.Registry, node string) {
			bindScheduled(r, node)
			mu.Lock()
			defer mu.Unlock()
			reprise.Schedule(r, "it's daily", onTime, scheduled{}, reprise.Cron("0 2 * * *"), reprise.InZone(zone))
		}
		for _, n := range []string{"a", "b", "c"} {
			w.start(n, 3)
		}
		w.ready()
		time.Sleep(time.Minute) // they try again and again until there is a cluster
		v, err := w.nodes["a"].Schedule(context.Background(), "default", "it's daily")
		if err != nil || v.Spec.Zone != "Europe/Berlin" {
			t.Fatalf("%+v, %v", v, err)
		}
		if log := w.logged(); strings.Count(log, "created a schedule") != 1 || strings.Contains(log, "differs") {
			t.Errorf("%s", log)
		}
		w.crash("b")
		mu.Lock()
		zone = "UTC"
		mu.Unlock()
		w.start("b", 3)
		w.ready()
		time.Sleep(time.Minute) // likewise
		if log := w.logged(); strings.Count(log, "changed a schedule") != 1 {
			t.Errorf("%s", log)
		}
		if v, err := w.nodes["b"].Schedule(context.Background(), "default", "it's daily"); err != nil || v.Spec.Zone != "UTC" {
			t.Errorf("%+v, %v", v, err)
		}
	})
}

// A deleted schedule takes its answers with it. A repeated request must not wait for one.
func TestRepeatAfterScheduleWasDeleted(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		n := w.start("a", 1)
		w.ready()
		spec := &schedule.Spec{Name: "n", Cron: "@yearly", Target: schedule.Target{Orchestration: "on-time"}}
		sent := time.Now()
		for i, c := range []struct {
			action  schedule.Action
			request string
			want    error
		}{
			{schedule.Create, "1", nil},
			{schedule.Delete, "2", nil},
			{schedule.Delete, "2", nil}, // its answer was lost
			{schedule.Delete, "other", api.ErrNotFound},
			{schedule.Delete, "other", api.ErrNotFound},
			{schedule.Create, "1", api.ErrRequestExpired},
			{schedule.Create, "3", nil},
			{schedule.Delete, "2", nil},
			{schedule.Pause, "4", nil}, // the new schedule is still there
		} {
			_, err := n.ChangeSchedule(w.within(time.Minute), "default", "n", schedule.Command{Action: c.action, Spec: spec}, api.RequestIdentity{ID: c.request, Sent: sent})
			if !errors.Is(err, c.want) {
				t.Errorf("call %d, %s: %v, want %v", i, c.action, err, c.want)
			}
		}
	})
}
