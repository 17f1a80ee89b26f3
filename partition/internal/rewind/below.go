package rewind

import (
	"cmp"
	"slices"

	"github.com/reprise-run/reprise/history"
)

// If the point lies in children, the run goes back to before it has asked for the first of them. Such a child is reopened:
// the code must claim it like any other step, and then waits for its new result. For messages and timers, it is a redone step.

// Children returns the starts of the children in which a point may lie, in their order. Of several tries, or several
// children with one ID, only the last one counts.
func (p *Past) Children() (starts []*Decision) {
	earlier, gone, seen := p.earlierTries(), make(map[*Decision]bool), make(map[history.InstanceID]bool)
	for _, d := range slices.Backward(p.InDecidedOrder()) {
		b, ok := d.Body.(*history.SubOrchestrationInstanceCreated)
		if !ok || b.Detached || seen[b.Instance] || d.failure().NotBegun() || d.EndedIn() < p.forkedIn {
			continue
		}
		if seen[b.Instance], gone[earlier[d]] = true, true; !gone[d] {
			starts = append(starts, d)
		}
	}
	slices.Reverse(starts)
	return starts
}

// reopen lets the way reach the children of [Options].Below.
func (w *Way) reopen(p *Past, o Options) error {
	if len(o.Below) == 0 {
		return nil
	}
	wanted := make(map[history.InstanceID]bool, len(o.Below))
	for _, c := range o.Below {
		wanted[c.Instance] = true
	}
	var first *Decision
	for _, d := range p.Children() {
		if d.Reopened = wanted[childOf(d)]; d.Reopened {
			first = cmp.Or(first, d)
		}
	}
	if first == nil || first.Row < p.forkedIn || len(o.Held) > 0 {
		return Refuse(history.ObjectionFrom, "it cannot go back to before its sub-orchestration %q", o.Below[0].Instance)
	}
	w.Cut, w.failedIn = min(w.Cut, first.Row), min(w.failedIn, first.Row+1)
	return nil
}

// childOf returns the ID of the child that a decision has started, or "".
func childOf(d *Decision) history.InstanceID {
	if b, ok := d.Body.(*history.SubOrchestrationInstanceCreated); ok {
		return b.Instance
	}
	return ""
}
