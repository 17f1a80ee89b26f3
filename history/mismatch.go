package history

import "github.com/reprise-run/reprise/internal/reason"

// MismatchIn reads the text of a [NondeterminismError], which is all that an instance keeps of it if a release before
// 0.5 has parked it. It returns the two steps without positions, payloads, times and IDs, such as
// `TaskScheduled "charge"`. So the result is the same for all instances that one change of the code affects in the
// same way. A side without a step is empty.
func MismatchIn(text string) (recorded, decided, site string) { return reason.ReadMismatch(text) }
