package history

import "github.com/reprise-run/reprise/internal/reason"

// During a rollout, nodes run different code for the same entity. An operation goes to a node whose code
// fits it.

// Fit says how well the code of an entity must fit an operation to run it. The numbers are sent.
type Fit uint8

// The demands, the lowest first.
const (
	// FitAny runs every operation. One that the code does not fit fails.
	FitAny Fit = 0
	// FitFully runs an operation if it is bound, and the state and the input can be decoded.
	FitFully Fit = 1
	// FitBest also leaves out an operation for which other code may be better; see [UnfitSecondChoice].
	FitBest Fit = 2
)

// UnfitKind says what keeps the code of an entity from running an operation. The numbers are sent. If
// nodes answer with several kinds, the highest one counts: that code has got furthest.
type UnfitKind uint8

// The kinds.
const (
	// UnfitOperation says that no function is bound to the operation.
	UnfitOperation UnfitKind = 1
	// UnfitState says that the state cannot be decoded.
	UnfitState UnfitKind = 2
	// UnfitInput says that the input does not have the type that the function takes.
	UnfitInput UnfitKind = 3
	// UnfitCodec says that the codec cannot read the input at all, for example because it lacks a key. Or it
	// fails for every value at the moment.
	UnfitCodec UnfitKind = 4
	// UnfitSecondChoice says that the code could run the operation. But it would drop fields of the state
	// that it does not know, or use the built-in "delete".
	UnfitSecondChoice UnfitKind = 5
)

// UnfitError says that the code of an entity has not run an operation, because it does not meet the [Fit]
// that was demanded. Other code may.
type UnfitError struct {
	Kind UnfitKind
	// Failure is the outcome of the operation if no other code runs it.
	Failure *Failure
	// Why is for leaders. It is set if a payload key is missing.
	Why reason.Reason
}

// Error implements error.
func (e *UnfitError) Error() string { return e.Failure.Message }
