package engine

import (
	"fmt"
	"strings"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/patches"
)

// RefusesResult reports whether the code must not get the result of an activity, and why. check is called only if the
// result is [Promise].FromOutside. A refusal is recorded, and replay follows that alone, whatever fits by then.
func (h *Handle) RefusesResult(p *Promise, check func() *history.Failure) (why string, refuses bool) {
	x := h.x
	var patch string
	switch {
	case x.unwinding:
		return "", false
	case x.replay.active:
		if patch = x.inbox.nextPatchWith(patches.RefusedResult); patch == "" {
			return "", false
		}
	case !p.FromOutside || x.rules.level < patches.Table[patches.RefusedResult].Level:
		return "", false
	}
	name := fmt.Sprintf("%s#%d ", patches.RefusedResult, p.id)
	if !x.replay.active {
		if failure := check(); failure != nil {
			patch = patchWithReason(name, failure)
		}
	}
	if why, refuses = strings.CutPrefix(patch, name); refuses {
		h.decide(&history.PatchApplied{Patch: patch})
	}
	return why, refuses
}
