package reprise

import (
	"errors"
	"fmt"
	"reflect"
	"strconv"

	"github.com/reprise-run/reprise/engine"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/internalapi"
)

// Event declares an external event: its name and the type of its data. The name is
// case-insensitive.
//
// A wait skips an event that does not fit T, and goes on; its timeout keeps running. Such data have another type, or an
// unknown field beside a missing one. An event without data fits [None], a pointer, an interface, and whatever {} fits.
// To refuse more, give T a method UnmarshalJSON. An event is also skipped if the codec fails on it three times, unless the error is
// [Transient] or a key is missing.
//
// A skipped event never comes back. The history has all of them, and the status the newest five.
type Event[T any] struct{ plain event }

type event struct {
	name string
	what string // names it in errors
}

// NewEvent declares an event. Do that in a variable of a package, so that other releases learn of its fields. A run
// then waits instead of dropping one of them.
func NewEvent[T any](name string) Event[T] {
	return Event[T]{event{name: name, what: declareMessage("event", name, reflect.TypeFor[T]())}}
}

// Name returns the name.
func (e Event[T]) Name() string { return e.plain.name }

// Receive returns a future of the next event of this name. Events are buffered until they
// are received, in the order in which they arrived. The future takes an event only when the code
// awaits it, lets it win a race, or finds it done.
func (e Event[T]) Receive(o *Orchestration) Future[T] {
	return Future[T]{e.plain.receive(o, reflect.TypeFor[T]())}
}

func (e event) receive(o *Orchestration, dataType reflect.Type) *future {
	f := o.newMessage(e.what)
	f.data = true
	if err := history.ValidateEventName(e.name); err != nil {
		f.settle(nil, fmt.Errorf("wait for an event: %w", err))
	}
	if f.done {
		return f
	}
	f.expect(e.name, func() {
		f.arrival = o.h.Inbox().Receive(e.name, func(p *engine.Promise) { f.settle(p.Result, nil) })
		f.skipMisfits(internalapi.Message{Kind: "event", Name: e.name}, "data of ", dataType)
	})
	return f
}

// TryReceive takes the next event of this name if there is one. It never waits for an event, and no
// coroutine or update handler runs meanwhile. ok says whether it took one. The errors are those of
// [Event.Await]. A canceled scope takes nothing; use [Orchestration.Shielded] then. Until a deadline has canceled the
// scope, TryReceive also takes an event that arrived after it.
//
// If ok is false and err is nil, the orchestration has got every event of this name that a client has raised with
// success. That stays true until it waits, so it can end without losing one. It may still call a [Local]
// activity, and send messages.
//
// To find that out takes a turn, which the history records. [Orchestration.Now] may advance.
//
// Because of that turn, adding or removing a call needs a patch or a version. TryReceive panics in the condition of
// [Orchestration.WaitUntil].
//
// From an empty result until the next wait or the end, clients that raise this event have to wait. After 3 seconds
// they are refused as overloaded, and the Go client retries. So keep local activities short there, and do not raise
// the event from them. An instance that is suspended or parked there refuses the event until it continues.
//
// An event of [Event.Send] cannot be refused, so one that is late or delayed stays untaken; see [StartAndSend]. A
// loop around TryReceive must wait now and then: updates, queries, timers and a cancellation reach the code only at a
// wait.
func (e Event[T]) TryReceive(o *Orchestration) (data T, ok bool, err error) {
	next := e.Receive(o)
	if next.f.done {
		next.f.see()
		return data, false, next.f.err
	}
	listen(next.f)
	if o.h.Inbox().Poll(next.f.arrival); !next.f.done || !next.f.take() {
		next.Cancel(o)
		return data, false, nil
	}
	data, err = next.outcome()
	return data, true, err
}

// Await waits for the next event of this name; see [Event.Receive].
func (e Event[T]) Await(o *Orchestration) (T, error) { return e.Receive(o).Await(o) }

// Send sends the event to an instance, which may be the sender itself. It is delivered
// exactly once and in order, after the sender's decision is committed. An instance that
// does not exist or has ended drops it, and the task hub lists it. The error says that the
// name, the ID or the data is invalid, or that the scope is canceled.
func (e Event[T]) Send(from Sender, to history.InstanceID, data T) error {
	sent, err := e.plain.sent(from, to, data)
	if err != nil {
		return err
	}
	compareInput(from, sent, reflect.TypeFor[T]())
	return from.sendEvent(sent)
}

