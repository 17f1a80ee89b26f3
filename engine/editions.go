package engine

import (
	"errors"
	"fmt"
	"strconv"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/patches"
	"github.com/reprise-run/reprise/internal/reason"
)

// BeginEdition gives a new execution the edition of its code. One that has a history keeps its own. The program calls it
// before it decides anything. It does not return if this release or the cluster lacks the edition.
func (h *Handle) BeginEdition(ofCode int) {
	x, edition := h.x, ofCode
	switch {
	case x.replay.active:
		edition = history.EditionIn(x.replay.recorded)
	case x.replay.redone != nil:
		edition = history.EditionIn(x.replay.redone)
	case edition >= 2 && x.level < history.EditionLevel:
		why := reason.NeedsUpgrade.With(strconv.Itoa(edition))
		x.fail(why.Mark(errors.New(why.Text())))
		x.blockForever()
	}
	if edition > patches.NewestEdition {
		x.fail(&history.NondeterminismError{
			EventIndex: x.replay.recordedAt,
			Recorded:   fmt.Sprintf("edition %d, which needs a newer release of Reprise", edition),
			Decided:    fmt.Sprintf("at most edition %d", patches.NewestEdition),
			Site:       "the start of the orchestrator",
		})
		x.blockForever()
	}
	if edition >= 2 {
		h.decide(history.EditionRecord(edition))
		x.edition = edition
	}
}

// Edition returns the edition that the execution has recorded, or 0.
func (h *Handle) Edition() int { return h.x.edition }

// KeepEditionOf says that [Execution.Run] decides a recorded episode anew. If that is the first one, its edition stays.
func (x *Execution) KeepEditionOf(episode []history.Event) { x.replay.redone = episode }
