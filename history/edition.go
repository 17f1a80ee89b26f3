package history

import (
	"strconv"
	"strings"

	"github.com/reprise-run/reprise/internal/patches"
)

// EditionRecord returns the decision with which an execution begins. A Go run whose history lacks it has old rules.
func EditionRecord(edition int) *PatchApplied {
	return &PatchApplied{Patch: patches.Edition + strconv.Itoa(edition)}
}

// EditionOf returns the number of the rules if a decision is an [EditionRecord], and otherwise 0.
func EditionOf(decision Body) int {
	if p, ok := decision.(*PatchApplied); ok && strings.HasPrefix(p.Patch, patches.Edition) {
		if n, err := strconv.Atoi(p.Patch[len(patches.Edition):]); err == nil && n >= 2 {
			return n
		}
	}
	return 0
}

// EditionIn returns the number of the rules that some events record, or 0. Only the first decision of an execution can
// do that.
func EditionIn(events []Event) int {
	for _, e := range events {
		if e.ID == 0 {
			return EditionOf(e.Body)
		} else if e.ID > 0 { // a turn asks for each of its decisions
			break
		}
	}
	return 0
}
