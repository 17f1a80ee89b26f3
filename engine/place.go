package engine

import (
	"slices"

	"github.com/reprise-run/reprise/history"
)

// Place gives up and takes back the place of an execution in a queue. At first, the execution has the place.
type Place struct {
	x *Execution
	// released is true from the decision to give the place up until it is granted again.
	released bool
	// requested is true while the grant is awaited.
	requested bool
	// inside are the coroutines whose function runs in [Place.WithoutPlace].
	inside []*coroutine
	// returning counts the coroutines whose function has ended, and that have not continued yet.
	returning int
	// back are the coroutines that have continued while others were inside. They keep the place.
	back []*coroutine
}

// Place returns the part of the execution that holds its place in a queue.
func (h *Handle) Place() *Place { return &h.x.place }

func (pl *Place) wanted() bool { return len(pl.inside) == 0 || pl.returning > 0 || len(pl.back) > 0 }

// WithoutPlace decides to give up the place in the queue, calls fn, and waits until the execution has a place again,
// also if fn panics. It only calls fn if the execution is in no queue, or if the coroutine is inside already.
//
// A coroutine that returns while others are inside keeps the place until it ends or comes here again.
func (pl *Place) WithoutPlace(fn func()) {
	pl.x.handle.checkUse("give up its place")
	x, c := pl.x, pl.x.current
	if x.updates.inHandler && !x.unwinding {
		panic("reprise: an update handler must not call WithoutPlace, because that waits")
	}
	if x.started.Queue == nil || x.unwinding || slices.Contains(pl.inside, c) {
		fn()
		return
	}
	pl.inside = append(pl.inside, c)
	pl.letGo(c)
	defer pl.comeBack(c)
	fn()
}

// letGo notes that a coroutine does not need the place any more.
func (pl *Place) letGo(c *coroutine) {
	pl.back = without(pl.back, c)
	pl.adjustPlace()
}

// comeBack waits until the execution has a place for the coroutine.
func (pl *Place) comeBack(c *coroutine) {
	if pl.x.unwinding {
		return
	}
	if pl.inside = without(pl.inside, c); len(pl.inside) == 0 {
		pl.back = nil
	}
	pl.returning++
	defer func() { // the wait passes on the panics of other coroutines
		if pl.returning--; len(pl.inside) > 0 {
			pl.back = append(pl.back, c)
		}
	}()
	pl.adjustPlace()
	pl.x.handle.Wait(func() bool { return !pl.released })
}

// adjustPlace decides to give up the place or to ask for it, if the coroutines need that.
func (pl *Place) adjustPlace() {
	switch {
	case pl.x.unwinding || pl.requested:
	case pl.released && pl.wanted():
		pl.requested = true
		pl.x.handle.start(&history.PlaceRequested{}, &Promise{kind: placePromise, settled: func(*Promise) {
			pl.released, pl.requested = false, false
			pl.adjustPlace()
		}})
	case !pl.released && !pl.wanted():
		pl.x.handle.decide(&history.PlaceReleased{})
		pl.released = true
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
	once := child.Instance != "" && !child.Generated && !x.keys.children.takeRemoved(child.Instance) && !repeats && !x.keys.steps.ids.IsZero()
	x.notes.queueAge, x.notes.once = age, once
	defer func() { x.notes.queueAge, x.notes.once = 0, false }()
	return h.StartChild(child, settled)
}
