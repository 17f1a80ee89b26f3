package engine

import (
	"cmp"
	"runtime"
	"time"

	"github.com/reprise-run/reprise/history"
)

// Handle is the interface of an orchestrator's code to the engine: it makes decisions and
// waits. Only the orchestrator's own goroutines may use it, and only until the
// orchestrator returns. Otherwise the orchestrator fails with a text that says so.
//
// While the execution is being unloaded, decisions do nothing and waits do not return.
type Handle struct{ x *Execution }

// Promise stands for the outcome of a decision or of a wait for an event or an update.
type Promise struct {
	// Result is the result of the activity, child or operation, or the input of the event
	// or update. It is set before the callback runs.
	Result history.Payload
	// Failure is how the activity, child or operation failed; nil if it succeeded.
	Failure *history.Failure
	// Progress is what the attempts of a failed activity saved; nil: nothing.
	Progress history.Payload
	// Strays are the functions that a child has left running.
	Strays []history.Stray
	// Repeated is true if an activity has succeeded, and the function of an earlier attempt may still run.
	Repeated bool
	// FromOutside is true if a client has sent the result of an activity. A replay may not know that.
	FromOutside bool
	// Changed is true if an operation in a critical section is known to have changed its entity.
	Changed bool
	// LeftNothing is true if a child has failed, and nothing that it has done is in force.
	LeftNothing bool
	// QueueAge is that of a child that has failed in a queue.
	QueueAge history.QueueAge
	// ScheduleToClose is that of an activity as the history has it. The code may have changed since.
	ScheduleToClose time.Duration
	// FireAt is the time of a timer.
	FireAt time.Time

	id      int32
	kind    promiseKind
	settled func(*Promise)
	// queue is where the promise of an event or an update waits, and got is what it
	// received.
	queue *queue
	got   arrival
	// waitsBefore is the execution's count of waits when the promise of an event was made.
	waitsBefore int
	// unread is true if its callback has run, but the code has not looked at got.
	unread bool
	// handler is true if its callback runs the handler of an update.
	handler bool
	// filter says what such a promise skips; nil: nothing.
	filter *Filter
	// released is true once the critical section was left or its request withdrawn.
	released bool
	purpose  purpose
	// notBegun is that of [history.TimerFired].
	notBegun bool
}

// promiseKind is what a promise stands for.
type promiseKind uint8

const (
	activityPromise promiseKind = iota
	timerPromise
	childPromise
	eventPromise
	callPromise
	lockPromise
	cancelRequestPromise
	updatePromise
	placePromise
)

// ID returns the ID of the decision. The promise of an event or an update has none.
func (p *Promise) ID() int32 { return p.id }

// Update returns the update that the promise received.
func (p *Promise) Update() *Update { return p.got.(*Update) }

// Identity returns the IDs of the execution, for people.
func (h *Handle) Identity() Identity { return h.x.identity }

// Started returns the event that started the execution. Do not change it.
func (h *Handle) Started() *history.ExecutionStarted { return h.x.started }

// Self returns the IDs that the program takes for its own, and from which it derives others. A fork begins
// with the history of another instance. There, Self returns the IDs of the other one, so that the program
// decides the same again.
func (h *Handle) Self() Identity { return h.x.self }

// Now returns the orchestrator's clock: the time at which the episode began.
func (h *Handle) Now() time.Time { return h.x.now }

// Quiet reports whether effects such as log lines should be left out, because the code is
// being replayed or unloaded.
func (h *Handle) Quiet() bool { return h.x.replay.active || h.x.unwinding }

// Schedule decides to run an activity. When the outcome has arrived, the callback runs on
// the orchestrator's goroutine, in a later wait.
func (h *Handle) Schedule(task *history.TaskScheduled, settled func(*Promise)) *Promise {
	h.keepDenial(task)
	h.makeRoom(task)
	p := h.start(task, &Promise{settled: settled})
	if r := &h.x.replay; r.active && !h.x.unwinding {
		task = r.recorded[r.cursor-1].Body.(*history.TaskScheduled)
	}
	if task.Options != nil {
		p.ScheduleToClose = task.Options.ScheduleToClose
	}
	return p
}

// ScheduleAgain is like [Handle.Schedule] for a further attempt of an activity. All attempts
// have the idempotency key of the first one.
func (h *Handle) ScheduleAgain(first *Promise, task *history.TaskScheduled, settled func(*Promise)) *Promise {
	h.keepDenial(task)
	h.makeRoom(task)
	task.SinceFirst = h.x.nextID - first.id
	return h.Schedule(task, settled)
}

