package partition

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/reason"
)

// maxCausesOfTitle bounds the groups with one title, so that errors which all differ do not hide other trouble.
const maxCausesOfTitle = 5

// causeOf returns what tells groups with the same title apart. It is empty if the title says it all, or if the
// instances were not read.
func causeOf(t history.Trouble) string {
	byKind := []string{history.TroubleFailed, history.TroubleSuspended, history.TroubleActivity}
	byCode := []reason.Code{reason.Panicked, reason.OperationPanicked, reason.Unrecordable, reason.NeedsDecision, reason.KeepsFailing}
	if t.Code == "" && slices.Contains(byKind, t.Kind) || slices.Contains(byCode, reason.Code(t.Code)) {
		return failureOf(t).Group()
	}
	return ""
}

// failureOf returns as much of the example's failure as a group has.
func failureOf(t history.Trouble) *history.Failure {
	return &history.Failure{Message: t.Detail, Activity: &history.FailedActivity{Name: t.Activity}}
}

// byCause returns the groups for an overview, the worst first.
func byCause(found []history.Trouble) (all []history.Trouble) {
	var titles []troubleKey
	parts := make(map[troubleKey][]history.Trouble)
	for _, t := range found {
		key := titleKey(t)
		if parts[key] = append(parts[key], t); len(parts[key]) == 1 {
			titles = append(titles, key)
		}
	}
	for _, key := range titles {
		all = append(all, mainCauses(parts[key])...)
	}
	SortTroubles(all)
	return all
}

// mainCauses returns the largest of the groups that share a title, and one for the rest.
func mainCauses(found []history.Trouble) (main []history.Trouble) {
	parts := joinNames(found)
	if len(parts) == 1 {
		return []history.Trouble{parts[0].Trouble}
	}
	unread := slices.ContainsFunc(parts, func(p part) bool { return p.Detail == "" })
	rest := NewFindings()
	for _, p := range parts {
		t := p.Trouble
		if t.Exact = false; p.cause == "" || len(main) == maxCausesOfTitle {
			t.Detail, t.Activity = "These have other causes, or their cause is not known.", ""
			rest.note(t)
			continue
		}
		if t.AtLeast = t.AtLeast || unread; t.Kind == history.TroubleFailed {
			t.Filter.Failure = p.cause
			t.Exact = !slices.ContainsFunc(parts, func(other part) bool { return other.cause != p.cause && failureOf(other.Trouble).Mentions(p.cause) })
		}
		if t.Activity != "" {
			t.Title += fmt.Sprintf(" in activity %q", t.Activity)
		}
		main = append(main, t)
	}
	return append(main, rest.Troubles...)
}

// part is a group with the text that its instances share.
type part struct {
	history.Trouble
	cause string
}

// joinNames joins the groups of one title that differ only in names. The largest comes first.
func joinNames(found []history.Trouble) []part {
	sizes := make(map[string]int64)
	for _, t := range found {
		sizes[causeOf(t)] += t.Count
	}
	joined, sum := history.JoinGroups(sizes), NewFindings()
	var parts []part
	for _, t := range found {
		cause := causeOf(t)
		cause = cmp.Or(joined[cause], cause)
		if sum.noteWithCause(t, cause); len(sum.Troubles) > len(parts) {
			parts = append(parts, part{cause: cause})
		}
	}
	for i, t := range sum.Troubles {
		parts[i].Trouble = t
	}
	slices.SortStableFunc(parts, func(a, b part) int { return cmp.Compare(b.Count, a.Count) })
	return parts
}
