package reprise

import (
	"cmp"
	"errors"
	"fmt"
	"reflect"
	"strings"
	"time"

	"github.com/reprise-run/reprise/engine"
	"github.com/reprise-run/reprise/history"
)

// Entity declares a kind of entity: its durable name and the type of its state. An entity
// is a piece of state with an address. Only its operations read and change the state, one
// at a time:
//
//	var (
//		Account  = reprise.NewEntity[Acct]("account")
//		Withdraw = reprise.NewOperation[Money, Balance](Account, "withdraw")
//	)
//
// [Entity.Key] returns the address of one entity. An entity starts to exist with its first
// successful operation. Until then, its state is the zero value.
//
// Each operation gets the state as if it were freshly decoded, so unexported fields are zero. An operation fails if
// it leaves a state that cannot be decoded.
//
// # Deployments
//
// An operation goes to a node or Go worker that binds it and can decode the state. If none can decode the state,
// the entity is parked, and is tried again with a back-off of up to ten minutes. The operation "delete" then helps
// only if it is the first that waits; a purge always does. An operation that no code binds waits for
// cluster.Config.OperationWait, and then fails with [ErrNoOperation]. The waits of several such operations overlap.
// Package reprisetest does not wait. If "reprise resolve" fails a waiting operation, that has had no effect, so no
// saga undoes it.
//
// Workers in other languages get only entities that no Go program binds. Their SDKs usually fail an unknown
// operation or a bad state at once.
//
// # Fields of the state
//
// Each entity remembers which release has written it, and operations prefer a release that knows all stored fields,
// at any depth. An operation that would drop a field waits without a time limit, unless the type
// lists the field as removed. If the state also lacks a field of the code, as after a renaming, operations that
// change nothing wait, too. "delete" prefers a release that binds a function to it, and never waits if it leaves no
// state.
//
// What counts as dropping depends on the age of the release. A release that is older than the writer must know each
// field whose value is not null, even 0; so tag new fields with omitzero. A newer release may drop an empty field,
// and preflight does not report one. A codec that cannot decode into any, such as gob, shows no fields. Then an
// older release waits if its encoding is shorter than the stored one, and a newer release is not checked.
//
// A release is older if the cluster saw it first. Releases differ in what they bind, or in their program: the hash
// of the executable, cluster.Config.Program or worker.WithProgram. A revert or a hotfix counts as old if its state
// type has run in the last seven days. So does a release that removes a field that you have just added, unless you
// rename the Go type.
type Entity[State any] struct{ name string }

// NewEntity declares a kind of entity. The name is case-insensitive and must not contain
// @.
func NewEntity[State any](name string) Entity[State] { return Entity[State]{name} }

// Name returns the durable name.
func (e Entity[State]) Name() string { return e.name }

// Key returns the address of the entity with this key. Keys are case-sensitive. The key
// may be empty, for example if there is only one entity of this kind. An invalid key is an
// error of the call that uses the address.
func (e Entity[State]) Key(key string) EntityRef[State] {
	if strings.Contains(e.name, "@") {
		return EntityRef[State]{history.InstanceID(e.name)} // an invalid ID, which every call refuses
	}
	return EntityRef[State]{history.EntityID(e.name, key)}
}

// EntityRef is the address of one entity. It is comparable. Inputs, outputs and states can
// contain it; it is encoded as the text of its ID.
type EntityRef[State any] struct{ id history.InstanceID }

// ID returns the ID of the entity, "@name@key".
func (r EntityRef[State]) ID() history.InstanceID { return r.id }

// Key returns the key of the entity.
func (r EntityRef[State]) Key() string {
	_, key := r.id.Entity()
	return key
}

// String returns the ID as text.
func (r EntityRef[State]) String() string { return string(r.id) }

// MarshalText implements encoding.TextMarshaler.
func (r EntityRef[State]) MarshalText() ([]byte, error) { return []byte(r.id), nil }

// UnmarshalText implements encoding.TextUnmarshaler. An empty text gives the zero value.
func (r *EntityRef[State]) UnmarshalText(text []byte) error {
	id := history.InstanceID(text)
	if id != "" {
		if err := history.ValidateEntityID(id); err != nil {
			return err
		}
	}
	r.id = id
	return nil
}

func (EntityRef[State]) entity() {}

// EntityReference is the address of an entity of any kind, for [Lock]. It is implemented
// by [EntityRef].
type EntityReference interface {
	ID() history.InstanceID
	entity()
}

