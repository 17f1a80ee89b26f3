package bulkrewind

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/rewindways"
)

// sum adds up plans.
type sum struct {
	api.RewindSummary
	plans int64
}

func (n *sum) add(id history.InstanceID, preview history.Preview, g *history.Guard) {
	p := preview.Plan
	switch {
	case p != nil && p.Point == history.PointMissing:
		n.Missing++
		return
	case !rewindways.Refused(preview), p != nil && slices.Equal(p.Objections, []history.Objection{history.ObjectionOverlap}):
		if n.Accepted++; p != nil && p.Stops {
			n.Stops++
		}
	}
	if len(preview.Undone) > 0 {
		if n.Undone++; rewindways.Refused(preview) {
			n.Refused++
		}
	}
	if p == nil {
		return
	}
	if n.plans++; n.plans == 1 {
		n.Unused, n.Objections, n.Examples = slices.Clone(p.Unused), make(map[history.Objection]int64), make(map[history.Objection]string)
	}
	n.Unused = slices.DeleteFunc(n.Unused, func(d history.Decision) bool { return !slices.Contains(p.Unused, d) })
	n.Parked = n.Parked || p.Stage == history.PlanParked
	if p.Uncancels && len(p.Objections) == 0 {
		n.Uncancels++
	}
	for _, code := range p.Objections {
		if n.Objections[code]++; n.Objections[code] == 1 {
			n.Examples[code] = fmt.Sprintf("%s: %s", id, cmp.Or(preview.ShortRefusal, preview.Refusal))
		}
	}
	switch {
	case len(p.Objections) > 0:
		if n.Objected++; rewindways.OnlyRepeats(p) {
			n.NeedRepeats++
		}
	case rewindways.Undecided(p, g):
		n.MayPark++
	}
	n.MoreSteps += int64(p.MoreSteps)
	for _, s := range p.Steps {
		n.addStep(s)
	}
	if len(n.Steps) > 10*history.MaxPlannedSteps { // names may contain IDs
		n.orderSteps()
	}
}

func (n *sum) addStep(s history.PlannedStep) {
	i := slices.IndexFunc(n.Steps, func(g api.StepGroup) bool {
		return g.Name == s.Name && g.Kind == s.Kind && g.Before == s.Before && g.Fate == s.Fate && g.Reason == s.Reason
	})
	if i < 0 {
		i = len(n.Steps)
		n.Steps = append(n.Steps, api.StepGroup{Kind: s.Kind, Name: s.Name, Before: s.Before, Fate: s.Fate, Reason: s.Reason, Example: s.Instance})
	}
	g := &n.Steps[i]
	g.Count++
	for _, choice := range s.Choices {
		if !slices.Contains(g.Choices, choice) {
			g.Choices = append(g.Choices, choice)
		}
	}
}

// orderSteps sorts the groups, and drops those for which there is no room.
func (n *sum) orderSteps() {
	fates := []history.StepFate{history.FateDecide, history.FateRun, history.FateDrop, history.FateKeep}
	slices.SortStableFunc(n.Steps, func(a, b api.StepGroup) int {
		return cmp.Or(slices.Index(fates, a.Fate)-slices.Index(fates, b.Fate), cmp.Compare(b.Count, a.Count))
	})
	room := min(len(n.Steps), history.MaxPlannedSteps)
	for _, g := range n.Steps[room:] {
		n.MoreSteps += g.Count
	}
	n.Steps = n.Steps[:room]
}
