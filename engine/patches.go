package engine

import (
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/patches"
)

// Patched reports whether the execution runs the code of a patch. It gives the same answer
// for a patch every time. If the code asks for the first time beyond the recorded history,
// the answer is true and is recorded as a decision. During replay, the answer is true only
// if the history has that decision here.
func (h *Handle) Patched(patch string) bool { return h.patchedFrom(0, patch) }

// patchedFrom is [Handle.Patched] for code that needs a format level. Below it, a new answer is false.
func (h *Handle) patchedFrom(level int, patch string) bool {
	h.checkUse("ask for a patch")
	x := h.x
	if told, ok := x.patches[patch]; ok || x.unwinding {
		return told
	}
	if x.patches == nil {
		x.patches = make(map[string]bool)
	}
	told := !x.replay.active && x.level >= level || x.nextIsPatch(patch)
	if told {
		h.decide(&history.PatchApplied{Patch: patch})
	}
	x.patches[patch] = told
	return told
}

// Corrected is [Handle.Patched] for a correction of Reprise itself. It records nothing if the rules of the execution have that.
func (h *Handle) Corrected(patch string) bool {
	row := patches.Table[patch]
	return row.Edition > 0 && h.x.edition >= row.Edition || h.patchedFrom(row.Level, patch)
}

// SetFormatLevel says which forms later episodes may decide.
func (x *Execution) SetFormatLevel(level int) { x.level = level }

// DeprecatePatch skips the decision that [Handle.Patched] recorded here, if there is one.
func (h *Handle) DeprecatePatch(patch string) {
	h.checkUse("deprecate a patch")
	x := h.x
	if _, ok := x.patches[patch]; !ok && !x.unwinding && x.replay.active && x.nextIsPatch(patch) {
		h.Patched(patch)
	}
}

// nextIsPatch reports whether the next recorded decision is that of the patch.
func (x *Execution) nextIsPatch(patch string) bool {
	if x.replay.cursor >= len(x.replay.recorded) {
		return false
	}
	p, ok := x.replay.recorded[x.replay.cursor].Body.(*history.PatchApplied)
	return ok && p.Patch == patch
}