// sent returns the decision to send the event.
func (e event) sent(from Sender, to history.InstanceID, data any) (*history.EventSent, error) {
	what := fmt.Sprintf("event %q", e.name)
	if err := history.ValidateEventName(e.name); err != nil {
		return nil, fmt.Errorf("send an event: %w", err)
	}
	if err := history.ValidateOrchestrationID(to); err != nil {
		return nil, fmt.Errorf("send %s: %w", what, err)
	}
	sent := &history.EventSent{Instance: to, Name: e.name}
	err := tagEvent(from, sent)
	if err != nil {
		return nil, fmt.Errorf("send %s: %w", what, err)
	}
	sent.Input, err = EncodePayload(from.payloads(), "data of "+what, data)
	return sent, err
}

// Query declares a query: a question that callers ask an orchestration, and that it
// answers from its present state without changing it.
type Query[In, Out any] struct{ name string }

// NewQuery declares a query.
func NewQuery[In, Out any](name string) Query[In, Out] { return Query[In, Out]{name} }

// Name returns the name.
func (q Query[In, Out]) Name() string { return q.name }

// Handle sets the function that answers the query, also after the end of the
// orchestration. It replaces an earlier one.
//
//	done := 0
//	Progress.Handle(o, func(reprise.None) (int, error) { return done, nil })
//
// The handler runs while the orchestrator waits, and sees its last committed state. It
// must not change variables: the change could disappear with a crash. It must not block.
// If it starts something, waits, or draws IDs or random numbers, it panics. The caller
// gets a panic as a *[PanicError]; the orchestration continues.
func (q Query[In, Out]) Handle(o *Orchestration, fn func(In) (Out, error)) {
	if q.name == "" || fn == nil {
		panic(misuse("a query needs a name and a handler"))
	}
	what := fmt.Sprintf("query %q", q.name)
	o.h.HandleQuery(q.name, payloadHandler(o.codec, what, nil, fn))
}

// payloadHandler returns a handler of queries or updates that takes and returns payloads. by is nil or [screened].
// It is not inlined, like [NoOutput].
//
//go:noinline
func payloadHandler[In, Out any](c Codec, what string, by any, fn func(In) (Out, error)) func(history.Payload) (history.Payload, *history.Failure) {
	return plainHandler(c, what, by, func() any { return new(In) }, func(_, in any) (any, error) { return fn(*in.(*In)) })
}

func plainHandler(c Codec, what string, by any, newInput func() any, fn func(any, any) (any, error)) func(history.Payload) (history.Payload, *history.Failure) {
	answer := overPayloads(c, what, nil, newInput, fn)
	return func(input history.Payload) (history.Payload, *history.Failure) {
		output, err := answer(by, input)
		return output, FailureOf(c, err)
	}
}

// Update declares an update: a request to a running orchestration, which changes it and
// gets a reply. If its input does not fit, as for an [Event], the code does not see it, and the caller gets a
// *[PayloadError].
type Update[In, Out any] struct{ plain update }

type update struct{ name string }

// NewUpdate declares an update. A run refuses one of which it would drop a field; see [NewEvent].
func NewUpdate[In, Out any](name string) Update[In, Out] {
	declareMessage("update", name, reflect.TypeFor[In]())
	return Update[In, Out]{update{name: name}}
}

// Name returns the name.
func (u Update[In, Out]) Name() string { return u.plain.name }

func (u update) what() string {
	if u.name == "" {
		panic(misuse("an update needs a name"))
	}
	return fmt.Sprintf("update %q", u.name)
}

// Check sets a function that accepts or refuses each update. If it returns an error, the
// caller gets that error, and nothing is recorded. Like the handler of a [Query], check
// must not change anything. An update that has waited is checked again when the code takes it.
//
// Updates are refused until [Update.Check], [Update.Handle] or [Update.Receive] is called
// for their name. So call one of them before the orchestrator waits for the first time.
func (u Update[In, Out]) Check(o *Orchestration, check func(In) error) {
	o.checkUpdates(u.plain.name, payloadHandler(o.codec, u.plain.what(), nil, func(in In) (None, error) { return None{}, check(in) }))
	u.plain.refuseLoss(o, reflect.TypeFor[In]())
}

// Handle sets the function that handles each update. Its result is the reply:
//
//	price := in.Price
//	SetPrice.Handle(o, func(p int) (int, error) { before := price; price = p; return before, nil })
//	err := o.WaitUntil(func() bool { return price > 100 })
//
// fn runs on the orchestrator's goroutine while the orchestrator waits. It may change the
// orchestrator's variables, start activities, timers and other orchestrations, and call a
// [Local] activity. It must not wait; use [Update.Receive] for that, or start a coroutine with [Orchestration.Go].
// It does not run during a local activity. If it panics, the instance is parked.
//
// The handler ends when the scope of o ends or is canceled. Later updates are refused.
func (u Update[In, Out]) Handle(o *Orchestration, fn func(In) (Out, error)) {
	u.plain.handle(o, reflect.TypeFor[In](), reflect.TypeFor[Out](), payloadHandler(o.codec, u.plain.what(), screened{o.h.Rules().HasWholeValues()}, fn))
}

