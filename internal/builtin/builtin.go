package builtin

import (
	"slices"
	"strings"
)

// These are in histories, so they must not change. Package history imports this one, so it cannot ask package batches.
const (
	jobPrefix        = "activity:"
	batch, batchPart = "reprise.batch", "reprise.batch-part"
)

// JobOf returns the name of the orchestrator that only calls an activity.
func JobOf(activity string) string { return jobPrefix + activity }

// ActivityOf is the reverse of [JobOf].
func ActivityOf(orchestrator string) (activity string, isJob bool) {
	return strings.CutPrefix(orchestrator, jobPrefix)
}

// Is reports whether a name is that of a job, a batch or a part of one.
func Is(orchestrator string) bool {
	return strings.HasPrefix(orchestrator, jobPrefix) || orchestrator == batch || orchestrator == batchPart
}

// Without returns a copy of the names, without the built-in ones.
func Without(orchestrators []string) []string {
	return slices.DeleteFunc(slices.Clone(orchestrators), Is)
}

// Binds reports whether a program binds an orchestrator. It is for lists of names that are [Without] the built-in ones.
func Binds(name string, orchestrators, activities []string) bool {
	if activity, ok := ActivityOf(name); ok {
		return slices.Contains(activities, activity) && !strings.HasPrefix(activity, "reprise.")
	}
	return slices.Contains(orchestrators, name) || Is(name) && len(orchestrators) > 0
}
