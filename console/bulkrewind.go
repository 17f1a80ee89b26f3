package console

import (
	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/rewindways"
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
	n, partly := job.Rewinds, job.Matched > job.Rewinds.Checked
	t := newPlanTable(v)
	p.Rewind.Table, p.Rewind.Decided, t.Summed, t.More = t, v.decided(n.Unused), true, n.MoreSteps
	for _, g := range n.Steps {
		t.add(planRow{PlannedStep: g.Step(), Count: g.Count, In: &link{string(g.Example), v.Of(g.Example)}, parked: n.Parked})
	}
	if change.OnlyDecides(job.Filter) {
		t.Urgent = len(p.Rewind.Decided) == 0
		p.askForDecision()
		return
	}
	if n.Undone > 0 || partly {
		p.offerUndone(v, change.Undone)
	}
	if n.NeedRepeats > 0 {
		p.offerRepeats(v, change.Undone)
	}
}

func (p *plan) offerRepeats(v *visit, chosen history.Undone) {
	p.offer("Rewind and allow repeats", v.With("undone", string(chosen.AllowRepeats())), "A step that has had its effect may have it again, such as a second payment.")
}

// offerUndone names the choice for undone steps, and offers the others.
func (p *plan) offerUndone(v *visit, chosen history.Undone) {
	for _, choice := range []history.Undone{history.RedoUndone, history.KeepUndone} {
		if verb := undoneVerb(choice); choice == chosen.Choice() {
			p.Verb, p.Danger = verb, true
		} else {
			p.offer(verb, v.With("undone", string(choice)), rewindways.UndoneText(choice))
		}
	}
}
