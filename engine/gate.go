package engine

import "github.com/reprise-run/reprise/history"

// After a rewind, the leader holds back what might double an old effect. A local activity would run before the
// leader hears of it. So each attempt gets an episode of its own: the leader may refuse the one before it and the one
// after it, without repeating the attempt.

// gate is the state of that.
type gate struct {
	closed bool
	next   *history.NextLocal // of this episode
}

// GateLocals says whether the leader must allow each attempt of a local activity, from the next episode on.
func (x *Execution) GateLocals(closed bool) { x.gate = gate{closed: closed} }

// stopsAtGate reports whether an attempt must pause first, and describes it for the leader.
func (x *Execution) stopsAtGate(task *LocalTask) bool {
	if !x.gate.closed || task.Announced {
		return false
	}
	next := &history.NextLocal{Name: task.Name, Allowed: task.Attempt > 1 && task.call.triedAfter == x.identity.Execution}
	if next.Digest, next.Input, _ = task.recordedInput(); task.call.found != nil {
		next.Ref = task.call.found.Ref
	}
	x.gate.next = next
	return true
}
