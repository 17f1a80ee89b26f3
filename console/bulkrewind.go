package console

import (
	"maps"
	"slices"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/bulkview"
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
	n := job.Rewinds
	t := newPlanTable(v, n.Plan())
	p.Rewind.Table, p.Rewind.Decided, t.Summed, t.More = t, v.decided(n.Unused), true, n.MoreSteps
	t.Urgent = n.Objections[history.ObjectionDecision] > 0
	for _, g := range n.Steps {
		r := planRow{PlannedStep: g.Step(), Count: g.Count, In: &link{string(g.Example), v.Of(g.Example)}, parked: n.Parked}
		if mayBePoint(g.Kind) && change.Action != history.Restart && !change.OnlyDecides(job.Filter) && g.Name != change.Guard.From {
			r.From = v.withPoint(g.Name, "")
		}
		t.add(r)
	}
	if job.Changes() == 0 {
		p.Refusal, p.Rewind.Reasons = job.Refusal, job.Consequences
	}
	if change.OnlyDecides(job.Filter) {
		t.Urgent = len(p.Rewind.Decided) == 0
		p.askForDecision()
		return
	}
	if change.Action == history.Rewind && !change.HasPoint() {
		p.Variant = &link{"Rewind from a step, whatever their status", v.With(askPoint, "yes")}
	}
	p.offerPoints(v, change, slices.Collect(maps.Keys(n.Objections)))
	if change.Undone.Choice() != "" && bulkview.MayHaveUndone(job) {
		p.Verb, p.Danger = undoneVerb(change), true
	}
	for _, w := range bulkview.OtherRewinds(job, change) {
		p.offer(wayButton(change, w.Change), v.withRewind(w.Change), w.Text()+".")
	}
}
