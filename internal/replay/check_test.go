package replay

import (
	"context"
	"iter"
	"strings"
	"testing"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/schedule"
)

// oneOrder is a cluster with one order, which has begun an activity and has this cause.
type oneOrder history.Cause

func (s oneOrder) List(context.Context, history.Filter) iter.Seq2[Instance, error] {
	return func(yield func(Instance, error) bool) {
		yield(Instance{Name: "order", Causes: []history.Cause{history.Cause(s)}}, nil)
	}
}

func (oneOrder) History(context.Context, Instance) iter.Seq2[history.Event, error] {
	return func(yield func(history.Event, error) bool) {
		for _, e := range []history.Event{
			{ID: history.NoID, Body: history.OrchestratorStarted{}},
			{ID: history.NoID, Body: &history.ExecutionStarted{Name: "order"}},
			{Body: &history.TaskScheduled{Name: "charge"}},
		} {
			if !yield(e, nil) {
				return
			}
		}
	}
}

// An instance that the running code cannot continue keeps no release out, and the report does not hide it.
func TestParkedInstances(t *testing.T) {
	unfit := reprise.NewRegistry()
	reprise.Bind(unfit, reprise.NewOrchestrator[int, int]("order"), func(*reprise.Orchestration, int) (int, error) { return 0, nil })
	for _, c := range []struct {
		cause oneOrder
		want  string
	}{
		{oneOrder{State: history.CodeMismatch}, "would stay parked"},
		{oneOrder{State: history.CodeUnrecordable}, "would stay parked"},
		{oneOrder{State: history.CodeLacksLocal}, "would stay parked"},
		{oneOrder{}, "would stay parked"}, // from a leader of release 0.2
		{oneOrder{State: history.CodeStuck}, "Not checked: 1 open instance"},
		{oneOrder{State: history.CodeUnbound, Name: "order"}, "would park 1"}, // its node may just be restarting
	} {
		c.cause.Kind = history.WaitsForCode
		report, err := Check(t.Context(), c.cause, unfit, "order")
		if err != nil || !strings.Contains(report.String(), c.want) {
			t.Errorf("parked as %q: want %q: %v\n%v", c.cause.State, c.want, err, report)
		}
	}
}

type countedSchedules struct {
	oneOrder
	reads int
}

func (s *countedSchedules) Schedules(context.Context) (map[history.TaskHub][]schedule.Start, error) {
	s.reads++
	return map[history.TaskHub][]schedule.Start{"h": {{Schedule: "nightly", Orchestration: "report", Version: "1"}}}, nil
}

func TestSchedulesAreReadOnce(t *testing.T) {
	counted := &countedSchedules{}
	source := WithSchedules(counted)
	for range 2 {
		if report, err := Check(t.Context(), source, reprise.NewRegistry(), "order", "report"); err != nil || report.Schedules != 1 || counted.reads != 1 {
			t.Errorf("%d reads: %v\n%v", counted.reads, err, report)
		}
	}
}
