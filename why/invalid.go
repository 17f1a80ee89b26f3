package why

import (
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/reason"
)

// hasInvalidMessage reports whether the code has failed because it cannot decode an event or an update.
func hasInvalidMessage(f *history.Failure) bool {
	for one := range f.All() {
		if one.Type == "*reprise.PayloadError" && reason.IsInvalidMessage(one.Message) {
			return true
		}
	}
	return false
}
