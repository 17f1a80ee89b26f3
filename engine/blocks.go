package engine

import (
	"cmp"
	"slices"
)

// With these methods, a block of code waits for the work that it has started.

// AsBranch calls fn. Meanwhile [Handle.Branch] returns branch to the running coroutine.
func (h *Handle) AsBranch(branch any, fn func()) {
	p := h.x.current.purpose
	p.branch = branch
	h.x.with(p, fn)
}

// Branch returns the value of the innermost [Handle.AsBranch], or nil.
func (h *Handle) Branch() any { return h.x.current.purpose.branch }

// MayWait reports whether the running code may wait. An update handler must not.
func (h *Handle) MayWait() bool { return !h.x.updates.inHandler }

// yielder is a coroutine in [Handle.Yield].
type yielder struct {
	priority uint64
	goesOn   bool
}

// Yield lets the other coroutines run until they all wait. Of several that yield, the highest priority goes on first.
func (h *Handle) Yield(priority uint64) {
	y := &yielder{priority: priority}
	at, _ := slices.BinarySearchFunc(h.x.yielders, y, func(a, b *yielder) int { return cmp.Compare(a.priority, b.priority) })
	h.x.yielders = slices.Insert(h.x.yielders, at, y)
	h.Wait(func() bool { return y.goesOn })
}

// endYield lets one coroutine go on that yields, and reports whether there was one.
func (x *Execution) endYield() bool {
	last := len(x.yielders) - 1
	if last >= 0 {
		x.yielders[last].goesOn, x.yielders = true, x.yielders[:last]
	}
	return last >= 0
}

// BeginEnd says that the function of the orchestrator has returned. From now on, a coroutine that panics ends alone,
// and panicked hears of it. It also calls [Updates.StopHandlers].
func (h *Handle) BeginEnd(panicked func(*CoroutinePanic)) {
	h.x.endPanicked = panicked
	h.x.updates.StopHandlers()
}

// TakeBackEnd undoes [Handle.BeginEnd].
func (h *Handle) TakeBackEnd() { h.x.endPanicked, h.x.updates.stopped = nil, false }

// WaitUnlessStuck is [Handle.Wait] for the program, but also returns if nothing could ever wake it.
func (h *Handle) WaitUnlessStuck(ready func() bool) {
	h.x.leavesStuck = true
	h.Wait(ready)
	h.x.leavesStuck = false
}
