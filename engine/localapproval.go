package engine

import "github.com/reprise-run/reprise/history"

// localApproval makes each attempt of a local activity wait until the leader has allowed it.
//
// After a rewind, the leader holds back what might double an old effect. A local activity would run before the
// leader hears of it. So each attempt gets an episode of its own: the leader may refuse the one before it and the one
// after it, without repeating the attempt.
type localApproval struct {
	required bool
	next     *history.NextLocal // of this episode
}

// RequireLocalApproval says whether the leader must allow each attempt of a local activity, from the next episode on.
func (x *Execution) RequireLocalApproval(required bool) {
	x.locals.approval = localApproval{required: required}
}

// needsApproval reports whether an attempt must pause first, and describes it for the leader.
func (lo *Locals) needsApproval(task *LocalTask) bool {
	if !lo.approval.required || task.Announced {
		return false
	}
	next := &history.NextLocal{Name: task.Name, Allowed: task.Attempt > 1 && task.call.triedAfter == lo.x.identity.Execution}
	if next.Digest, next.Input, _ = task.recordedInput(); task.call.found != nil {
		next.Ref = task.call.found.Ref
	}
	lo.approval.next = next
	return true
}
