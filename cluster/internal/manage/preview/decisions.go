package preview

import (
	"context"
	"fmt"
	"slices"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/rewindways"
	"github.com/reprise-run/reprise/internal/shell"
)

// claims reports whether an instance still claims its steps after a rewind, so that another rewind gives it
// decisions. Its status alone tells that only while it holds work back.
func claims(f api.Forecast) bool {
	if p := f.Rewind.Plan; p != nil {
		return p.Stage != history.PlanProposed
	}
	return !f.Instance.Status.Ended() && awaitedOf(f.Instance, history.WaitsForDecision) > 0
}

// planDecisions is [Rewind] for an instance that [claims].
func planDecisions(ctx context.Context, f api.Forecast, g *history.Guard, from Source) (plan RewindPlan, err error) {
	if p := f.Rewind.Plan; p != nil && f.Obstacle == "" {
		if f.Obstacle, err = checkOpenChildren(ctx, f.Instance.Ref, p, g, from); f.Obstacle != "" {
			p.Object(history.ObjectionDecision)
			plan.Found = &api.RewindFindings{Execution: f.Instance.Execution, Refusal: f.Obstacle}
		}
	}
	plan.Preview, plan.Guard = withShortRefusal(ofDecisions(f, g), f.Obstacle), g
	return plan, err
}

// ofDecisions returns the preview of a rewind for an instance that [claims].
func ofDecisions(f api.Forecast, g *history.Guard) history.Preview {
	if f.Obstacle != "" {
		if p := f.Rewind.Plan; p != nil && len(p.Objections) == 0 {
			if p.Objections = []history.Objection{history.ObjectionImpossible}; g.With().From != "" { // a leader of release 0.6
				p.Objections[0] = history.ObjectionFrom
			}
		}
		return history.Preview{Refusal: Sentences(f.Obstacle), Plan: f.Rewind.Plan}
	}
	s := consequences{"It was rewound already, and does not go back again. Its code is tried again, and it parks if it still needs a decision."}
	s.ofGuard(g, f.Rewind.Plan)
	if len(s) > 1 {
		s.add("The plan shows the steps before these decisions.")
	}
	if f.Instance.Status == history.Suspended {
		s.add("It is suspended, so nothing runs until it is resumed.")
	}
	return history.Preview{Consequences: s, Plan: f.Rewind.Plan}
}

// refuseUnused objects to a redo that reaches no step, because the operator would take that step for repaired. The other
// choices may be given as a precaution. The runs of a job differ, so there a redo may be meant for others.
func (t *rewoundTree) refuseUnused() {
	for _, d := range t.plan.Unused {
		if t.out.Refusal == "" && t.from.Job == nil && d.Choice == history.Redo {
			t.refuse(fmt.Sprintf("no step %q would run again; check its name in the plan, and go back far enough; or leave out --redo %s",
				d.Step, shell.Join([]string{d.Step})), history.ObjectionFrom)
		}
	}
}

// ofGuard repeats for each decision what it does, and when it is right.
func (s *consequences) ofGuard(g *history.Guard, p *history.Plan) {
	for _, d := range g.With().Decisions {
		if p != nil && !slices.Contains(p.Unused, d) {
			s.add("Your decision for %q: %s.", d.Step, rewindways.DecisionText(d, p))
		}
	}
}
