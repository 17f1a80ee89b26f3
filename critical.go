package reprise

import (
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/reprise-run/reprise/engine"
	"github.com/reprise-run/reprise/history"
)

// MaxLocked is the maximum number of entities that one critical section can lock.
const MaxLocked = history.MaxLockSet

// Critical locks the entities, runs fn, and unlocks them. While fn runs, no other caller's
// operation runs on these entities. Operations that arrived earlier run first.
//
//	err := reprise.Critical(o, reprise.Lock(from, to), func(s *reprise.Section) (err error) {
//		var saga reprise.Saga
//		defer saga.Compensate(o, &err)
//		if _, err := reprise.Do(s, from, Withdraw, x.Amount); err != nil {
//			return err
//		}
//		saga.OnFailure(o, "the withdrawal", func(*reprise.Orchestration) error {
//			_, err := reprise.Do(s, from, Deposit, x.Amount)
//			return err
//		})
//		_, err = reprise.Do(s, to, Deposit, x.Amount) // fails if that account is closed
//		return err
//	})
//
// Critical returns the error of fn, or an error that says why it did not run fn:
// [ErrTimeout] if [EnterWithin] ran out.
//
// A section is not a transaction. If fn fails, the operations that it called keep their
// effects, and the status names each changed entity that the code has not put right. The locks are held until fn has
// returned or panicked, or until the orchestration has ended in any other way. They survive crashes of nodes.
//
// A section is a block like [Orchestration.Scope]. Once it is entered, a cancellation reaches it only
// after the grace; see [WithGrace]. The error and the status then name the section. The status also names one that a
// termination or a panic has cut short.
//
// Critical sections cannot deadlock, because the following rules apply from the request
// for the locks until their release. They apply to all coroutines of the orchestration,
// and breaking them gives an error:
//
//   - Call only locked entities, and only with [Do] and [StartIn].
//   - Do not signal locked entities.
//   - Do not enter another section, and do not start sub-orchestrations that you await.
//
// Coroutines that each need a section can take turns with a [Mutex].
//
// A step that would break these rules waits for the section of another coroutine if the step or the
// section is in an undo or in [Orchestration.Shielded]. Even Start and Signal wait then. Steps get their turns in order,
// and fail once no section has ended for [FinishLimit]. [EnterWithin] replaces that limit with one for the whole wait.
// A step that waits has not started, so the end of its block refuses it.
func Critical(o *Orchestration, lock LockSet, fn func(s *Section) error, opts ...SectionOption) error {
	var options sectionOptions
	for _, opt := range opts {
		opt(&options)
	}
	if o = o.here(); options.err == nil {
		if err := o.awaitTurnForSection(&options); err != nil {
			return err
		}
	}
	if err := errors.Join(o.section.checkNesting(), lock.problem(), options.err); err != nil {
		return o.stepError(fmt.Errorf("enter a critical section over %v: %w", lock, err), o.scope.cleansUp())
	}
	entered := o.newFuture(fmt.Sprintf("critical section over %v", lock), o.scope.whyNoStep(o.branch()))
	if entered.done {
		o.interrupt(entered.err, startsStep)
		return entered.err
	}
	s := &Section{o: o, locked: lock.entities, entered: entered}
	entered.cancel = func(string) { s.leave() }
	entered.begun = true
	entered.decide(func() {
		s.lock = o.h.RequestLock(&history.EntityLockRequested{LockSet: lock.entities}, func(*engine.Promise) { entered.settle(nil, nil) })
	})
	o.section = s
	defer s.leave()
	if err := options.wait(o, Future[None]{entered}); err != nil {
		return err
	}
	if o.hasOldRules() {
		return fn(s)
	}
	return s.run(fn)
}

// LockSet is the set of entities that a critical section locks. Create it with [Lock].
type LockSet struct{ entities []history.InstanceID }

// Lock returns a set of entities. Order and duplicates do not matter.
func Lock(entities ...EntityReference) LockSet {
	var l LockSet
	for _, e := range entities {
		l.entities = append(l.entities, e.ID())
	}
	slices.Sort(l.entities)
	l.entities = slices.Compact(l.entities)
	return l
}

// String returns the IDs of the first entities, and how many more there are.
func (l LockSet) String() string {
	var b strings.Builder
	for i, id := range l.entities {
		switch {
		case i == 4:
			fmt.Fprintf(&b, " and %d more", len(l.entities)-i)
			return b.String()
		case i > 0:
			b.WriteString(", ")
		}
		b.WriteString(string(id))
	}
	return b.String()
}

func (l LockSet) problem() error {
	if len(l.entities) == 0 {
		return errors.New("the set of entities to lock is empty")
	}
	if len(l.entities) > MaxLocked {
		return fmt.Errorf("it locks %d entities; at most %d are allowed", len(l.entities), MaxLocked)
	}
	for _, id := range l.entities {
		if err := history.ValidateEntityID(id); err != nil {
			return err
		}
	}
	return nil
}

