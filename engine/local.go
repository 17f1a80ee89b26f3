package engine

import (
	"errors"
	"runtime"
	"strconv"
	"time"

	"github.com/reprise-run/reprise/history"
)

// LocalTask is one attempt of a local activity, which runs inside the episode while the
// orchestrator waits.
type LocalTask struct {
	history.LocalTaskRun // without its outcome
	// ID is the same for all attempts of the activity, and unique in the execution.
	ID      int32
	Input   history.Payload
	Tags    map[string]string
	Timeout time.Duration // 0: none
	// Trace is the trace of the activity; zero if it is not traced.
	Trace history.Trace
	// Publish adds an item to the episode. The runner calls it before it returns, if the attempt has succeeded.
	Publish func(history.Published)
	// NoteRepeat says that the attempt has succeeded, and that another process may still run an earlier call of it.
	// The runner calls it before it returns. RunLocal then sets Repeated, also on replay.
	NoteRepeat func()
	Repeated   bool
	// NoteTime says how long the attempt has taken. The runner calls it before it returns.
	NoteTime func(time.Duration)
	// Uncommitted is set if a crash could give the ID to another call. The runner must not hand the key out then,
	// but return [ErrCommitFirst].
	Uncommitted bool
	// Announced is set if the history says that this attempt begins.
	Announced bool
	// Key is the [history.TaskKey] for its idempotency key. RunLocal sets it.
	Key string
	// Compare recognizes Input after a rewind. Nil: only equal bytes are the same input.
	Compare LocalInput
	// First lets all attempts have the recorded input. It may be nil.
	First *FirstInput
	// ListIfRunning has a forced end name the activity for a person, once the history says that this attempt begins.
	ListIfRunning bool

	call         localCall
	checked      bool // its input was compared with the history
	commitsFirst bool // each attempt waits for a commit
}

// LocalRunner runs an attempt of a local activity and returns its outcome. An error says
// that the activity cannot run here: the episode ends with that error, and nothing is
// recorded.
type LocalRunner func(LocalTask) (history.Payload, *history.Failure, error)

// ErrCommitFirst is what a [LocalRunner] returns to get the attempt again when all that led to it is committed.
var ErrCommitFirst = errors.New("the local activity waits for a commit")

// errNoLocalRunner says that nothing can run the local activity that the code called.
var errNoLocalRunner = errors.New("local activities cannot run here")

// SetLocalRunner sets what runs local activities in later episodes.
func (x *Execution) SetLocalRunner(run LocalRunner) { x.locals = run }

// RunLocal runs an attempt of a local activity and records its outcome. On replay it
// returns the recorded outcome. It sets the task's ID at the first attempt.
func (h *Handle) RunLocal(task *LocalTask) (history.Payload, *history.Failure) {
	h.checkUse("run a local activity")
	x := h.x
	if x.unwinding {
		runtime.Goexit()
	}
	if !x.onOwnGoroutine() {
		x.refuseForeign("reprise: an orchestrator ran a local activity on a goroutine made with the go statement; use Orchestration.Go instead")
	}
	if x.parksPanic(nil) || x.err != nil {
		x.blockForever()
	}
	h.keepDenial(&task.LocalTaskRun)
	if task.Attempt <= 1 {
		task.Attempt, task.ID = 1, x.nextID
		task.commitsFirst, x.pause.wanted = x.pause.wanted, false
	}
	x.nameLocal(task)
	release := h.keepLocalInForce(task)
	defer release()
	run := task.LocalTaskRun
	task.Announced = false
	ends := h.localEnds(task, &run)
	if !ends && task.ListIfRunning { // the leader has no row for it
		release := h.KeepForForcedEnd(history.StepToCheck{Step: "activity " + strconv.Quote(task.Name), TaskID: task.ID, Cause: history.OutcomeUnknown})
		defer release()
	}
	for ; !ends; ends = h.localEnds(task, &run) {
		x.recallBegin(task)
		h.pauseBefore(task.Name)
		task.commitsFirst, task.Announced = true, x.pause.committed
	}
	h.decide(&run)
	x.recallRun(task)
	if x.replay.active {
		run = *x.replay.recorded[x.replay.cursor-1].Body.(*history.LocalTaskRun)
		task.Repeated = x.hasStrays(x.replay.recorded[x.replay.cursor-1])
	} else {
		x.pause.noteBytes += len(x.decided[len(x.decided)-1].Extra)
	}
	task.call.triedAfter = x.childIDs.rewound
	x.pause.fetched = nil // time has passed
	h.afterLocal(task)
	return run.Result, run.Failure
}

// localEnds reports whether the attempt gets its outcome in this episode.
func (h *Handle) localEnds(task *LocalTask, run *history.LocalTaskRun) bool {
	if h.checkLocalInput(task); h.x.replay.active {
		return !h.x.nextBeginsLocal(task.Name)
	}
	h.checkNewStep(task.First)
	task.NoteRepeat = func() { task.Repeated = true }
	kept := h.keptLocal(task, run)
	if !kept && (h.x.needsApproval(task) || !h.tryLocal(*task, run)) {
		return false
	}
	h.x.kept.again = kept && h.x.kept.hasItems
	return true
}

// nextBeginsLocal reports whether the next recorded decision is a pause before this activity.
func (x *Execution) nextBeginsLocal(activity string) bool {
	return x.nextIsPatch(history.LocalBegins(activity))
}

// tryLocal runs an attempt, or returns false if that must wait for a commit. If it cannot run here, tryLocal does
// not return.
func (h *Handle) tryLocal(task LocalTask, run *history.LocalTaskRun) bool {
	x := h.x
	task.Uncommitted = !task.Announced
	if task.Uncommitted && (task.commitsFirst || max(x.pause.noteBytes, x.publishedBytes) > maxNoteBytes) {
		return false
	}
	h.StopIfCodecFailed() // it may have failed to compare the input with one from before a rewind
	err := errNoLocalRunner
	if x.locals != nil {
		task.Trace, task.Publish = x.started.Trace.Task(x.self.Execution, task.ID), x.publish
		task.NoteTime = func(d time.Duration) { x.pause.localTime += d }
		run.Result, run.Failure, err = x.locals(task)
	}
	if err != nil && !errors.Is(err, ErrCommitFirst) {
		x.fail(err)
		x.blockForever()
	}
	return err == nil
}
