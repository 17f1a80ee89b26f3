package engine

import (
	"fmt"
	"time"

	"github.com/reprise-run/reprise/history"
)

// AwaitStep decides to wait until the functions of a step have returned, at most until a time. The callback runs as in
// [Handle.Schedule]. AwaitStep decides nothing, and returns false, if the time has passed or the format level is too low.
//
// A replay follows the history, whatever the time is. So earlier histories fit, and code may change its time limits.
// Only the name tells it apart from another wait for the same step.
func (h *Handle) AwaitStep(name string, step history.AwaitedStep, until time.Time, ended func(notBegun bool)) bool {
	h.checkUse("wait for a step")
	x := h.x
	timer := &history.TimerCreated{FireAt: history.StoredTime(until), Step: &step}
	switch {
	case x.unwinding:
		return false
	case x.replay.active:
		if x.replay.cursor >= len(x.replay.recorded) {
			return false
		}
		e := x.replay.recorded[x.replay.cursor]
		recorded, ok := e.Body.(*history.TimerCreated)
		if !ok || recorded.Step == nil || recorded.Step.TaskID != step.TaskID || e.TimerName() != name {
			return false
		}
		timer.FireAt = recorded.FireAt
	case !until.After(x.now):
		return false
	}
	x.notes.timer = name
	defer func() { x.notes.timer = "" }()
	h.start(timer, &Promise{kind: timerPromise, settled: func(p *Promise) { ended(p.notBegun) }})
	return true
}

// timerFired settles a timer.
func (x *Execution) timerFired(b *history.TimerFired) {
	if p := x.pending[b.TimerID]; p != nil {
		p.notBegun = b.NotBegun
	}
	x.settle(b.TimerID, timerPromise, nil, nil)
}

// childEnded settles a sub-orchestration with the outcome e.
func (x *Execution) childEnded(e history.Event, id int32, result history.Payload, failure *history.Failure) {
	note, err := e.Note()
	if err != nil {
		x.fail(fmt.Errorf("%w: %w", ErrMalformed, err))
		return
	}
	if p := x.pending[id]; p != nil {
		p.Strays, p.QueueAge, p.LeftNothing = note.Strays, note.QueueAge, note.LeftNothing
	}
	x.settle(id, childPromise, result, failure)
}

// hasStrays reports whether the success of an activity says that an earlier function may still run.
func (x *Execution) hasStrays(e history.Event) bool { return len(x.readNote(e).Strays) > 0 }

// readNote returns the note of an event. One that is malformed stops the execution.
func (x *Execution) readNote(e history.Event) history.Note {
	note, err := e.Note()
	if err != nil {
		x.fail(fmt.Errorf("%w: %w", ErrMalformed, err))
	}
	return note
}
