package console

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/timeline"
)

// past is what an instance has done: its timeline, a page of its history, or the place that its code has reached.
type past struct {
	timeline.Timeline
	Axis    axis
	Step    *chosenStep // nil: none is chosen
	History timeline.Lines
	Stack   history.Stack
	Err     error

	state  string // of the instance, when this was read
	readAt time.Time
}

const (
	// historyRows is how many lines a page of a history has.
	historyRows = 100
	// redrawAfter is when the bars of an instance that stands still are drawn longer.
	redrawAfter = time.Minute
)

// execution returns the earlier execution that the page shows; empty for the current one.
func (v *visit) execution() history.ExecutionID { return history.ExecutionID(v.Get("execution")) }

// pastOf returns the past of an instance. That may be long, so a live page reads it again only if the instance
// has changed.
func (v *visit) pastOf(ctx context.Context, in client.Instance) *past {
	state := fmt.Sprint(in.Execution, in.HistoryEvents, in.Waiting)
	// The status tells the attempts of only a few activities.
	untold := slices.ContainsFunc(in.Causes, func(c history.Cause) bool { return c.Kind == history.WaitsForActivity && c.More > 0 })
	if p := v.past; p != nil && !untold && p.state == state && (p.lasts() || time.Since(p.readAt) < redrawAfter) {
		return p
	}
	p := &past{state: state, readAt: time.Now()}
	if p.Err = p.load(ctx, v, in); p.Err == nil || errors.Is(p.Err, client.ErrNoHandler) { // each try may cost a replay
		v.past = p
	} else if v.past != nil { // the old content stays
		p.Timeline, p.Axis, p.Step, p.History, p.Stack = v.past.Timeline, v.past.Axis, v.past.Step, v.past.History, v.past.Stack
	}
	return p
}

// lasts reports whether only a change of the instance can outdate it.
func (p *past) lasts() bool { return !p.Open && p.Err == nil && (p.Step == nil || p.Step.Err == nil) }

func (p *past) load(ctx context.Context, v *visit, in client.Instance) (err error) {
	from, fromErr := v.number("from")
	to, toErr := v.number("to")
	switch err = errors.Join(fromErr, toErr); {
	case err != nil:
	case v.Get("view") == "history":
		q := timeline.LineQuery{From: from, Limit: historyRows, Match: v.Get("match"), Failures: v.Get("failures") != ""}
		p.History, err = v.client.HistoryLinesOf(ctx, v.id(), v.execution(), q)
	case v.Get("view") == "stack":
		p.Stack, err = v.client.Stack(ctx, v.id())
	default:
		if p.Timeline, err = v.client.TimelineOf(ctx, v.id(), v.execution(), timeline.Query{From: from, To: to}); err == nil {
			p.Axis = newAxis(p.Timeline)
			p.Step, err = v.loadStep(ctx, p.Timeline, in.Execution)
		}
	}
	return err
}

// Earlier returns the position at which the page before begins; 0 if this is the first one.
func (p *past) Earlier() int {
	if lines := p.History.Lines; len(lines) > 0 && lines[0].Position > 2 { // the first event has no line
		return max(lines[0].Position-historyRows, 1)
	}
	return 0
}

// Panicked returns the first activity that is retried after a panic; nil if there is none.
func (p *past) Panicked() *timeline.Row {
	if i := slices.IndexFunc(p.Rows, func(r timeline.Row) bool { return r.Panic != nil }); i >= 0 {
		return &p.Rows[i]
	}
	return nil
}

// bar is a segment in percent of the axis.
type bar struct {
	Phase    string
	X, Width float64
}

// thinnest is the least width of a bar. An attempt of a millisecond must be visible beside an hour of back-off.
const thinnest = 0.6

// Bars places the segments of a row. Those that are too thin push their neighbours aside.
func (p *past) Bars(row timeline.Row) []bar {
	least := min(thinnest, 100/float64(len(row.Segments)+1))
	bars, free := make([]bar, len(row.Segments)), 0.0
	for i, s := range row.Segments {
		limit := 100 - least*float64(len(bars)-1-i) // leaves room for the rest
		if row.Count > 1 {                          // the segments of several steps may overlap
			free, limit = 0, 100
		}
		x := min(max(p.Axis.at(s.Begin), free), limit-least)
		free = min(max(p.Axis.at(s.End), x+least), limit)
		bars[i] = bar{s.Phase, x, free - x}
	}
	return bars
}

// Words says what the bars of a row show, one a line.
func (p *past) Words(row timeline.Row) string { return strings.Join(p.Course(row), "\n") }

// Course returns those lines. It leaves out the moment that each attempt spends in a queue.
func (*past) Course(row timeline.Row) (lines []string) {
	for i, s := range row.Segments {
		phase, took := s.Phase, s.End.Sub(s.Begin)
		if phase == timeline.Queued && took < time.Second && i < len(row.Segments)-1 {
			continue
		}
		if phase == timeline.Running && row.State != timeline.Open {
			phase = "ran"
		}
		line := fmt.Sprintf("%s, %s", phase, duration(took))
		if s.Attempt > 0 && s.Phase != timeline.BackOff {
			line = fmt.Sprintf("attempt %d %s", s.Attempt, line)
		}
		if s.Node != "" {
			line += " on " + s.Node
		}
		if s.Release != "" {
			line += ", release " + s.Release
		}
		if s.Error != "" {
			line += ": " + s.Error
		}
		lines = append(lines, capital(line))
	}
	if row.Kept {
		lines = append(lines, "The rewind has kept its outcome, so it did not run again")
	}
	if row.State == timeline.Unawaited {
		lines = append(lines, "The run does not wait for it, so it may still run")
	}
	if row.OmittedAttempts > 0 {
		lines = append(lines, fmt.Sprintf("Not drawn: %s", count(row.OmittedAttempts, "attempt")))
	}
	return lines
}

// FailedAttempts counts the attempts of a single step that have failed.
func (*past) FailedAttempts(row timeline.Row) int {
	n := row.OmittedAttempts
	for _, s := range row.Segments {
		if s.Phase == timeline.Failed && s.Attempt > 0 {
			n++
		}
	}
	return n
}
