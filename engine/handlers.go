package engine

import (
	"fmt"
	"slices"
	"time"

	"github.com/reprise-run/reprise/history"
)

// handles reports whether updates go to their handlers now.
func (u *updates) handles() bool { return !u.stopped && u.paused == 0 }

// goesToHandler reports whether the handler of a queue now takes an update that has arrived at that time.
func (x *Execution) goesToHandler(q *queue, arrived time.Time) bool {
	return q.handle != nil && x.updates.handles() && (q.deadline.IsZero() || !arrived.After(q.deadline))
}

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
// An update that can move on to the next run waits instead.
func (h *Handle) RemoveHandler(name string) {
	x := h.x
	if x.unwinding || x.updates.stopped {
		return
	}
	defer h.PauseHandlers()()
	q := x.updateQueue(name)
	q.handle = nil
	x.updates.setClosed(name, len(q.waiting) == 0)
	var staying []*Update
	for len(q.arrived) > 0 {
		switch u := q.takeOldest().(*Update); {
		case x.handOver(q, u):
		case x.outlastsHandler(u):
			staying = append(staying, u)
		default:
			h.reply(u, nil, handlerHasEnded(name))
		}
	}
	for _, u := range staying {
		q.keep(u)
	}
}

// outlastsHandler reports whether an update has come with a start. The history lacks that if the code has taken the
// update later in the same episode, so a replay looks for the refusal.
func (x *Execution) outlastsHandler(u *Update) bool {
	if !x.replay.active {
		return u.start > 0
	}
	if x.replay.cursor == len(x.replay.recorded) {
		return true
	}
	next, ok := x.replay.recorded[x.replay.cursor].Body.(*history.UpdateCompleted)
	return !ok || next.Request != u.Request || next.Failure == nil || next.Failure.Type != history.FailureNoHandler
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
		if q := x.updateQueue(a.(*Update).Name); x.goesToHandler(q, q.arrived[0].arrivedAt()) {
			x.receive(q, x.handlerPromise(q))
		}
	}
}
