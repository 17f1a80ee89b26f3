package console

import (
	"fmt"
	"maps"
	"slices"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
)

// decides reports whether a job only gives decisions to runs that were rewound already.
func decides(action history.Action, f history.Filter) bool {
	return action == history.Rewind && f.WaitsFor == history.WaitsForDecision.String()
}

// bulkVerb is [verb] for all instances that fit a filter.
func bulkVerb(action history.Action, f history.Filter) string {
	if decides(action, f) {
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
	p.sayIf(partly, "The numbers below are those of the newest %s.", number(n.Checked))
	for _, d := range change.Guard.Decisions {
		p.Consequences = append(p.Consequences, fmt.Sprintf("“%s”: %s", d.Step, choiceTexts[d.Choice].effect))
	}
	if decides(change.Action, job.Filter) {
		t.Urgent = len(p.Rewind.Decided) == 0
		p.askForDecision()
		return
	}
	p.sayIf(n.WithParent > 0, "The job leaves %s of them to the rewinds of their parents. Check afterwards which are still failed.", number(n.WithParent))
	p.sayIf(n.Uncancels > 0, "%s would forget a cancellation, and do the rest of the work.", count(n.Uncancels, "instance"))
	p.sayIf(n.MayPark > 0, "%s may stop and need your decision.", count(n.MayPark, "instance"))
	for _, o := range slices.Sorted(maps.Keys(n.Objections)) {
		p.sayIf(o != history.ObjectionUndone, "Refused for %s: %s", count(n.Objections[o], "instance"), objectionText(o))
	}
	if n.Undone > 0 || partly {
		p.Consequences = append(p.Consequences, fmt.Sprintf("A saga has undone steps in %s of them. The rewind is refused for %s of these. %s",
			number(n.Undone), number(n.Refused), p.offerUndone(v, change.Undone, true)))
	}
	p.sayIf(change.Undone.AllowsRepeats(), "Repeats are allowed, so a step that has had its effect may have it again.")
	if n.NeedRepeats > 0 {
		p.offerRepeats(v, change.Undone)
	}
}

func (p *plan) sayIf(wanted bool, format string, args ...any) {
	if wanted {
		p.Consequences = append(p.Consequences, fmt.Sprintf(format, args...))
	}
}
