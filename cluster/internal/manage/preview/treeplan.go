package preview

import (
	"slices"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/stepnames"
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

// addChild appends the steps of a child, whose plan may be nil.
func (p *treePlan) addChild(child *history.Plan) {
	if child == nil {
		return
	}
	p.Unused = slices.DeleteFunc(p.Unused, func(d history.Decision) bool { return !d.HasNumber() && !slices.Contains(child.Unused, d) })
	for _, s := range child.Steps {
		s.MayBeFrom = false
		p.Steps = append(p.Steps, s)
	}
	p.MoreSteps += child.MoreSteps
	p.KeepOnly = p.KeepOnly || child.KeepOnly
	if len(p.Steps) > 20*history.MaxPlannedSteps { // until then, [treePlan.correct] finds the steps of all children
		stepnames.Shorten(&p.Plan)
	}
}

// correct changes the step of a child that is not rewound after all. Its parent could not know that.
func (p *treePlan) correct(child history.InstanceID, fate history.StepFate, reason history.StepReason) {
	for i := range p.Steps {
		if s := &p.Steps[i]; s.Target == child && (s.Reason == history.ReasonRewound || !p.Guarded && s.Reason == history.ReasonNewKey) {
			if s.Fate, s.Reason = fate, reason; reason == history.ReasonResultKept {
				s.Before, s.Failure = history.WasCompleted, ""
			}
		}
	}
}

// childrenAnew returns the children of a rewind that have run, and start from their beginning.
func (p *treePlan) childrenAnew() (all []history.WantedChild) {
	for _, s := range p.Steps {
		if s.Kind == history.StepChild && s.Reason == history.ReasonNewKey {
			all = append(all, history.WantedChild{Parent: s.Instance, ID: s.Target, Name: s.Name})
		}
	}
	return all
}
