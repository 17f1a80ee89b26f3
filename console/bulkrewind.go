package console

import (
	"slices"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
)

// bulkVerb is [verb] for all instances that fit a filter.
func bulkVerb(action history.Action, f history.Filter) string {
	if (history.Change{Action: action}).OnlyDecides(f) {
		return "Decide"
	}
	return verb(action)
}

func mayBePoint(kind history.StepKind) bool {
	return slices.Contains([]history.StepKind{history.StepActivity, history.StepLocal, history.StepChild, history.StepCall}, kind)
}

// showRewinds completes the dialog of a bulk rewind with the sum of the plans.
func (p *plan) showRewinds(v *visit, job api.JobPreview, change history.Change) {
	p.showPlan(v, change, job.Rewinds.Plan())
	t := p.Rewind.Table
	t.Summed = true
	for i, g := range job.Rewinds.Steps {
		if t.Rows[i].Count = g.Count; mayBePoint(g.Kind) && change.Action != history.Restart && !change.OnlyDecides(job.Filter) && g.Name != change.Guard.From {
			t.Rows[i].From = v.withPoint(g.Name, "")
		}
	}
	if job.Changes() == 0 {
		p.Refusal, p.Rewind.Reasons = job.Refusal, job.Consequences
	}
	if change.OnlyDecides(job.Filter) {
		t.Urgent = len(p.Rewind.Decided) == 0
		p.askForDecision()
	} else if change.Action == history.Rewind && !change.HasPoint() {
		p.Variant = &link{"Rewind from a step, whatever their status", v.With(askPoint, "yes")}
	}
}
