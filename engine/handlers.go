package engine

import (
	"fmt"
	"slices"
	"time"

	"github.com/reprise-run/reprise/history"
)

// handles reports whether updates go to their handlers now.
func (us *Updates) handles() bool { return !us.stopped && us.paused == 0 }

// goesToHandler reports whether the handler of a queue now takes an update that has arrived at that time.
func (us *Updates) goesToHandler(q *queue, arrived time.Time) bool {
	return q.handle != nil && us.handles() && (q.deadline.IsZero() || !arrived.After(q.deadline))
}

// StopHandlers keeps all further updates from their handlers, because the output would not show them. They go to the
// next execution, or fail at the end.
func (us *Updates) StopHandlers() {
	us.stopped = true
	us.keepUnhandled()
}

// PauseHandlers lets updates wait for their handlers until resume is called.
func (us *Updates) PauseHandlers() (resume func()) {
	us.paused++
	us.keepUnhandled()
	return func() {
		us.paused--
		us.handleBacklog()
	}
}

// RemoveHandler refuses the updates of a name, also those that wait, until the code asks for that name again.
// An update that can move on to the next run waits instead.
func (us *Updates) RemoveHandler(name string) {
	if us.x.unwinding || us.stopped {
		return
	}
	defer us.PauseHandlers()()
	q := us.updateQueue(name)
	q.handle = nil
	us.setClosed(name, len(q.waiting) == 0)
	var staying []*Update
	for len(q.arrived) > 0 {
		switch u := q.takeOldest().(*Update); {
		case us.x.inbox.handOver(q, u):
		case us.outlastsHandler(u):
			staying = append(staying, u)
		default:
			us.reply(u, nil, handlerHasEnded(name))
		}
	}
	for _, u := range staying {
		q.keep(u)
	}
}

// outlastsHandler reports whether an update has come with a start. The history lacks that if the code has taken the
// update later in the same episode, so a replay looks for the refusal.
func (us *Updates) outlastsHandler(u *Update) bool {
	if !us.x.replay.active {
		return u.start > 0
	}
	if us.x.replay.cursor == len(us.x.replay.recorded) {
		return true
	}
	next, ok := us.x.replay.recorded[us.x.replay.cursor].Body.(*history.UpdateCompleted)
	return !ok || next.Request != u.Request || next.Failure == nil || next.Failure.Type != history.FailureNoHandler
}

func handlerHasEnded(name string) *history.Failure {
	return &history.Failure{
		Type:    history.FailureNoHandler,
		Message: fmt.Sprintf("%v update %q now: the scope of its handler has ended or was canceled", ErrNoHandler, name),
	}
}

// handleBacklog gives the updates that wait to their handlers, in the order of their arrival.
func (us *Updates) handleBacklog() {
	if !us.handles() {
		return
	}
	us.keepUnhandled()
	for _, a := range slices.Clone(us.arrivals.kept) {
		if q := us.updateQueue(a.(*Update).Name); us.goesToHandler(q, q.arrived[0].arrivedAt()) {
			us.x.inbox.receive(q, us.handlerPromise(q))
		}
	}
}
