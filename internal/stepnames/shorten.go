package stepnames

import (
	"cmp"
	"slices"

	"github.com/reprise-run/reprise/history"
)

// Shorten leaves at most [history.MaxPlannedSteps] in a plan. The first step of each name and reason stays, because
// decisions go by name. Then come the steps that run or must be restored, those to be claimed, and the newest of the run itself.
func Shorten(p *history.Plan) {
	all := p.Steps
	if len(all) <= history.MaxPlannedSteps {
		return
	}
	type group struct {
		name   string
		reason history.StepReason
	}
	seen, rank, order := make(map[group]bool), make([]int, len(all)), make([]int, len(all))
	for i, s := range all {
		isPoint := p.From != nil && s.Number == *p.From && s.Instance == all[0].Instance
		switch g := (group{s.Name, s.Reason}); {
		case (s.Fate != history.FateKeep || s.MayBeFrom || s.Reason == history.ReasonRestored) && !seen[g], isPoint:
			seen[g] = true
		case s.Reason == history.ReasonUnclaimed:
			rank[i] = 2
		case s.Fate != history.FateKeep, s.Reason == history.ReasonRestored:
			rank[i] = 1
		case s.Instance != all[0].Instance:
			rank[i] = 3 + len(all)
		default:
			rank[i] = 2 + len(all) - i
		}
		order[i] = i
	}
	slices.SortStableFunc(order, func(i, j int) int { return cmp.Compare(rank[i], rank[j]) })
	p.Steps, p.MoreSteps = nil, p.MoreSteps+len(all)-history.MaxPlannedSteps
	for _, i := range slices.Sorted(slices.Values(order[:history.MaxPlannedSteps])) {
		p.Steps = append(p.Steps, all[i])
	}
}