// CreateTimer decides to start a timer. A time beyond the range of stored times becomes
// the last time in it. The callback runs as in [Handle.Schedule].
func (h *Handle) CreateTimer(fireAt time.Time, settled func(*Promise)) *Promise {
	return h.start(&history.TimerCreated{FireAt: history.StoredTime(fireAt)}, &Promise{FireAt: fireAt, kind: timerPromise, settled: settled})
}

// CreateNamedTimer is [Handle.CreateTimer] for a timer that keeps its recorded time on replay, unless that was recorded
// under another name. The name stands in a note, so the history still fits programs that know no names. An empty
// name is none.
func (h *Handle) CreateNamedTimer(name string, fireAt time.Time, settled func(*Promise)) *Promise {
	h.checkUse("start something")
	x := h.x
	if r := x.replay; name != "" && r.active && r.cursor < len(r.recorded) {
		e := r.recorded[r.cursor]
		if timer, ok := e.Body.(*history.TimerCreated); ok && timer.Step == nil && cmp.Or(e.TimerName(), name) == name {
			fireAt = timer.FireAt
		}
	}
	x.notes.timer = name
	defer func() { x.notes.timer = "" }()
	return h.CreateTimer(fireAt, settled)
}

// StartChild decides to start another orchestration and to await its end. If the child has
// no instance ID, StartChild generates one and sets it. The callback runs as in
// [Handle.Schedule].
func (h *Handle) StartChild(child *history.SubOrchestrationInstanceCreated, settled func(*Promise)) *Promise {
	h.keepDenial(child)
	h.makeRoom(child)
	h.x.keys.chooseID(child)
	return h.start(child, &Promise{kind: childPromise, settled: settled})
}

// AdoptChild is [Handle.StartChild] for a run that the instance has started before.
func (h *Handle) AdoptChild(how history.Adoption, child *history.SubOrchestrationInstanceCreated, settled func(*Promise)) *Promise {
	h.checkUse("start something")
	h.makeRoom(child) // that may end the turn
	h.x.notes.adoption = &how
	defer func() { h.x.notes.adoption = nil }()
	return h.StartChild(child, settled)
}

// StartDetached decides to start another orchestration without a parent. If it has no
// instance ID, StartDetached generates one and sets it.
func (h *Handle) StartDetached(child *history.SubOrchestrationInstanceCreated) {
	child.Detached = true
	h.keepDenial(child)
	h.makeRoom(child)
	h.x.keys.chooseID(child)
	if h.checkUse("start something"); !h.x.unwinding {
		h.decide(child)
	}
}

// ContinueAsNew makes the instance continue as a new execution with this input, provided
// that the program returns without a failure. An empty version keeps the present one.
// Events that the code has not seen are kept; everything else that is pending is
// dropped.
func (h *Handle) ContinueAsNew(input history.Payload, version string) {
	if h.checkUse("continue as new"); !h.x.unwinding {
		h.x.continueAsNew = &history.ExecutionCompleted{Status: history.ContinuedAsNew, Result: input, NextVersion: version}
	}
}

// Cancel decides that the outcome is not needed any more, for the given reason: the
// callback will not run. It does nothing if the callback has run already.
func (h *Handle) Cancel(p *Promise, reason string) {
	h.checkUse("cancel")
	if p.kind == eventPromise || p.kind == updatePromise {
		h.x.inbox.cancelReceive(p)
		return
	}
	if h.x.unwinding || h.x.pending[p.id] != p {
		return
	}
	switch p.kind {
	case timerPromise:
		h.decide(&history.TimerCanceled{TimerID: p.id})
	case childPromise:
		h.decide(&history.SubOrchestrationInstanceCanceled{TaskID: p.id, Reason: history.BriefReason(reason)})
	case callPromise:
		h.decide(&history.EntityOperationCanceled{TaskID: p.id})
	case lockPromise:
		h.ReleaseLock(p)
	default:
		h.decide(&history.TaskCanceled{TaskID: p.id, Reason: history.BriefReason(reason)})
	}
	delete(h.x.pending, p.id)
}

// RewoundAt returns the time of the episode with the last rewind or fork, or the zero time.
func (h *Handle) RewoundAt() time.Time { return h.x.rewound }

