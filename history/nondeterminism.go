package history

import (
	"fmt"
	"strings"

	"github.com/reprise-run/reprise/internal/reason"
)

// A NondeterminismError says that the code, replayed against the recorded history, decided
// something else than before. The instance is parked, and nothing of the episode is
// recorded.
type NondeterminismError struct {
	// EventIndex is the place in the history, from 0. The text counts from 1, as "reprise history" does.
	EventIndex int
	// Recorded and Decided describe both sides for people. One of them is empty if the code
	// decided more or less than before.
	Recorded string
	Decided  string
	// Site is the source line ("file.go:12") where the code decides or waits.
	Site string
	// OtherOrder is set if the same program has recorded the step, or if steps have changed places. Another release
	// may then not help.
	OtherOrder bool `msgpack:",omitempty" json:",omitempty"`
	// Panic says where and why the code has panicked, if that is why it differs.
	Panic string `msgpack:",omitempty" json:",omitempty"`
}

// BadReleaseRecipe is the page that tells how to get out of a [NondeterminismError].
const BadReleaseRecipe = "https://github.com/reprise-run/reprise/blob/main/docs/develop/versioning.md#we-shipped-a-bad-release"

// WaysOut is the hint for a person that goes with a [NondeterminismError].
const WaysOut = "run the release that recorded its last steps, or put the change behind a patch marker (o.Patched), or give the new code a version; see " + BadReleaseRecipe

// WaysOutOfOrder is [WaysOut] for [NondeterminismError].OtherOrder.
const WaysOutOfOrder = "sort the keys of maps, and let the code ask for the recorded steps first, in their order; see " + reason.OrderRecipe

func (e *NondeterminismError) Error() string {
	side := func(s string) string {
		if s == "" {
			return "nothing"
		}
		return s
	}
	cause := "nondeterministic orchestrator"
	if e.Panic != "" {
		cause = e.Panic + reason.InReplay
	}
	return fmt.Sprintf("%s: at event %d the history says: %s; the code does: %s (at %s)",
		cause, e.EventIndex+1, side(e.Recorded), side(e.Decided), e.Site)
}

// IsSDKMismatch reports whether f has the type with which one of Microsoft's SDKs says that code does not fit a
// history. Its causes do not count: they are failures of children and activities. f may be nil.
func (f *Failure) IsSDKMismatch() bool {
	if f == nil {
		return false
	}
	switch f.Type[strings.LastIndexByte(f.Type, '.')+1:] { // some SDKs add the package
	case "NonDeterminismError", // JavaScript, Python
		"NonDeterministicOrchestrationException", // .NET
		"NonDeterministicOrchestratorException":  // Java
		return true
	}
	return false
}
