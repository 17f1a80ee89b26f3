package history

import (
	"bytes"
	"slices"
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

// wholeValues is the protobuf field 50120 with the value 1. Older programs pass it on.
var wholeValues = []byte{0xc0, 0xbc, 0x18, 0x01}

// WithWholeValues returns [Event].Extra for an [EditionRecord] that [Event.SaysWholeValues].
func WithWholeValues(extra []byte) []byte { return slices.Concat(extra, wholeValues) }

// SaysWholeValues reports whether an event is the [EditionRecord] of an execution whose code gets only values that fit
// their types. So a value that does not fit on replay means that a type has changed.
func (e Event) SaysWholeValues() bool {
	return bytes.HasSuffix(e.ExtraBehindNote(), wholeValues) && EditionOf(e.Body) > 0
}
