package engine

import (
	"bytes"
	"cmp"
	"fmt"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/envelope"
)

// A replay computes each input anew, and another release may get another one. What follows from a step must still have
// the input with which the step ran: its further attempts, and its undo. So these take it from the history.

// FirstInput is what the history says about the input of a call. A nil one says nothing.
type FirstInput struct {
	// Differs is set if the call has run with [FirstInput.Payload], and not with what the code has computed. Only then
	// is that kept, so that no input is in memory twice.
	Differs bool
	// Lost is set if the call has run with another input, and the replay does not have that.
	Lost bool

	x      *Execution
	held   *heldInput
	name   string
	keys   *envelope.Keys
	steady bool // the codec encodes equal values alike, so a digest or a size can show a change
	inSaga bool
	begun  bool // its first attempt was decided
	noted  bool // by a pause before a local activity
}

// recall is for the step that the code is about to start.
type recall struct {
	decision history.Body
	input    *FirstInput
	stop     func() // see [InputChecks.StopAtNewStep]
	// These go into the note of the next decision.
	large  bool
	begins *history.LocalNote
}

const (
	// Below this size, no replay omits a payload.
	smallInputBytes = 1 << 10
	// maxNotedInputBytes bounds the input of a saga's local step in a note. A larger one has only its digest there.
	maxNotedInputBytes = 64 << 10
)

// FirstInputOf is called before a call begins. It returns nil unless the call repeats, or is a step of a saga.
func (ic *InputChecks) FirstInputOf(name string, repeats bool, keys *envelope.Keys, steady bool) *FirstInput {
	step := ic.x.current.purpose.does
	if step == nil && !repeats {
		return nil
	}
	in := &FirstInput{x: ic.x, name: name, keys: keys, steady: steady, inSaga: step != nil}
	if step != nil {
		step.Input = in
	}
	return in
}

// Recall says that the next decision is an attempt of the call. It gets the first input, if that is known.
func (ic *InputChecks) Recall(decision history.Body, in *FirstInput) {
	if in != nil {
		ic.recall.decision, ic.recall.input = decision, in
		in.giveTo(decision)
	}
}

// SetStopAside keeps the function of [InputChecks.StopAtNewStep] from other coroutines while the code waits before its step.
func (ic *InputChecks) SetStopAside() (restore func()) {
	stop := ic.recall.stop
	ic.recall.stop = nil
	return func() { ic.recall.stop = stop }
}

// StopAtNewStep calls stop, which must not return, if the next step is beyond the history. nil takes that back.
func (ic *InputChecks) StopAtNewStep(stop func()) { ic.recall.stop = stop }

// StopForLostInput parks the execution until a program computes the input with which the call has run.
func (ic *InputChecks) StopForLostInput(in *FirstInput) {
	ic.x.fail(&history.NondeterminismError{
		EventIndex: ic.x.historyEvents,
		Recorded:   fmt.Sprintf("%q began with another input, which is too large for a replay to get; run the release that began it", in.name),
		Decided:    "a retry or an undo with the input of this release",
		Site:       cmp.Or(ic.x.guest.siteOr(callSite), endOfProgram),
	})
	ic.x.blockForever()
}

// checkNewStep is called before a step beyond the history. It does not return if that would get a wrong input.
func (ic *InputChecks) checkNewStep(in *FirstInput) {
	if stop := ic.recall.stop; stop != nil {
		stop()
	}
	if in != nil && in.Lost {
		ic.StopForLostInput(in)
	}
}

