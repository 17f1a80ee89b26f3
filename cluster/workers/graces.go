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

// In edition 2, the code gets the outcome of a step only when no function of it runs any more, or after a grace.
// Otherwise a refund could overtake the charge that has timed out.

// heldOutcome is an outcome that the code has not got yet.
type heldOutcome struct {
	history.Event
	call      *tasktags.OpenCall
	awaits    []history.AwaitedStep // until they have their timers
	timers    int                   // that have not fired
	outlasted bool
}

// grace is a timer for which an outcome is held.
type grace struct {
	held  *heldOutcome
	until time.Time
}

// addOrHold is [execution.add] for edition 2.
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
			g.held.outlasted = g.held.outlasted || !e.Time.Before(g.until)
			if g.held.timers--; g.held.timers == 0 {
				return x.release(g.held)
			}
		}
	}
	return nil
}

// hold keeps the outcome of a call back if one of its functions may still run.
func (x *execution) hold(e history.Event, c *tasktags.OpenCall) error {
	note, err := e.Note()
	if err != nil {
		return err
	}
	h, f := &heldOutcome{Event: e, call: c}, history.FailureIn(e.Body)
	switch {
	case c.Child != "":
		delete(x.children, c.TaskID)
		for _, s := range note.Strays {
			h.awaits = append(h.awaits, history.AwaitedStep{TaskID: c.TaskID, Name: c.Name, Child: cmp.Or(s.Instance, c.Child), Local: s.Instance == ""})
		}
	case c.Asked && f != nil && f.Type == history.FailureOutcomeUnknown: // it has had its grace
		h.outlasted = true
	case f.MayRunOn() || len(note.Strays) > 0:
		h.awaits = append(h.awaits, c.AwaitedStep)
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
	x.steps.End(h.call, history.FailureIn(h.Body), h.outlasted)
	_, err := x.add(h.Event)
	return err
}

// beginGraces adds the timers for the outcomes that this turn has held back.
func (x *execution) beginGraces(episode *history.Episode, now time.Time) error {
	for _, id := range slices.Sorted(maps.Keys(x.held)) {
		for _, step := range x.held[id].awaits {
			if err := x.arm(episode, &history.TimerCreated{FireAt: now.Add(reprise.DefaultGrace), Step: &step}, nil); err != nil {
				return err
			}
		}
	}
	return nil
}

// heldBytes returns about how much memory the held outcomes take.
func (x *execution) heldBytes() (n int) {
	for _, h := range x.held {
		n += 256 + len(history.PayloadOf(h.Body)) + history.FailureIn(h.Body).Bytes()
	}
	return n
}
