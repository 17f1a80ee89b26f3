package engine

import (
	"cmp"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/codecs"
)

// A local activity runs before the leader hears of it. So the execution itself gives it what a rewind has kept: its
// result, or else its key.

// LocalInput lets a rewind recognize the input of a local activity.
type LocalInput interface {
	Inputs
	// Digest returns what stands for an input that is too large to be recorded, and how to compare that. It returns
	// nil for other inputs, unless anySize is set.
	Digest(input history.Payload, anySize bool) (history.Payload, Inputs)
}

// localCall is what the attempts of a local activity share.
type localCall struct {
	name string // the key that follows from its place in the history
	// hasKey is set once it has a [history.StepKey].
	hasKey bool
	// found is the kept decision that the present attempt repeats.
	found *keptDecision
	// settled is the failure that all attempts get, because the code went on without the call before a rewind.
	settled *history.Failure
	// triedAfter is the execution that the last rewind before its last attempt has begun.
	triedAfter history.ExecutionID
}

// nameLocal is called before each attempt, when the task has its ID.
func (kp *KeptSteps) nameLocal(task *LocalTask) {
	if kp.x.notes.local = task; task.Attempt > 1 {
		return
	}
	task.Tags = kp.x.keys.withUndoneKey(task.Tags)
	execution := cmp.Or(kp.x.keys.children.rewound, kp.x.started.ExecutionID)
	task.call = localCall{name: history.TaskKey(execution, task.ID)}
	task.Key = task.call.name
	if !kp.x.replay.active && execution != kp.x.identity.Execution { // the event of the rewind has not arrived yet
		task.Key = history.TaskKey(kp.x.identity.Execution, task.ID-kp.decisions.keyShift)
	} else if kp.decisions.keyShift > 0 {
		task.Key = history.TaskKey(execution, task.ID-kp.decisions.keyShift)
	}
}

// shiftKeys is called for a decision. The keys of local activities do not count pauses, notes and the record of the
// rules: an older release may have run the same episode without them, and lost it. Stored runs have handed out these keys,
// so the count must not change. It begins again at each activity, whose key is its ID.
func (kp *KeptSteps) shiftKeys(decided history.Body) {
	switch b := decided.(type) {
	case *history.TaskScheduled:
		kp.decisions.keyShift = 0
	case *history.PatchApplied:
		if _, pauses := history.BeginsLocal(b); pauses || codecs.IsNote(b.Patch) || history.EditionOf(b) > 0 {
			kp.decisions.keyShift++
		}
	}
}

// keptLocal is called before an attempt runs. It returns true if it has set the outcome instead.
func (kp *KeptSteps) keptLocal(task *LocalTask, run *history.LocalTaskRun) bool {
	call := &task.call
	if call.found == nil && kp.MayRepeat() {
		call.found = kp.findLocal(task)
	}
	kp.x.keys.keyLocal(task)
	if d := call.found; d != nil {
		task.Key, call.settled = d.Key, nil
		if task.First != nil && d.Intent == history.LocalIntent(task.Name, "") { // it may have an earlier time in it
			task.First.takeLocal(task, &history.LocalNote{Input: d.Input})
		}
		d.restoreTime(&task.Input)
		if !d.Done {
			return false
		}
		events, err := history.DecodeEvents(d.Outcome)
		if err != nil || len(events) != 1 {
			kp.x.fail(cmp.Or(err, ErrMalformed))
			kp.x.blockForever()
		}
		task.keyRead, task.unseen = events[0].KeyWasRead(), kp.x.noteOf(events[0]).Unseen
		run.Result, call.settled = history.PayloadOf(events[0].Body), history.FailureIn(events[0].Body)
	} else if call.settled == nil {
		return false
	}
	run.Failure = call.settled
	return true
}

// findLocal finds a call by its name if it has begun before the cut, and otherwise by its input.
func (kp *KeptSteps) findLocal(task *LocalTask) *keptDecision {
	find := func(mark string, input history.Payload, inputs Inputs) *keptDecision {
		return kp.findSame(&task.LocalTaskRun, task.ID, history.LocalIntent(task.Name, mark), input, inputs, func(history.InstanceID) bool { return true })
	}
	if d := find(task.call.name, nil, nil); d != nil || task.Attempt > 1 {
		return d
	}
	return find(task.recordedInput())
}

// digestName says in a note that its input is a digest. It is stored.
const digestName = "sha256"

func (t *LocalTask) recordedInput() (digest string, input history.Payload, _ Inputs) {
	return t.digestedInput(false)
}

func (t *LocalTask) digestedInput(anySize bool) (digest string, input history.Payload, _ Inputs) {
	if t.Compare != nil {
		if sum, inputs := t.Compare.Digest(t.Input, anySize); sum != nil {
			return digestName, sum, inputs
		}
	}
	return "", t.Input, t.Compare
}

// endLocal returns the note for the decision that records an attempt, and uses up what was kept for it.
func (kp *KeptSteps) endLocal(id int32, run *history.LocalTaskRun) *history.LocalNote {
	task := kp.x.notes.local
	kp.x.notes.local = nil
	if d := task.call.found; d != nil {
		d.repeated, task.call.found = true, nil
		kp.decisions.repeats = append(kp.decisions.repeats, history.Repeat{ID: id, Ref: d.Ref})
		if d.Unclear && run.Failure != nil {
			failure := *run.Failure
			failure.MayHaveActed, run.Failure = true, &failure
		}
	}
	note := &history.LocalNote{SinceFirst: id - task.ID, Settled: task.call.settled != nil}
	if task.Attempt == 1 {
		note.Digest, note.Input, _ = task.recordedInput()
	}
	if task.Key != task.call.name {
		note.Key = task.Key
	}
	return note
}

// recallLocal gives the further attempts of a call what a recorded one had.
func (kp *KeptSteps) recallLocal(recorded history.Event) {
	run, ok := recorded.Body.(*history.LocalTaskRun)
	if !ok {
		return
	}
	task := kp.x.notes.local
	if kp.x.notes.local = nil; run.Failure == nil {
		return
	}
	switch note, err := recorded.Note(); {
	case err != nil:
		kp.x.fail(err)
		kp.x.blockForever()
	case note.Local != nil:
		if task.Key, task.call.settled = cmp.Or(note.Local.Key, task.call.name), nil; note.Local.Settled {
			task.call.settled = run.Failure
		}
	}
}
