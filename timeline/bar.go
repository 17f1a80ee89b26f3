package timeline

import (
	"time"

	"github.com/reprise-run/reprise/history"
)

// bar draws the segments of one step from left to right. The times come from several clocks, and a rewind
// reuses old results, so it keeps every segment between the one before and the end.
type bar struct {
	*step
	at, end  time.Time
	segments []Segment
	number   int // of the newest attempt, without step.earlierAttempts
	omitted  int
	panicked *history.Failure
}

// attemptCount returns the number of the newest attempt that was drawn; 0 if there is none.
func (b *bar) attemptCount() int {
	if b.number == 0 {
		return 0
	}
	return b.earlierAttempts + b.number
}

// draw adds a segment that lasts until the given time.
func (b *bar) draw(s Segment, until time.Time) {
	s.Begin = b.at
	b.at = later(b.at, earlier(until, b.end))
	s.End = b.at
	b.segments = append(b.segments, s)
}

// pause adds a segment only if it takes time.
func (b *bar) pause(phase string, attempt int, until time.Time) {
	if earlier(until, b.end).After(b.at) {
		b.draw(Segment{Phase: phase, Attempt: attempt}, until)
	}
}

// leadTo fills the time until an attempt begins.
func (b *bar) leadTo(number int, begin time.Time) {
	if missing := number - b.number - 1; missing > 0 {
		b.omitted += missing
		b.pause(Waiting, 0, begin)
	}
	if !b.rewound.After(begin) {
		b.pause(Waiting, 0, b.rewound)
	}
	b.number = number
	b.pause(Queued, b.earlierAttempts+number, begin)
}

// attempts draws recorded attempts. failure is that of the activity.
func (b *bar) attempts(all []history.Attempt, failure string) {
	for _, a := range all {
		if a.End.IsZero() {
			a.End, a.Error = b.end, failure
		}
		b.leadTo(int(a.Number), a.End.Add(-a.Took))
		s := Segment{Phase: Running, Attempt: b.earlierAttempts + b.number, Node: a.Node, Release: a.Release, Error: a.Error}
		if a.Error != "" {
			s.Phase = Failed
		}
		b.draw(s, a.End)
		b.pause(BackOff, s.Attempt, a.Retry)
	}
}

// pending draws an activity that has not ended.
func (b *bar) pending(p Pending) {
	b.panicked = p.Panic
	b.attempts(p.Earlier, "")
	if p.Running {
		b.leadTo(p.Number, p.Began)
		b.draw(Segment{Phase: Running, Attempt: b.earlierAttempts + p.Number, Node: p.Node}, b.end)
		return
	}
	if b.leadTo(p.Number, b.end); len(b.segments) == 0 {
		b.draw(Segment{Phase: Queued, Attempt: b.earlierAttempts + p.Number}, b.end)
	}
}

// ended draws a step by its outcome, which may be nil.
func (b *bar) ended(outcome history.Body) {
	failure, all := failureText(outcome, shortBytes), history.AttemptsIn(outcome)
	if local, ok := outcome.(*history.LocalTaskRun); ok {
		b.earlierAttempts, all = int(local.Attempt)-1, []history.Attempt{{Number: 1}}
	}
	if len(b.abandoned) > 0 {
		all = b.abandoned
	}
	b.attempts(all, failure)
	switch {
	case len(all) > 0 && all[len(all)-1].End.IsZero():
		return
	case len(b.abandoned) > 0 && all[len(all)-1].Retry.IsZero(): // its outcome was not taken, or its node was lost
		b.pause(Waiting, 0, b.end)
	case len(all) > 0: // a person or a time limit ended it between two attempts
		b.pause(Queued, 0, b.end)
	case b.update:
		b.pause(Waiting, 0, b.arrived)
		if failure == "" {
			b.draw(Segment{Phase: Running}, b.end)
		}
	case b.kind != Child:
		b.draw(Segment{Phase: Waiting}, b.end)
	case failure == "":
		b.draw(Segment{Phase: Running}, b.end)
	}
	if failure != "" {
		b.draw(Segment{Phase: Failed, Error: failure}, b.end)
	}
}

func earlier(a, b time.Time) time.Time {
	if b.Before(a) {
		return b
	}
	return a
}

func later(a, b time.Time) time.Time {
	if b.After(a) {
		return b
	}
	return a
}
