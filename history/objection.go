package history

import (
	"cmp"
	"slices"
)

// Objection says what would overcome the refusal of a rewind, a restart or a fork. The reasons of the steps and the text
// of the refusal say why it is refused.
type Objection string

// The objections.
const (
	// ObjectionRepeats says that work may be done twice. [Undone.AllowRepeats] overrules it.
	ObjectionRepeats Objection = "repeats"
	// ObjectionUndone says that a saga has undone steps, or may have. It needs an [Undone]; not all steps can be redone.
	ObjectionUndone Objection = "undone"
	// ObjectionDecision says that a step or a message needs a [Decision]. Its line in the plan has the choices.
	ObjectionDecision Objection = "decision"
	// ObjectionParent refuses the rewind of a child alone, because its parent has got its outcome. [Guard].WithParents
	// overcomes it, and [RunAgain] for the name of the child's orchestrator overrules it.
	ObjectionParent Objection = "parent"
	// ObjectionFrom says that the request does not fit the run. [Guard].From is missing, names no single step, or names
	// one to which the run cannot go back, or not within its limits. Or a [Redo] reaches no step.
	// Another point or another decision overcomes it.
	ObjectionFrom Objection = "from"
	// ObjectionOverlap lasts while another run of its schedule is open.
	ObjectionOverlap Objection = "overlap"
	// ObjectionDisplaced says that its queue would not take it back. Only a restart makes it the newest run.
	ObjectionDisplaced Objection = "displaced"
	// ObjectionImpossible stands for a critical section, a limit, and all else that no choice overcomes.
	ObjectionImpossible Objection = "impossible"
)

// olderObjections are the codes of release 0.6. Its leaders send them, and its jobs have stored them.
var olderObjections = map[Objection]Objection{
	"at-most-once": ObjectionRepeats, "unanswered": ObjectionRepeats, "child-gone": ObjectionRepeats, "taken-id": ObjectionRepeats,
	"canceled": ObjectionRepeats, "interrupted": ObjectionRepeats, "streams": ObjectionRepeats, "later-run": ObjectionRepeats,
	"keep-only": ObjectionUndone, "no-result": ObjectionDecision, "lock": ObjectionImpossible, "too-large": ObjectionImpossible,
}

// Object adds the objections that the plan lacks.
func (p *Plan) Object(codes ...Objection) {
	for _, code := range codes {
		if !slices.Contains(p.Objections, code) {
			p.Objections = append(p.Objections, code)
		}
	}
}

// Has reports whether the plan has an objection. p may be nil.
func (p *Plan) Has(o Objection) bool { return p != nil && slices.Contains(p.Objections, o) }

// UpdateObjections gives a plan of release 0.6 the codes of this one. p may be nil.
func (p *Plan) UpdateObjections() {
	if p == nil {
		return
	}
	codes := p.Objections
	p.Objections, p.KeepOnly = nil, p.KeepOnly || slices.Contains(codes, "keep-only")
	for _, code := range codes {
		p.Object(cmp.Or(olderObjections[code], code))
	}
}

// OutOfReach says why a run may lack a step that it has made.
const OutOfReach = "a rewind reaches no step from before a continue-as-new, and none of a purged sub-orchestration"
