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
	// Results compares its result with one from before a rewind; see [KeptSteps.MayRepeat]. Nil: only equal bytes are the same.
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

// Updates checks the updates that callers asked for, gives them to handlers or waits, and sees that each gets one reply.
type Updates struct {
	x        *Execution
	arrivals arrivals
	open     []*Update // received and not replied to
	names    []string  // the names that the code accepts, sorted
	// screens are those of [Updates.ScreenUpdates], by name.
	screens map[string]ReadOnlyHandler
	// refused has the updates that were refused in this episode.
	refused []history.UnrecordedUpdate
	// See [Updates.StopHandlers] and [Updates.PauseHandlers].
	stopped bool
	paused  int
	// inHandler is true while an update handler runs.
	inHandler bool
}

// Updates returns the part of the execution that has its updates.
func (h *Handle) Updates() *Updates { return &h.x.updates }

// updateQueue returns the queue of a name. From now on the code accepts updates of that
// name.
func (us *Updates) updateQueue(name string) *queue {
	q := us.arrivals.queue(name)
	us.setClosed(name, q.closed)
	return q
}

// setClosed says whether the updates of a name are refused. Episodes share the names, so these never change in place.
func (us *Updates) setClosed(name string, closed bool) {
	us.arrivals.queue(name).closed = closed
	switch i, listed := slices.BinarySearch(us.names, name); {
	case closed && listed:
		us.names = slices.Concat(us.names[:i], us.names[i+1:])
	case !closed && !listed:
		us.names = slices.Insert(slices.Clip(us.names), i, name)
	}
}

// handledUpdates returns the names of the updates that the code can still take.
func (us *Updates) handledUpdates() []string {
	if us.x.endPanicked != nil && us.stopped {
		return us.arrivals.awaitedNames()
	}
	return us.names
}

// AcceptUpdates lets the updates of a name wait until the code takes them.
func (us *Updates) AcceptUpdates(name string) {
	if us.x.handle.checkUse("wait for an update"); !us.x.unwinding {
		us.setClosed(name, false)
	}
}

// CheckUpdates sets the function that accepts or refuses each update of a name. It refuses
// an update by returning a failure; then nothing of the update is recorded. Updates of a
// name are refused until [Updates.CheckUpdates], [Updates.HandleUpdates] or
// [Updates.ReceiveUpdate] was called for it.
func (us *Updates) CheckUpdates(name string, check ReadOnlyHandler) {
	if us.x.handle.checkUse("check updates"); !us.x.unwinding {
		us.updateQueue(name).check = check
		us.setClosed(name, false)
	}
}

// ScreenUpdates sets a check that runs before that of [Updates.CheckUpdates], while [Execution.SetNewFields] names any.
func (us *Updates) ScreenUpdates(name string, screen ReadOnlyHandler) {
	if us.screens == nil {
		us.screens = make(map[string]ReadOnlyHandler)
	}
	us.screens[name] = screen
}

// HandleUpdates calls handle for each update of a name, including those that wait already.
// handle runs on the orchestrator's goroutine, in a later wait. It may make decisions, but
// must not wait. If it panics before it has replied, the update fails with that panic.
func (us *Updates) HandleUpdates(name string, handle func(*Update)) {
	us.HandleUpdatesUntil(name, time.Time{}, handle)
}

// HandleUpdatesUntil is [Updates.HandleUpdates] for the updates that have arrived by a deadline, unless that is zero. Later
// ones wait as if there were no handler. The old rules have no deadline.
func (us *Updates) HandleUpdatesUntil(name string, deadline time.Time, handle func(*Update)) {
	if us.x.handle.checkUse("handle updates"); us.x.unwinding {
		return
	}
	q := us.updateQueue(name)
	us.setClosed(name, false)
	if q.handle, q.deadline = handle, deadline; !us.x.rules.hasOldRules() {
		us.handleBacklog()
		return
	}
	for len(q.arrived) > 0 {
		us.x.inbox.receive(q, us.handlerPromise(q))
	}
}

