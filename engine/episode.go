package engine

import (
	"cmp"
	"fmt"
	"iter"

	"github.com/reprise-run/reprise/history"
)

// runEpisode applies the events of one episode in order, and runs the code after each.
func (x *Execution) runEpisode(arrived []history.Event) {
	x.applied, x.inbox.traced, x.denied, x.handed = 0, nil, nil, handed{}
	x.weighCarried()
	x.keys.children.noteRewinds(arrived)
	x.kept.noteRewoundTimes(arrived)
	x.keys.noteSeeds(arrived)
	x.keepLists(arrived)
	eventsGone := x.inbox.noteOvertaken(arrived)
	x.beginCodecLog()
	defer x.endCodecLog()
	defer x.inbox.countRecordedStarts(x.position)
	if x.inbox.endLook(arrived) {
		return
	}
	if x.locals.pause.fetched = nil; x.locals.pause.active {
		x.locals.endPause(arrived)
	}
	for _, e := range arrived[x.applied:] {
		if x.err != nil || x.ended || x.locals.pause.active && !isUnnoticed(e) {
			return
		}
		x.applied++
		x.work++
		x.handed = handed{}
		x.apply(e)
		wakes := len(x.settled) > 0 || eventsGone && e.Body.Kind() == history.KindExecutionRewound
		if x.next != nil && wakes && !x.locals.pause.active {
			x.resume()
		}
	}
}

// apply handles one event that arrived. It ignores an outcome that nothing waits for any
// more.
func (x *Execution) apply(e history.Event) {
	if e.ID != history.NoID {
		x.fail(fmt.Errorf("%w: the decision %s is among the events that arrived", ErrMalformed, history.Describe(e)))
		return
	}
	x.position, x.arrivedAt = x.position+1, e.Time
	x.noteWaking(e)
	switch b := e.Body.(type) {
	case history.OrchestratorStarted:
		x.now, x.notes.earlierReads = e.Time, len(x.notes.clockReads)
	case *history.ExecutionStarted:
		x.start(b, history.PayloadBytes([]history.Event{e}))
	case *history.TaskCompleted:
		if p := x.pending[b.TaskID]; p != nil {
			note := x.readNote(e)
			p.Repeated, p.FromOutside = len(note.Strays) > 0, note.FromOutside
		}
		x.keys.noteOldKey(b.TaskID, e)
		x.settle(b.TaskID, activityPromise, b.Result, nil)
	case *history.TaskFailed:
		if p := x.pending[b.TaskID]; p != nil {
			p.Progress = b.Progress
		}
		x.keys.noteOldKey(b.TaskID, e)
		x.settle(b.TaskID, activityPromise, nil, orUnknown(b.Failure, "activity"))
	case *history.SubOrchestrationInstanceCompleted:
		x.childEnded(e, b.TaskID, b.Result, nil)
	case *history.SubOrchestrationInstanceFailed:
		x.childEnded(e, b.TaskID, nil, orUnknown(b.Failure, "sub-orchestration"))
	case *history.EntityOperationCompleted:
		x.noteChange(b.TaskID, e)
		x.settle(b.TaskID, callPromise, b.Result, nil)
	case *history.EntityOperationFailed:
		x.settle(b.TaskID, callPromise, nil, orUnknown(b.Failure, "operation"))
	case *history.EntityLockGranted:
		x.settle(b.TaskID, lockPromise, nil, nil)
	case *history.PlaceGranted:
		x.settle(b.TaskID, placePromise, nil, nil)
	case *history.TimerFired:
		x.timerFired(b)
	case *history.EventRaised:
		x.inbox.raise(b, e.Time, x.inbox.startBytes(e))
	case *history.ExecutionCancelRequested:
		x.cancelRequested(b)
	case *history.UpdateRequested:
		x.updates.updateRequested(b, x.inbox.startBytes(e))
	case *history.ExecutionRewound:
		// The code does not notice it: only outcomes that it has not seen come again.
		note := x.noteOf(e)
		x.rewound, x.lastRewind = x.now, Rewind{x.lastRewind.Number + 1, note.Undone, note.Adoption}
		x.updates.dropRefusedUpdates(e)
		if b.Fork != "" {
			x.self.Instance, x.self.Execution = b.Fork, b.Execution
			x.keys.forkKeys()
		}
	case *history.ExecutionTerminated:
		x.complete(&history.ExecutionCompleted{Status: history.Terminated, Result: b.Reason})
	case *history.ExecutionSuspended, *history.ExecutionResumed: // only for people
	default:
		x.fail(fmt.Errorf("%w: %s is not an event that arrives", ErrMalformed, history.Describe(e)))
	}
}

