package why

import (
	"strings"

	"github.com/reprise-run/reprise/history"
)

// hasInvalidMessage reports whether the code has failed because it cannot decode an event or an
// update. The type and the texts are those of the authoring API's PayloadError.
func hasInvalidMessage(f *history.Failure) bool {
	for one := range f.All() {
		ofMessage := strings.HasPrefix(one.Message, "data of event ") || strings.HasPrefix(one.Message, "input of update ")
		if one.Type == "*reprise.PayloadError" && ofMessage && strings.Contains(one.Message, ": decode ") {
			return true
		}
	}
	return false
}