func (u update) handle(o *Orchestration, inType, outType reflect.Type, fn func(history.Payload) (history.Payload, *history.Failure)) {
	o.handleUpdates(u.name, u.what(), inType, outType, fn)
	u.refuseLoss(o, inType)
}

// Receive returns a future of the next update. Updates are buffered until they are
// received, in order. The orchestrator may wait before it replies with [Asked.Reply]. An
// update without a reply fails when the orchestration ends.
//
// Updates also wait between two scopes that receive them. To refuse those that come too late, give the whole
// orchestration an [Update.Check].
func (u Update[In, Out]) Receive(o *Orchestration) Future[Asked[In, Out]] {
	return Future[Asked[In, Out]]{u.plain.receive(o, reflect.TypeFor[In]())}
}

func (u update) receive(o *Orchestration, inType reflect.Type) *future {
	f := o.newMessage(u.what())
	if f.done { // the scope is canceled
		return f
	}
	o.h.Updates().AcceptUpdates(u.name)
	u.refuseLoss(o, inType)
	f.expect(u.name, func() {
		f.arrival = o.h.Updates().ReceiveUpdate(u.name, func(p *engine.Promise) {
			f.value = p.Update()
			f.settle(p.Result, nil)
		})
		f.skipMisfits(internalapi.Message{Kind: "update", Name: u.name}, "input of ", inType)
	})
	return f
}

// Asked is an update that an orchestrator has received.
type Asked[In, Out any] struct {
	// In is the input of the update.
	In In

	o      *Orchestration
	what   string
	update *engine.Update
}

// Reply sends the reply: err if it is not nil, otherwise out. Only the first reply counts.
func (a Asked[In, Out]) Reply(out Out, err error) {
	var output history.Payload
	if err == nil {
		output, err = EncodePayload(a.o.codec, "reply to "+a.what, out)
	}
	if err != nil {
		output = nil
	}
	a.o.reply(a.update, reflect.TypeFor[Out](), output, FailureOf(a.o.codec, err))
}

// fromUpdate implements received.
func (Asked[In, Out]) fromUpdate(f *future) (any, error) {
	a := Asked[In, Out]{o: f.o, what: f.what, update: f.value}
	err := f.readMessage("input of "+f.what, &a.In)
	if err != nil {
		a.In = *new(In)
		a.Reply(*new(Out), err)
	}
	return a, err
}

// received is a type whose values are created from an update instead of a payload.
type received interface {
	fromUpdate(f *future) (any, error)
}

// Sender can signal entities, send events and start detached orchestrations. It is an
// *[Orchestration], or the *[EntityContext] of an operation. Everything is delivered
// exactly once, after the sender's decision is committed. If an operation fails, nothing
// that it sent is delivered.
type Sender interface {
	payloads() Codec
	signal(*history.EntityOperationSignaled) error
	sendEvent(*history.EventSent) error
	// startDetached also sets the instance ID, if the caller did not choose one.
	startDetached(*history.SubOrchestrationInstanceCreated) error
}

var (
	_ Sender = (*Orchestration)(nil)
	_ Sender = (*EntityContext)(nil)
)

func (o *Orchestration) payloads() Codec { return o.codec }

func (o *Orchestration) signal(s *history.EntityOperationSignaled) error {
	if o.section != nil && o.section.locks(s.Target) {
		o.awaitOtherSection()
	}
	refused, err := o.send(operation{name: s.Operation}.what(s.Target))
	if err = errors.Join(err, o.stepError(o.section.checkSignal(s.Target), o.here().scope.cleansUp())); err != nil {
		if refused != nil {
			refused.err = err
		}
		return err
	}
	if o.here().scope.inUndo() {
		o.undoChange(nil, s.Target)
	}
	o.countEffect()
	o.h.SignalEntity(s)
	return nil
}

func (o *Orchestration) sendEvent(e *history.EventSent) error {
	if _, err := o.send("event " + strconv.Quote(e.Name)); err != nil {
		return err
	}
	o.countEffect()
	o.h.SendEvent(e)
	return nil
}

func (o *Orchestration) startDetached(child *history.SubOrchestrationInstanceCreated) error {
	if _, err := o.send("orchestration " + strconv.Quote(child.Name)); err != nil {
		return err
	}
	o.countEffect()
	o.h.StartDetached(child)
	return nil
}
