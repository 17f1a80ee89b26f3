package wire

import (
	"github.com/reprise-run/reprise/api/durabletask"
	"github.com/reprise-run/reprise/api/reprisev1"
	"github.com/reprise-run/reprise/history"
)

// FromPlan returns the wire form of a plan, which may be nil.
func FromPlan(p *history.Plan) *reprisev1.Plan {
	if p == nil {
		return nil
	}
	m := &reprisev1.Plan{
		Guarded: p.Guarded, Stage: string(p.Stage), Point: string(p.Point), From: p.From, MoreSteps: int64(p.MoreSteps),
		Objections: codesAs[string](p.Objections), Unused: fromDecisions(p.Unused), Recorded: p.Recorded, Uncancels: p.Uncancels,
	}
	for _, s := range p.Steps {
		m.Steps = append(m.Steps, &reprisev1.Plan_Step{
			InstanceId: string(s.Instance), Number: s.Number, Kind: string(s.Kind), Name: text(s.Name), Target: text(string(s.Target)),
			Before: string(s.Before), Failure: text(s.Failure), After: s.After,
			Fate: string(s.Fate), Reason: string(s.Reason), Awaits: s.Awaits, Choices: codesAs[string](s.Choices), MayBeFrom: s.MayBeFrom,
			Input: s.Input, NewInput: s.NewInput, Excerpt: s.Excerpt, NewTarget: text(string(s.NewTarget)),
		})
	}
	return m
}

// Plan is the inverse of [FromPlan].
func Plan(m *reprisev1.Plan) *history.Plan {
	if m == nil {
		return nil
	}
	p := &history.Plan{
		Guarded: m.Guarded, Stage: history.PlanStage(m.Stage), Point: history.PlanPoint(m.Point), From: m.From, MoreSteps: int(m.MoreSteps),
		Objections: codesAs[history.Objection](m.Objections), Unused: decisions(m.Unused), Recorded: m.Recorded, Uncancels: m.Uncancels,
	}
	for _, s := range m.Steps {
		p.Steps = append(p.Steps, history.PlannedStep{
			Instance: history.InstanceID(s.InstanceId), Number: s.Number, Kind: history.StepKind(s.Kind), Name: s.Name, Target: history.InstanceID(s.Target),
			Before: history.StepOutcome(s.Before), Failure: s.Failure, After: s.After,
			Fate: history.StepFate(s.Fate), Reason: history.StepReason(s.Reason), Awaits: s.Awaits,
			Choices: codesAs[history.Choice](s.Choices), MayBeFrom: s.MayBeFrom,
			Input: s.Input, NewInput: s.NewInput, Excerpt: s.Excerpt, NewTarget: history.InstanceID(s.NewTarget),
		})
	}
	return p
}

// FromGuard returns the wire form of a guard. It is never nil, because a node of release 0.6 would then rewind unguarded.
func FromGuard(g *history.Guard) *durabletask.RewindGuard {
	if g == nil {
		return &durabletask.RewindGuard{}
	}
	return &durabletask.RewindGuard{From: text(g.From), Decisions: fromDecisions(g.Decisions)}
}

// Guard is the inverse of [FromGuard]. It returns nil if there is no decision.
func Guard(m *durabletask.RewindGuard) *history.Guard {
	if m.GetFrom() == "" && len(m.GetDecisions()) == 0 {
		return nil
	}
	return &history.Guard{From: m.From, Decisions: decisions(m.Decisions)}
}

func fromDecisions(ds []history.Decision) (all []*durabletask.StepDecision) {
	for _, d := range ds {
		all = append(all, &durabletask.StepDecision{Choice: text(string(d.Choice)), Step: text(d.Step)})
	}
	return all
}

func decisions(ms []*durabletask.StepDecision) (all []history.Decision) {
	for _, m := range ms {
		all = append(all, history.Decision{Choice: history.Choice(m.GetChoice()), Step: m.GetStep()})
	}
	return all
}

func codesAs[To, From ~string](codes []From) (all []To) {
	for _, code := range codes {
		all = append(all, To(code))
	}
	return all
}
