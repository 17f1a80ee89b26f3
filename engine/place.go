package engine

import (
	"slices"

	"github.com/reprise-run/reprise/history"
)

// placeState is what an execution knows of its place in a queue. The zero value has the place.
type placeState struct {
	// released is true from the decision to give the place up until it is granted again.
	released bool
	// requested is true while the grant is awaited.
	requested bool
	// inside are the coroutines whose function runs in [Handle.WithoutPlace].
	inside []*coroutine
	// returning counts the coroutines whose function has ended, and that have not continued yet.
	returning int
	// back are the coroutines that have continued while others were inside. They keep the place.
	back []*coroutine
}

func (p *placeState) wanted() bool { return len(p.inside) == 0 || p.returning > 0 || len(p.back) > 0 }

// WithoutPlace decides to give up the place in the queue, calls fn, and waits until the execution has a place again,
// also if fn panics. It only calls fn if the execution is in no queue, or if the coroutine is inside already.
//
// A coroutine that returns while others are inside keeps the place until it ends or comes here again.
func (h *Handle) WithoutPlace(fn func()) {
	h.checkUse("give up its place")
	x, c := h.x, h.x.current
	if x.inHandler && !x.unwinding {
		panic("reprise: an update handler must not call WithoutPlace, because that waits")
	}
	if x.started.Queue == nil || x.unwinding || slices.Contains(x.place.inside, c) {
		fn()
		return
	}
	x.place.inside = append(x.place.inside, c)
	h.letGo(c)
	defer h.comeBack(c)
	fn()
}

// letGo notes that a coroutine does not need the place any more.
func (h *Handle) letGo(c *coroutine) {
	h.x.place.back = without(h.x.place.back, c)
	h.adjustPlace()
}

// comeBack waits until the execution has a place for the coroutine.
func (h *Handle) comeBack(c *coroutine) {
	if h.x.unwinding {
		return
	}
	p := &h.x.place
	if p.inside = without(p.inside, c); len(p.inside) == 0 {
		p.back = nil
	}
	p.returning++
	defer func() { // the wait passes on the panics of other coroutines
		if p.returning--; len(p.inside) > 0 {
			p.back = append(p.back, c)
		}
	}()
	h.adjustPlace()
	h.Wait(func() bool { return !p.released })
}

// adjustPlace decides to give up the place or to ask for it, if the coroutines need that.
func (h *Handle) adjustPlace() {
	switch p := &h.x.place; {
	case h.x.unwinding || p.requested:
	case p.released && p.wanted():
		p.requested = true
		h.start(&history.PlaceRequested{}, &Promise{kind: placePromise, settled: func(*Promise) {
			p.released, p.requested = false, false
			h.adjustPlace()
		}})
	case !p.released && !p.wanted():
		h.decide(&history.PlaceReleased{})
		p.released = true
	}
}

func without(all []*coroutine, c *coroutine) []*coroutine {
	return slices.DeleteFunc(all, func(other *coroutine) bool { return other == c })
}

// StartChildAsOf is [Handle.StartChild] for code that may retry. A retry keeps the age of the first try in its queue,
// which may be 0. repeats says that an earlier try may have a run with the ID, which this one is to replace.
func (h *Handle) StartChildAsOf(age history.QueueAge, repeats bool, child *history.SubOrchestrationInstanceCreated, settled func(*Promise)) *Promise {
	h.checkUse("start something")
	x := h.x
	once := child.Instance != "" && !x.childIDs.takeRemoved(child.Instance) && !repeats && !x.keys.ids.IsZero()
	x.notes.queueAge, x.notes.once = age, once
	defer func() { x.notes.queueAge, x.notes.once = 0, false }()
	return h.StartChild(child, settled)
}
