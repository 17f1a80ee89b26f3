package ended

import (
	"fmt"

	"github.com/reprise-run/reprise/history"
)

// Advice returns the way on for an instance with a status. rewind and replace say how the sender does these.
func Advice(status history.Status, rewind, replace string) string {
	switch status {
	case history.Completed:
		return fmt.Sprintf("it is Completed; %s starts the next run", replace)
	case history.Failed:
		return fmt.Sprintf("it is Failed; repair the cause, continue it with %s, and send the message again", rewind)
	case history.Canceled, history.Terminated:
		return fmt.Sprintf("it is %v; %s starts the next run, and deletes the events that this one has not handled", status, replace)
	}
	return "it is open again by now; send the message again"
}
