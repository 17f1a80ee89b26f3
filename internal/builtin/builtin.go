package builtin

import (
	"slices"
	"strings"

	"github.com/reprise-run/reprise/internal/batches"
)

// jobPrefix is in histories, so it must not change.
const jobPrefix = "activity:"

// JobOf returns the name of the orchestrator that only calls an activity.
func JobOf(activity string) string { return jobPrefix + activity }

// ActivityOf is the reverse of [JobOf].
func ActivityOf(orchestrator string) (activity string, isJob bool) {
	return strings.CutPrefix(orchestrator, jobPrefix)
}

// Is reports whether a name is that of a job, a batch or a part of one.
func Is(orchestrator string) bool {
	return strings.HasPrefix(orchestrator, jobPrefix) || batches.Owns(orchestrator)
}

// Without returns a copy of the names, without the built-in ones.
func Without(orchestrators []string) []string {
	return slices.DeleteFunc(slices.Clone(orchestrators), Is)
}
