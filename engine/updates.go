package engine

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/codecs"
	"github.com/reprise-run/reprise/internal/guard"
)

// Update is an update that the code has accepted. It is replied to once.
type Update struct {
	*history.UpdateRequested
	// Results compares its result with one from before a rewind; see [Handle.MayRepeat]. Nil: only equal bytes are the same.
	Results Inputs

	number int // its number in arrival order
	place  int
	at     time.Time
	start  int
	// waited is true unless it went to its handler at once. Other code may then have run since its check.
	waited  bool
	taken   bool // a handler or the code has got it
	replied bool
	// dropped is set if it was refused before a rewind. A promise may still have it, but the code cannot take it.
	dropped bool
}

func isDropped(a arrival) bool {
	u, ok := a.(*Update)
	return ok && u.dropped
}

func (u *Update) order() int              { return u.number }
func (u *Update) position() int           { return u.place }
func (u *Update) startBytes() int         { return u.start }
func (u *Update) arrivedAt() time.Time    { return u.at }
func (u *Update) input() history.Payload  { return u.Input }
func (u *Update) tags() map[string]string { return u.Tags }
func (u *Update) untaken() history.Untaken {
	return history.Untaken{Name: u.Name, Update: true, Arrived: u.Sent, Bytes: len(u.Input)}
}

// updates has the updates that callers asked for.
type updates struct {
	arrivals arrivals
	open     []*Update // received and not replied to
	names    []string  // the names that the code accepts, sorted
	// screens are those of [Handle.ScreenUpdates], by name.
	screens map[string]ReadOnlyHandler
	// refused has the updates that were refused in this episode.
	refused []history.UnrecordedUpdate
	// See [Handle.StopHandlers] and [Handle.PauseHandlers].
	stopped bool
	paused  int
}

// updateQueue returns the queue of a name. From now on the code accepts updates of that
// name.
func (x *Execution) updateQueue(name string) *queue {
	q := x.updates.arrivals.queue(name)
	x.updates.setClosed(name, q.closed)
	return q
}

// setClosed says whether the updates of a name are refused. Episodes share the names, so these never change in place.
func (u *updates) setClosed(name string, closed bool) {
	u.arrivals.queue(name).closed = closed
	switch i, listed := slices.BinarySearch(u.names, name); {
	case closed && listed:
		u.names = slices.Concat(u.names[:i], u.names[i+1:])
	case !closed && !listed:
		u.names = slices.Insert(slices.Clip(u.names), i, name)
	}
}

// handledUpdates returns the names of the updates that the code can still take.
func (x *Execution) handledUpdates() []string {
	if x.endPanicked != nil && x.updates.stopped {
		return x.updates.arrivals.awaitedNames()
	}
	return x.updates.names
}

// AcceptUpdates lets the updates of a name wait until the code takes them.
func (h *Handle) AcceptUpdates(name string) {
	if h.checkUse("wait for an update"); !h.x.unwinding {
		h.x.updates.setClosed(name, false)
	}
}

// CheckUpdates sets the function that accepts or refuses each update of a name. It refuses
// an update by returning a failure; then nothing of the update is recorded. Updates of a
// name are refused until [Handle.CheckUpdates], [Handle.HandleUpdates] or
// [Handle.ReceiveUpdate] was called for it.
func (h *Handle) CheckUpdates(name string, check ReadOnlyHandler) {
	if h.checkUse("check updates"); !h.x.unwinding {
		h.x.updateQueue(name).check = check
		h.x.updates.setClosed(name, false)
	}
}

// ScreenUpdates sets a check that runs before that of [Handle.CheckUpdates], while [Execution.SetNewFields] names any.
func (h *Handle) ScreenUpdates(name string, screen ReadOnlyHandler) {
	if h.x.updates.screens == nil {
		h.x.updates.screens = make(map[string]ReadOnlyHandler)
	}
	h.x.updates.screens[name] = screen
}

// HandleUpdates calls handle for each update of a name, including those that wait already.
// handle runs on the orchestrator's goroutine, in a later wait. It may make decisions, but
// must not wait. If it panics before it has replied, the update fails with that panic.
func (h *Handle) HandleUpdates(name string, handle func(*Update)) {
	h.HandleUpdatesUntil(name, time.Time{}, handle)
}

