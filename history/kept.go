package history

import "github.com/reprise-run/reprise/internal/pack"

// Intent is what a decision asks for, apart from its input. After a rewind, two decisions are the same if they
// have the same intent, and inputs with the same value.
type Intent struct {
	Kind     Kind
	Target   InstanceID // the child or the receiver; empty for an activity
	Name     string     // of the activity, orchestrator, event or operation
	Detached bool
}

// Group returns the intent without the ID of a child, which may be generated. Decisions can be the same only if they
// are in one group.
func (i Intent) Group() Intent {
	if i.Kind == KindSubOrchestrationInstanceCreated {
		i.Target = ""
	}
	return i
}

// IntentOf returns the intent of a decision that starts or sends something with an input, and false for others.
func IntentOf(body Body) (Intent, bool) {
	switch b := body.(type) {
	case *TaskScheduled:
		return Intent{Kind: b.Kind(), Name: b.Name}, true
	case *SubOrchestrationInstanceCreated:
		return Intent{Kind: b.Kind(), Target: b.Instance, Name: b.Name, Detached: b.Detached}, true
	case *EventSent:
		return Intent{Kind: b.Kind(), Target: b.Instance, Name: b.Name}, true
	case *EntityOperationSignaled:
		return Intent{Kind: b.Kind(), Target: b.Target, Name: b.Operation}, true
	case *EntityOperationCalled:
		return Intent{Kind: b.Kind(), Target: b.Target, Name: b.Operation}, true
	}
	return Intent{}, false
}

// LocalIntent returns the intent of a local activity. mark tells calls apart if their inputs do not: it is a digest of
// the input, or a [TaskKey].
func LocalIntent(name, mark string) Intent {
	return Intent{Kind: KindLocalTaskRun, Name: name, Target: InstanceID(mark)}
}

// ReplyIntent returns the intent of the reply to an update. Its result stands for the input.
func ReplyIntent(name, request string) Intent {
	return Intent{Kind: KindUpdateCompleted, Name: name, Target: InstanceID(request)}
}

// KeptDecision is a decision that the history has lost in a rewind, and that the code has not made again.
// It may also be an item that a lost episode has published. Then its intent has only the name of the stream.
type KeptDecision struct {
	Ref    []byte // names it in a [Repeat]
	ID     int32  // that it had
	Intent Intent
	Input  Payload
	// Done is true if it has had its effect. Otherwise it runs again when the code repeats it.
	Done bool
	// Key is the end of the idempotency key of an activity. Outcome is the encoded [LocalTaskRun] of a local one that is done.
	Key     string `msgpack:",omitempty"`
	Outcome []byte `msgpack:",omitempty"`
	// Unclear says that it may have acted, although it is not done or keeps a failure.
	Unclear bool `msgpack:",omitempty"`
}

// NextLocal is the attempt of a local activity before which an episode has paused after a rewind. The leader
// records that episode only if the attempt may run.
type NextLocal struct {
	Name   string
	Input  Payload // as in its [LocalNote]
	Digest string  // likewise
	Ref    []byte  // of the [KeptDecision] that it repeats, if there is one
	// Allowed is set if an earlier attempt of the call has run since the rewind.
	Allowed bool
}

func (l *NextLocal) fields(c *pack.Codec) {
	c.Array(5)
	pack.Text(c, &l.Name)
	pack.Binary(c, &l.Input)
	pack.Text(c, &l.Digest)
	pack.Binary(c, &l.Ref)
	c.Bool(&l.Allowed)
}

// Repeat says that a decision of an episode is the same as a [KeptDecision].
type Repeat struct {
	ID  int32 // [NoID] for an item of a stream
	Ref []byte
}

func (r *Repeat) fields(c *pack.Codec) {
	c.Array(2)
	pack.Number(c, &r.ID)
	pack.Binary(c, &r.Ref)
}
