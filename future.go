package reprise

import (
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/reprise-run/reprise/engine"
	"github.com/reprise-run/reprise/history"
)

// Future is a value that arrives later, such as the output of an activity. It belongs to
// the orchestration that created it.
type Future[T any] struct{ f *future }

// Await waits for the value. Later calls return the same value or error.
//
// If the scope of o is canceled in the meantime, a timer or a wait for a message returns a *[CanceledError]. A call of
// that scope is asked to end, and Await returns what has happened: its result, an error with one of your codes, or
// [ErrCanceled]. For an activity, that also is [ErrNotBegun] or [ErrOutcomeUnknown].
func (f Future[T]) Await(o *Orchestration) (T, error) { return valueOf[T](f.f, f.f.await(o)) }

func (f *future) await(o *Orchestration) error {
	o.h.RefuseReadOnly("wait")
	o = o.here()
	b := o.branch()
	b.awaits = f.of(o)
	defer func() { b.awaits = nil }()
	if f.message != nil {
		if _, err := o.first([]*future{f}); err != nil {
			return err
		}
		return f.look()
	}
	o.h.WaitForBells(&f.settled, &o.scope.canceled, func() bool { return f.done || o.scope.err != nil && !f.ending })
	if f.fired != 0 && o.scope.isTooLate(f.fired, b) { // the sleep ends only with the block
		return o.waitUntil(waits, func() bool { return false })
	}
	if !f.done {
		return o.refuse(o.scope.err, waits)
	}
	return f.look()
}

// Done reports whether Await would return without waiting. From [Event.Receive] until the
// orchestrator next has to wait, it finds the same events as [Event.TryReceive], and is a step like it.
func (f Future[T]) Done() bool { return f.f.isDone() }

func (f *future) isDone() bool {
	switch {
	case f == nil:
		return false
	case f.o.hasOldRules():
		return f.oldIsDone()
	}
	return f.tryTake()
}

// Cancel says that the value is not needed any more. See [Future.Await] for its outcome. An
// activity that runs gets a canceled context, and a timer does not fire. Cancel has no
// effect on a future that is done, with one exception: if an event or an update has arrived,
// and the orchestrator has not looked at it, the next future of that name gets it.
//
// A sub-orchestration is asked to end, and may clean up. Await then waits for its outcome.
func (f Future[T]) Cancel(o *Orchestration) {
	f.of(o).unwanted = true
	f.f.end(ErrCanceled, "")
}

func (f Future[T]) of(o *Orchestration) *future { return f.f.of(o) }

// of returns the future, and panics if it cannot be used with o.
func (f *future) of(o *Orchestration) *future {
	switch {
	case f == nil:
		panic(misuse("a zero Future was used; get one from a method such as Start, Receive or Timer"))
	case f.o.running != o.running:
		panic(misuse("the future of %s was used with another orchestration", f.what))
	}
	return f
}

func (f Future[T]) outcome() (T, error) { return valueOf[T](f.f, f.f.look()) }

// look notes that the code gets the outcome, and returns its error.
func (f *future) look() error {
	f.read()
	f.see()
	if f.err != nil {
		return f.handOver(f.trail.explain(f.err))
	}
	if f.arrival != nil {
		f.o.h.Tags().TakeTags(f.arrival)
	}
	return nil
}

// valueOf returns the value of a future, unless looking at it has given an error.
func valueOf[T any](f *future, err error) (T, error) {
	if err != nil {
		return *new(T), err
	}
	if r, ok := any(*new(T)).(received); ok {
		v, err := r.fromUpdate(f)
		return v.(T), err
	}
	var v T
	if err := f.decode(&v); err != nil {
		return *new(T), err
	}
	return v, nil
}

func (f *future) decode(into any) error {
	if f.data {
		return f.readMessage("data of "+f.what, into)
	}
	return f.readResult(into)
}

// Awaitable is a future of any type, for [Race] and [First].
type Awaitable interface {
	of(o *Orchestration) *future
}

