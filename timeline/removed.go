package timeline

import (
	"fmt"
	"slices"
	"time"

	"github.com/reprise-run/reprise/history"
)

// The steps that a rewind has taken out of the history are shown at the position of that rewind. If the code asks for
// one again and gets its old outcome, it has run only once. Then it has one row, at its new position and its old time.

// removedStep is a step that the event of a rewind lists.
type removedStep struct {
	step
	outcome history.Event // without a body, it has only the end of the execution
	kept    bool          // a later step shows it
}

// rewinds is what a [Builder] remembers of the rewinds so far.
type rewinds struct {
	last    time.Time
	choices *history.Guard
	// repeats is set if an operator has decided anything. Then the history does not tell whether a step without an
	// outcome of its own has happened again.
	repeats bool
	removed []*removedStep
	byTrait map[trait][]*removedStep // oldest first
}

// trait is what a kept step has in common with its removed one.
type trait struct {
	kind, name string
	ended      int64  // the time of an outcome that is a result; 0 for others
	payload    string // stands for the outcome of a step that takes no time
}

func traitOf(what subject, outcome history.Event, lasts bool) trait {
	t := trait{kind: what.kind, name: what.name}
	switch {
	case outcome.Body == nil, history.FailureIn(outcome.Body) != nil:
	case lasts:
		t.ended = outcome.Time.UnixNano()
	default:
		t.payload = string(what.target) + "\x00" + shorten(history.PayloadOf(outcome.Body), shortBytes)
	}
	return t
}

// addRewind takes the event of a rewind or a fork.
func (b *Builder) addRewind(e history.Event, body *history.ExecutionRewound) {
	note, _ := e.Note() // the lines show an error
	b.markRefused(note.RefusedUpdates)
	for task, s := range b.open {
		s.rewound = e.Time
		if s.rewind(task, body); body.Fork != "" && (s.kind == Activity || s.kind == Child) { // the fork starts it anew
			s.begin = e.Time
		}
	}
	r := &b.rewinds
	if r.last, r.repeats = e.Time, note.Undone.Choice() == history.RedoUndone; r.byTrait == nil {
		r.byTrait = make(map[trait][]*removedStep)
	}
	r.choose(note.Guard)
	first, end := len(r.removed), lastEpisode(note, e.Time)
	for _, removed := range slices.Backward(note.Removed) {
		what, lasts := begunBy(removed.Body)
		if removed.Body.Kind() == history.KindExecutionRewound {
			end = lastEpisode(note, removed.Time.Add(-1))
		}
		if what.kind == "" {
			continue
		}
		old := &removedStep{step: *b.newStep(what, removed.Event), outcome: history.Event{Time: end}}
		old.firstTry, old.undoes = history.NoID, removed.Undoes
		if !lasts {
			old.outcome = removed.Event
		} else if removed.Outcome != nil {
			old.outcome = *removed.Outcome
		}
		if t := &b.result; t.FirstFailure == 0 && history.FailureIn(old.outcome.Body) != nil {
			t.FirstFailure = t.Events
		}
		if s := b.open[removed.ID]; s != nil && s.begin.Equal(removed.Time) { // its decision stays, and it begins again
			s.begin, s.again = e.Time, true
		}
		r.removed = append(r.removed, old)
	}
	slices.Reverse(r.removed[first:])
	for _, old := range r.removed[first:] {
		t := traitOf(old.subject, old.outcome, old.lasts)
		r.byTrait[t] = append(r.byTrait[t], old)
	}
}

// lastEpisode returns the time of the last episode up to a time that the rewind has removed.
func lastEpisode(note history.Note, until time.Time) (last time.Time) {
	for _, t := range note.Times {
		if !t.After(until) {
			last = later(last, t.Time)
		}
	}
	if last.IsZero() {
		return until
	}
	return last
}

// choose takes the decisions of an operator. g may be nil.
func (r *rewinds) choose(g *history.Guard) {
	if g != nil {
		r.choices, r.repeats = g, r.repeats || g.From != "" || len(g.Decisions) > 0
	}
}

