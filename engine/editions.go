package engine

import (
	"errors"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/patches"
)

// BeginEdition gives a new execution the edition of its code. One that has a history keeps its own. The program calls it
// before it decides anything.
func (h *Handle) BeginEdition(ofCode int) {
	x, record := h.x, patches.Edition+"2"
	if x.replay.active && !x.nextIsPatch(record) || !x.replay.active && ofCode < 2 {
		return
	}
	if !x.replay.active && x.level < history.EditionLevel {
		x.fail(errors.New("edition 2 needs a newer format level: upgrade all nodes of the cluster"))
		x.blockForever()
	}
	h.decide(&history.PatchApplied{Patch: record})
	x.edition = 2
}

// Edition returns the edition that the execution has recorded, or 0.
func (h *Handle) Edition() int { return h.x.edition }
