package workers

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/tasktags"
)

// An undo begins only when no function of its step runs any more, or after a grace. Otherwise a refund
// could overtake the charge that has timed out. A failure is held back from the code for that long. A success is not,
// because it would lose races; the undo itself waits instead.

// heldOutcome is the outcome of a call whose functions may still run.
type heldOutcome struct {
	failure   history.Event // which the code has not got yet; zero after a success
	at        time.Time
	call      *tasktags.OpenCall
	awaits    []stray // until they have their timers
	timers    int     // that have not fired
	undoWaits bool
}

// stray is a function that may still run.
type stray struct {
	history.AwaitedStep
	left time.Duration // of its grace, at the outcome
}

// grace is a timer for which an outcome is held.
type grace struct {
	held  *heldOutcome
	until time.Time
}

// addOrHold is [execution.add] for code that can clean up.
func (x *execution) addOrHold(e history.Event) error {
	if id, ok := history.OutcomeOf(e.Body); ok && x.steps.Open[id] != nil {
		return x.hold(e, x.steps.Open[id])
	}
	if _, err := x.add(e); err != nil {
		return err
	}
	x.steps.Begin(e)
	switch b := e.Body.(type) {
	case *history.TaskCancelRequested:
		x.steps.NoteAsked(b.TaskID)
	case *history.SubOrchestrationInstanceCanceled:
		x.steps.NoteAsked(b.TaskID)
		delete(x.children, b.TaskID)
	case *history.TimerCreated:
		if b.Step != nil && x.held[b.Step.TaskID] != nil {
			h := x.held[b.Step.TaskID]
			x.graces[e.ID], h.awaits, h.timers = grace{h, b.FireAt}, nil, h.timers+1
		}
	case *history.TimerFired:
		if g, ok := x.graces[b.TimerID]; ok {
			delete(x.graces, b.TimerID)
			if !e.Time.Before(g.until) {
				x.steps.NoteOutlasted(g.held.call)
			}
			if g.held.timers--; g.held.timers == 0 {
				return x.release(g.held)
			}
		}
	}
	return nil
}

// hold takes the outcome of a call, and keeps a failure back if one of its functions may still run.
func (x *execution) hold(e history.Event, c *tasktags.OpenCall) error {
	note, err := e.Note()
	if err != nil {
		return err
	}
	h, f := &heldOutcome{at: e.Time, call: c}, history.FailureIn(e.Body)
	switch {
	case c.Child != "":
		delete(x.children, c.TaskID)
		for _, s := range note.Strays {
			if s.Age < reprise.DefaultGrace {
				step := history.AwaitedStep{TaskID: c.TaskID, Name: c.Name, Child: cmp.Or(s.Instance, c.Child), Local: s.Instance == ""}
				h.awaits = append(h.awaits, stray{step, reprise.DefaultGrace - s.Age})
			}
		}
	case c.Asked && f != nil && f.Type == history.FailureOutcomeUnknown: // it has had its grace
		x.steps.NoteOutlasted(c)
	case f.MayRunOn() || len(note.Strays) > 0:
		h.awaits = append(h.awaits, stray{c.AwaitedStep, reprise.DefaultGrace})
	}
	if f != nil {
		h.failure = e
	} else if err := x.deliver(e, c); err != nil {
		return err
	}
	if len(h.awaits) == 0 {
		return x.release(h)
	}
	if x.held == nil {
		x.held, x.graces = map[int32]*heldOutcome{}, map[int32]grace{}
	}
	x.held[c.TaskID] = h
	return nil
}

func (x *execution) release(h *heldOutcome) error {
	delete(x.held, h.call.TaskID)
	if h.failure.Body == nil {
		return nil
	}
	return x.deliver(h.failure, h.call)
}

// deliver gives the code the outcome of a call.
func (x *execution) deliver(e history.Event, c *tasktags.OpenCall) error {
	_, err := x.add(e)
	x.steps.End(c, history.FailureIn(e.Body))
	return err
}

// postponeUndos drops the decisions of an answer from the first undo on that could overtake its step. An SDK repeats
// the actions that the history lacks, so they come again in the turn that ends the grace.
func (x *execution) postponeUndos(episode *history.Episode, now time.Time) {
	for _, id := range slices.Sorted(maps.Keys(x.held)) {
		h := x.held[id]
		if h.failure.Body != nil || episode.Completion() != nil {
			continue
		}
		h.awaits = slices.DeleteFunc(h.awaits, func(s stray) bool { return now.Sub(h.at) >= s.left })
		if len(h.awaits)+h.timers == 0 {
			delete(x.held, id)
		} else if i := slices.IndexFunc(episode.Decided, func(e history.Event) bool { return x.steps.MayUndo(e, h.call) }); i >= 0 {
			episode.Decided, h.undoWaits = episode.Decided[:i], true
		}
	}
}

// beginGraces adds the timers for the failures and the undos that this turn has held back.
func (x *execution) beginGraces(episode *history.Episode, now time.Time) error {
	for _, id := range slices.Sorted(maps.Keys(x.held)) {
		h, from := x.held[id], now
		if h.undoWaits {
			from = h.at
		} else if h.failure.Body == nil {
			continue
		}
		for _, s := range h.awaits {
			if err := x.arm(episode, &history.TimerCreated{FireAt: from.Add(s.left), Step: &s.AwaitedStep}, nil); err != nil {
				return err
			}
		}
	}
	return nil
}

// heldBytes returns about how much memory the held outcomes take.
func (x *execution) heldBytes() (n int) {
	for _, h := range x.held {
		n += 256 + history.FailureIn(h.failure.Body).Bytes()
	}
	return n
}
