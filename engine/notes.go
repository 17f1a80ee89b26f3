package engine

import (
	"cmp"
	"time"

	"github.com/reprise-run/reprise/history"
)

// SagaStep collects the decisions of a step, so that those that undo it can name them.
type SagaStep struct {
	// Input is set by [InputChecks.FirstInputOf].
	Input *FirstInput

	tries        []int32
	key          stepKey
	earlierReads int // as in notes, when it began
}

// purpose says why code decides something. A coroutine has that of the code that began it, and a callback that of its
// decision, so further tries have it, too.
type purpose struct {
	does   *SagaStep
	undoes *history.UndoNote
	branch any   // see [Handle.AsBranch]
	item   *item // see [Handle.AsItem]
	// undoneKey is that of the step that it undoes; it may be nil.
	undoneKey *stepKey
}

// notes is what an execution needs to write a [history.Note].
type notes struct {
	local     *LocalTask    // the newest attempt
	with      history.Body  // the start that comes with the event that is being sent
	timer     string        // the name of the timer that is being created
	overdue   time.Duration // [history.Note].Overdue of that timer
	clockRead int64         // likewise
	sinceTry  int32         // likewise
	// refuses is that of the reply to an update that is being decided.
	refuses bool
	again   bool // that of the pause that is being decided
	// clockReads are the decisions that follow a [Handle.ReadClock]. earlierReads counts those of earlier episodes.
	clockReads   []int32
	earlierReads int
	lastRead     int64             // the position of the episode with the last one
	unnotedRead  int64             // see [Rules.takeClockRead]
	acted        bool              // a step or a message was decided
	hasUndo      bool              // a saga has got a function
	inSaga       bool              // a saga has begun a step
	queueAge     history.QueueAge  // of the child that is being started
	once         bool              // likewise
	adoption     *history.Adoption // likewise
	// gaveUp and woundDown are the positions of the episodes in which the last [Handle.WindDown] began and ended.
	gaveUp, woundDown int64
	// acts counts the steps and messages that are no undo. cleanedUp is the last episode that has ended a WindDown with any.
	acts      int
	cleanedUp int64
	lacksAny  bool // a replay has met a decision without its note
}

// ReadClock is [Handle.Now] for the user's code, which may put the time into an input.
func (h *Handle) ReadClock() time.Time {
	if n := &h.x.notes; len(n.clockReads) == n.earlierReads { // the first one of an episode is enough
		n.clockReads = append(n.clockReads, h.x.nextID)
		h.x.kept.decisions.times.add(h.x.now)
	}
	if !h.x.readOnly {
		h.x.keys.steps.readClock(h.x.now.UnixNano())
		h.x.notes.unnotedRead, h.x.notes.lastRead = h.x.episodePosition(), h.x.episodePosition()
	}
	return h.x.now
}

func (x *Execution) episodePosition() int64 { return int64(x.historyEvents) + 1 }

// WindDown says that code has failed, and only ends its work until done is called. If the run fails right then, a rewind
// goes back to here. Blocks that fail one after the other count as one.
func (h *Handle) WindDown() (done func()) {
	x := h.x
	began, acts := cmp.Or(x.gaveUpAt(), x.episodePosition()), x.notes.acts
	return func() {
		if x.notes.gaveUp, x.notes.woundDown = began, x.episodePosition(); x.notes.acts > acts {
			x.notes.cleanedUp = x.notes.woundDown
		}
	}
}

// gaveUpAt returns [history.Note].GaveUp for an end in this episode.
func (x *Execution) gaveUpAt() int64 {
	if n := &x.notes; n.woundDown == x.episodePosition() && (n.gaveUp < n.woundDown || n.cleanedUp == n.woundDown) {
		return n.gaveUp
	}
	return 0
}

// Do calls start, which starts a step of a saga.
func (h *Handle) Do(start func()) *SagaStep {
	h.checkUse("start something")
	step := &SagaStep{earlierReads: h.x.notes.earlierReads}
	h.x.notes.inSaga = true
	h.x.with(purpose{does: step, undoes: h.x.current.purpose.undoes, branch: h.Branch(), item: h.x.current.purpose.item}, start)
	return step
}

// NoteUndo is called when a saga gets a function that undoes something.
func (h *Handle) NoteUndo() { h.x.notes.hasUndo = true }

// Undoing is one run of a saga's undo steps.
type Undoing struct {
	// OwnKeys goes into the notes; see [history.UndoNote].
	OwnKeys bool

	x          *Execution
	since      int32
	afterPanic bool
}

