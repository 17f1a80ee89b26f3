package host

import (
	"encoding/json"
	"slices"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/engine"
)

// The four rules ask which coroutine does something, but the guest does not say which of its tasks has sent a command.
// So the host gives each wait to the coroutine that the same program would have in Go:
//
//   - Straight code stays in the coroutine of its block, the owner.
//   - If a step has several waits, as after Promise.all, each gets a coroutine. The owner is idle, as in WaitGroup.Wait.
//   - Code that goes on after such a wait stays in that coroutine. The last one hands back to the owner.

// strand is a coroutine while it works for a block.
type strand struct {
	block *block
	role  role
}

type role uint8

const (
	// owner runs the function of the block.
	owner role = iota
	// helper was started for a wait, and ends when it has no further one.
	helper
	// visitor must not wait: it runs a handler, or the function of a map.
	visitor
)

// wait is a command that may take time.
type wait struct {
	id     int
	block  *block
	source engine.Source
	what   string // names its value
	do     func(o *reprise.Orchestration) (json.RawMessage, error)
	inner  *block // the block that it opens, if any
	of     []int  // the futures that it waits for
	items  []int  // the futures that a map has started
	bugs   int    // that the run had before
}

// step is the work that one fact leads to.
type step struct {
	*run
	strand
	// facts are for the guest at once. The first one has begun the step, and the others answer its calls.
	facts []fact
	waits []*wait
}

// advance gives the guest a fact, and carries out its commands in their order. It returns the wait that stays with the
// strand, if any, and the guest's answer to the fact.
//
//reprisevet:ignore the guest is the code, and the engine stands still while the host talks to it
func (r *run) advance(at strand, f fact) (next *wait, idle frame) {
	s := &step{run: r, strand: at, facts: []fact{f}}
	done := f.Op == "handle" // the panic of a handler fails only its update
	defer func() {
		if !done {
			r.bugs++
		}
	}()
	for first := true; len(s.facts) > 0; first = false {
		commands, answer := r.exchange(s.facts[0])
		if s.facts = s.facts[1:]; first {
			idle = answer
		}
		for _, c := range commands {
			r.moveTo(sourceOf(c))
			b := r.blockOf(c.In)
			s.actFor(b, func() { s.carryOut(b, c) })
		}
	}
	for _, w := range s.waits {
		if next == nil && s.keeps(w) {
			next = w
		} else {
			s.startHelper(w)
		}
	}
	done = true
	return next, idle
}

// actFor calls fn as a part of the block. Code of one block may wake that of another, which must not become a part of it.
func (s *step) actFor(b *block, fn func()) {
	if b.ended || b.scope == s.block.scope {
		fn()
	} else {
		s.engine.AsBranch(b.branch, fn)
	}
}

func (s *step) keeps(w *wait) bool {
	switch {
	case s.role == visitor, w.block.scope != s.block.scope:
		return false
	case s.role == owner:
		return len(s.waits) == 1 && !s.block.ended && len(s.block.handedBack) == 0
	}
	return true
}

func (s *step) startHelper(w *wait) {
	r, b, beside := s.run, w.block, false
	if b.scope == s.block.scope {
		b, beside = s.block, s.role == helper
	}
	b.helpers++
	if beside {
		r.hosted.GoBeside(b.o, func() { r.help(b, w) })
		return
	}
	s.actFor(b, func() { b.o.Go(func(*reprise.Orchestration) { r.help(b, w) }) })
}

// help is the body of a helper.
func (r *run) help(b *block, w *wait) {
	// In Go, this coroutine would have made the calls itself. Only then does a step after their cancellation count as a cleanup.
	for _, id := range w.of {
		r.hosted.Adopt(w.block.o, r.future(id).Future)
	}
	for w != nil {
		f, ok := r.waitFor(w)
		if !ok {
			break
		}
		// After a cancellation, the block's function may clean up while other helpers still wait.
		if b.idle && !b.ended && (b.helpers == 1 || f.cancels()) {
			b.handedBack = append(b.handedBack, f)
			b.bell.Ring()
			break
		}
		w, _ = r.advance(strand{b, helper}, f)
	}
	b.helpers--
}

// waitFor returns the fact that ends a wait. There is none after a bug. The guest would go on from commands that were
// dropped, and a second panic would interrupt the undo of a saga.
//
//reprisevet:ignore it waits through the engine, as package reprise does
func (r *run) waitFor(w *wait) (_ fact, ok bool) {
	r.moveTo(w.source)
	value, err := w.do(w.block.o)
	if w.bugs != r.bugs {
		r.end(w.block, nil, new(r.lastBug))
		r.unanswered--
		return fact{}, false
	}
	var own, of []int
	if err == nil && w.what != "" { // a race gives no result
		if len(w.of) == 1 {
			of = w.of
		}
		own = slices.DeleteFunc(slices.Concat(w.of, w.items), func(id int) bool { return !r.hosted.HasOwnResult(r.future(id).Future) })
	}
	return fact{frame{Op: "resume", ID: w.id, Of: of, Own: own, Err: r.errors.failureOf(err), body: value}, w.source, w.what}, true
}

func (f fact) cancels() bool {
	return f.Err != nil && slices.Contains(f.Err.Codes, reprise.ErrCanceled.ErrorCode())
}
