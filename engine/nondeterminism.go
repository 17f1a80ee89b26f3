package engine

import (
	"slices"

	"github.com/reprise-run/reprise/history"
)

// sameDecision reports whether the code decided what was recorded. Inputs may differ;
// stepinputs.go says when.
func sameDecision(recorded, decided history.Event) bool {
	if recorded.ID != decided.ID {
		return false
	}
	switch d := decided.Body.(type) {
	case *history.TaskScheduled:
		r, ok := recorded.Body.(*history.TaskScheduled)
		return ok && r.Name == d.Name
	case *history.TaskCancelRequested:
		r, ok := recorded.Body.(*history.TaskCancelRequested)
		return ok && r.TaskID == d.TaskID
	case *history.TaskCanceled:
		r, ok := recorded.Body.(*history.TaskCanceled)
		return ok && r.TaskID == d.TaskID
	case *history.SubOrchestrationInstanceCreated:
		r, ok := recorded.Body.(*history.SubOrchestrationInstanceCreated)
		return ok && r.Name == d.Name && r.Instance == d.Instance && r.Detached == d.Detached
	case *history.SubOrchestrationInstanceCanceled:
		r, ok := recorded.Body.(*history.SubOrchestrationInstanceCanceled)
		return ok && r.TaskID == d.TaskID && r.Request == d.Request
	case *history.TimerCreated:
		r, ok := recorded.Body.(*history.TimerCreated)
		return ok && r.FireAt.Equal(d.FireAt)
	case *history.TimerCanceled:
		r, ok := recorded.Body.(*history.TimerCanceled)
		return ok && r.TimerID == d.TimerID
	case *history.EventSent:
		r, ok := recorded.Body.(*history.EventSent)
		return ok && r.Instance == d.Instance && history.EventName(r.Name) == history.EventName(d.Name)
	case *history.EntityOperationSignaled:
		r, ok := recorded.Body.(*history.EntityOperationSignaled)
		return ok && r.Target == d.Target && r.Operation == d.Operation
	case *history.EntityOperationCalled:
		r, ok := recorded.Body.(*history.EntityOperationCalled)
		return ok && r.Target == d.Target && r.Operation == d.Operation && r.Section == d.Section
	case *history.EntityOperationCanceled:
		r, ok := recorded.Body.(*history.EntityOperationCanceled)
		return ok && r.TaskID == d.TaskID
	case *history.EntityLockRequested:
		r, ok := recorded.Body.(*history.EntityLockRequested)
		return ok && slices.Equal(r.LockSet, d.LockSet)
	case *history.EntityUnlockSent:
		r, ok := recorded.Body.(*history.EntityUnlockSent)
		return ok && r.TaskID == d.TaskID
	case *history.PlaceReleased, *history.PlaceRequested:
		return recorded.Body.Kind() == d.Kind()
	case *history.LocalTaskRun:
		r, ok := recorded.Body.(*history.LocalTaskRun)
		return ok && r.Name == d.Name && r.Attempt == d.Attempt
	case *history.PatchApplied:
		r, ok := recorded.Body.(*history.PatchApplied)
		return ok && r.Patch == d.Patch
	case *history.UpdateCompleted:
		r, ok := recorded.Body.(*history.UpdateCompleted)
		return ok && r.Request == d.Request
	case *history.ExecutionCompleted:
		r, ok := recorded.Body.(*history.ExecutionCompleted)
		return ok && r.Status == d.Status
	default:
		return false
	}
}

// endOfProgram is the site of decisions that no line of user code makes.
const endOfProgram = "the end of the orchestrator"

// diverge stops the execution because the code decided something else than was recorded,
// or one thing more. It runs on the user's goroutine.
func (x *Execution) diverge(decided history.Event) {
	e := &history.NondeterminismError{
		EventIndex: x.replay.recordedAt + x.replay.cursor,
		Decided:    history.Describe(decided),
		Site:       x.guest.siteOr(callSite),
		OtherOrder: x.replaysOwnEpisode(),
	}
	if e.Site == "" {
		e.Site = endOfProgram
	}
	if x.replay.cursor < len(x.replay.recorded) {
		e.Recorded = history.Describe(x.replay.recorded[x.replay.cursor])
	}
	if p := &x.current.panic; x.notePanic(nil) && !p.recorded && !p.forLimit {
		p.found.explain(e)
	}
	x.fail(e)
}

// missingDecision stops the execution because the code waits or has ended without a
// decision that was recorded.
func (x *Execution) missingDecision() {
	x.site = endOfProgram
	if x.next != nil && !x.ended {
		x.locate = true
		x.resume()
	}
	x.fail(x.UnrecordedPanic().explain(&history.NondeterminismError{
		EventIndex: x.replay.recordedAt + x.replay.cursor,
		Recorded:   history.Describe(x.replay.recorded[x.replay.cursor]),
		Site:       x.site,
		OtherOrder: x.replaysOwnEpisode(),
	}))
}

// replaysOwnEpisode reports whether the build that runs has recorded the episode that it replays.
func (x *Execution) replaysOwnEpisode() bool {
	return x.inputs.build.id != 0 && slices.ContainsFunc(x.replay.recorded, func(e history.Event) bool { return e.Build() == x.inputs.build.id })
}
