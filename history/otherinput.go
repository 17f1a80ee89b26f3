package history

import "strings"

// An operator can give the failure of an activity to a call with another input. That call never runs with the old key, so its
// key gets a suffix. The suffix also says, through any number of rewinds, that the old input may have acted.
const (
	afterFailure = "-"
	afterUnknown = "_"
)

// KeyForOtherInput returns the end of the idempotency key for such a call. unknown says that the old one may have acted.
func KeyForOtherInput(key string, unknown bool) string {
	if unknown || StandsForUnknown(key) {
		return key + afterUnknown
	}
	return key + afterFailure
}

// StandsForUnknown reports whether a call with another input may have done the work of the one with this key.
func StandsForUnknown(key string) bool { return strings.HasSuffix(key, afterUnknown) }

// KeyThatMayHaveActed returns the key of that other call, or else key.
func KeyThatMayHaveActed(key string) string { return strings.TrimRight(key, afterUnknown) }
