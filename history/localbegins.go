package history

import (
	"strings"

	"github.com/reprise-run/reprise/internal/patches"
)

const (
	localBegins = patches.LocalBegins
	looksFor    = patches.LooksFor
	turnFull    = patches.TurnFull
)

// LocalBegins returns the patch that ends an episode just before an attempt of a local activity. The attempt runs
// when that episode is committed. A very long name is cut.
func LocalBegins(activity string) string { return cutPatch(localBegins + activity) }

func cutPatch(patch string) string {
	return strings.ToValidUTF8(patch[:min(len(patch), MaxPatchNameBytes)], "")
}

// BeginsLocal reports whether a decision is the patch of [LocalBegins], and for which activity.
func BeginsLocal(decision Body) (activity string, ok bool) {
	if p, ok := decision.(*PatchApplied); ok && strings.HasPrefix(p.Patch, localBegins) {
		return p.Patch[len(localBegins):], true
	}
	return "", false
}

// LooksFor returns the patch that ends an episode to fetch the events of a name from the inbox: a look. A very
// long name is cut.
func LooksFor(event string) string { return cutPatch(looksFor + EventName(event)) }

// IsLook reports whether a decision is the patch of [LooksFor], and for which event.
func IsLook(decision Body) (event string, ok bool) {
	if p, ok := decision.(*PatchApplied); ok && strings.HasPrefix(p.Patch, looksFor) {
		return p.Patch[len(looksFor):], true
	}
	return "", false
}

// Finds reports whether a look is for the event.
func Finds(look string, e Event) bool {
	raised, ok := e.Body.(*EventRaised)
	return ok && LooksFor(raised.Name) == look
}

// TurnFull returns the patch that ends an episode that has no room for the input of the next step, which may have no
// name.
func TurnFull(step string) string { return cutPatch(turnFull + step) }

// IsTurnFull reports whether a decision is the patch of [TurnFull].
func IsTurnFull(decision Body) bool {
	p, ok := decision.(*PatchApplied)
	return ok && strings.HasPrefix(p.Patch, turnFull)
}

// Paused reports whether the episode has ended with [LocalBegins], [TurnFull] or [LooksFor]. The code goes on in an
// episode in which nothing arrives but the events that it looks for.
func (e Episode) Paused() bool {
	return e.lastPatch(localBegins) != "" || e.lastPatch(turnFull) != "" || e.Look() != ""
}

// Look returns the patch of [LooksFor] with which the episode has ended, or "".
func (e Episode) Look() string { return e.lastPatch(looksFor) }

func (e Episode) lastPatch(prefix string) string {
	for i := len(e.Decided) - 1; i >= 0 && e.Decided[i].Body.Kind() == KindPatchApplied; i-- { // other patches may follow
		if patch := e.Decided[i].Body.(*PatchApplied).Patch; strings.HasPrefix(patch, prefix) {
			return patch
		}
	}
	return ""
}
