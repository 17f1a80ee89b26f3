package engine

import (
	"fmt"

	"github.com/reprise-run/reprise/history"
)

// A turn is whole in memory and in messages, however little of it is stored, so its size has a limit. Code that hands
// over more pauses, and goes on when the turn is committed. The history says where, because sizes may differ on replay.

const (
	// fullTurnBytes is just below the leader's limit, so that what fits stays one turn. The turns that follow a full one
	// are smaller, to save memory.
	fullTurnBytes    = 2*history.MaxPayloadBytes - 64<<10
	furtherTurnBytes = 8 << 20
	// maxHandedBytes bounds all of them together. The code keeps the inputs of calls that it may retry itself, and gets
	// no result and no cancellation before it waits.
	maxHandedBytes = 256 << 20
	// A message of up to smallMessageBytes is in the turn's own log entry, which has less room. So it counts more.
	smallMessageBytes = 256 << 10
)

// handed counts the bytes of decisions: in this episode, and in the full ones just before it.
type handed struct{ now, before int }

// weightOf returns how much of a turn a decision takes, with a note of so many bytes.
func weightOf(decision history.Body, note int) int {
	n := len(history.PayloadOf(decision)) + note
	switch b := decision.(type) {
	case *history.TaskScheduled:
		n += len(b.Progress)
	case *history.SubOrchestrationInstanceCreated, *history.EventSent, *history.EntityOperationSignaled, *history.EntityOperationCalled:
		if n <= smallMessageBytes {
			n += n / 2
		}
	}
	return n
}

// makeRoom pauses if the turn has no room for a decision. Call it before you derive something from the decision's ID.
func (h *Handle) makeRoom(decision history.Body) {
	h.checkUse("start something")
	x := h.x
	if x.unwinding {
		return
	}
	if r := x.replay; r.active {
		if r.cursor < len(r.recorded) && history.IsTurnFull(r.recorded[r.cursor].Body) {
			h.endFullTurn(r.recorded[r.cursor].Body.(*history.PatchApplied).Patch)
		}
		return
	}
	size := x.handed.now + weightOf(decision, len(history.PayloadOf(x.notes.with)))
	full := size+len(x.status)+x.publishedBytes > fullTurnBytes || x.handed.before > 0 && size > furtherTurnBytes
	switch {
	case x.handed.before+size > maxHandedBytes:
		x.handed.before = 0 // so that sagas can undo their steps
		x.RefuseStart(fmt.Sprintf("the orchestrator handed over more than %d MiB between two waits; await something in between, or pass references to large data", maxHandedBytes>>20))
	case full && x.handed.now > 0 && x.refusal == "" && x.level >= history.EffectsLevel && x.onOwnGoroutine():
		h.endFullTurn(stepOf(decision).turnFull())
	}
}

func (h *Handle) endFullTurn(patch string) {
	x := h.x
	if x.parksPanic(nil) || x.err != nil {
		x.blockForever()
	}
	before := x.handed.before + x.handed.now
	h.pauseWith(patch)
	x.handed.before = before
}

// turnFull returns the patch of a pause before the step.
func (s Step) turnFull() string {
	if s.Child {
		return history.TurnFull("sub-orchestration " + s.Name)
	}
	return history.TurnFull(s.Name)
}

// replaysFullTurn reports whether the recorded episode ends before the next step, which may thus be beyond the history.
func (x *Execution) replaysFullTurn() bool {
	for _, e := range x.replay.recorded[x.replay.cursor:] {
		if full := history.IsTurnFull(e.Body); full || e.Body.Kind() != history.KindPatchApplied {
			return full
		}
	}
	return false
}