// SectionOption sets how a critical section is entered: [EnterWithin].
type SectionOption func(*sectionOptions)

type sectionOptions struct {
	within time.Duration // 0: no limit
	err    error
}

// EnterWithin limits how long [Critical] waits for its turn and for the locks. When the time is over,
// Critical releases the locks that it has and returns [ErrTimeout].
func EnterWithin(d time.Duration) SectionOption {
	return func(s *sectionOptions) {
		if s.within = d; d <= 0 {
			s.err = fmt.Errorf("a limit of %v; it must be above 0", d)
		}
	}
}

func (s sectionOptions) wait(o *Orchestration, entered Future[None]) error {
	defer o.branch().queue()()
	if s.within == 0 {
		_, err := entered.Await(o)
		return err
	}
	_, err := WithTimeout(o, s.within, entered)
	return err
}

// Section is a critical section that an orchestration is in. Use it with [Do] and
// [StartIn].
type Section struct {
	o       *Orchestration
	locked  []history.InstanceID // sorted
	lock    *engine.Promise
	left    bool
	entered *future
	// Its work has a scope, and grace is the timer that delays a cancellation. The old rules have neither.
	scope *scope
	grace *engine.Promise
	cut   bool // the grace is over
	// changes has the entities that it has changed, and has not put right.
	changes map[history.InstanceID]change
}

// Do calls an operation of a locked entity and waits for its outcome. The error is that of
// the operation, or says that the entity is not locked.
func Do[State, In, Out any](s *Section, e EntityRef[State], p Operation[State, In, Out], in In, opts ...OperationOption) (Out, error) {
	f := StartIn(s, e, p, in, opts...)
	s.o.wait(func() bool { return f.f.done })
	return f.outcome()
}

// StartIn calls an operation of a locked entity and returns a future of its output, so
// that several entities can work at the same time. The operation runs in the section even
// if the section ends before the future is done.
func StartIn[State, In, Out any](s *Section, e EntityRef[State], p Operation[State, In, Out], in In, opts ...OperationOption) Future[Out] {
	o, shield := s.scopeOfCall()
	f := p.plain.start(o, s, e.id, in, reflect.TypeFor[In](), opts)
	f.shield = shield
	return Future[Out]{f}
}

// leave unlocks the entities, and withdraws requests for locks.
func (s *Section) leave() {
	if s.left {
		return
	}
	s.left = true
	s.o.section, s.o.sectionLeft = nil, s.o.h.Now()
	s.o.h.ReleaseLock(s.lock)
}

// id returns the ID of the decision that entered the section, or [history.NoID] if s is
// nil.
func (s *Section) id() int32 {
	if s == nil {
		return history.NoID
	}
	return s.lock.ID()
}

// whileOpen stops the retries of a call when the section has ended.
func (s *Section) whileOpen(next whatNext) whatNext {
	if s == nil || next == nil {
		return next
	}
	return func(attempt int, f *history.Failure, err error) (backOff, bool) {
		if s.left {
			return backOff{}, false
		}
		return next(attempt, f, err)
	}
}

// checkCall returns why the orchestration must not call the entity through the section via,
// which is nil for a call outside of any section. It returns nil if the call is allowed.
//
// Like in the methods below, the receiver is the section that the orchestration is in, or
// nil.
func (s *Section) checkCall(via *Section, entity history.InstanceID) error {
	switch {
	case via != nil && via != s:
		return errors.New("the critical section has ended")
	case via == nil && s != nil:
		return fmt.Errorf("the orchestration is in a critical section over %v; until that ends, all its coroutines may call only the locked entities, with reprise.Do", LockSet{s.locked})
	case via != nil && !via.locks(entity):
		return errors.New("the critical section has not locked the entity; add it to reprise.Lock")
	}
	return nil
}

// checkSignal returns why the orchestration must not signal the entity.
func (s *Section) checkSignal(entity history.InstanceID) error {
	if s != nil && s.locks(entity) {
		return errors.New("the critical section has locked the entity; call the operation with reprise.Do, or signal after the section")
	}
	return nil
}

// checkNesting returns why the orchestration must not enter another section.
func (s *Section) checkNesting() error {
	if s != nil {
		return fmt.Errorf("the orchestration is already in a critical section over %v; lock all entities in one section, or let coroutines take turns with a reprise.Mutex", LockSet{s.locked})
	}
	return nil
}

// checkStart returns why the orchestration must not start a sub-orchestration.
func (s *Section) checkStart() error {
	if s != nil {
		return fmt.Errorf("the orchestration is in a critical section over %v, and a sub-orchestration could wait for its locks forever; start it before or after the section", LockSet{s.locked})
	}
	return nil
}

func (s *Section) locks(entity history.InstanceID) bool {
	_, found := slices.BinarySearch(s.locked, entity)
	return found
}
