package reprise

import (
	"slices"

	"github.com/reprise-run/reprise/engine"
)

// Go runs fn as a coroutine of this orchestration. It starts at the next wait, and gets o
// as its argument. Only one coroutine runs at a time, until it waits. So coroutines need
// no locks for shared variables, and replay runs them in the same order.
//
// Use Go instead of the go statement, and [WaitGroup], [Channel], [Mutex] and [Semaphore]
// of this package instead of those of package sync.
//
// Go does not wait for the coroutine; [WaitGroup] does. When its scope ends, a coroutine may finish the call that it
// has begun, or its work on a message; see [Orchestration.Scope]. Then it is canceled, and may clean up.
//
// If a coroutine panics, the orchestrator panics where it waits. If
// all coroutines wait for each other, the orchestrator panics with the lines where they
// wait. Neither can happen once the orchestrator has returned: a panic then parks the run,
// and the run ends without a coroutine that nothing can wake. The
// status names what the sagas of such a coroutine have not undone, as after a termination.
//
// Each coroutine has a stack. It takes no time while it waits for one future, a channel or a semaphore; other waits
// are looked at after each event. For many thousands of items, use [Map] or sub-orchestrations.
func (o *Orchestration) Go(fn func(o *Orchestration)) { o.startBranch(fn) }

// Background is [Orchestration.Go] for work that never finishes by itself, such as the renewal of a lease. It goes on
// while the other work of its scope finishes, and is canceled then. The status does not ask a person to check its calls.
// But if it takes a message, its work on that gets the time to finish, as in any coroutine.
func (o *Orchestration) Background(fn func(o *Orchestration)) {
	if b := o.startBranch(fn); !o.hasOldRules() {
		b.home.background = true
	}
}

func (o *Orchestration) startBranch(fn func(o *Orchestration)) (b *branch) {
	o.h.Go(func() { o.runBranch(b, func() { fn(o) }) })
	return o.here().newBranch(o.branch())
}

// WaitGroup waits for coroutines of an orchestration. The zero value is ready to use.
//
//	var group reprise.WaitGroup
//	for _, order := range orders {
//		group.Go(o, func(o *reprise.Orchestration) { … })
//	}
//	err := group.Wait(o)
type WaitGroup struct {
	// running counts the coroutines that have not ended, by their scopes.
	running map[*scope]int
	// interrupted is true if a cancellation has reached the code of a coroutine.
	interrupted bool
}

// Go runs fn as a coroutine that the group waits for; see [Orchestration.Go].
func (w *WaitGroup) Go(o *Orchestration, fn func(o *Orchestration)) {
	if w.running == nil {
		w.running = make(map[*scope]int)
	}
	scope := o.here().scope
	w.running[scope]++
	o.Go(func(o *Orchestration) {
		defer func() {
			w.interrupted = w.interrupted || o.branch().stopped != nil
			if w.running[scope]--; w.running[scope] == 0 {
				delete(w.running, scope)
			}
		}()
		fn(o)
	})
}

// Wait waits until all coroutines of the group have ended. If the scope of o is canceled
// before that, it returns the *[CanceledError]. But first it waits for the coroutines that
// are canceled too, because they may have to clean up. It returns nil if all have
// finished before the cancellation could stop them.
func (w *WaitGroup) Wait(o *Orchestration) error {
	if o.hasOldRules() {
		return w.oldWait(o)
	}
	scope := o.here().scope
	o.h.Wait(func() bool { return len(w.running) == 0 || scope.err != nil && !w.cleansUp() })
	if err := scope.whyNoMessage(); err != nil && (w.interrupted || len(w.running) > 0) {
		return o.refuse(err, waits)
	}
	o.passTimerOn()
	o.proceed()
	return nil
}

// cleansUp reports whether a coroutine still runs although it is canceled.
func (w *WaitGroup) cleansUp() bool {
	for s := range w.running {
		if s.err != nil {
			return true
		}
	}
	return false
}

// ErrClosed says that the [Channel] is closed, and that nothing is left to receive.
var ErrClosed = NewError("reprise.closed", "channel is closed")

// Channel passes values between coroutines of an orchestration, in order. Create it with
// [NewChannel].
type Channel[T any] struct {
	capacity  int
	buffer    []T
	senders   []*transfer[T] // wait for room, oldest first
	receivers []*transfer[T] // wait for a value, oldest first; while there are any, nothing is buffered or sent
	closed    bool
}

// transfer is a coroutine that waits to send or receive a value.
type transfer[T any] struct {
	pass
	value T
	err   error
}

// NewChannel returns a channel with the given buffer capacity.
func NewChannel[T any](capacity int) *Channel[T] { return &Channel[T]{capacity: max(capacity, 0)} }

// Send sends a value. If the buffer is full, it waits for a receiver. The error is
// [ErrClosed], or the *[CanceledError] of the scope of o; then the value was not sent.
func (c *Channel[T]) Send(o *Orchestration, v T) error {
	switch {
	case c.closed:
		return ErrClosed
	case len(c.receivers) > 0:
		next(&c.receivers).take(v)
		return nil
	case len(c.buffer) < c.capacity:
		c.buffer = append(c.buffer, v)
		return nil
	}
	return (&transfer[T]{value: v}).wait(o, &c.senders)
}