// ReceiveUpdate waits for the next update of a name that has no handler. Like
// [Inbox.Receive], it is not a decision. The callback gets the update from
// [Promise.Update].
func (us *Updates) ReceiveUpdate(name string, settled func(*Promise)) *Promise {
	us.AcceptUpdates(name)
	p := &Promise{kind: updatePromise}
	p.settled = func(p *Promise) {
		us.open = append(us.open, p.Update())
		settled(p)
	}
	if !us.x.unwinding {
		us.x.inbox.receive(us.updateQueue(name), p)
	}
	return p
}

// Reply decides the reply to an update. Only the first reply counts.
func (us *Updates) Reply(u *Update, result history.Payload, failure *history.Failure) {
	if us.x.handle.checkUse("reply to an update"); !us.x.unwinding {
		u.taken = true
		us.reply(u, result, failure)
	}
}

func (us *Updates) reply(u *Update, result history.Payload, failure *history.Failure) {
	if !u.replied {
		us.open = slices.DeleteFunc(us.open, func(other *Update) bool { return other == u })
		if failure == nil && us.x.kept.MayRepeat() {
			us.x.kept.noteSameReply(u, result)
		}
		us.x.handle.decide(us.replyTo(u, result, failure))
	}
}

// replyTo returns the reply to an update, which must be the next decision. It is a refusal unless
// the code has taken the update; see [history.Note].Refuses.
func (us *Updates) replyTo(u *Update, result history.Payload, failure *history.Failure) *history.UpdateCompleted {
	u.replied, us.x.notes.refuses = true, !us.x.rules.hasOldRules() && !u.taken
	return &history.UpdateCompleted{Request: u.Request, Sent: u.Sent, Name: u.Name, Result: result, Failure: failure}
}

// dropRefusedUpdates forgets the updates whose refusals a rewind has taken out of the history.
func (us *Updates) dropRefusedUpdates(rewound history.Event) {
	note, err := rewound.Note()
	if err != nil {
		us.x.fail(fmt.Errorf("%w: %w", ErrMalformed, err))
	}
	for _, a := range us.x.inbox.unseen(&us.arrivals) {
		if _, refused := slices.BinarySearch(note.RefusedUpdates, history.UpdateNumber(a.order())); refused {
			u := a.(*Update)
			u.dropped, u.replied = true, true
			us.arrivals.queue(u.Name).remove(u)
		}
	}
}

// updateRequested accepts or refuses an update that arrived. On replay all updates are
// accepted, because only accepted ones are recorded.
func (us *Updates) updateRequested(b *history.UpdateRequested, startBytes int) {
	if !us.x.replay.active && !us.x.kept.mayBeEarly(b) {
		q := us.arrivals.queues[b.Name]
		if q == nil {
			us.refuse(&history.Failure{Type: history.FailureNoHandler, Message: noHandler("update", b.Name, us.names).Error()})
			return
		}
		if q.closed && !us.stopped && startBytes == 0 {
			us.refuse(handlerHasEnded(b.Name))
			return
		}
		if failure := us.runChecks(q, b); failure != nil {
			us.refuse(failure)
			return
		}
	}
	q := us.updateQueue(b.Name)
	u := &Update{UpdateRequested: b, number: us.arrivals.total, place: us.x.position, at: us.x.arrivedAt, start: startBytes, waited: !us.goesToHandler(q, us.x.arrivedAt)}
	us.arrivals.total++
	us.x.inbox.deliver(q, u)
}

// runChecks returns why the checks of a queue refuse an update, or nil.
func (us *Updates) runChecks(q *queue, u *history.UpdateRequested) (refusal *history.Failure) {
	if screen := us.screens[u.Name]; screen != nil && us.x.codec.NewFields != nil {
		refusal = us.checkUpdate(screen, u)
	}
	if q.check != nil && refusal == nil {
		refusal = us.checkUpdate(q.check, u)
	}
	return refusal
}

