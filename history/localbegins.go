package history

import "strings"

const localBegins = "reprise.local-begins: "

// LocalBegins returns the patch that ends an episode just before an attempt of a local activity. The attempt runs
// when that episode is committed. It needs [EffectsLevel]. A very long name is cut.
func LocalBegins(activity string) string {
	patch := localBegins + activity
	return strings.ToValidUTF8(patch[:min(len(patch), MaxPatchNameBytes)], "")
}

// BeginsLocal reports whether a decision is the patch of [LocalBegins], and for which activity.
func BeginsLocal(decision Body) (activity string, ok bool) {
	if p, ok := decision.(*PatchApplied); ok && strings.HasPrefix(p.Patch, localBegins) {
		return p.Patch[len(localBegins):], true
	}
	return "", false
}

// Paused reports whether the episode has ended with [LocalBegins]. The code goes on in an episode in which nothing
// arrives.
func (e Episode) Paused() bool {
	for i := len(e.Decided) - 1; i >= 0 && e.Decided[i].Body.Kind() == KindPatchApplied; i-- { // other patches may follow
		if _, ok := BeginsLocal(e.Decided[i].Body); ok {
			return true
		}
	}
	return false
}
