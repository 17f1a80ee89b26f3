package partition

import (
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
		return (&history.Failure{Message: t.Detail}).Group()
	}
	return ""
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
func mainCauses(parts []history.Trouble) (main []history.Trouble) {
	if len(parts) == 1 {
		return parts
	}
	SortTroubles(parts)
	unread := slices.ContainsFunc(parts, func(t history.Trouble) bool { return t.Detail == "" })
	rest := NewFindings()
	for _, t := range parts {
		cause := causeOf(t)
		if t.Exact = false; cause == "" || len(main) == maxCausesOfTitle {
			t.Detail = "These have other causes, or their cause is not known."
			rest.note(t)
			continue
		}
		if t.AtLeast = t.AtLeast || unread; t.Kind == history.TroubleFailed {
			t.Filter.Failure = cause
			t.Exact = !slices.ContainsFunc(parts, func(other history.Trouble) bool {
				return other.Detail != t.Detail && (&history.Failure{Message: other.Detail}).Mentions(cause)
			})
		}
		main = append(main, t)
	}
	return append(main, rest.Troubles...)
}
