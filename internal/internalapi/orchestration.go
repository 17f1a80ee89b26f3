package internalapi

import "time"

// CompoundCall gives several activities one outcome. Its futures are of the type reprise.Awaitable.
type CompoundCall interface {
	// Corrected reports whether the execution has a correction of package patches.
	Corrected(patch string) bool
	// TakeOver is for the future of an attempt that is done. If its outcome is unknown, the status does not name it,
	// because a later attempt may settle that. TakeOver reports whether the cluster has repeated a successful one.
	TakeOver(future any) (repeated bool)
	// OnlyReads is reprise.NoEffect for any future.
	OnlyReads(future any)
	// MayHaveActed returns err without reprise.ErrNotBegun. The status names the first attempt.
	MayHaveActed(err error) error
}

// NewCompoundCall begins a call in a *reprise.Orchestration.
var NewCompoundCall func(orchestration any) CompoundCall

// QuietNow is Now of a *reprise.Orchestration, for a time that gets into no input. A rewind does not count it as a read of
// the clock.
var QuietNow func(orchestration any) time.Time

// NewKey returns an idempotency key for a request of a *reprise.Orchestration, as a UUID. Like the key of an activity, it
// follows from the request, and no other request has it. Call repeat before each further attempt, unless it is nil.
var NewKey func(orchestration any, request []byte) (key string, repeat func())
