package engine

import (
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/codecs"
)

// The notes about errors of the codec are patches behind the other decisions of their episode, and before the end of
// the execution. The engine writes and skips them, so the code may still add or move calls of the codec.

// CodecLog returns the errors of the codec. It is only for package reprise.
func (h *Handle) CodecLog() *codecs.Log { return &h.x.codec }

// SetNewFields says which fields of messages the code must not drop from now on, also in a replay. It is only for
// the hosts of Reprise.
func (x *Execution) SetNewFields(n *codecs.NewFields) { x.codec.NewFields = n }

// StopIfCodecFailed does not return if the episode must wait for the codec, and the caller [Handle.MayDecide].
func (h *Handle) StopIfCodecFailed() {
	if err := h.x.codec.Failed(); err != nil && h.MayDecide() {
		h.x.fail(err)
		h.x.blockForever()
	}
}

// MayDecide reports whether the caller is the orchestrator in an episode, and not a query or a check.
func (h *Handle) MayDecide() bool {
	x := h.x
	return x.inUserCode && !x.unwinding && x.onOwnGoroutine()
}

func (x *Execution) beginCodecLog() {
	var notes []string
	mode := codecs.Recording
	if x.replay.active {
		mode = codecs.Replaying
		for _, e := range x.replay.recorded {
			if isCodecNote(e) {
				notes = append(notes, e.Body.(*history.PatchApplied).Patch)
			}
		}
	}
	x.codec.Begin(mode, notes)
}

// endCodecLog records the notes of the episode, or skips the recorded ones. It can be called again.
func (x *Execution) endCodecLog() {
	for _, note := range x.codec.End() {
		x.decideNote(&history.PatchApplied{Patch: note})
	}
	for r := &x.replay; x.err == nil && r.cursor < len(r.recorded) && isCodecNote(r.recorded[r.cursor]); {
		x.decideNote(r.recorded[r.cursor].Body)
	}
	if _, parks := x.err.(*ParkedPanic); parks && x.codec.Outage() != nil {
		x.err = x.codec.Outage() // the same program may not panic when the codec is back
	}
	if err := x.codec.Failed(); err != nil {
		x.err = err // any other error may follow from this one
	}
}

func (x *Execution) decideNote(note history.Body) {
	x.decide(note)
	x.kept.shiftKeys(note)
}

func isCodecNote(e history.Event) bool {
	p, ok := e.Body.(*history.PatchApplied)
	return ok && codecs.IsNote(p.Patch)
}
