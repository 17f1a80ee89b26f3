package console

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/internal/flowview"
	"github.com/reprise-run/reprise/schedule"
)

// timetable answers for one schedule: what starts next, what was missed?
type timetable struct{ schedule.View }

type timetables struct {
	Schedules []timetable
	Cursor    string
	Total     string
}

func loadSchedules(ctx context.Context, v *visit) (any, error) {
	views, cursor, err := v.client.Schedules().Page(ctx, v.Get("cursor"), pageRows)
	l := timetables{Cursor: cursor}
	for _, view := range views {
		l.Schedules = append(l.Schedules, timetable{view})
	}
	l.Total = total(ctx, "schedule", func(ctx context.Context, cursor string) (int64, string, error) {
		some, next, err := v.client.Schedules().Page(ctx, cursor, 0)
		return int64(len(some)), next, err
	})
	return l, err
}

func loadSchedule(ctx context.Context, v *visit) (any, error) {
	view, err := v.client.Schedules().Get(ctx, v.Get("name"))
	return timetable{view}, err
}

// When returns its cron expression or its interval.
func (t timetable) When() string { return cmp.Or(t.Spec.Cron, "every "+t.Spec.Every.String()) }

// Does says what each run does.
func (t timetable) Does() string {
	if to := t.Spec.Target; to.Entity != "" {
		return fmt.Sprintf("signals %q to %s", to.Operation, to.Entity)
	}
	return "starts " + t.Spec.Target.Orchestration
}

// Runs returns the newest runs, first those that have not ended.
func (t timetable) Runs() []schedule.Run {
	running := slices.Clone(t.Running[max(len(t.Running)-10, 0):])
	slices.Reverse(running)
	return append(running, t.Recent...)
}

// InZone returns a time in the zone of the schedule.
func (t timetable) InZone(at time.Time) string {
	return at.In(flowview.ZoneOf(t.Spec)).Format("Mon 2006-01-02 15:04:05 MST")
}

// Missed says what happens with missed times.
func (t timetable) Missed() string { return flowview.Missed(t.Spec) }

// Overlap says what happens with a time while the run before still runs.
func (t timetable) Overlap() string { return flowview.Overlap(t.Spec) }

func planSchedule(ctx context.Context, v *visit) (*plan, error) {
	all, name := v.client.Schedules(), v.Get("schedule")
	view, err := all.Get(ctx, name)
	if err != nil {
		return nil, err
	}
	t, p := timetable{view}, &plan{Verb: capital(v.Get("action")), Subject: name, Back: v.To("schedule", "name", name)}
	switch v.Get("action") {
	case "pause":
		p.Fields = []field{reasonField}
		p.Consequences = []string{"Starts nothing until you resume it. What runs, runs on.", "Of the times that it misses, " + flowview.MissedInPause(t.Spec) + "."}
		p.do = func() (string, error) { return p.Back, all.Pause(ctx, name, v.Get("reason")) }
	case "resume":
		if t.Status != schedule.Paused {
			p.Refusal = "The schedule is not paused."
		}
		p.Consequences = []string{"Runs at its times again.", "Of the times that it has missed, " + flowview.MissedInPause(t.Spec) + "."}
		p.do = func() (string, error) { return p.Back, all.Resume(ctx, name) }
	case "trigger":
		p.Consequences = []string{sentence(t.Does() + " once, now")}
		if warning := flowview.TriggerOverlaps(view); warning != "" {
			p.Consequences = append(p.Consequences, "But "+warning+".")
		}
		p.do = func() (string, error) {
			_, err := all.Trigger(ctx, name)
			return p.Back, err
		}
	case "reset":
		if !t.Declared.HeldByOperator() {
			p.Refusal = "No change of an operator keeps the schedule from following its code."
		}
		p.Consequences = []string{"Loses the settings that an operator gave it.", "Gets those that its code declares, from a program that runs."}
		p.do = func() (string, error) { return p.Back, all.Reset(ctx, name) }
	case "backfill":
		err = t.planBackfill(ctx, v, p)
	default:
		err = badInput("a schedule has no action %q", v.Get("action"))
	}
	p.Seen = fmt.Sprintf("%q", p.Consequences)
	return p, err
}

func (t timetable) planBackfill(ctx context.Context, v *visit, p *plan) error {
	from, to, err := flowview.BackfillRange(t.Spec, v.Get("from"), v.Get("to"), time.Now())
	if p.Asks = err != nil; p.Asks {
		if v.Get("from")+v.Get("to") != "" {
			p.Problem = sentence(err.Error())
		}
		p.Fields = []field{{"from", "From: an age, or a date or time in " + flowview.ZoneOf(t.Spec).String(), "7d"}, {"to", "To: the same, or 0 for now", "0"}}
		return nil
	}
	v.query.Set("from", iso(from)) // an age must not move until the person confirms
	v.query.Set("to", iso(to))
	n, err := v.client.Schedules().Backfill(ctx, t.Spec.Name, from, to, client.OnlyCount())
	period := fmt.Sprintf("from %s to %s", t.InZone(from), t.InZone(to))
	p.Consequences = []string{sentence(t.Does() + " " + count(n, "time")), "These are the times " + period + " that have not run."}
	if delay := t.BackfillDelay(); delay != "" {
		p.Consequences = append(p.Consequences, sentence(delay))
	}
	if n == 0 {
		p.Refusal = "No time " + period + " is left to run."
	}
	p.do = func() (string, error) {
		_, err := v.client.Schedules().Backfill(ctx, t.Spec.Name, from, to)
		return p.Back, err
	}
	return err
}
