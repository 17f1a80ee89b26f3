package builtin

import (
	"slices"
	"strings"
)

// The name of an activity follows each of these. They are in histories, so they must not change.
const jobPrefix, batchPrefix, partPrefix = "activity:", "reprise.batch:", "reprise.batch-part:"

// As the name in a filter, these select all batches, and all their parts.
const AllBatches, AllParts = batchPrefix + "*", partPrefix + "*"

// JobOf returns the name of the orchestrator that only calls an activity.
func JobOf(activity string) string { return jobPrefix + activity }

// ActivityOf is the reverse of [JobOf].
func ActivityOf(orchestrator string) (activity string, isJob bool) {
	return strings.CutPrefix(orchestrator, jobPrefix)
}

// BatchOf returns the name of the batches whose items an activity lists, and PartOf that of their parts.
func BatchOf(lister string) string { return batchPrefix + lister }
func PartOf(lister string) string  { return partPrefix + lister }

// IsBatch, IsPart and IsOfBatch report whether a name is that of a batch, of a part, or of either.
func IsBatch(orchestrator string) bool   { return strings.HasPrefix(orchestrator, batchPrefix) }
func IsPart(orchestrator string) bool    { return strings.HasPrefix(orchestrator, partPrefix) }
func IsOfBatch(orchestrator string) bool { return IsBatch(orchestrator) || IsPart(orchestrator) }

// Needs returns the activity with which a program binds a built-in orchestrator.
func Needs(orchestrator string) (activity string, isBuiltIn bool) {
	for _, prefix := range [...]string{jobPrefix, batchPrefix, partPrefix} {
		if activity, ok := strings.CutPrefix(orchestrator, prefix); ok {
			return activity, true
		}
	}
	return "", false
}

// Is reports whether a name is that of a job, a batch or a part of one.
func Is(orchestrator string) bool {
	_, is := Needs(orchestrator)
	return is
}

// Selects reports whether the name in a filter selects an orchestrator. An empty one selects all.
func Selects(name, orchestrator string) bool {
	return name == "" || name == orchestrator || name == AllBatches && IsBatch(orchestrator) || name == AllParts && IsPart(orchestrator)
}

// Without returns a copy of the names, without the built-in ones.
func Without(orchestrators []string) []string {
	return slices.DeleteFunc(slices.Clone(orchestrators), Is)
}

// Binds reports whether a program binds an orchestrator. It is for lists of names that are [Without] the built-in ones.
func Binds(name string, orchestrators, activities []string) bool {
	if activity, ok := Needs(name); ok {
		return slices.Contains(activities, activity) && !strings.HasPrefix(activity, "reprise.")
	}
	return slices.Contains(orchestrators, name)
}
