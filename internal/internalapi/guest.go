package internalapi

// Unfit says that a value does not fit the types of code in another language, which has therefore not run. The function
// of an activity or an operation returns it, unwrapped. It then has the consequences of a value that does not fit a Go type.
type Unfit struct {
	// State is true if the value is the state of an entity, and not the input.
	State bool
	Err   error
}

func (u *Unfit) Error() string { return u.Err.Error() }

// Bug is the value of a panic that stands for an exception in another language, outside of an orchestrator's steps.
type Bug struct {
	Message string
	At      string // "path/file.ts:12"; it may be empty
	Stack   string
}

// ForeignError is an error of code in another language. The name of its Go type means nothing to people.
type ForeignError interface{ Foreign() }

// TooLarge stands for a value of so many bytes, which is more than any limit. Encoding it gives the usual error.
type TooLarge int

// Latest stands for the input of the next execution, and returns it as it is now.
type Latest func() any

// Message names a value that comes from outside. Kind is "event", "update", or "activity" for its result.
type Message struct{ Kind, Name string }

// Hosted is what package host needs of a run, beside the API for users. Each o is a *reprise.Orchestration.
type Hosted interface {
	// Handle returns the *engine.Handle.
	Handle() any
	// CheckValues sets a further check for each message, and for a result from outside. It also returns the fields
	// that the code drops, each as the keys and indexes that lead to it.
	CheckValues(fits func(m Message, value any) (dropped [][]any, misfit error))
	// Park lets the run wait for code that a stored value fits. It does not return.
	Park(what string, misfit error)
	// GoBeside is o.Go for a coroutine that was started with o. The new one is its sibling, so chains of them do not get deeper.
	GoBeside(o any, fn func())
	// Adopt counts the call of a reprise.Future as a step of the running coroutine, although another has started it.
	Adopt(o, future any)
	// HasOwnResult reports whether a reprise.Future has a result of the program's own code, which must show no renamed field.
	HasOwnResult(future any) bool
	// DropsOfResult says which fields the code has dropped from the result of a reprise.Future, as [Hosted.CheckValues] does.
	// It does not return in a replay if the first reading has kept one of them.
	DropsOfResult(future any, paths [][]any)
	// EarlyEnd is called by the function of a scope or a section. With the result, another coroutine can end the work of that
	// block while the function still waits, as if it had returned err.
	EarlyEnd(o any) func(err error)
}

// Host returns the [Hosted] of a *reprise.Orchestration.
var Host func(orchestration any) Hosted

// CheckStates sets a further check of preflight for the states of an entity that a *reprise.Registry binds.
var CheckStates func(registry any, entity string, fits func(state any) error)

// DeclareMessage tells other releases the fields of an event or an update in another language. schema is a JSON Schema.
var DeclareMessage func(m Message, schema any)

// AroundSetups lets a *reprise.Registry call around when it computes the queue and the tags of a run. o is the
// *reprise.Orchestration, input names its input, and compute does the work. Call it before the first binding.
var AroundSetups func(registry any, around func(o any, input string, compute func()))

// RunOf returns the first execution of the run that the *client.Client of a handle is for. OnlyRun returns such a client.
var (
	RunOf   func(client any) string
	OnlyRun func(client any, run string) any
)