// HandleUpdatesUntil is [Handle.HandleUpdates] for the updates that have arrived by a deadline, unless that is zero. Later
// ones wait as if there were no handler. The old rules have no deadline.
func (h *Handle) HandleUpdatesUntil(name string, deadline time.Time, handle func(*Update)) {
	if h.checkUse("handle updates"); h.x.unwinding {
		return
	}
	q := h.x.updateQueue(name)
	h.x.updates.setClosed(name, false)
	if q.handle, q.deadline = handle, deadline; !h.x.hasOldRules() {
		h.x.handleBacklog()
		return
	}
	for len(q.arrived) > 0 {
		h.x.receive(q, h.x.handlerPromise(q))
	}
}

// ReceiveUpdate waits for the next update of a name that has no handler. Like
// [Handle.Receive], it is not a decision. The callback gets the update from
// [Promise.Update].
func (h *Handle) ReceiveUpdate(name string, settled func(*Promise)) *Promise {
	h.AcceptUpdates(name)
	x := h.x
	p := &Promise{kind: updatePromise}
	p.settled = func(p *Promise) {
		x.updates.open = append(x.updates.open, p.Update())
		settled(p)
	}
	if !x.unwinding {
		x.receive(x.updateQueue(name), p)
	}
	return p
}

// Reply decides the reply to an update. Only the first reply counts.
func (h *Handle) Reply(u *Update, result history.Payload, failure *history.Failure) {
	if h.checkUse("reply to an update"); !h.x.unwinding {
		u.taken = true
		h.reply(u, result, failure)
	}
}

func (h *Handle) reply(u *Update, result history.Payload, failure *history.Failure) {
	if !u.replied {
		h.x.updates.open = slices.DeleteFunc(h.x.updates.open, func(other *Update) bool { return other == u })
		if failure == nil && h.MayRepeat() {
			h.x.noteSameReply(u, result)
		}
		h.decide(h.x.replyTo(u, result, failure))
	}
}

// replyTo returns the reply to an update, which must be the next decision. It is a refusal unless
// the code has taken the update; see [history.Note].Refuses.
func (x *Execution) replyTo(u *Update, result history.Payload, failure *history.Failure) *history.UpdateCompleted {
	u.replied, x.notes.refuses = true, !x.hasOldRules() && !u.taken
	return &history.UpdateCompleted{Request: u.Request, Sent: u.Sent, Name: u.Name, Result: result, Failure: failure}
}

// dropRefusedUpdates forgets the updates whose refusals a rewind has taken out of the history.
func (x *Execution) dropRefusedUpdates(rewound history.Event) {
	note, err := rewound.Note()
	if err != nil {
		x.fail(fmt.Errorf("%w: %w", ErrMalformed, err))
	}
	for _, a := range x.unseen(&x.updates.arrivals) {
		if _, refused := slices.BinarySearch(note.RefusedUpdates, history.UpdateNumber(a.order())); refused {
			u := a.(*Update)
			u.dropped, u.replied = true, true
			x.updates.arrivals.queue(u.Name).remove(u)
		}
	}
}

// updateRequested accepts or refuses an update that arrived. On replay all updates are
// accepted, because only accepted ones are recorded.
func (x *Execution) updateRequested(b *history.UpdateRequested, startBytes int) {
	if !x.replay.active && !x.mayBeEarly(b) {
		q := x.updates.arrivals.queues[b.Name]
		if q == nil {
			x.refuse(&history.Failure{Type: history.FailureNoHandler, Message: noHandler("update", b.Name, x.updates.names).Error()})
			return
		}
		if q.closed && !x.updates.stopped && startBytes == 0 {
			x.refuse(handlerHasEnded(b.Name))
			return
		}
		if failure := x.runChecks(q, b); failure != nil {
			x.refuse(failure)
			return
		}
	}
	q := x.updateQueue(b.Name)
	u := &Update{UpdateRequested: b, number: x.updates.arrivals.total, place: x.position, at: x.arrivedAt, start: startBytes, waited: !x.goesToHandler(q, x.arrivedAt)}
	x.updates.arrivals.total++
	x.deliver(q, u)
}

// runChecks returns why the checks of a queue refuse an update, or nil.
func (x *Execution) runChecks(q *queue, u *history.UpdateRequested) (refusal *history.Failure) {
	if screen := x.updates.screens[u.Name]; screen != nil && x.codec.NewFields != nil {
		refusal = x.checkUpdate(screen, u)
	}
	if q.check != nil && refusal == nil {
		refusal = x.checkUpdate(q.check, u)
	}
	return refusal
}

