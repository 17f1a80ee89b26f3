//go:build long

package sim

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/schedule"
)

// The checker of schedules must see each kind of mistake.
func TestScheduleProblems(t *testing.T) {
	at := func(second int) time.Time { return time.Date(2000, 1, 1, 0, 0, second, 0, time.UTC) }
	ranAt := func(seconds ...int) runs {
		r := runs{}
		for i, s := range seconds {
			r[at(s)] = append(r[at(s)], history.InstanceID(fmt.Sprint("run ", i)))
		}
		return r
	}
	skipped := func(seconds ...int) (s schedule.State) {
		s.Created, s.SkippedCount = at(2), int64(len(seconds))
		for _, second := range seconds {
			s.Skipped = append(s.Skipped, schedule.SkippedTime{Time: at(second)})
		}
		return s
	}
	for _, c := range []struct {
		name      string
		spec      schedule.Spec
		triggered []history.InstanceID
		state     schedule.State
		ran       runs
		want      string // part of a problem; empty: there is none
	}{
		{"all ran", schedule.Spec{Runs: 3, Missed: schedule.RunAll}, nil, skipped(), ranAt(5, 10, 15), ""},
		{"twice", schedule.Spec{Runs: 3}, nil, skipped(), ranAt(5, 10, 10, 15), "more than once"},
		{"one was forgotten", schedule.Spec{Runs: 3}, nil, skipped(), ranAt(5, 10, 20), "1 times have not run, 0 were skipped"},
		{"one was skipped", schedule.Spec{Runs: 3}, nil, skipped(15), ranAt(5, 10, 20), ""},
		{"one was skipped that must run", schedule.Spec{Runs: 3, Missed: schedule.RunAll}, nil, skipped(15), ranAt(5, 10, 20), "1 times have not run, 1 were skipped"},
		{"the last one was forgotten", schedule.Spec{Until: at(16)}, nil, skipped(), ranAt(5, 10), "1 times have not run"},
		{"it ended at its end", schedule.Spec{Until: at(15)}, nil, skipped(), ranAt(5, 10), ""},
		{"some waited at the last run", schedule.Spec{Runs: 1, Missed: schedule.RunAll}, nil, skipped(10, 15), ranAt(5), ""},
		{"one was forgotten after the last run", schedule.Spec{Runs: 1, Target: schedule.Target{Template: momentTemplate}}, nil, skipped(15), ranAt(5), "2 times have not run, 1 were skipped"},
		{"too many", schedule.Spec{Runs: 1}, nil, skipped(), ranAt(5, 10), "2 times ran instead of 1"},
		{"at a wrong time", schedule.Spec{Runs: 1}, nil, skipped(), ranAt(5, 6), "times that it does not have"},
		{"a trigger", schedule.Spec{Runs: 1}, []history.InstanceID{"run 1"}, skipped(), ranAt(5, 5), ""},
		{"a trigger that did nothing", schedule.Spec{Runs: 1}, []history.InstanceID{"run 1"}, skipped(), ranAt(5), "never ran"},
	} {
		c.spec.Every = schedule.Duration(5 * time.Second)
		s := scheduled{spec: c.spec, triggered: c.triggered}
		wrong := strings.Join(s.problems(c.state, c.ran), "; ")
		if (wrong == "") != (c.want == "") || !strings.Contains(wrong, c.want) {
			t.Errorf("%s: the problems are %q, want %q", c.name, wrong, c.want)
		}
	}
}