// Rewind describes a rewind or a fork that the history has.
type Rewind struct {
	Number int // from 1
	Undone history.Undone
	// Adoption is set if the parent has asked for it with [Handle.AdoptChild].
	Adoption *history.Adoption
}

// LastRewind returns the last one so far, or the zero value.
func (h *Handle) LastRewind() Rewind { return h.x.lastRewind }

// SetCustomStatus sets the status that the instance shows after the episode.
func (h *Handle) SetCustomStatus(status history.Payload) {
	if h.checkUse("set the custom status"); !h.x.unwinding {
		h.x.status = status
	}
}

// Wait returns once ready returns true. It runs the callbacks of settled promises, and
// calls ready after them.
func (h *Handle) Wait(ready func() bool) { h.wait(ready, [2]*Bell{}) }

func (h *Handle) wait(ready func() bool, bells [2]*Bell) {
	h.checkUse("wait")
	x := h.x
	x.keys.steps.endFresh()
	if x.updates.inHandler && !x.unwinding {
		if ready() {
			return
		}
		panic("reprise: an update handler must not wait; receive the update in the orchestrator instead, and reply to it there")
	}
	panicking := x.notePanic(nil)
	if panicking {
		p := &x.current.panic
		p.waits = true
		defer func() { p.waits = false }()
	}
	for {
		if x.unwinding {
			runtime.Goexit()
		}
		if panicking && x.stopForPanic() || x.err != nil {
			x.blockForever()
		}
		x.failIfForeign()
		h.x.inbox.skipUnread()
		for len(x.settled) > 0 {
			h.runSettled()
		}
		if x.isReady(ready) {
			return
		}
		x.waits++
		if !x.onOwnGoroutine() {
			x.refuseForeign("reprise: an orchestrator waited on a goroutine made with the go statement; use Orchestration.Go instead")
		}
		if x.current != &x.main {
			x.current.ready, x.current.bells = ready, bells
			x.block()
			continue
		}
		if x.runCoroutines() || x.endYield() {
			continue
		}
		if x.isDeadlocked() {
			if x.leavesStuck {
				return
			}
			panic(x.deadlockText())
		}
		x.block()
	}
}

// runSettled runs the callback of the first settled promise. It returns false if that has skipped what it had received.
func (h *Handle) runSettled() bool {
	x := h.x
	if h.x.inbox.skipSettled() {
		return false
	}
	p := x.settled[0]
	x.settled[0], x.settled = nil, x.settled[1:]
	x.work++
	if p.kind == eventPromise && x.rules.hasOldRules() { // otherwise Take does that
		x.inbox.noteTraced(p)
	}
	if p.queue != nil {
		x.inbox.received(p)
	}
	x.with(p.purpose, func() { p.settled(p) })
	return true
}

// start makes a decision and returns p as the promise of its outcome.
func (h *Handle) start(body history.Body, p *Promise) *Promise {
	h.checkUse("start something")
	if !h.x.unwinding {
		p.id, p.purpose = h.decide(body), h.x.current.purpose
		h.x.pending[p.id] = p
	}
	return p
}

// decide records a decision and returns its ID. If the code differs from the history,
// decide does not return.
func (h *Handle) decide(body history.Body) int32 {
	h.x.notePanicDecides(body)
	h.checkRoom(body)
	h.x.prepare(body)
	var kept *keptDecision
	if h.x.kept.MayRepeat() {
		kept = h.x.kept.noteRepeat(body)
	}
	needsWhole := h.x.inputs.checkInput(body)
	h.x.inputs.recallInput(body, kept)
	h.x.inputs.recall.large = h.x.inputs.recall.large || needsWhole
	kept.restoreTime(inputField(body))
	id, ok := h.x.decide(body)
	if !ok {
		h.x.blockForever()
	}
	if k := &h.x.kept.decisions; k.next == body { // not earlier: the key of the step needs them, too
		k.next, k.inputs = nil, nil
	}
	h.x.kept.shiftKeys(body)
	return id
}

// checkUse panics, or ends the goroutine, if the handle must not be used now. what
// completes the sentence "it was used to ...".
func (h *Handle) checkUse(what string) {
	x := h.x
	switch {
	case x.readOnly:
		h.RefuseReadOnly(what)
	case x.inUserCode || x.unwinding:
		h.StopIfCodecFailed()
		x.failIfForeign()
	case x.ended:
		x.refuseForeign("reprise: an orchestration was used after its end, to " + what)
	default:
		x.refuseForeign("reprise: an orchestration was used on another goroutine, to " + what)
	}
}
