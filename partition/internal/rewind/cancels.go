package rewind

import (
	"fmt"
	"time"

	"github.com/reprise-run/reprise/history"
)

// Code that cleans up waits for the outcome of a step that it cancels. A success is kept like any other. A
// failure follows from the request: it stays if the request does, and otherwise the step runs again.

// askedInVain reports whether the rewind takes back the request after which a step has failed.
func (w *Plan) askedInVain(d *Decision) bool {
	return d.awaited && d.askedRow >= w.Cut && !d.HasResult()
}

// StaysCanceled reports whether an activity was asked to end before the cut, and has got no outcome. It must not begin
// again, so it gets [Decision.UnknownOutcome].
func (w *Plan) StaysCanceled(d *Decision) bool {
	return d.isCanceledActivity() && d.askedRow < w.Cut && d.IsOpen(w.Cut) && d.Outcome == nil
}

func (d *Decision) isCanceledActivity() bool {
	return d.awaited && d.Body.Kind() == history.KindTaskScheduled
}

func (d *Decision) UnknownOutcome(now time.Time) history.Event {
	return history.Event{ID: history.NoID, Time: now, Body: &history.TaskFailed{TaskID: d.ID, Failure: &history.Failure{
		Type: history.FailureOutcomeUnknown, NonRetriable: true, MayHaveActed: true,
		Message: fmt.Sprintf("activity %q was canceled, and had no outcome before the rewind or the fork", d.Name()),
	}}}
}

// windsDownFrom returns the episode of [history.Note].GaveUp, or else the last one.
func (p *Past) windsDownFrom() int64 {
	from, events := int64(len(p.Rows)-1), int64(0)
	for row := range p.Rows {
		if events += int64(len(p.Rows[row])); p.gaveUp > 0 && p.gaveUp <= events {
			from = int64(row)
			break
		}
	}
	return p.firstPartOf(from)
}

// WasAskedToEnd reports whether the code has asked a step to end before an episode.
func (d *Decision) WasAskedToEnd(before int64) bool { return d.askedRow >= 0 && d.askedRow < before }