// checkUpdate returns why a check refuses an update, or nil. The check gets a goroutine of its own,
// because runtime.Goexit would end the one that runs the episode.
func (us *Updates) checkUpdate(check ReadOnlyHandler, u *history.UpdateRequested) *history.Failure {
	defer us.x.tags.showTags(u.Tags)()
	failure := &history.Failure{Type: history.FailurePanic, Message: "the check of the update called runtime.Goexit", NonRetriable: true}
	mode := us.x.codec.Switch(codecs.Checking)
	guard.Run(func() { _, failure = us.x.callReadOnly(check, u.Input) }, nil)
	us.x.codec.Switch(mode)
	return failure
}

// refuse refuses the update that was applied last.
func (us *Updates) refuse(failure *history.Failure) {
	us.refused = append(us.refused, history.UnrecordedUpdate{Index: us.x.applied - 2, Failure: failure})
}

// handlerPromise returns a promise whose callback runs the handler of the queue.
func (us *Updates) handlerPromise(q *queue) *Promise {
	return &Promise{kind: updatePromise, queue: q, handler: true, settled: func(p *Promise) {
		u := p.Update()
		if !us.x.rules.hasOldRules() && !us.checkAgain(u) {
			return
		}
		us.open = append(us.open, u)
		us.inHandler = true
		defer us.x.tags.showTags(u.Tags)()
		outer := us.x.current.panic
		defer func() {
			us.inHandler = false
			if v := recover(); v != nil && !us.x.unwinding {
				us.x.parkHandler(v, u)
				failure := us.x.panicFailure(v)
				failure.NonRetriable = true
				us.reply(u, nil, failure)
				us.x.current.panic = outer
			}
		}()
		CallUser(func() { q.handle(u) })
	}}
}

// forHandler reports whether the promise runs a handler. Under the old rules, each one counts whose update has a handler.
func (p *Promise) forHandler(x *Execution) bool {
	return p.handler || x.rules.hasOldRules() && p.queue != nil && p.queue.handle != nil
}

// keepUnhandled takes back the updates whose handlers have not run yet.
func (us *Updates) keepUnhandled() {
	us.x.settled = slices.DeleteFunc(us.x.settled, func(p *Promise) bool {
		if !p.forHandler(us.x) {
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
func (us *Updates) failOpenUpdates(status history.Status) bool {
	open := us.open
	for _, a := range us.x.inbox.unseen(&us.arrivals) {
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
		_, ok := us.x.decide(us.replyTo(u, nil, &history.Failure{
			Type: history.FailureEnded, Message: fmt.Sprintf("the orchestration ended before it replied to update %q", u.Name), NonRetriable: true,
		}))
		if !ok {
			return false
		}
	}
	us.open = nil
	return true
}

// carriedUpdates returns the updates that the next execution gets.
func (us *Updates) carriedUpdates() []*history.UpdateRequested {
	var out []*history.UpdateRequested
	for _, a := range us.x.inbox.unseen(&us.arrivals) {
		out = append(out, a.(*Update).UpdateRequested)
	}
	return out
}

// unrecorded returns the updates of the episode that must not be recorded: those that were
// refused, and those that arrived after the end. After a pause, it adds all events that were not applied.
func (us *Updates) unrecorded(arrived []history.Event) []history.UnrecordedUpdate {
	out, stayFrom := us.refused, us.x.inbox.eventsStayFrom(arrived)
	us.refused = nil
	for i, e := range arrived[us.x.applied:] {
		if kind := e.Body.Kind(); kind == history.KindUpdateRequested || us.x.locals.pause.active || kind == history.KindEventRaised && us.x.applied+i >= stayFrom {
			out = append(out, history.UnrecordedUpdate{Index: us.x.applied + i - 1})
		}
	}
	return out
}
