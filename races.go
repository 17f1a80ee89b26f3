package reprise

import (
	"cmp"
	"fmt"
	"iter"
	"slices"
	"time"

	"github.com/reprise-run/reprise/engine"
	"github.com/reprise-run/reprise/history"
)

// Race waits for the first future to finish, even if it fails, and returns its index. The futures may have different
// types. If a cancellation comes first, it returns -1 and that error.
//
//	approval := Approved.Receive(o)
//	first, err := reprise.Race(o, approval, o.Timer(24*time.Hour))
//	if err != nil {
//		return err
//	}
//	if first == 1 {
//		return errTooLate
//	}
//	approved, err := approval.Await(o)
//
// Race cancels the losers, and waits until they have ended. A call that has lost may succeed after all,
// and its Await says so. If the code does not look, the status names the call for a person.
func Race(o *Orchestration, cases ...Awaitable) (int, error) {
	first, err := o.race(cases)
	if err != nil {
		return -1, err
	}
	return first, nil
}

// race is [Race]. With an error, it returns the index of a canceled future.
func (o *Orchestration) race(cases []Awaitable) (int, error) {
	if len(cases) == 0 {
		panic(misuse("Race and Any need at least one future"))
	}
	o = o.here()
	futures := futuresOf(o, cases)
	if o.hasOldRules() {
		return o.oldRace(futures)
	}
	first, err := o.first(futures)
	if o.dropLosers(futures); err != nil {
		first = max(0, slices.IndexFunc(futures, func(f *future) bool { return f.aborted }))
	}
	return first, err
}

// dropLosers cancels the futures whose outcome the code has not got, and waits for them.
func (o *Orchestration) dropLosers(futures []*future) {
	for _, f := range futures {
		switch f.lost, f.unwanted = !f.done, !f.seen; {
		case f.done && f.begun && f.err == nil && !f.seen:
			f.askForCheck(history.UnseenSuccess)
		case o.scope.err != nil:
			f.end(o.scope.err, o.scope.err.recordedReason())
		default:
			f.end(ErrCanceled, "")
		}
	}
	o.join(futures)
}

// join waits for futures that are canceled. In an update handler, its block does that.
func (o *Orchestration) join(futures []*future) {
	for _, f := range futures {
		if !f.done && o.h.MayWait() {
			o.wait(func() bool { return f.done })
		}
	}
}

func futuresOf[A Awaitable](o *Orchestration, cases []A) []*future {
	futures := make([]*future, len(cases))
	for i, c := range cases {
		futures[i] = c.of(o)
	}
	return futures
}

// Any is [Race] for futures of one type. It returns the index and the outcome of the first one. After a cancellation, that
// is one of the canceled futures.
func Any[T any](o *Orchestration, fs ...Future[T]) (int, T, error) {
	cases := make([]Awaitable, len(fs))
	for i, f := range fs {
		cases[i] = f
	}
	first, _ := o.race(cases)
	v, err := fs[first].outcome()
	if f := fs[first].f; f.aborted && len(fs) > 1 && (!o.hasOldRules() || f.trail.refused) {
		err = f.amongOthers(err)
	}
	return first, v, err
}

// First is like [Race], but cancels nothing. Use it in a loop whose rounds share a future:
//
//	deadline := o.Timer(24*time.Hour)
//	for {
//		item := Items.Receive(o)
//		first, err := reprise.First(o, item, deadline)
//		if err != nil || first == 1 {
//			return err
//		}
//		add(item.Await(o))
//	}
func First(o *Orchestration, cases ...Awaitable) (int, error) {
	if len(cases) == 0 {
		panic(misuse("First needs at least one future"))
	}
	futures := futuresOf(o, cases)
	if o.hasOldRules() {
		return o.oldFirst(futures)
	}
	return o.here().first(futures)
}

// Result is the outcome of a future.
type Result[T any] struct {
	Value T
	Err   error
}