// Operation declares an operation of an entity: its name, input type and output type. An
// orchestration calls it ([Operation.Call]) or signals it ([Operation.Signal]). Entities
// signal it, and clients do both. The function bound to it gets the state and may change it:
//
//	func withdraw(e *reprise.EntityContext, a *Acct, m Money) (Balance, error)
//
// If the function returns an error or panics, the operation has no effect: the state stays
// as it was, and nothing that the operation sent is delivered. An error is final. A panic parks the
// entity: its operations wait for a release that does not panic.
type Operation[State, In, Out any] struct{ plain operation }

type operation struct {
	entity  string
	name    string
	options operationOptions
}

// NewOperation declares an operation of an entity. Its name is case-insensitive. The
// options apply to every call that has no others.
//
// Every entity has an operation "delete", which takes no input, returns no output, and
// deletes the entity. To call it, declare it like any other operation. To replace it, bind
// a function to it.
func NewOperation[In, Out, State any](e Entity[State], name string, opts ...OperationOption) Operation[State, In, Out] {
	p := operation{entity: e.name, name: name}
	p.options.apply(opts)
	return Operation[State, In, Out]{p}
}

// Name returns the name of the operation.
func (p Operation[State, In, Out]) Name() string { return p.plain.name }

// Start calls the operation of an entity and returns a future of its output. The operation
// runs exactly once, even if the future is canceled.
//
// A canceled call still waits for the operation, and returns its outcome. The tags of the
// orchestration do not reach the entity, so put a tenant into the key or the input.
func (p Operation[State, In, Out]) Start(o *Orchestration, e EntityRef[State], in In, opts ...OperationOption) Future[Out] {
	return Future[Out]{p.plain.start(o, nil, e.id, in, reflect.TypeFor[In](), opts)}
}

// Call calls the operation of an entity and waits for its output; see [Operation.Start].
func (p Operation[State, In, Out]) Call(o *Orchestration, e EntityRef[State], in In, opts ...OperationOption) (Out, error) {
	return p.Start(o, e, in, opts...).Await(o)
}

// Signal calls the operation of an entity without waiting for it. The operation runs
// exactly once. If it fails, the sender is not told, and "reprise now" shows that. Signals
// from one sender to one entity run in the order in which they were sent. The error says
// that the entity's ID or the input is invalid, or that the critical section does not allow
// the signal.
//
// The backlog of an entity is limited in three stages:
//
//   - From 10,000 waiting operations or 16 MiB, calls and signals of clients fail with client.ErrFull.
//   - From 100,000 operations or 160 MiB, calls of orchestrations and signals of entities fail with [ErrFlooded].
//     An orchestration that signals the entity is parked until half of the backlog is done.
//   - From 200,000 operations or 320 MiB, an orchestration that signals the entity from a critical section fails
//     with ErrFlooded.
//
// The signal of [TellEndTo] is always accepted.
func (p Operation[State, In, Out]) Signal(from Sender, e EntityRef[State], in In, opts ...SignalOption) error {
	return p.plain.signal(from, e.id, in, reflect.TypeFor[In](), opts)
}

func (p operation) signal(from Sender, e history.InstanceID, in any, inType reflect.Type, opts []SignalOption) error {
	what := p.what(e)
	input, err := p.input(from.payloads(), what, e, in)
	if err != nil {
		return err
	}
	signal := &history.EntityOperationSignaled{Target: e, Operation: p.name, Input: input}
	for _, opt := range opts {
		opt(signal)
	}
	compareInput(from, signal, inType)
	if err := from.signal(signal); err != nil {
		return fmt.Errorf("signal %s: %w", what, err)
	}
	return nil
}

