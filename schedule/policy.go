package schedule

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// Overlap says what happens to a time that comes while the run before still runs. It is for orchestrations.
type Overlap string

// The ways to handle an overlap.
const (
	Skip   Overlap = "skip"   // the time is skipped
	Queue  Overlap = "queue"  // it starts when the one before has ended; one can wait, further ones are skipped
	Allow  Overlap = "allow"  // both run
	Cancel Overlap = "cancel" // the one before is canceled, and the new one starts when it has ended
)

// ParseOverlap returns the policy with that name. An empty text stays empty, which means the default; see [Spec].
func ParseOverlap(text string) (Overlap, error) {
	return parsePolicy("overlap", text, Skip, Queue, Allow, Cancel)
}

// Missed says what happens to times that passed while the schedule could not run: during an outage, or
// while it was paused.
type Missed string

// The ways to handle missed times.
const (
	RunLatest Missed = "latest" // only the latest of them runs
	RunAll    Missed = "all"    // all run, the oldest first
	RunNone   Missed = "none"   // none runs
)

// ParseMissed returns the policy with that name. An empty text stays empty, which means the default; see [Spec].
func ParseMissed(text string) (Missed, error) {
	return parsePolicy("missed", text, RunLatest, RunAll, RunNone)
}

// RunsInOrder reports whether all times wait that come while the run before still runs.
func (s Spec) RunsInOrder() bool {
	return s.Overlap == "" && s.Target.Entity == "" && s.Target.NamesTime()
}

// AfterOutage returns what happens to the times of an outage.
func (s Spec) AfterOutage() Missed {
	if s.Missed == "" && s.Target.NamesTime() {
		return RunAll
	}
	return s.AfterPause()
}

// AfterPause returns what happens to the times of a pause.
func (s Spec) AfterPause() Missed { return cmp.Or(s.Missed, RunLatest) }

func parsePolicy[P ~string](field, text string, choices ...P) (P, error) {
	if text == "" || slices.Contains(choices, P(text)) {
		return P(text), nil
	}
	names := make([]string, len(choices))
	for i, c := range choices {
		names[i] = string(c)
	}
	return "", fmt.Errorf("%s: %.64q is not a choice; use one of %s", field, text, strings.Join(names, ", "))
}
