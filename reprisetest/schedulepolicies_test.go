package reprisetest_test

import (
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/reprisetest"
	"github.com/reprise-run/reprise/schedule"
)

func TestSchedulesSignalEntities(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		savings := reprise.NewEntity[int]("savings")
		save := reprise.NewOperation[int, reprise.None](savings, "save")
		r := reprise.NewRegistry()
		reprise.Bind(r, save, func(_ *reprise.EntityContext, balance *int, cents int) (reprise.None, error) {
			*balance += cents
			return reprise.None{}, nil
		})
		reprise.ScheduleSignal(r, "declared", savings.Key("declared"), save, 100, reprise.Every(time.Hour))
		c := reprisetest.Start(t, r).Client()
		target, err := client.ScheduledSignal(c, savings.Key("created"), save, 7)
		if err := errors.Join(err, c.Schedules().Create(t.Context(), schedule.Spec{Name: "created", Cron: "0 * * * *", Target: target})); err != nil {
			t.Fatal(err)
		}

		time.Sleep(3*time.Hour + 30*time.Minute)
		for key, want := range map[string]int{"declared": 300, "created": 21} {
			if got, _, err := client.ReadEntity(t.Context(), c, savings.Key(key)); got != want || err != nil {
				t.Errorf("the %s schedule has saved %d (%v), want %d", key, got, err, want)
			}
		}
	})
}

// hourly is the orchestrator of the schedule "hourly". Its input is the scheduled hour.
var hourly = reprise.NewOrchestrator[int, reprise.None]("hourly")

// startHourly starts a node at midnight, with a schedule whose runs each take the given time.
func startHourly(t *testing.T, takes time.Duration, policy reprise.ScheduleOption) *reprisetest.Node {
	r := reprise.NewRegistry()
	reprise.Bind(r, hourly, func(o *reprise.Orchestration, _ int) (reprise.None, error) { return reprise.None{}, o.Sleep(takes) })
	reprise.Schedule(r, "hourly", hourly, 0, reprise.Every(time.Hour), reprise.InputTemplate("{{.Time.Hour}}"), policy)
	return reprisetest.Start(t, r)
}

func TestIfRunning(t *testing.T) {
	for policy, want := range map[schedule.Overlap]struct {
		hours []int
		open  int
	}{
		schedule.Skip:   {[]int{1, 3}, 1},
		schedule.Queue:  {[]int{1, 2}, 1},
		schedule.Allow:  {[]int{1, 2, 3}, 2},
		schedule.Cancel: {[]int{1, 2, 3}, 1},
	} {
		synctest.Test(t, func(t *testing.T) {
			n := startHourly(t, 100*time.Minute, reprise.IfRunning(policy))
			time.Sleep(3*time.Hour + 30*time.Minute)
			view, err := n.Client().Schedules().Get(t.Context(), "hourly")
			if got := reprisetest.Inputs(n, hourly); !slices.Equal(got, want.hours) || len(view.Running) != want.open || err != nil {
				t.Errorf("%s: the hours %v have begun, and %d are open (%v); want %+v", policy, got, len(view.Running), err, want)
			}
		})
	}
}

func TestIfMissed(t *testing.T) {
	for policy, want := range map[schedule.Missed][]int{
		schedule.RunLatest: {3, 4},
		schedule.RunAll:    {1, 2, 3, 4},
		schedule.RunNone:   {4},
	} {
		synctest.Test(t, func(t *testing.T) {
			n := startHourly(t, time.Minute, reprise.IfMissed(policy))
			time.Sleep(30 * time.Minute)
			paused := n.Client().Schedules().Pause(t.Context(), "hourly", "maintenance")
			time.Sleep(3 * time.Hour)
			if err := errors.Join(paused, n.Client().Schedules().Resume(t.Context(), "hourly")); err != nil {
				t.Fatal(err)
			}
			time.Sleep(time.Hour)
			if got := reprisetest.Inputs(n, hourly); !slices.Equal(got, want) {
				t.Errorf("%s: the hours %v have run, want %v", policy, got, want)
			}
		})
	}
}
