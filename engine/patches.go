package engine

import (
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/patches"
)

// Patched reports whether the execution runs the code of a patch. It gives the same answer
// for a patch every time. If the code asks for the first time beyond the recorded history,
// the answer is true and is recorded as a decision. During replay, the answer is true only
// if the history has that decision here.
func (ru *Rules) Patched(patch string) bool { return ru.patchedFrom(0, patch) }

// patchedFrom is [Rules.Patched] for code that needs a format level. Below it, a new answer is false.
func (ru *Rules) patchedFrom(level int, patch string) bool {
	ru.x.handle.checkUse("ask for a patch")
	if told, ok := ru.patches[patch]; ok || ru.x.unwinding {
		return told
	}
	if ru.patches == nil {
		ru.patches = make(map[string]bool)
	}
	told := !ru.x.replay.active && ru.level >= level || ru.nextIsPatch(patch)
	if told {
		ru.x.handle.decide(&history.PatchApplied{Patch: patch})
	}
	ru.patches[patch] = told
	return told
}

// Corrected is [Rules.Patched] for a correction of Reprise itself. It records nothing if the rules of the execution have that.
func (ru *Rules) Corrected(patch string) bool {
	row := patches.Table[patch]
	return row.Edition > 0 && ru.edition >= row.Edition || ru.patchedFrom(row.Level, patch)
}

// SetFormatLevel says which forms later episodes may decide.
func (x *Execution) SetFormatLevel(level int) { x.rules.level = level }

// DeprecatePatch skips the decision that [Rules.Patched] recorded here, if there is one.
func (ru *Rules) DeprecatePatch(patch string) {
	ru.x.handle.checkUse("deprecate a patch")
	if _, ok := ru.patches[patch]; !ok && !ru.x.unwinding && ru.x.replay.active && ru.nextIsPatch(patch) {
		ru.Patched(patch)
	}
}

// nextIsPatch reports whether the next recorded decision is that of the patch.
func (ru *Rules) nextIsPatch(patch string) bool {
	if ru.x.replay.cursor >= len(ru.x.replay.recorded) {
		return false
	}
	p, ok := ru.x.replay.recorded[ru.x.replay.cursor].Body.(*history.PatchApplied)
	return ok && p.Patch == patch
}
