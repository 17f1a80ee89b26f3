package history

import "time"

// FailedSignal is a signal whose operation has failed. Nobody waits for the outcome of a signal, so the cluster
// keeps the recent failures for people.
//
// It also describes a dropped event, which found no open run. Entity is then the ID to which it was sent, Operation its
// name, and Input its data.
type FailedSignal struct {
	Entity    InstanceID
	Operation string
	Time      time.Time // when the operation ran
	// Input has the first [MaxFailedInputBytes] of the input. InputBytes is the size of the whole input.
	Input      Payload
	InputBytes int
	// Failure is the error. Of a very large one, only the type, the code and shortened texts are kept.
	Failure *Failure
}

// InputIsCut reports whether Input is only the beginning of the input.
func (f FailedSignal) InputIsCut() bool { return len(f.Input) < f.InputBytes }

// MaxFailedInputBytes is how much of its input a [FailedSignal] keeps.
const MaxFailedInputBytes = 128 << 10

// FailedSignalAge is how long a [FailedSignal] is kept, at most.
const FailedSignalAge = 7 * 24 * time.Hour

// TroubleSignal is the kind of a [Trouble] with failed signals. Its count is that of the signals.
const TroubleSignal = "signal"

// TroubleEvent is the kind of a [Trouble] with dropped events. Its count is that of the events, and its example is an ID
// that may have no run.
const TroubleEvent = "event"
