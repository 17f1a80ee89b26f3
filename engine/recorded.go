package engine

import (
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/patches"
)

// Step names an activity, or an orchestration that another one starts.
type Step struct {
	Name  string
	Child bool
}

func stepOf(decision history.Body) Step {
	return Step{history.StepOf(decision), decision.Kind() == history.KindSubOrchestrationInstanceCreated}
}

// Recorded reports whether the next recorded decision starts the step. Beyond the history there is none, and
// the answer stays false on replay.
func (h *Handle) Recorded(step Step) bool {
	h.checkUse("ask for a recorded step")
	x := h.x
	if r := x.replay; r.active {
		return r.cursor < len(r.recorded) && stepOf(r.recorded[r.cursor].Body) == step || !step.Child && x.locals.nextBeginsLocal(step.Name) ||
			x.rules.nextIsPatch(step.turnFull())
	}
	if x.denied == nil {
		x.denied = make(map[Step]int32)
	}
	x.denied[step] = x.nextID
	return false
}

// keepDenial records a marker if a decision would turn an answer of [Handle.Recorded] into true. Replay skips
// the marker, also if the code no longer asks. Call it before you derive something from the ID of the decision.
func (h *Handle) keepDenial(decision history.Body) {
	h.checkUse("start something")
	h.x.keys.replayRequestKey()
	x := h.x
	id, denied := x.denied[stepOf(decision)]
	if !x.unwinding && (denied && id == x.nextID || x.rules.nextIsPatch(patches.NotRecorded)) {
		h.decide(&history.PatchApplied{Patch: patches.NotRecorded})
	}
}
