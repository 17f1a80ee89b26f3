package wire

import (
	"github.com/reprise-run/reprise/api/reprisev1"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/timeline"
)

// FromTimeline returns the wire form of a timeline.
func FromTimeline(t timeline.Timeline) *reprisev1.GetTimelineResponse {
	m := &reprisev1.GetTimelineResponse{
		Begin: FromTime(t.Begin), End: FromTime(t.End), Open: t.Open,
		Events: int64(t.Events), Failures: int64(t.Failures), FirstFailure: int64(t.FirstFailure),
	}
	for _, r := range t.Rows {
		row := &reprisev1.GetTimelineResponse_Row{
			Kind: r.Kind, Name: text(r.Name), Target: text(string(r.Target)), Task: r.Task, From: int64(r.From), To: int64(r.To),
			Count: int64(r.Count), Failed: int64(r.Failed), State: r.State, Begin: FromTime(r.Begin), End: FromTime(r.End),
			OmittedAttempts: int64(r.OmittedAttempts), Panic: FromFailure(r.Panic),
		}
		for _, s := range r.Segments {
			row.Segments = append(row.Segments, &reprisev1.GetTimelineResponse_Segment{
				Phase: s.Phase, Begin: FromTime(s.Begin), End: FromTime(s.End), Attempt: int64(s.Attempt), Node: text(s.Node), Error: text(s.Error),
				Release: text(s.Release),
			})
		}
		m.Rows = append(m.Rows, row)
	}
	for _, total := range t.Totals {
		m.Totals = append(m.Totals, &reprisev1.GetTimelineResponse_Total{Phase: total.Phase, Took: fromDuration(total.Took), Elapsed: fromDuration(total.Elapsed)})
	}
	return m
}

// Timeline is the inverse of [FromTimeline].
func Timeline(m *reprisev1.GetTimelineResponse) timeline.Timeline {
	t := timeline.Timeline{
		Begin: Time(m.GetBegin()), End: Time(m.GetEnd()), Open: m.GetOpen(),
		Events: int(m.GetEvents()), Failures: int(m.GetFailures()), FirstFailure: int(m.GetFirstFailure()),
	}
	for _, r := range m.GetRows() {
		row := timeline.Row{
			Kind: r.GetKind(), Name: r.GetName(), Target: history.InstanceID(r.GetTarget()), Task: r.GetTask(), From: int(r.GetFrom()), To: int(r.GetTo()),
			Count: int(r.GetCount()), Failed: int(r.GetFailed()), State: r.GetState(), Begin: Time(r.GetBegin()), End: Time(r.GetEnd()),
			OmittedAttempts: int(r.GetOmittedAttempts()), Panic: Failure(r.GetPanic()),
		}
		for _, s := range r.GetSegments() {
			row.Segments = append(row.Segments, timeline.Segment{
				Phase: s.GetPhase(), Begin: Time(s.GetBegin()), End: Time(s.GetEnd()), Attempt: int(s.GetAttempt()), Node: s.GetNode(), Error: s.GetError(),
				Release: s.GetRelease(),
			})
		}
		t.Rows = append(t.Rows, row)
	}
	for _, total := range m.GetTotals() {
		t.Totals = append(t.Totals, timeline.Total{Phase: total.GetPhase(), Took: duration(total.GetTook()), Elapsed: duration(total.GetElapsed())})
	}
	return t
}

// FromLines returns the wire form of a page of lines.
func FromLines(page timeline.Lines) *reprisev1.GetHistoryLinesResponse {
	m := &reprisev1.GetHistoryLinesResponse{Next: int64(page.Next)}
	for _, l := range page.Lines {
		m.Lines = append(m.Lines, &reprisev1.GetHistoryLinesResponse_Line{
			Position: int64(l.Position), Time: FromTime(l.Time), Text: l.Text, Target: text(string(l.Target)),
			Input: l.Input, Output: l.Output, Failure: l.Failure,
		})
	}
	return m
}

// Lines is the inverse of [FromLines].
func Lines(m *reprisev1.GetHistoryLinesResponse) timeline.Lines {
	page := timeline.Lines{Lines: make([]timeline.Line, 0, len(m.GetLines())), Next: int(m.GetNext())}
	for _, l := range m.GetLines() {
		page.Lines = append(page.Lines, timeline.Line{
			Position: int(l.GetPosition()), Time: Time(l.GetTime()), Text: l.GetText(), Target: history.InstanceID(l.GetTarget()),
			Input: l.GetInput(), Output: l.GetOutput(), Failure: l.GetFailure(),
		})
	}
	return page
}