// AsCompleted yields the index and the outcome of each future, in the order in which they
// finish. Replay yields the same order. Leaving the loop early cancels the remaining
// futures.
//
//	for i, result := range reprise.AsCompleted(o, quotes...) { … }
func AsCompleted[T any](o *Orchestration, fs ...Future[T]) iter.Seq2[int, Result[T]] {
	return func(yield func(int, Result[T]) bool) {
		o := o.here()
		q := enqueue(o, futuresOf(o, fs))
		for range fs {
			i := q.next()
			v, err := fs[i].outcome()
			if !yield(i, Result[T]{v, err}) {
				if o.hasOldRules() {
					q.cancelRest(ErrCanceled, "")
				} else {
					o.dropLosers(q.futures)
				}
				return
			}
		}
	}
}

// WithTimeout waits for f for at most d. When the time is over, it cancels f and returns
// [ErrTimeout].
//
// It waits until a canceled call has ended, and returns its real outcome if it has one after all.
// Otherwise the timeout of an activity also is [ErrNotBegun] or [ErrOutcomeUnknown].
func WithTimeout[T any](o *Orchestration, d time.Duration, f Future[T]) (T, error) {
	if f.of(o).done && f.f.take() {
		return f.outcome()
	}
	timer := o.Timer(d)
	if o.hasOldRules() {
		return valueOf[T](f.f, o.oldTimeout(d, f.f, timer.f))
	}
	first, _ := Race(o, f, timer) // after a cancellation, f has the error
	v, err := f.outcome()
	if first == 1 && f.f.aborted {
		text := fmt.Sprintf("%s: no outcome within %v: %v", f.f.what, d, ErrTimeout)
		return v, o.stepError(&timeoutError{text, err}, f.f.cleanup)
	}
	return v, err
}

// queue yields futures in the order in which they finish.
type queue struct {
	o       *Orchestration
	futures []*future
	done    []int // indexes, in the order in which the futures finished
	taken   int
	// canceled is true after the remaining futures were canceled together with the scope.
	canceled bool
	// rest has the indexes that were not yielded yet, if a future must take its message first; see [messageWait].
	rest []int
}

func enqueue(o *Orchestration, futures []*future) *queue {
	q := &queue{o: o, futures: futures}
	if slices.ContainsFunc(futures, func(f *future) bool { return f.message != nil }) {
		for i := range futures {
			q.rest = append(q.rest, i)
		}
		return q
	}
	for i, f := range futures {
		f.queued = true
		if f.done {
			q.done = append(q.done, i)
		} else {
			f.waiters = append(f.waiters, func() { q.done = append(q.done, i) })
		}
	}
	slices.SortStableFunc(q.done, func(a, b int) int { return cmp.Compare(q.futures[a].order, q.futures[b].order) })
	return q
}

// next waits for one more future and returns its index.
func (q *queue) next() int {
	if q.rest != nil {
		return q.nextOfRest()
	}
	scope := q.o.scope
	q.o.h.Wait(func() bool { return len(q.done) > q.taken || scope.err != nil && !q.canceled })
	if len(q.done) == q.taken {
		// Some futures may belong to a surrounding scope, which is not canceled.
		q.canceled = true
		q.cancelRest(scope.err, scope.err.recordedReason())
		q.o.wait(func() bool { return len(q.done) > q.taken })
	}
	q.taken++
	return q.done[q.taken-1]
}

func (q *queue) nextOfRest() int {
	rest := make([]*future, len(q.rest))
	for i, index := range q.rest {
		rest[i] = q.futures[index]
	}
	first, err := q.o.first(rest)
	if err != nil {
		if first = slices.IndexFunc(rest, func(f *future) bool { return f.aborted }); first < 0 { // they belong to an outer scope
			q.o.dropLosers(rest)
			first = 0
		}
	}
	index := q.rest[first]
	q.rest = slices.Delete(q.rest, first, first+1)
	return index
}

// cancelRest cancels the remaining futures. An event or an update may have arrived together
// with the one that won. The next wait gets it.
func (q *queue) cancelRest(err error, reason string) {
	for _, f := range q.futures {
		if f.done {
			f.giveBack(err, engine.LostRace)
		} else {
			f.end(err, reason)
		}
	}
}
