package engine

import (
	"fmt"
	"slices"

	"github.com/reprise-run/reprise/history"
)

// handles reports whether updates go to their handlers now.
func (u *updates) handles() bool { return !u.stopped && u.paused == 0 }

// StopHandlers keeps all further updates from their handlers, because the output would not show them. They go to the
// next execution, or fail at the end.
func (h *Handle) StopHandlers() {
	h.x.updates.stopped = true
	h.x.keepUnhandled()
}

// PauseHandlers lets updates wait for their handlers until resume is called.
func (h *Handle) PauseHandlers() (resume func()) {
	h.x.updates.paused++
	h.x.keepUnhandled()
	return func() {
		h.x.updates.paused--
		h.x.handleBacklog()
	}
}

// RemoveHandler refuses the updates of a name, also those that wait, until the code asks for that name again.
func (h *Handle) RemoveHandler(name string) {
	x := h.x
	if x.unwinding || x.updates.stopped {
		return
	}
	defer h.PauseHandlers()()
	q := x.updateQueue(name)
	q.handle = nil
	x.updates.setClosed(name, len(q.waiting) == 0)
	for len(q.arrived) > 0 {
		if u := q.takeOldest(); !x.handOver(q, u) {
			h.reply(u.(*Update), nil, handlerHasEnded(name))
		}
	}
}

func handlerHasEnded(name string) *history.Failure {
	return &history.Failure{
		Type:    history.FailureNoHandler,
		Message: fmt.Sprintf("%v update %q now: the scope of its handler has ended or was canceled", ErrNoHandler, name),
	}
}

// handleBacklog gives the updates that wait to their handlers, in the order of their arrival.
func (x *Execution) handleBacklog() {
	if !x.updates.handles() {
		return
	}
	x.keepUnhandled()
	for _, a := range slices.Clone(x.updates.arrivals.kept) {
		if q := x.updateQueue(a.(*Update).Name); q.handle != nil {
			x.receive(q, x.handlerPromise(q))
		}
	}
}
