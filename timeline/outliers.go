package timeline

import (
	"cmp"
	"slices"
)

const (
	// maxOutliers bounds [Timeline].Slowest and [Timeline].Retried.
	maxOutliers = 5
	// fewSteps is how many steps a person sees at a glance.
	fewSteps = 20
)

// addOutlier notes a step if it is among the slowest, or among those with the most attempts.
func (t *Timeline) addOutlier(drawn *bar, state string) {
	if drawn.kind == Timer || drawn.kind == Event || drawn.kind == Update || drawn.kind == Place {
		return
	}
	r := newRow(drawn.step)
	r.End, r.Attempts = drawn.end, drawn.attemptCount()
	insert := func(all []Row, compare func(a, b Row) int) []Row {
		i := slices.IndexFunc(all, func(other Row) bool { return compare(*r, other) > 0 })
		if i < 0 {
			i = len(all)
		}
		if i == maxOutliers {
			return all
		}
		whole := newRow(drawn.step)
		whole.add(drawn, state)
		return slices.Insert(all[:min(len(all), maxOutliers-1)], i, *whole)
	}
	if r.End.After(r.Begin) {
		t.Slowest = insert(t.Slowest, func(a, b Row) int { return cmp.Or(cmp.Compare(a.End.Sub(a.Begin), b.End.Sub(b.Begin)), b.From-a.From) })
	}
	if r.Attempts < 2 {
		return
	}
	if drawn.earlierAttempts < 2 { // otherwise a step of its own has had the second attempt
		t.RetriedSteps++
	}
	t.Retried = slices.DeleteFunc(t.Retried, func(other Row) bool { return other.Step != nil && *other.Step == drawn.firstTry })
	t.Retried = insert(t.Retried, func(a, b Row) int { return cmp.Or(a.Attempts-b.Attempts, b.From-a.From) })
}
