package reprise

import (
	"errors"
	"fmt"
	"time"

	"github.com/reprise-run/reprise/internal/builtin"
	"github.com/reprise-run/reprise/internal/internalapi"
	"github.com/reprise-run/reprise/internal/patches"
)

// A run that began before release 0.7 may have the old rules. Its history would get another meaning under today's, so it
// keeps them until it continues as new. No program can choose them. Package patches lists their corrections.
//
// Under the old rules:
//
//   - A canceled call returns at once, unless it is a sub-orchestration. Only a saga waits for its function.
//   - A block cancels its work and does not wait for it. Sub-orchestrations outlive their parent.
//   - The future of a message takes the next one, even if no code waits for it. Only messages of one name keep their order.
//   - Code in a canceled scope sees the cause of the cancellation.
//
// This file has the functions that only those rules need. Where they merely leave something out, the code asks hasOldRules.

func (r *running) hasOldRules() bool { return r.h.Rules().HasOldRules() }

func init() {
	internalapi.BeginUnderOldRules = func(r any) { r.(*Registry).edition = 0 }
	internalapi.HasOldRules = func(o any) bool { return o.(*Orchestration).hasOldRules() }
	internalapi.Select = func(o, cases any) (int, error) { return o.(*Orchestration).storedSelect(cases.([]Awaitable)) }
	internalapi.AwaitEnd = func(o any, grace time.Duration, futures any) {
		o.(*Orchestration).storedAwaitEnd(grace, futures.([]Awaitable))
	}
}

// storedSelect is oldruns.Select.
func (o *Orchestration) storedSelect(cases []Awaitable) (int, error) {
	first, err := o.race(cases)
	if err != nil && o.h.Rules().Corrected(patches.SelectReportsCancellation) {
		return -1, err
	}
	return first, nil
}

// storedAwaitEnd is oldruns.AwaitEnd.
func (o *Orchestration) storedAwaitEnd(grace time.Duration, futures []Awaitable) {
	all := futuresOf(o, futures)
	awaitEnd(o, grace, all)
	for _, f := range all {
		f.trail.tells = true
	}
}

// oldRace is [Orchestration.race] under the old rules.
func (o *Orchestration) oldRace(futures []*future) (int, error) {
	q := enqueue(o, futures)
	first := q.next()
	f := futures[first]
	f.read()
	q.cancelRest(ErrCanceled, "")
	if f.aborted || f.ending && errors.Is(f.err, ErrCanceled) {
		return first, f.amongOthers(f.err)
	}
	return first, nil
}

// oldFirst is [First] under the old rules.
func (o *Orchestration) oldFirst(futures []*future) (int, error) {
	first := -1
	o.wait(func() bool {
		ending := false // a sub-orchestration ends before its parent
		for i, f := range futures {
			switch {
			case !f.done:
				ending = ending || f.ending
			case !f.isCanceledBy(o.scope) && (first < 0 || f.order < futures[first].order):
				first = i
			}
		}
		return first >= 0 || o.scope.err != nil && !ending
	})
	if first < 0 {
		return first, o.refuse(o.scope.err, waits)
	}
	futures[first].read()
	return first, nil
}

// isCanceledBy reports whether the future is done because the scope was canceled.
func (f *future) isCanceledBy(s *scope) bool { return s.err != nil && f.err == error(s.err) }

// oldTimeout is the wait of [WithTimeout] under the old rules. It returns the error in place of the value of f, or nil.
func (o *Orchestration) oldTimeout(d time.Duration, f, timer *future) error {
	if first, _ := o.oldRace([]*future{f, timer}); first == 0 {
		return f.look()
	}
	if timer.err != nil { // the scope was canceled; if f is a sub-orchestration, it may still end
		return f.await(o)
	}
	return fmt.Errorf("%s: no outcome within %v: %w", f.what, d, o.timeout())
}

// oldIsDone is [Future.Done] under the old rules.
func (f *future) oldIsDone() bool {
	if !f.done && f.arrival != nil {
		f.o.h.Inbox().Refresh(f.arrival)
	}
	if f.done {
		f.read()
	}
	return f.done
}

// oldWait is [WaitGroup.Wait] under the old rules.
func (w *WaitGroup) oldWait(o *Orchestration) error {
	err := o.waitUntil(waits, func() bool { return len(w.running) == 0 })
	if err != nil && w.cleansUp() && o.h.Rules().Corrected(patches.WaitsForCleanup) {
		o.wait(func() bool { return !w.cleansUp() })
	}
	return err
}

// editionOf returns what a new run records. No release with the old rules had batches, so no test gives them to one.
func (r *Registry) editionOf(orchestrator string) int {
	if builtin.IsOfBatch(orchestrator) {
		return patches.NewestEdition
	}
	return r.edition
}