// recallInput is called before each decision. kept is the decision from before a rewind that it repeats, or nil.
func (ic *InputChecks) recallInput(body history.Body, kept *keptDecision) {
	r, replay := &ic.recall, &ic.x.replay
	if r.stop == nil && r.decision != body || inputField(body) == nil {
		return
	}
	var in *FirstInput
	if r.decision == body {
		in = r.input
	}
	if !replay.active {
		ic.checkNewStep(in)
	}
	*r = recall{}
	switch computed := history.PayloadOf(body); {
	case in == nil:
	case !replay.active:
		if kept != nil { // it may have an earlier time in it
			in.take(kept.Input, computed)
			in.giveTo(body)
		}
		r.large = len(history.PayloadOf(body)) >= smallInputBytes
	case replay.cursor == len(replay.recorded):
	case replay.recorded[replay.cursor].Omitted > 0: // its release did not ask for it
		more := int(replay.recorded[replay.cursor].Omitted) - len(computed)
		in.Lost = in.steady && more != 0 && !envelope.MayAdd(max(more, -more))
	default:
		in.take(history.PayloadOf(replay.recorded[replay.cursor].Body), computed)
	}
}

// recallBegin is called before the pause of a local activity. An attempt may act and leave no trace, so the pause says
// with which input it begins.
func (ic *InputChecks) recallBegin(task *LocalTask) {
	in := task.First
	switch {
	case in == nil || in.noted:
	case ic.x.replay.active:
		if note := ic.x.noteAt(ic.x.replay.cursor).Begins; note != nil {
			in.takeLocal(task, note)
			in.noted, ic.recall.stop = true, nil
		}
	default:
		note := &history.LocalNote{Input: task.Input}
		if !in.inSaga || len(task.Input) > maxNotedInputBytes {
			note.Digest, note.Input, _ = task.recordedInput()
		}
		in.noted, ic.recall.begins = true, note
	}
}

// recallRun is called when a local attempt has its decision. That has the input, too, in case no pause has.
func (ic *InputChecks) recallRun(task *LocalTask) {
	ic.recall.stop = nil
	if in := task.First; in != nil && !in.noted && ic.x.replay.active && task.commitsFirst && task.Attempt == 1 {
		if note := ic.x.noteAt(ic.x.replay.cursor - 1).Local; note != nil {
			in.takeLocal(task, note)
		}
	}
}

func (x *Execution) noteAt(cursor int) history.Note {
	note, err := x.replay.recorded[cursor].Note()
	if err != nil {
		x.fail(err)
		x.blockForever()
	}
	return note
}

func (in *FirstInput) take(recorded, computed history.Payload) {
	if !bytes.Equal(recorded, computed) && !bytes.Equal(in.keys.OpenIfPossible(recorded), in.keys.OpenIfPossible(computed)) {
		var saga *heldInputs // other calls free their input when they end
		if in.inSaga {
			saga = &in.x.inputs.held
		}
		in.Differs, in.held = true, saga.hold(in.name, recorded)
	}
}

// Payload returns the input with which the call has run. Call it only if Differs is set.
func (in *FirstInput) Payload() history.Payload {
	p, err := in.held.whole()
	if err != nil {
		in.x.fail(fmt.Errorf("recall the input of %q: %w", in.name, err))
		in.x.blockForever()
	}
	return p
}

func (in *FirstInput) takeLocal(task *LocalTask, note *history.LocalNote) {
	if note.Digest == "" {
		if in.take(note.Input, task.Input); in.Differs {
			task.Input = in.Payload()
		}
	} else if digest, sum, sums := task.digestedInput(true); digest != note.Digest { // new keys raise the size for a digest
		in.Lost = true
	} else {
		same, err := sums.Equal(note.Input, sum)
		in.Lost = err != nil || !same && in.steady
	}
}

func (in *FirstInput) giveTo(decision history.Body) {
	if in.Differs {
		*inputField(decision) = in.Payload()
	}
}

// inputField returns the input of a decision that begins an attempt, and nil for other decisions.
func inputField(decision history.Body) *history.Payload {
	switch b := decision.(type) {
	case *history.TaskScheduled:
		return &b.Input
	case *history.SubOrchestrationInstanceCreated:
		return &b.Input
	case *history.EntityOperationCalled:
		return &b.Input
	}
	return nil
}
