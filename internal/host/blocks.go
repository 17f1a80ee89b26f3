package host

import (
	"encoding/json"
	"fmt"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/engine"
)

// block is a function of the guest that has an orchestration: the run, the function of a "block", or that of "onFailure".
type block struct {
	id   int
	kind string
	at   string // the line of its command
	o    *reprise.Orchestration
	// scope is the block itself. But in Go, a section and WithoutPlace use the orchestration of the block around them.
	scope   *block
	branch  any // that of its owner; see [engine.Handle.AsBranch]
	saga    *reprise.Saga
	section *reprise.Section

	// The owner is either idle, or waiting for a command, or in a step.
	idle, waiting bool
	// handedBack has the facts that helpers have left to the idle owner.
	handedBack []fact
	bell       engine.Bell
	helpers    int
	endEarly   func(error) // nil if the block has no work of its own to end
	endsEarly  bool        // while that runs

	ended  bool
	output json.RawMessage
	err    error
}

func (r *run) blockOf(id int) *block {
	b := r.blocks[id]
	if b == nil {
		panic(fmt.Sprintf("a command names block %d, which has not begun", id))
	}
	return b
}

// runBlock is the Go function of a block. It returns when the guest's function has.
//
//reprisevet:ignore it waits through the engine, as package reprise does
func (r *run) runBlock(b *block, o *reprise.Orchestration, begin fact) error {
	if b.o, b.branch = o, r.engine.Branch(); b.scope == nil {
		b.scope = b
	}
	if b.kind != "withoutPlace" && b.kind != "background" && b.kind != "onFailure" {
		b.endEarly = r.hosted.EarlyEnd(o)
	}
	r.blocks[b.id] = b
	r.open++
	defer func() { b.ended = true }() // also after a panic
	me := strand{b, owner}
	for next, _ := r.advance(me, begin); ; {
		switch {
		case next != nil:
			b.waiting = true
			f, ok := r.waitFor(next)
			if b.waiting, next = false, nil; ok {
				next, _ = r.advance(me, f)
			}
		case len(b.handedBack) > 0:
			f := b.handedBack[0]
			if b.handedBack = b.handedBack[1:]; f.cancels() {
				_ = o.Canceled() // so the owner has heard of it, and its next step counts as a cleanup
			}
			next, _ = r.advance(me, f)
		case b.ended:
			if r.moveTo(begin.source); b.endsEarly { // the end of the block must not begin a second time
				r.engine.Wait(func() bool { return !b.endsEarly })
			}
			return b.err
		default:
			b.idle = true
			r.engine.WaitForBells(&b.bell, new(engine.Bell), func() bool { return b.ended || len(b.handedBack) > 0 })
			b.idle = false
		}
	}
}

// end notes that the function of a block has returned.
func (r *run) end(b *block, output json.RawMessage, err error) {
	if b.ended {
		return
	}
	b.ended, b.output, b.err = true, output, err
	r.open--
	b.bell.Ring()
	if b.waiting && b.endEarly != nil { // the wait was that of another task, and may need the end of the block
		b.endsEarly = true
		r.engine.Go(func() {
			b.endEarly(err)
			b.endsEarly = false
		})
	}
}

// openBlock returns the wait for the command "block".
func (r *run) openBlock(around *block, c frame) *wait {
	b := &block{id: c.ID, kind: c.Kind, at: c.At}
	d := must(parseDuration(c.Duration))
	enter := func(o *reprise.Orchestration) error { return r.enter(b, o, c) }
	var open func(*reprise.Orchestration) error
	switch c.Kind {
	case "scope":
		open = func(o *reprise.Orchestration) error { return o.Scope(enter) }
	case "shielded":
		open = func(o *reprise.Orchestration) error { return o.Shielded(enter) }
	case "within":
		open = func(o *reprise.Orchestration) error { return withTimerName(o, c).Within(d, enter) }
	case "saga":
		open = func(o *reprise.Orchestration) error {
			return o.Scope(func(o *reprise.Orchestration) (err error) {
				b.saga = new(reprise.Saga)
				defer b.saga.Compensate(o, &err)
				return enter(o)
			})
		}
	case "critical":
		b.scope = around.scope
		var entities []reprise.EntityReference
		for _, e := range c.Entities {
			entities = append(entities, e.entityRef())
		}
		options := appendIf(nil, !isAbsent(c.Duration), reprise.EnterWithin(d))
		open = func(o *reprise.Orchestration) error {
			return reprise.Critical(o, reprise.Lock(entities...), func(s *reprise.Section) error {
				b.section = s
				return enter(o)
			}, options...)
		}
	case "withoutPlace":
		b.scope = around.scope
		open = func(o *reprise.Orchestration) (err error) {
			o.WithoutPlace(func() { err = enter(o) })
			return err
		}
	case "background":
		open = enter // in a coroutine of its own
	default:
		panic(fmt.Sprintf("the host knows no block of the kind %q", c.Kind))
	}
	return &wait{inner: b, do: func(o *reprise.Orchestration) (json.RawMessage, error) { return nil, open(o) }}
}

// enter runs the function of a command as a block.
func (r *run) enter(b *block, o *reprise.Orchestration, c frame) error {
	return r.runBlock(b, o, fact{frame: frame{Op: "enter", ID: c.ID}, source: sourceOf(c)})
}

// inBackground starts the coroutine of such a block.
func (r *run) inBackground(w *wait) {
	w.block.o.Background(func(*reprise.Orchestration) {
		if f, ok := r.waitFor(w); ok {
			r.advance(strand{w.inner, visitor}, f)
		}
	})
}

func (r *run) sagaOf(c frame) *reprise.Saga {
	saga := r.blockOf(c.Saga).saga
	if saga == nil {
		panic(fmt.Sprintf("a command names block %d as its saga, but that is none", c.Saga))
	}
	return saga
}

func (r *run) onFailure(o *reprise.Orchestration, c frame) {
	r.sagaOf(c).OnFailure(o, c.Name, func(o *reprise.Orchestration) error {
		r.unanswered++ // the saga waits for it
		defer func() { r.unanswered-- }()
		return r.enter(&block{id: c.ID, kind: c.Op}, o, c)
	})
}