// future is a [Future] without its type.
type future struct {
	o        *Orchestration
	what     string // names it in errors
	born     moment
	by       *branch // which has made it
	done     bool
	position int // the [engine.Handle.Position] of its outcome, or the rank of its message
	order    int // its number in the order in which futures were done; messages come first
	result   history.Payload
	err      error
	value    *engine.Update // the update, if the future waits for one
	// arrival is the promise of an event or an update; nil for everything else.
	arrival *engine.Promise
	// waiters are called once, when the future is done.
	waiters []func()
	settled engine.Bell
	// cancel decides that the outcome is not needed; nil if there is nothing to cancel.
	cancel func(reason string)
	// askToEnd asks a sub-orchestration to end. It reports whether its outcome will still
	// arrive. It is nil for everything else.
	askToEnd func(reason string) bool
	// isMessage is true if it waits for an event or an update.
	isMessage bool
	// data is true if the value is the data of an event.
	data bool
	// excused is true once a replay has gone on with a result that does not fit.
	excused bool
	// undoReads is true while an undo reads the result. That may drop no field at all, unless the undo is recorded.
	undoReads bool
	// own is true if the result is from code that the program binds itself; see [future.hasOwnResult].
	own bool
	// fitting is the message that its filter has decoded last, until the code gets it.
	fitting *decoded
	// begun is true if a decision was made, so that the work may have been done.
	begun bool
	// allOrNothing is true for a step of a saga that has no effect if it reports a failure.
	allOrNothing bool
	// queued is true once a [queue] has the future, and relies on it to stay done.
	queued bool
	// ending is true once a call was asked to end, and its outcome will still arrive.
	ending bool
	// canceled is the error with which it was canceled. aborted is true if that has become its outcome.
	canceled error
	aborted  bool
	// seen is true once the code has got its outcome.
	seen bool
	// overdue is true for a timer that was due before it was set.
	overdue bool
	// due is the time of a timer, and fired its moment once it has fired.
	due   time.Time
	fired moment
	// shield is for [future.moveToShield].
	shield *scope

	// message is set for an event or an update, and call while a call is not done. The old rules set neither.
	message *messageWait
	call    *attempts
	// owed is true if somebody relies on the call to finish, although no code may look at its outcome.
	// That is decided when it is canceled.
	owed bool
	// forMessage is true if its branch had taken a message when the call began.
	forMessage bool
	// lost is true if a race has ended without it, so that nobody relies on its success.
	lost bool
	// hasUndo is true for a step of a saga. A local one is done before it gets its step and its saga.
	hasUndo bool
	// isEffect is true while it counts among the effects of the run.
	isEffect bool
	// cleanup is what [scope.cleansUp] said when it began.
	cleanup bool
	// These name the call for a person; see [future.askForCheck].
	check    *check
	taskID   int32
	noEffect bool
	// isCall is true for an activity, a sub-orchestration or an operation, except under the old rules.
	isCall bool
	// unwanted is true if the code has canceled or undone it, or it has lost a race. Then its failure does not matter.
	unwanted bool
	// One of these is set if it has failed or was refused; see [looseEnd].
	looseEnd *looseEnd
	refusal  *refusedCleanup

	// step has the decisions of a step of a saga.
	step  *engine.SagaStep
	saga  *Saga
	trail trail
}

// promise returns a future of the scope of o. If the scope is canceled, the future is done
// already, and the caller must not make a decision for it.
func (o *Orchestration) promise(what string) *future {
	o = o.here()
	return o.newFuture(what, o.scope.canceledFor(o.branch()))
}

// newFuture is [Orchestration.promise] with another reason to refuse the future, or nil.
func (o *Orchestration) newFuture(what string, refusal *CanceledError) *future {
	f := &future{o: o, what: what, born: nextMoment(), by: o.branch()}
	if refusal != nil {
		o.h.Refuse()
		f.canceled, f.aborted = refusal, true
		f.settle(nil, refusal)
		return f
	}
	o.scope.add(f)
	if f.cleanup = o.scope.cleansUp(); f.cleanup {
		for s := o.scope; s.parent.cleansUp(); s = s.parent {
			s.cleanup = true
		}
	}
	return f
}

func (f *future) settle(result history.Payload, err error) {
	if f.done {
		return
	}
	f.o.settled++
	f.done, f.order, f.result, f.err = true, f.o.settled, result, f.o.stepError(err, f.cleanup && !f.aborted)
	f.cancel, f.askToEnd, f.call = nil, nil, nil
	f.settled.Ring()
	if f.position = f.o.h.Position(); f.message != nil && err == nil {
		f.position, f.order = f.arrival.Rank(), math.MinInt+f.arrival.Position()
	}
	if f.arrival == nil || err != nil {
		f.o.scope.remove(f)
	}
	if err != nil && f.isCall && !f.aborted {
		f.noteFailure()
	}
	if f.isEffect && f.leftNothing() {
		f.discountEffect()
	}
	waiters := f.waiters
	f.waiters = nil
	for _, waiter := range waiters {
		waiter()
	}
}

// read notes that the orchestrator knows that the future is done.
func (f *future) read() {
	if f.arrival != nil && f.o.h.Inbox().Read(f.arrival) {
		f.o.scope.remove(f)
	}
}

