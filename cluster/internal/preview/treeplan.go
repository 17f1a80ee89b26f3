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

// addChild appends the steps of a child, whose plan may be nil.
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
	if len(p.Steps) > 20*history.MaxPlannedSteps { // until then, [treePlan.correct] finds the steps of all children
		p.shorten()
	}
}

// shorten leaves out the least important steps. Decisions go by name, so repetitions go before the first of their kind.
func (p *treePlan) shorten() {
	extra := len(p.Steps) - history.MaxPlannedSteps
	if extra <= 0 {
		return
	}
	seen, rank, order := make(map[[2]string]bool), make([]int, len(p.Steps)), make([]int, len(p.Steps))
	for i, s := range p.Steps {
		kind := [2]string{s.Name, string(s.Reason)}
		if order[i], rank[i] = i, 2*importance(s); rank[i] > 0 && !seen[kind] {
			seen[kind], rank[i] = true, rank[i]+3
		}
	}
	slices.SortStableFunc(order, func(i, j int) int { return rank[j] - rank[i] })
	for to, from := range slices.Sorted(slices.Values(order[:history.MaxPlannedSteps])) {
		p.Steps[to] = p.Steps[from]
	}
	p.Steps, p.MoreSteps = p.Steps[:history.MaxPlannedSteps], p.MoreSteps+extra
}

func importance(s history.PlannedStep) int {
	switch {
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