// keep gives a step the time and the attempts from before a rewind, if its outcome is that old. It returns the outcome
// to draw.
func (r *rewinds) keep(s *step, outcome history.Event) history.Event {
	if !s.again || outcome.Body == nil || s.task == history.NoID || s.lasts && len(history.AttemptsIn(outcome.Body)) > 0 && outcome.Time.After(r.last) {
		return outcome
	}
	failed, isOld := history.FailureIn(outcome.Body) != nil, s.lasts && !outcome.Time.After(r.last)
	chosen := failed && r.choices.Chooses(history.KeepFailure, s.firstTry, s.name) // it gets that after the rewind
	if !isOld && !chosen && (s.lasts || failed || r.repeats) {
		return outcome
	}
	old := r.take(traitOf(s.subject, outcome, s.lasts), s, outcome)
	if old == nil && s.lasts { // the outcome came too late for the history
		old = r.take(trait{kind: s.kind, name: s.name}, s, outcome)
	}
	switch {
	case old != nil:
		s.kept, s.begin, s.earlierAttempts, s.rewound = true, old.begin, old.earlierAttempts, time.Time{}
		if old.outcome.Body != nil {
			return old.outcome
		}
		outcome.Time = earlier(outcome.Time, r.last)
	case isOld && outcome.Time.Before(s.begin): // the rewind had no room to list it
		s.kept, s.begin, s.rewound = true, outcome.Time, time.Time{}
	}
	return outcome
}

// take returns the removed step with a trait that fits a step best; nil if there is none.
func (r *rewinds) take(t trait, s *step, outcome history.Event) *removedStep {
	all, failed := r.byTrait[t], history.FailureIn(outcome.Body) != nil
	const compared = 100 // bounds the search
	best, rank := -1, 0
	for i, old := range all[:min(len(all), compared)] {
		fit := 1
		switch {
		case !failed && history.FailureIn(old.outcome.Body) != nil:
			continue
		case old.outcome.Time.Equal(outcome.Time):
			fit = 4
		}
		if old.task == s.task {
			fit += 2
		}
		if fit > rank {
			best, rank = i, fit
		}
	}
	if best < 0 {
		return nil
	}
	old := all[best]
	copy(all[1:], all[:best])
	old.kept, r.byTrait[t] = true, all[1:]
	return old
}

// endRemoved adds a row for each removed step that was not kept.
func (b *Builder) endRemoved() {
	for _, old := range b.rewinds.removed {
		if old.kept {
			continue
		}
		s, state := &old.step, Done
		if s.name, s.again = s.name+" (before the rewind)", false; b.selects(s.position) {
			s.rows = b.rows.place(s)
		}
		if old.outcome.Body == nil || s.kind == Child && !s.lasts {
			state = s.stateIfLeft()
		}
		b.end(s, state, old.outcome)
	}
}

// removedLines returns a line for each selected step that the event of a rewind lists. They must fit on one page with
// the line of the rewind, so the first may stand for the oldest ones.
func (p *Pager) removedLines(rewound history.Event) (lines []Line) {
	if rewound.Body.Kind() != history.KindExecutionRewound {
		return nil
	}
	const prefix = "before the rewind: "
	note, err := rewound.Note()
	if err != nil {
		return []Line{{Position: p.position, Time: rewound.Time, Text: prefix + "steps that cannot be read", Failure: err.Error()}}
	}
	more := note.MoreRemoved
	for _, s := range slices.Backward(note.Removed) {
		about, last := topic{task: s.ID, input: shorten(history.PayloadOf(s.Body), longBytes)}, s.Event
		if about.subject, _ = begunBy(s.Body); s.Outcome != nil {
			last = *s.Outcome
		}
		l := lineOf(p.position, last, about)
		l.Text = prefix + l.Text + optional(", to undo ", shorten(s.Undoes, shortBytes))
		switch {
		case !p.selects(l, last, about):
		case len(lines) < p.query.Limit-2:
			lines = append(lines, l)
		default:
			more++
		}
	}
	if more > 0 && p.query.Limit > 1 {
		lines = append(lines, Line{Position: p.position, Time: rewound.Time, Text: fmt.Sprintf("%s%d more; search for their names", prefix, more)})
	}
	slices.Reverse(lines)
	return lines
}
