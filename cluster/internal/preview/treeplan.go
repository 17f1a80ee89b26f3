package preview

import (
	"slices"

	"github.com/reprise-run/reprise/history"
)

// treePlan joins the plans of an instance and those below it.
type treePlan struct{ history.Plan }

func newTreePlan(root *history.Plan) (p treePlan) {
	if root != nil {
		p.Plan = *root
		p.Steps, p.Objections, p.Unused = slices.Clone(p.Steps), slices.Clone(p.Objections), slices.Clone(p.Unused)
	}
	return p
}

func (p *treePlan) object(codes ...history.Objection) {
	for _, code := range codes {
		if !slices.Contains(p.Objections, code) {
			p.Objections = append(p.Objections, code)
		}
	}
}

// addChild appends the steps of a child, and then leaves out the least important ones of the tree. child may be nil.
func (p *treePlan) addChild(child *history.Plan) {
	if child == nil {
		return
	}
	p.Unused = slices.DeleteFunc(p.Unused, func(d history.Decision) bool { return !slices.Contains(child.Unused, d) })
	for _, s := range child.Steps {
		s.MayBeFrom = false
		p.Steps = append(p.Steps, s)
	}
	p.MoreSteps += child.MoreSteps
	for least := 0; len(p.Steps) > history.MaxPlannedSteps; least++ {
		for i := len(p.Steps) - 1; i >= 0 && len(p.Steps) > history.MaxPlannedSteps; i-- {
			if importance(p.Steps[i]) == least {
				p.Steps, p.MoreSteps = slices.Delete(p.Steps, i, i+1), p.MoreSteps+1
			}
		}
	}
}

func importance(s history.PlannedStep) int {
	switch {
	case s.Fate == history.FateDecide && s.Reason != history.ReasonUnclaimed:
		return 3
	case s.Fate == history.FateDecide:
		return 2
	case s.Fate == history.FateRun || s.MayBeFrom:
		return 1
	}
	return 0
}

// correct changes the step of a child that is not rewound after all. Its parent could not know that.
func (p *treePlan) correct(child history.InstanceID, fate history.StepFate, reason history.StepReason) {
	for i := range p.Steps {
		if s := &p.Steps[i]; s.Target == child && s.Reason == history.ReasonRewound {
			if s.Fate, s.Reason = fate, reason; reason == history.ReasonResultKept {
				s.Before, s.Failure = history.WasCompleted, ""
			}
		}
	}
}
