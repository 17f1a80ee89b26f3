//go:build long

package reprisetest_test

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/reprisetest"
	"github.com/reprise-run/reprise/schedule"
)

type report struct{ At time.Time }

var (
	reporting = reprise.NewOrchestrator[report, reprise.None]("report")
	write     = reprise.NewActivity[report, reprise.None]("write")
	reports   = reprise.NewEntity[[]time.Time]("reports")
	file      = reprise.NewOperation[time.Time, reprise.None](reports, "file")
)

// A schedule that the program declares runs each ten minutes, exactly once, although the node crashes at just
// these moments, and while a run goes on.
func TestSchedule(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := reprise.NewRegistry()
		reprise.Bind(r, reporting, func(o *reprise.Orchestration, in report) (reprise.None, error) {
			if _, err := write.Call(o, in); err != nil {
				return reprise.None{}, err
			}
			return file.Call(o, reports.Key("all"), in.At)
		})
		reprise.Bind(r, write, func(ctx context.Context, _ report) (reprise.None, error) {
			select {
			case <-time.After(3 * time.Minute): // the work
			case <-ctx.Done():
			}
			return reprise.None{}, ctx.Err()
		})
		reprise.Bind(r, file, func(_ *reprise.EntityContext, all *[]time.Time, at time.Time) (reprise.None, error) {
			*all = append(*all, at)
			return reprise.None{}, nil
		})
		reprise.Schedule(r, "reports", reporting, report{}, reprise.Cron("*/10 * * * *"),
			reprise.InputTemplate(`{"At": "{{.Time.Format "2006-01-02T15:04:05Z07:00"}}"}`))
		n := reprisetest.Start(t, r)
		begin := time.Now().Truncate(10 * time.Minute)
		for i := range 30 {
			time.Sleep(time.Until(begin.Add(time.Duration(i+1) * 10 * time.Minute)))
			switch i % 5 {
			case 1:
				n.Crash()
			case 3:
				time.Sleep(time.Duration(i) * time.Millisecond) // the run is just beginning
				n.Crash()
			case 4:
				time.Sleep(time.Minute) // it is under way
				n.Crash()
			}
		}
		time.Sleep(9 * time.Minute) // until the last run has ended
		var want []time.Time
		for i := range 30 {
			want = append(want, begin.Add(time.Duration(i+1)*10*time.Minute).UTC())
		}
		got, _, err := client.ReadEntity(t.Context(), n.Client(), reports.Key("all"))
		slices.SortFunc(got, time.Time.Compare)
		if err != nil || !slices.EqualFunc(got, want, time.Time.Equal) {
			t.Errorf("%v; ran at %v", err, got)
		}
	})
}

// A run that fails because the ID of its own child is taken has failed. It does not start again.
func TestScheduleWithTakenChild(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		child := reprise.NewOrchestrator[reprise.None, reprise.None]("child")
		parent := reprise.NewOrchestrator[reprise.None, reprise.None]("parent")
		r := reprise.NewRegistry()
		reprise.Bind(r, child, func(o *reprise.Orchestration, in reprise.None) (reprise.None, error) {
			return in, o.Sleep(1000 * time.Hour)
		})
		reprise.Bind(r, parent, func(o *reprise.Orchestration, in reprise.None) (reprise.None, error) {
			return child.Call(o, in, reprise.ChildID("taken"))
		})
		reprise.Schedule(r, "hourly", parent, reprise.None{}, reprise.Cron("0 * * * *"), func(s *schedule.Spec) {
			s.Jitter = schedule.Duration(time.Minute)
		})
		c := reprisetest.Start(t, r).Client()
		if _, err := client.Run(t.Context(), c, child, reprise.None{}, client.WithID("taken")); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Until(time.Now().Truncate(time.Hour).Add(time.Hour + 5*time.Minute)))
		v, err := c.Schedules().Get(t.Context(), "hourly")
		if err != nil || v.Started != 1 || v.Failed != 1 || len(v.Running) != 0 {
			t.Errorf("%v; the schedule is %+v", err, v)
		}
	})
}
