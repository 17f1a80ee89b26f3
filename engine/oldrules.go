package engine

import (
	"fmt"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/patches"
)

// An execution records in its first turn which rules it follows. A history without that record was written under the
// old rules, and would get another meaning under today's. So it keeps them until it continues as new.

// BeginEdition records the rules of a new execution: ofNewRun is [patches.NewestEdition], or 0 to write a history under
// the old rules in a test. An execution that has a history keeps its own. The program calls it before it decides anything.
// It does not return if the history needs a newer release.
func (h *Handle) BeginEdition(ofNewRun int) {
	x, edition := h.x, ofNewRun
	switch {
	case x.replay.active:
		edition = history.EditionIn(x.replay.recorded)
	case x.replay.redone != nil:
		edition = history.EditionIn(x.replay.redone)
	}
	if edition > patches.NewestEdition {
		x.fail(&history.NondeterminismError{
			EventIndex: x.replay.recordedAt,
			Recorded:   fmt.Sprintf("version %d of the rules, which needs a newer release of Reprise", edition),
			Decided:    fmt.Sprintf("at most version %d", patches.NewestEdition),
			Site:       "the start of the orchestrator",
		})
		x.blockForever()
	}
	if edition > 0 {
		h.decide(history.EditionRecord(edition))
		x.edition = edition
	}
}

// HasOldRules reports whether the execution has recorded no rules.
func (h *Handle) HasOldRules() bool { return h.x.hasOldRules() }

func (x *Execution) hasOldRules() bool { return x.edition == 0 }

// KeepEditionOf says that [Execution.Run] decides a recorded episode anew. If that is the first one, its rules stay.
func (x *Execution) KeepEditionOf(episode []history.Event) { x.replay.redone = episode }

// takeClockRead returns [history.Note].ClockRead for the next decision. While the cluster can go back to release 0.6, that
// may rewind a run with the old rules without a guard. It needs the note to see that a step would get another time.
func (x *Execution) takeClockRead() int64 {
	read := x.notes.unnotedRead
	if x.notes.unnotedRead = 0; x.replay.active || !x.hasOldRules() || x.level >= history.NewestLevel {
		return 0
	}
	return read
}
