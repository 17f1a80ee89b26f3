package internalapi

// Unfit says that a value does not fit the types of code in another language, which has therefore not run. The function
// of an activity or an operation returns it, unwrapped. It then has the consequences of a value that does not fit a Go type.
type Unfit struct {
	// State is true if the value is the state of an entity, and not the input.
	State bool
	Err   error
}

func (u *Unfit) Error() string { return u.Err.Error() }

// Hosted is what package host needs of a run, beside the API for users. Each o is a *reprise.Orchestration.
type Hosted interface {
	// Handle returns the *engine.Handle.
	Handle() any
	// CheckValues sets a further check for each message, and for a result from outside. what names the value, as in
	// `data of event "approved"`.
	CheckValues(fits func(what string, value any) error)
	// Park lets the run wait for code that a stored value fits. It does not return.
	Park(what string, misfit error)
	// GoBeside is o.Go for a coroutine that was started with o. The new one is its sibling, so chains of them do not get deeper.
	GoBeside(o any, fn func())
	// Adopt counts the call of a reprise.Future as a step of the running coroutine, although another has started it.
	Adopt(o, future any)
	// EarlyEnd is called by the function of a scope or a section. With the result, another coroutine can end the work of that
	// block while the function still waits, as if it had returned err.
	EarlyEnd(o any) func(err error)
}

// Host returns the [Hosted] of a *reprise.Orchestration.
var Host func(orchestration any) Hosted

// CheckStates sets a further check of preflight for the states of an entity that a *reprise.Registry binds.
var CheckStates func(registry any, entity string, fits func(state any) error)
