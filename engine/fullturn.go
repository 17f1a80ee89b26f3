package engine

import (
	"fmt"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/decision"
)

// A turn is whole in memory and in messages, however little of it is stored, so its size has a limit. Code that hands
// over more pauses, and goes on when the turn is committed. The history says where, because sizes may differ on replay.

const (
	// The turns that follow a full one are smaller, to save memory.
	furtherTurnBytes = 8 << 20
	// maxHandedBytes bounds all of them together. The code keeps the inputs of calls that it may retry itself, and gets
	// no result and no cancellation before it waits.
	maxHandedBytes = 256 << 20
	// spareBytes are for what is not known before a decision is made: its note, trace and ID, and the rows of streams.
	spareBytes = 64 << 10
)

// handed counts what the code has decided since an event last arrived. If only several events together overfill a
// turn, the leader divides it between them, so that what follows from each is committed at once.
type handed struct {
	now, sent int // in this episode: bytes of payloads, and [decision.SentBytes]
	spare     int // spareBytes if it has notes or items of streams
	before    int // bytes of payloads in the full episodes just before it
}

// add counts a decision with a note of so many bytes.
func (s *handed) add(body history.Body, note int) {
	s.now += len(history.PayloadOf(body)) + history.FailureIn(body).Bytes() + note
	if task, ok := body.(*history.TaskScheduled); ok {
		s.now += len(task.Progress)
	} else if n := decision.SentBytes(body); n > 0 {
		s.sent += n + decision.InlineBytes(note)
	}
	if note > 0 {
		s.spare = spareBytes
	}
}

// overfills reports whether that is too much for a turn with this custom status.
func (s handed) overfills(status history.Payload) bool {
	return s.now+s.spare+len(status) > decision.TurnBytes || s.sent+spareBytes > decision.TurnSentBytes ||
		s.before > 0 && s.now > furtherTurnBytes
}

// growth counts all that an episode has decided and published.
type growth struct {
	bytes int
	tell  func(bytes int)
}

// smallTurnBytes is the size up to which nobody is told. The number of turns that run bounds these.
const smallTurnBytes = 512 << 10

// OnGrowth sets a function that later episodes call with their size, each time that a large one grows. It may block.
func (x *Execution) OnGrowth(tell func(bytes int)) { x.growth.tell = tell }

func (g *growth) add(bytes int) {
	if g.bytes += bytes; bytes > 0 && g.bytes > smallTurnBytes && g.tell != nil {
		g.tell(g.bytes)
	}
}

// makeRoom pauses if the turn has no room for a decision. Call it before you derive something from the decision's ID.
func (h *Handle) makeRoom(body history.Body) {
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
	next := x.handed
	next.add(body, len(history.PayloadOf(x.notes.with)))
	switch {
	case next.before > 0 && next.before+next.now > maxHandedBytes:
		x.handed.before = 0 // so that sagas can undo their steps
		x.RefuseStart(fmt.Sprintf("the orchestrator handed over more than %d MiB between two waits; await something in between, or pass references to large data", maxHandedBytes>>20))
	case next.overfills(x.status) && x.handed.now+x.handed.sent > 0 && x.refusal == "" && x.onOwnGoroutine():
		h.endFullTurn(stepOf(body).turnFull())
	}
}

func (h *Handle) endFullTurn(patch string) {
	x := h.x
	if x.parksPanic(nil) || x.err != nil {
		x.blockForever()
	}
	before := x.handed.before + x.handed.now
	h.x.locals.pauseWith(patch)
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