// BeginUndo is called when a saga knows that it must undo its steps.
func (h *Handle) BeginUndo() Undoing {
	return Undoing{x: h.x, since: h.x.nextID, afterPanic: isPanicking()}
}

// Undo calls undo, and notes what its decisions undo. step is nil if that is not known.
func (u Undoing) Undo(step *SagaStep, what string, undo func()) {
	note := &history.UndoNote{Step: history.Shorten(what, 200), Since: u.since, DatedFrom: u.x.nextID, AfterPanic: u.afterPanic, OwnKeys: u.OwnKeys}
	var key *stepKey
	if step != nil {
		note.Tries, key = step.tries, &step.key
		if reads := u.x.notes.clockReads[step.earlierReads:]; len(reads) > 0 {
			note.DatedFrom = reads[0]
		}
	}
	u.x.with(purpose{undoes: note, branch: u.x.current.purpose.branch, item: u.x.current.purpose.item, undoneKey: key}, undo)
}

func (x *Execution) with(p purpose, fn func()) {
	c := x.current
	before := c.purpose
	defer func() { c.purpose = before }()
	c.purpose = p
	fn()
}

// annotate gives a decision its note. If the history does not get that or does not have it, the end gets none.
func (x *Execution) annotate(e *history.Event) {
	writes, key := !x.replay.active, x.keys.keyDecision(e)
	if end, ok := e.Body.(*history.ExecutionCompleted); ok {
		if writes && !x.notes.lacksAny && end.Status != history.Completed && end.Status != history.ContinuedAsNew {
			e.Extra = history.Note{ClockRead: x.rules.takeClockRead(), Guarded: true, GaveUp: x.gaveUpAt(), LeftNothing: x.checklist.leftNothing}.Extra()
		}
		return
	}
	if writes && (x.notes.timer != "" || x.notes.overdue > 0 || x.notes.clockRead > 0 || x.notes.sinceTry > 0) && e.Body.Kind() == history.KindTimerCreated {
		e.Extra = history.Note{Timer: x.notes.timer, Overdue: x.notes.overdue, ClockRead: x.notes.clockRead, SinceTry: x.notes.sinceTry}.Extra()
	}
	if writes && x.notes.refuses && e.Body.Kind() == history.KindUpdateCompleted {
		e.Extra = history.Note{Refuses: true}.Extra()
	}
	if writes && (x.inputs.recall.begins != nil || x.notes.again) {
		e.Extra = history.Note{Begins: x.inputs.recall.begins, Again: x.notes.again}.Extra()
	}
	recalled := writes && x.inputs.recall.large
	x.inputs.recall.begins, x.inputs.recall.large, x.notes.again = nil, false, false
	run, local := e.Body.(*history.LocalTaskRun)
	if _, acts := history.IntentOf(e.Body); !acts && !local {
		return
	}
	p := x.current.purpose
	if p.does != nil {
		p.does.tries = append(p.does.tries, e.ID)
	}
	inSaga := writes && x.notes.inSaga && e.Body.Kind() == history.KindSubOrchestrationInstanceCreated
	task, _ := e.Body.(*history.TaskScheduled)
	unlisted := task != nil && x.current.unlisted == task && writes
	x.current.unlisted = nil
	guarded := writes && !x.notes.acted // without that note, a node of release 0.6 would allow any fork
	clockRead := x.rules.takeClockRead()
	if x.notes.acted = true; p.undoes == nil {
		x.notes.acts++
	}
	if p.undoes == nil && x.notes.with == nil && !local && !inSaga && !recalled && !unlisted && clockRead == 0 && !guarded && key == "" && (!writes || x.notes.queueAge == 0 && !x.notes.once && x.notes.adoption == nil) {
		return
	}
	if x.replay.active {
		if recorded := x.replay.recorded[x.replay.cursor]; recorded.HasNote() {
			x.checkUndoCause(p.undoes, recorded)
			x.kept.recallLocal(recorded)
			return
		}
	}
	note := history.Note{Undo: p.undoes, InSaga: inSaga, QueueAge: x.notes.queueAge, With: x.notes.with, ClockRead: clockRead, Recalled: recalled, Key: key, Adoption: x.notes.adoption}
	if note.Guarded, note.Unlisted, note.Once = guarded, unlisted, x.notes.once; local {
		if x.notes.local.Repeated {
			note.Strays = []history.Stray{{}}
		}
		note.KeyRead = p.does != nil && x.notes.local.keyRead && x.rules.level >= history.RerunLevel
		note.Local = x.kept.endLocal(e.ID, run)
	}
	if writes || note.With != nil {
		e.Extra = note.Extra()
	} else {
		x.notes.lacksAny = true
	}
}
