package engine

import (
	"errors"
	"runtime"
	"strconv"
	"time"

	"github.com/reprise-run/reprise/history"
)

// Locals runs local activities inside an episode, and pauses the code where the history must be committed first.
type Locals struct {
	x        *Execution
	runner   LocalRunner
	pause    pause
	approval localApproval
}

// Locals returns the part of the execution that runs its local activities.
func (h *Handle) Locals() *Locals { return &h.x.locals }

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
	// NoteKeyRead says that the function has asked for its idempotency key. The runner calls it before it returns.
	NoteKeyRead func()
	// Uncommitted is set if a crash could give the ID to another call. The runner must not hand the key out then,
	// but return [ErrCommitFirst].
	Uncommitted bool
	// Announced is set if the history says that this attempt begins.
	Announced bool
	// Interrupted is set if this attempt may have begun before a rewind.
	Interrupted bool
	// Key is the [history.TaskKey] for its idempotency key. RunLocal sets it.
	Key string
	// Compare recognizes Input after a rewind. Nil: only equal bytes are the same input.
	Compare LocalInput
	// First lets all attempts have the recorded input. It may be nil.
	First *FirstInput
	// ListIfRunning has a forced end name the activity for a person, once the history says that this attempt begins.
	ListIfRunning bool

	call         localCall
	keyRead      bool // in the present attempt
	unseen       bool // that attempt gets an outcome with [history.Note].Unseen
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
func (x *Execution) SetLocalRunner(run LocalRunner) { x.locals.runner = run }

// RunLocal runs an attempt of a local activity and records its outcome. On replay it
// returns the recorded outcome. It sets the task's ID at the first attempt.
func (lo *Locals) RunLocal(task *LocalTask) (history.Payload, *history.Failure) {
	lo.x.handle.checkUse("run a local activity")
	if lo.x.unwinding {
		runtime.Goexit()
	}
	if !lo.x.onOwnGoroutine() {
		lo.x.refuseForeign("reprise: an orchestrator ran a local activity on a goroutine made with the go statement; use Orchestration.Go instead")
	}
	if lo.x.parksPanic(nil) || lo.x.err != nil {
		lo.x.blockForever()
	}
	lo.x.handle.keepDenial(&task.LocalTaskRun)
	if task.Attempt <= 1 {
		task.Attempt, task.ID = 1, lo.x.nextID
		task.commitsFirst, lo.pause.wanted = lo.pause.wanted, false
	}
	lo.x.kept.nameLocal(task)
	release := lo.x.checklist.keepLocalInForce(task)
	defer release()
	run := task.LocalTaskRun
	task.Announced, task.Interrupted = false, false
	ends := lo.localEnds(task, &run)
	if !ends && task.ListIfRunning { // the leader has no row for it
		release := lo.x.checklist.KeepForForcedEnd(history.StepToCheck{Step: "activity " + strconv.Quote(task.Name), TaskID: task.ID, Cause: history.OutcomeUnknown})
		defer release()
	}
	for ; !ends; ends = lo.localEnds(task, &run) {
		lo.x.inputs.recallBegin(task)
		lo.pauseBefore(task.Name)
		task.commitsFirst, task.Announced = true, lo.pause.committed
		task.Interrupted = task.Interrupted || lo.pause.interrupted
	}
	lo.x.handle.decide(&run)
	lo.x.inputs.recallRun(task)
	if lo.x.replay.active {
		run = *lo.x.replay.recorded[lo.x.replay.cursor-1].Body.(*history.LocalTaskRun)
		task.Repeated = lo.x.hasStrays(lo.x.replay.recorded[lo.x.replay.cursor-1])
	} else {
		lo.pause.noteBytes += len(lo.x.decided[len(lo.x.decided)-1].Extra)
	}
	task.call.triedAfter = lo.x.keys.children.rewound
	lo.pause.fetched = nil // time has passed
	lo.afterLocal(task)
	return run.Result, run.Failure
}

// localEnds reports whether the attempt gets its outcome in this episode.
func (lo *Locals) localEnds(task *LocalTask, run *history.LocalTaskRun) bool {
	if lo.x.inputs.checkLocalInput(task); lo.x.replay.active {
		return !lo.nextBeginsLocal(task.Name)
	}
	lo.x.inputs.checkNewStep(task.First)
	task.NoteRepeat = func() { task.Repeated = true }
	task.keyRead, task.NoteKeyRead = false, func() { task.keyRead = true }
	task.unseen = false
	kept := lo.x.kept.keptLocal(task, run)
	if !kept && (lo.needsApproval(task) || !lo.tryLocal(*task, run)) {
		return false
	}
	lo.x.kept.decisions.again = kept && lo.x.kept.decisions.hasItems && !task.unseen
	return true
}

// nextBeginsLocal reports whether the next recorded decision is a pause before this activity.
func (lo *Locals) nextBeginsLocal(activity string) bool {
	return lo.x.rules.nextIsPatch(history.LocalBegins(activity))
}

// tryLocal runs an attempt, or returns false if that must wait for a commit. If it cannot run here, tryLocal does
// not return.
func (lo *Locals) tryLocal(task LocalTask, run *history.LocalTaskRun) bool {
	task.Uncommitted = !task.Announced
	if task.Uncommitted && (task.commitsFirst || max(lo.pause.noteBytes, lo.x.publishedBytes) > maxNoteBytes) {
		return false
	}
	lo.x.handle.StopIfCodecFailed() // it may have failed to compare the input with one from before a rewind
	err := errNoLocalRunner
	if lo.runner != nil {
		task.Trace, task.Publish = lo.x.started.Trace.Task(lo.x.self.Execution, task.ID), lo.x.publish
		task.NoteTime = func(d time.Duration) { lo.pause.localTime += d }
		run.Result, run.Failure, err = lo.runner(task)
	}
	if err != nil && !errors.Is(err, ErrCommitFirst) {
		lo.x.fail(err)
		lo.x.blockForever()
	}
	return err == nil
}