// Receive waits for the next value. The error is [ErrClosed] if the channel is closed and
// empty, or the *[CanceledError] of the scope of o.
func (c *Channel[T]) Receive(o *Orchestration) (T, error) {
	if o.hasOldRules() || o.h.ReadOnly() {
		return c.receive(o)
	}
	o.branch().watched = nextMoment()
	v, err := c.receive(o)
	if err == nil || err == error(ErrClosed) {
		o.woken()
	}
	return v, err
}

func (c *Channel[T]) receive(o *Orchestration) (T, error) {
	var v T
	switch {
	case len(c.buffer) > 0:
		v = next(&c.buffer)
		if len(c.senders) > 0 {
			s := next(&c.senders)
			c.buffer = append(c.buffer, s.value)
			s.give()
		}
		return v, nil
	case len(c.senders) > 0:
		s := next(&c.senders)
		s.give()
		return s.value, nil
	case c.closed:
		return v, ErrClosed
	}
	t := &transfer[T]{}
	err := t.wait(o, &c.receivers)
	return t.value, err
}

// Close closes the channel. Values in the buffer can still be received. Coroutines that
// wait to send or receive get [ErrClosed].
func (c *Channel[T]) Close() {
	c.closed = true
	for _, t := range append(c.senders, c.receivers...) {
		t.err = ErrClosed
		t.give()
	}
	c.senders, c.receivers = nil, nil
}

func (t *transfer[T]) take(v T) {
	t.value = v
	t.give()
}

// wait queues the transfer until it is done or the scope of o is canceled.
func (t *transfer[T]) wait(o *Orchestration, queue *[]*transfer[T]) error {
	*queue = append(*queue, t)
	if err := t.await(o, seeksWork); err != nil {
		leave(queue, t)
		return err
	}
	return t.err
}

// Semaphore limits how many coroutines of an orchestration run a piece of code at the same
// time. Waiting coroutines proceed in order. Create it with [NewSemaphore].
type Semaphore struct {
	free  int
	queue []*pass // waiting coroutines, oldest first
}

// pass lets one waiting coroutine go on.
type pass struct {
	given bool
	bell  engine.Bell
}

func (p *pass) give() {
	p.given = true
	p.bell.Ring()
}

// await waits until the pass is given or the scope of o is canceled.
func (p *pass) await(o *Orchestration, at stage) error {
	scope := o.here().scope
	if o.h.WaitForBells(&p.bell, &scope.canceled, func() bool { return p.given || scope.err != nil }); !p.given {
		return o.refuse(scope.err, at)
	}
	o.proceed()
	return nil
}

// NewSemaphore returns a semaphore that n coroutines can hold at the same time.
func NewSemaphore(n int) *Semaphore { return &Semaphore{free: n} }

// Acquire waits until the semaphore is free and acquires it. If the scope of o is canceled
// before that, it returns the *[CanceledError]; do not call Release then.
func (s *Semaphore) Acquire(o *Orchestration) error {
	if s.free > 0 {
		s.free--
		return nil
	}
	p := &pass{}
	s.queue = append(s.queue, p)
	defer o.branch().queue()()
	if err := p.await(o, waits); err != nil {
		leave(&s.queue, p)
		return err
	}
	return nil
}

// Release releases the semaphore for the next coroutine.
func (s *Semaphore) Release() {
	if len(s.queue) == 0 {
		s.free++
		return
	}
	next(&s.queue).give()
}

// Mutex lets only one coroutine of an orchestration run a piece of code at a time. You
// need it only if that code waits: between two waits, no other coroutine runs. The zero
// value is unlocked.
type Mutex struct {
	semaphore Semaphore
	locked    bool
}

// Lock waits until the mutex is free and locks it. If the scope of o is canceled before
// that, it returns the *[CanceledError]; do not call Unlock then.
func (m *Mutex) Lock(o *Orchestration) error {
	if !m.locked {
		m.locked = true
		return nil
	}
	return m.semaphore.Acquire(o)
}

// Unlock unlocks the mutex, and the coroutine that has waited longest gets it. It panics
// if the mutex is not locked.
func (m *Mutex) Unlock() {
	switch {
	case !m.locked:
		panic(misuse("Unlock of a Mutex that is not locked"))
	case len(m.semaphore.queue) > 0:
		m.semaphore.Release()
	default:
		m.locked = false
	}
}

// next removes and returns the first element of a queue that is not empty.
func next[T any](queue *[]T) T {
	first := (*queue)[0]
	var none T
	(*queue)[0] = none
	*queue = (*queue)[1:]
	return first
}

// leave removes an element from a queue.
func leave[T comparable](queue *[]T, element T) {
	switch i := slices.Index(*queue, element); {
	case i == 0: // each in turn, after a cancellation
		next(queue)
	case i > 0:
		*queue = slices.Delete(*queue, i, i+1)
	}
}