// giveBack gives an event or an update that the orchestrator has not looked at to the next
// wait. The future then has the error err.
func (f *future) giveBack(err error, patch string) {
	if f.arrival != nil && f.o.h.Inbox().Return(f.arrival, patch) {
		f.result, f.value, f.err, f.canceled, f.aborted = nil, nil, err, err, true
		f.o.scope.remove(f)
	}
}

// endWithScope is [future.end] for a cancellation of its scope.
func (f *future) endWithScope(err *CanceledError) {
	switch {
	case f.o.hasOldRules():
		if err == errReturned && f.askToEnd != nil || f.moveToShield() { // sub-orchestrations may outlive their parent
			return
		}
	case f.call != nil && !f.ending:
		f.owed = f.owed || f.by.losesWork(err, waits) || f.o.scope.cutsShort(err) || f.saga.cutsShort(f, err)
	}
	f.end(err, err.recordedReason())
}

// end cancels what the future waits for, and settles it with err. A call may
// only be asked to end, and the future is done when it has ended.
func (f *future) end(err error, reason string) {
	if f.done {
		f.giveBack(err, engine.CanceledWait)
		return
	}
	if f.ending {
		return
	}
	if f.canceled = err; f.call != nil {
		f.ending = true
		f.call.requestEnd(reason)
		return
	}
	if f.askToEnd != nil && f.askToEnd(reason) {
		f.ending = true
		return
	}
	if f.cancel != nil {
		f.cancel(reason)
	}
	f.by.actedLate = f.by.actedLate || f.begun && f.o.scope.err != nil
	f.aborted = true
	f.settle(nil, err)
}

// All waits until every future is done. It returns the values in the order of the futures,
// and the errors joined by errors.Join. The value of a failed future is zero.
//
//	quotes, err := reprise.All(o, Quote.Start(o, "A"), Quote.Start(o, "B"))
//
// All declares the calls independent that were started since the last wait. So a rewind runs those that have failed
// again without a decision. Do not pass it a call together with its fallback.
func All[T any](o *Orchestration, fs ...Future[T]) ([]T, error) {
	if len(fs) > 1 && !o.h.Quiet() {
		steps := make([]int32, 0, len(fs))
		for _, f := range fs {
			if f := f.of(o); f.begun && !f.done {
				steps = append(steps, f.taskID)
			}
		}
		o.h.DeclareIndependent(steps)
	}
	return awaitAll(o, fs)
}

func awaitAll[T any](o *Orchestration, fs []Future[T]) ([]T, error) {
	if o = o.here(); !o.hasOldRules() && o.scope.whyNoMessage() == nil {
		all := futuresOf(o, fs)
		listen(all...)
		defer stopListening(all...)
	}
	values := make([]T, len(fs))
	var errs []error
	canceled := false
	for i, f := range fs {
		var err error
		if values[i], err = f.Await(o); err != nil {
			if err = f.f.amongOthers(err); o.scope.err != nil && err == error(o.scope.err) {
				if canceled {
					continue // report it once
				}
				canceled = true
			}
			errs = append(errs, err)
		}
	}
	return values, errors.Join(errs...)
}

// Limit is the maximum number of futures that [Map] has pending at the same time.
type Limit int

// Map starts a future for each item, with at most limit of them pending at the same time,
// and waits for all. It returns the values in the order of the items, and the errors
// joined by errors.Join. The value of a failed future is zero.
//
//	receipts, err := reprise.Map(o, orders, reprise.Limit(20),
//		func(o *reprise.Orchestration, order Order) reprise.Future[Receipt] { return Charge.Start(o, order) })
//
// If an item needs several steps, start a sub-orchestration for it, or use coroutines and
// a [Semaphore].
//
// Map declares its items independent, like [All].
func Map[In, Out any](o *Orchestration, items []In, limit Limit, start func(o *Orchestration, item In) Future[Out]) ([]Out, error) {
	if limit < 1 {
		return nil, fmt.Errorf("map: the limit is %d; it must be at least 1", limit)
	}
	pending, scope := 0, o.here().scope
	fs := make([]Future[Out], len(items))
	var group engine.Group
	for i, item := range items {
		o.wait(func() bool { return pending < int(limit) || scope.err != nil })
		o.h.AsItem(&group, i, func() { fs[i] = start(o, item) })
		if f := fs[i].of(o); !f.done {
			listen(f) // All takes each message
			pending++
			f.waiters = append(f.waiters, func() { pending-- })
		}
	}
	return awaitAll(o, fs)
}
