package console

import (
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

// showRewinds completes the dialog of a bulk rewind with the sum of the plans.
func (p *plan) showRewinds(v *visit, job api.JobPreview, change history.Change) {
	n := job.Rewinds
	t := newPlanTable(v, n.Plan())
	p.Rewind.Table, p.Rewind.Decided, t.Summed, t.More = t, v.decided(n.Unused), true, n.MoreSteps
	for _, g := range n.Steps {
		t.add(planRow{PlannedStep: g.Step(), Count: g.Count, In: &link{string(g.Example), v.Of(g.Example)}, parked: n.Parked})
	}
	if change.OnlyDecides(job.Filter) {
		t.Urgent = len(p.Rewind.Decided) == 0
		p.askForDecision()
		return
	}
	if choice := change.Undone.Choice(); choice != "" && bulkview.MayHaveUndone(job) {
		p.Verb, p.Danger = undoneVerb(choice), true
	}
	for _, w := range bulkview.OtherRewinds(job, change) {
		p.offer(wayButton(change, w.Change), v.withRewind(w.Change), w.Text()+".")
	}
}
