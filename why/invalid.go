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

// hasUnreadInput reports whether a run may have failed because its input cannot be decoded. It has made no step then,
// so a new start repeats nothing.
func hasUnreadInput(f *history.Failure, rewind *history.Plan) bool {
	return f.Code == "reprise.payload" && len(rewind.Steps) == 0 && !hasInvalidMessage(f)
}

// startAgain returns the command that replaces a run with a status by one with another input.
func (a advisor) startAgain(status history.Status) []string {
	return a.command("start", []string{"NAME"}, "--id", string(a.id), "--replace", status.String(), "--input", "JSON")
}