// start calls the operation, in a critical section if s is not nil.
func (p operation) start(o *Orchestration, s *Section, e history.InstanceID, in any, inType reflect.Type, opts []OperationOption) *future {
	options := p.options
	options.apply(opts)
	var f *future
	if s == nil {
		f = o.newCallOutsideSection(p.what(e))
	} else {
		f = o.newCall(p.what(e))
	}
	if f.done {
		return f
	}
	input, err := p.input(o.codec, f.what, e, in)
	if err == nil {
		err = options.retries.err
	}
	if err == nil {
		err = o.section.checkCall(s, e)
	}
	if err != nil {
		f.settle(nil, fmt.Errorf("call %s: %w", f.what, err))
		return f
	}
	a := &attempts{o: o, future: f, next: s.whileOpen(options.retries.inCode(o))}
	a.about = history.CodeRetry{Kind: history.WaitsForEntity, Name: p.name, Entity: e}
	recorded := o.firstInput(p.name, a.next != nil)
	a.begin = func(settled func(*engine.Promise)) *engine.Promise {
		if s != nil && s.left {
			f.settle(nil, fmt.Errorf("retry %s: the critical section has ended", f.what))
			return nil
		}
		call := &history.EntityOperationCalled{Target: e, Operation: p.name, Input: input, Section: s.id()}
		o.h.InputChecks().Recall(call, recorded)
		compareInput(o, call, inType)
		return o.h.CallEntity(call, f.watchChange(s, e, settled))
	}
	a.start()
	return f
}

// what names the operation of one entity in errors.
func (p operation) what(e history.InstanceID) string {
	return fmt.Sprintf("operation %q of %s", p.name, e)
}

// input checks that e has the operation, and returns the encoded input.
func (p operation) input(c Codec, what string, e history.InstanceID, in any) (history.Payload, error) {
	if err := history.ValidateOperationName(p.name); err != nil {
		return nil, fmt.Errorf("call an operation: %w", err)
	}
	if err := history.ValidateEntityID(e); err != nil {
		return nil, err
	}
	if of, _ := e.Entity(); of != strings.ToLower(p.entity) {
		return nil, fmt.Errorf("the operation belongs to entity %q", p.entity)
	}
	return EncodePayload(c, "input of "+what, in)
}

// bind implements [Descriptor].
func (p Operation[State, In, Out]) bind(r *Registry, fn func(*EntityContext, *State, In) (Out, error)) error {
	var onState func(*EntityContext, In) (Out, error)
	if fn != nil {
		onState = func(e *EntityContext, in In) (Out, error) {
			e.unfit = 0
			return fn(e, e.value.(*State), in)
		}
	}
	return p.plain.bind(r, newEntityCode[State](r, strings.ToLower(p.plain.entity)), functionOf(onState))
}

// bind adds the operation to the code of its entity, or to fresh if it is the first one.
func (p operation) bind(r *Registry, fresh *EntityCode, fn function[*EntityContext]) error {
	what := fmt.Sprintf("operation %q of entity %q", p.name, p.entity)
	key := fresh.name
	code := cmp.Or(r.entities[key], fresh)
	switch {
	case p.name == "":
		return fmt.Errorf("bind %s: the name is empty", what)
	case key == "" || strings.Contains(key, "@"):
		return fmt.Errorf("bind %s: the name of an entity must not be empty or contain @", what)
	case fn.call == nil:
		return fmt.Errorf("bind %s: the function is nil", what)
	case code.operations[strings.ToLower(p.name)] != nil:
		return fmt.Errorf("bind %s: the name is bound already; remove one of the two bindings, or rename one", what)
	case code.state != fresh.state:
		return fmt.Errorf("bind %s: its state type is %v, but that of operations bound before is %v", what, fresh.state, code.state)
	case p.options.retries.err != nil:
		return fmt.Errorf("bind %s: %w", what, p.options.retries.err)
	}
	if err := errors.Join(encodable(r, code.state), encodable(r, fn.in), encodable(r, fn.out)); err != nil {
		return fmt.Errorf("bind %s: %w", what, err)
	}
	r.entities[key] = code
	code.operations[strings.ToLower(p.name)] = overPayloads(r.codec, what, newFieldCheck(r, fn.in, "input of "+what), fn.newInput, fn.call)
	return nil
}

// OperationOption sets how an operation is called: [Retry], [RetryWith].
type OperationOption interface{ operation(*operationOptions) }

type operationOptions struct{ retries Retries }

func (s *operationOptions) apply(opts []OperationOption) {
	for _, opt := range opts {
		opt.operation(s)
	}
}

func (r Retries) operation(s *operationOptions) { s.retries = r }

// SignalOption changes a signal: [SignalAt].
type SignalOption func(*history.EntityOperationSignaled)

// SignalAt delays the signal until t, by the clock of the entity's partition. Other
// operations run in the meantime. A signal that an entity sends to itself is canceled if a later
// operation deletes the entity. That of another sender still arrives, and finds no state.
func SignalAt(t time.Time) SignalOption {
	return func(s *history.EntityOperationSignaled) { s.ScheduledTime = t }
}
