package rewind

import (
	"slices"
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/shell"
)

// An event or an update that came after a step may be an answer to its old result, such as an approval. So if the step
// gets a new result, because it is redone or a saga has undone it, the operator must say whether the code gets it again.

// Message is one of these.
type Message struct {
	history.Event
	history.Untaken
	Choice history.Choice // empty: there is none yet
}

// messagesAfter calls fn with the events and updates of the history that came after any of some steps had begun.
//
// After an earlier rewind, a message may come before the code has claimed the step that it has followed. It counts
// if the step has got an older outcome, if nobody can tell, and if it is from before that rewind and needed a decision there.
func (p *Past) messagesAfter(steps []renewal, fn func(row int64, e history.Event)) {
	if len(steps) == 0 {
		return
	}
	began, since, rewound := steps[0].first().Row, steps[0].endedAt(), time.Time{}
	for _, s := range steps {
		if began = min(began, s.first().Row); s.endedAt().Before(since) {
			since = s.endedAt()
		}
	}
	var decided *history.Guard
	for row, events := range p.Rows {
		for _, e := range events {
			if b, ok := e.Body.(*history.ExecutionRewound); ok && b.Fork == "" {
				note, err := e.Note()
				if rewound, decided = e.Time, note.Guard; err != nil { // if in doubt, the operator is asked
					since = time.Time{}
				}
			}
			u, ok := history.UntakenOf(e)
			afterRewind := ok && int64(row) >= p.forkedIn && !rewound.IsZero()
			if ok && int64(row) > began || afterRewind && (!since.After(rewound) && !e.Time.Before(since) || !e.Time.After(rewound) && choiceFor(u, decided) != "") {
				fn(int64(row), e)
			}
		}
	}
}

// endedAt returns the time of the step's outcome; zero if the history does not tell.
func (s step) endedAt() time.Time {
	if outcome := s.last().Outcome; outcome != nil {
		return outcome.Time
	}
	return time.Time{}
}

func choiceFor(u history.Untaken, g *history.Guard) (c history.Choice) {
	for _, d := range g.With().Decisions {
		if namesMessage(d, u) && c != history.Drop {
			c = d.Choice
		}
	}
	return c
}

func namesMessage(d history.Decision, u history.Untaken) bool {
	return d.Choice.IsForMessages() && (d.Step == u.Name || !u.Update && history.EventName(d.Step) == history.EventName(u.Name))
}

// MarkMessages finds the messages that need a decision, and objects if one has none. Call it after [Plan.MarkRedone].
// unread are those that the history lacks. The code does not get a refused update in any case.
func (w *Plan) MarkMessages(unread []history.Event, refused func(*history.UpdateRequested) bool) error {
	if len(w.renewed) == 0 {
		return nil
	}
	w.dropped = make(map[history.Body]bool)
	requests := make(map[string]bool)
	add := func(row int64, e history.Event) {
		u, ok := history.UntakenOf(e)
		update, _ := e.Body.(*history.UpdateRequested)
		if !ok || row < w.Cut || u.Update && refused(update) {
			return
		}
		m := Message{e, u, choiceFor(u, w.Guard)}
		if w.Messages, w.dropped[e.Body] = append(w.Messages, m), m.Choice == history.Drop; u.Update {
			requests[update.Request] = m.Choice == history.Drop
		}
	}
	w.Past.messagesAfter(w.renewed, add)
	for _, e := range unread {
		add(w.Cut, e)
	}
	w.Replies = slices.DeleteFunc(w.Replies, func(r Reply) bool { return requests[r.Decided.Request] })
	i := slices.IndexFunc(w.Messages, func(m Message) bool { return m.Choice == "" })
	if i < 0 {
		return nil
	}
	m := w.Messages[i]
	return NotRewindable(Refuse(history.ObjectionDecision, "the %s %q came after %q, and may be an answer to its old result; add --drop %[4]s; or add --deliver %[4]s if it holds for the new result, too",
		m.kind(), m.Name, w.renewed[0].name(), shell.Join([]string{m.Name})))
}

// Drops reports whether the code does not get a message again.
func (w *Plan) Drops(e history.Event) bool { return w.dropped[e.Body] }

func (m Message) kind() history.StepKind {
	if m.Update {
		return history.StepUpdate
	}
	return history.StepEvent
}

// addMessages adds their lines to a table, and notes which decisions they use.
func (w *Plan) addMessages(t *history.Plan) {
	for _, m := range w.Messages {
		line := history.PlannedStep{Number: history.NoID, Kind: m.kind(), Name: m.Name, Before: history.WasReceived}
		switch m.Choice {
		case history.Deliver:
			line.Fate, line.Reason = history.FateRun, history.ReasonDelivered
		case history.Drop:
			line.Fate, line.Reason = history.FateDrop, history.ReasonDropped
		default:
			line.Fate, line.Reason, line.Choices = history.FateDecide, history.ReasonMessage, []history.Choice{history.Drop, history.Deliver}
		}
		t.Steps = append(t.Steps, line)
		t.Unused = slices.DeleteFunc(t.Unused, func(d history.Decision) bool { return namesMessage(d, m.Untaken) })
	}
}