// checkUpdate returns why a check refuses an update, or nil. The check gets a goroutine of its own,
// because runtime.Goexit would end the one that runs the episode.
func (x *Execution) checkUpdate(check ReadOnlyHandler, u *history.UpdateRequested) *history.Failure {
	defer x.showTags(u.Tags)()
	failure := &history.Failure{Type: history.FailurePanic, Message: "the check of the update called runtime.Goexit", NonRetriable: true}
	mode := x.codec.Switch(codecs.Checking)
	guard.Run(func() { _, failure = x.callReadOnly(check, u.Input) }, nil)
	x.codec.Switch(mode)
	return failure
}

// refuse refuses the update that was applied last.
func (x *Execution) refuse(failure *history.Failure) {
	x.updates.refused = append(x.updates.refused, history.UnrecordedUpdate{Index: x.applied - 2, Failure: failure})
}

// handlerPromise returns a promise whose callback runs the handler of the queue.
func (x *Execution) handlerPromise(q *queue) *Promise {
	return &Promise{kind: updatePromise, queue: q, handler: true, settled: func(p *Promise) {
		u := p.Update()
		if !x.hasOldRules() && !(&Handle{x}).checkAgain(u) {
			return
		}
		x.updates.open = append(x.updates.open, u)
		x.inHandler = true
		defer x.showTags(u.Tags)()
		outer := x.current.panic
		defer func() {
			x.inHandler = false
			if v := recover(); v != nil && !x.unwinding {
				x.parkHandler(v, u)
				failure := x.panicFailure(v)
				failure.NonRetriable = true
				(&Handle{x}).reply(u, nil, failure)
				x.current.panic = outer
			}
		}()
		CallUser(func() { q.handle(u) })
	}}
}

// forHandler reports whether the promise runs a handler. Under the old rules, each one counts whose update has a handler.
func (p *Promise) forHandler(x *Execution) bool {
	return p.handler || x.hasOldRules() && p.queue != nil && p.queue.handle != nil
}

// keepUnhandled takes back the updates whose handlers have not run yet.
func (x *Execution) keepUnhandled() {
	x.settled = slices.DeleteFunc(x.settled, func(p *Promise) bool {
		if !p.forHandler(x) {
			return false
		}
		p.queue.undelivered--
		p.queue.keep(p.got)
		return true
	})
}

// failOpenUpdates fails the updates that the code has received and not replied to, when it
// has ended. Updates that it has not seen fail too, unless the instance continues as new:
// then the next execution gets them. It returns false if replay has found a difference.
func (x *Execution) failOpenUpdates(status history.Status) bool {
	open := x.updates.open
	for _, a := range x.unseen(&x.updates.arrivals) {
		u := a.(*Update)
		open = slices.DeleteFunc(open, func(other *Update) bool { return other == u })
		if status != history.ContinuedAsNew {
			open = append(open, u)
		}
	}
	slices.SortFunc(open, func(a, b *Update) int { return cmp.Compare(a.number, b.number) })
	for _, u := range open {
		if u.replied {
			continue
		}
		_, ok := x.decide(x.replyTo(u, nil, &history.Failure{
			Type: history.FailureEnded, Message: fmt.Sprintf("the orchestration ended before it replied to update %q", u.Name), NonRetriable: true,
		}))
		if !ok {
			return false
		}
	}
	x.updates.open = nil
	return true
}

// carriedUpdates returns the updates that the next execution gets.
func (x *Execution) carriedUpdates() []*history.UpdateRequested {
	var out []*history.UpdateRequested
	for _, a := range x.unseen(&x.updates.arrivals) {
		out = append(out, a.(*Update).UpdateRequested)
	}
	return out
}

// unrecorded returns the updates of the episode that must not be recorded: those that were
// refused, and those that arrived after the end. After a pause, it adds all events that were not applied.
func (x *Execution) unrecorded(arrived []history.Event) []history.UnrecordedUpdate {
	out, stayFrom := x.updates.refused, x.eventsStayFrom(arrived)
	x.updates.refused = nil
	for i, e := range arrived[x.applied:] {
		if kind := e.Body.Kind(); kind == history.KindUpdateRequested || x.pause.active || kind == history.KindEventRaised && x.applied+i >= stayFrom {
			out = append(out, history.UnrecordedUpdate{Index: x.applied + i - 1})
		}
	}
	return out
}
