package engine

import (
	"fmt"
	"slices"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/patches"
)

// An execution records in its first turn which rules it follows. A history without that record was written under the
// old rules, and would get another meaning under today's. So it keeps them until it continues as new.

// Rules tells the code which behavior its history was recorded with: the edition of the rules, and single patches.
// So an open history keeps its meaning under a newer release.
type Rules struct {
	x *Execution
	// patches has the answers that the code got from [Rules.Patched].
	patches map[string]bool
	// edition is the version of the rules that the history records; 0: it has the old rules.
	edition int
	// wholeValues is that of [Rules.HasWholeValues].
	wholeValues bool
	// level is the format level of the cluster.
	level int
}

// Rules returns the part of the execution that knows which rules and patches apply to it.
func (h *Handle) Rules() *Rules { return &h.x.rules }

// BeginEdition records the rules of a new execution: ofNewRun is [patches.NewestEdition], or 0 to write a history under
// the old rules in a test. An execution that has a history keeps its own. The program calls it before it decides anything.
// It does not return if the history needs a newer release.
func (ru *Rules) BeginEdition(ofNewRun int) {
	x, edition := ru.x, ofNewRun
	whole := x.rules.level >= wholeValuesLevel
	switch {
	case x.replay.active:
		edition, whole = history.EditionIn(x.replay.recorded), slices.ContainsFunc(x.replay.recorded, history.Event.SaysWholeValues)
	case x.replay.redone != nil:
		edition, whole = history.EditionIn(x.replay.redone), slices.ContainsFunc(x.replay.redone, history.Event.SaysWholeValues)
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
		ru.x.handle.decide(history.EditionRecord(edition))
		if x.rules.edition, x.rules.wholeValues = edition, whole; whole && !x.replay.active {
			record := &x.decided[len(x.decided)-1]
			record.Extra = history.WithWholeValues(record.Extra)
		}
	}
}

// wholeValuesLevel is the format level from which code gets a value whole, or not at all.
const wholeValuesLevel = 8

// HasWholeValues reports whether the history says that the code has never got a value that did not fit.
func (ru *Rules) HasWholeValues() bool { return ru.wholeValues }

// NeedsWholeValues reports whether the code must not go on with a value that does not fit. Otherwise its first run may
// have done so.
func (ru *Rules) NeedsWholeValues() bool {
	return ru.x.handle.MayDecide() && (ru.wholeValues || !ru.x.replay.active && ru.level >= wholeValuesLevel)
}

// PayloadLimit returns the size of the largest payload that the code may make. The error for a larger one is not
// recorded, so the limit of an execution never changes. The record of whole values says at which level it has begun.
func (ru *Rules) PayloadLimit() int {
	if ru.wholeValues {
		return history.MaxPayloadBytes
	}
	return history.OldPayloadBytes
}

// HasOldRules reports whether the execution has recorded no rules.
func (ru *Rules) HasOldRules() bool { return ru.hasOldRules() }

func (ru *Rules) hasOldRules() bool { return ru.edition == 0 }

// KeepEditionOf says that [Execution.Run] decides a recorded episode anew. If that is the first one, its rules stay.
func (x *Execution) KeepEditionOf(episode []history.Event) { x.replay.redone = episode }

// takeClockRead returns [history.Note].ClockRead for the next decision. While the cluster can go back to release 0.6, that
// may rewind a run with the old rules without a guard. It needs the note to see that a step would get another time.
func (ru *Rules) takeClockRead() int64 {
	read := ru.x.notes.unnotedRead
	if ru.x.notes.unnotedRead = 0; ru.x.replay.active || !ru.hasOldRules() || ru.level >= history.NewestLevel {
		return 0
	}
	return read
}