// orUnknown returns the failure, or a general one if it is nil.
func orUnknown(f *history.Failure, what string) *history.Failure {
	if f == nil {
		return &history.Failure{Message: "the " + what + " failed without a message"}
	}
	return f
}

// start begins the user's code. A second ExecutionStarted is ignored.
func (x *Execution) start(b *history.ExecutionStarted, inputBytes int) {
	if x.started != nil {
		return
	}
	x.started, x.inputBytes = b, inputBytes
	x.self = Identity{x.identity.Hub, cmp.Or(b.ForkOf, x.identity.Instance), b.ExecutionID}
	x.next, x.stop = iter.Pull(iter.Seq[struct{}](x.runProgram))
	x.resume()
}

// settle sets the outcome of a promise and queues its callback.
func (x *Execution) settle(id int32, kind promiseKind, result history.Payload, failure *history.Failure) {
	p := x.pending[id]
	if p == nil || p.kind != kind {
		return
	}
	delete(x.pending, id)
	p.Result, p.Failure = result, failure
	x.settled = append(x.settled, p)
}

// resume runs the user's code until it waits or ends.
func (x *Execution) resume() {
	x.work++
	x.cancel.refused = 0
	x.inUserCode = true
	_, waiting := x.next()
	x.inUserCode = false
	if !waiting {
		x.next, x.stop = nil, nil
	}
}

// decide records a decision of the code. On replay it compares it with the recorded one
// instead. It returns the ID of the decision, and false if the two differ.
func (x *Execution) decide(body history.Body) (int32, bool) {
	e := history.Event{ID: x.nextID, Time: x.now, Body: body}
	if x.replay.active {
		if x.replay.cursor >= len(x.replay.recorded) || !sameDecision(x.replay.recorded[x.replay.cursor], e) {
			x.diverge(e)
			return 0, false
		}
		x.annotate(&e)
		x.noteItems(&e)
		x.replay.cursor++
	} else {
		x.annotate(&e)
		x.inputs.nameBuild(&e)
		x.noteItems(&e)
		x.decided = append(x.decided, e)
		x.growth.add(len(history.PayloadOf(body)) + len(e.Extra))
	}
	x.nextID++
	x.handed.add(body, len(e.Extra))
	x.cancel.refused = 0
	return e.ID, true
}

// finish ends the execution when its code has returned or panicked.
func (x *Execution) finish(end *history.ExecutionCompleted) {
	if use := x.firstForeignUse(); use != nil {
		end = failed(use.failure())
	}
	if !x.recordOverrun() {
		return
	}
	if end = x.overrun.replace(end); x.updates.failOpenUpdates(end.Status) {
		x.complete(end)
	}
}

// complete decides the end of the execution.
func (x *Execution) complete(c *history.ExecutionCompleted) {
	x.endCodecLog()
	if _, ok := x.decide(c); ok {
		x.ended = true
	}
}

// fail stops the execution because of err, unless an earlier error has stopped it. It
// returns the error that counts.
func (x *Execution) fail(err error) error {
	if x.err == nil {
		x.err = err
	}
	return x.err
}
