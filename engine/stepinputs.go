package engine

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/cespare/xxhash/v2"

	"github.com/reprise-run/reprise/history"
)

// Two steps of one name differ only in their inputs, so a replay must compare these. But a release may change what it
// passes to a step. So there are two rules:
//
//   - The build that has recorded a step must compute the same input again.
//   - Any build may compute another one. But if one step has an input in the history, and another step has it in the code,
//     they have changed places. lists.go often sees that earlier.
//
// Nothing here decides anything: it only parks.

// InputChecks compares the input of a step with the recorded one, so that no step gets the result of another. It also
// gives a step that is tried again the input of its first attempt.
type InputChecks struct {
	x *Execution
	// recall gives a step its recorded input.
	recall recall
	held   heldInputs
	// build and displaced are for comparing inputs on replay.
	build     build
	displaced displaced
}

// InputChecks returns the part of the execution that compares the inputs of its steps.
func (h *Handle) InputChecks() *InputChecks { return &h.x.inputs }

// readableInputs are [Inputs] that know the codec. Without them, a payload is compared as it is.
type readableInputs interface {
	encryptedInputs
	// IsPlain reports whether [encryptedInputs.Plain] gives JSON, or bytes that no codec has made.
	IsPlain() bool
	// AsJSON decodes a payload, and returns the value as JSON.
	AsJSON(history.Payload) ([]byte, error)
	// EncodesAlike reports whether the value of the payload gets the same plain bytes again.
	EncodesAlike(history.Payload) bool
}

// askedStep is the first attempt of a step, as the code has computed it.
type askedStep struct {
	group  stepGroup
	body   history.Body
	input  history.Payload
	inputs Inputs     // may be nil
	local  *LocalTask // nil for other steps
}

// recordedInput is what a replay has of the input of a step: the payload, or else a sum, and the key if the step has one.
type recordedInput struct {
	payload history.Payload
	sum     uint64
	key     history.StepKey
	onlySum bool
}

// SetBuild says which build runs the code. Later episodes record that.
func (x *Execution) SetBuild(b history.Build) { x.inputs.build = build{id: b} }

// build is the code that runs.
type build struct {
	id    history.Build
	extra []byte // id as a field
	named int64  // the position of the last episode that has it
}

// nameBuild gives the build to the first step of a new episode.
func (ic *InputChecks) nameBuild(e *history.Event) {
	b := &ic.build
	if b.id == 0 || b.named == ic.x.episodePosition() || ic.x.rules.level < history.BuildLevel {
		return
	}
	_, acts := history.IntentOf(e.Body)
	if _, pauses := history.BeginsLocal(e.Body); !acts && !pauses && e.Body.Kind() != history.KindLocalTaskRun {
		return
	}
	if b.named = ic.x.episodePosition(); b.extra == nil {
		b.extra = b.id.Extra()
	}
	if len(e.Extra) == 0 {
		e.Extra = b.extra
	} else {
		e.Extra = append(e.Extra, b.extra...)
	}
}

// NeedsComparer reports whether the decision that the code is about to make needs [KeptSteps.CompareInput].
func (ic *InputChecks) NeedsComparer(decision history.Body) bool {
	return ic.x.replay.active || ic.x.kept.MayRepeat() || ic.displaced.groups != nil || len(history.PayloadOf(decision)) >= smallInputBytes
}

// checkInput is called before each decision. It does not return if the step would get the result of another, or repeat its
// effect. It reports whether a replay will need the whole input of a new step.
func (ic *InputChecks) checkInput(body history.Body) (needsWhole bool) {
	intent, acts := history.IntentOf(body)
	if !acts {
		return false
	}
	step := askedStep{group: ic.groupOf(intent), body: body, input: history.PayloadOf(body), inputs: ic.x.keys.inputsOf(body)}
	if !ic.isFirstAttempt(body) {
		return false
	}
	r, whole := &ic.x.replay, ic.needsWhole(step)
	if !r.active {
		ic.checkNewInput(step)
		return whole
	}
	if r.cursor == len(r.recorded) || !sameDecision(r.recorded[r.cursor], history.Event{ID: ic.x.nextID, Body: body}) {
		return false
	}
	if e := r.recorded[r.cursor]; e.Omitted == 0 {
		ic.checkRecordedInput(step, recordedInput{payload: history.PayloadOf(e.Body)})
	} else if sum, ok := e.OmittedSum(); ok && !step.input.Encrypted() {
		ic.checkRecordedInput(step, recordedInput{sum: sum, key: keyOf(e.Body), onlySum: true})
	}
	return false
}

func keyOf(decision history.Body) (key history.StepKey) {
	switch b := decision.(type) {
	case *history.TaskScheduled:
		return b.Key
	case *history.SubOrchestrationInstanceCreated:
		return history.KeyOfChild(b.Instance)
	}
	return key
}

// A sum does not show a new order if the release also adds a field, or if the input has the time. But a replay cannot
// afford to read all large inputs. So it gets the first ones, where a new order usually shows.
const (
	maxWholeInputBytes  = 64 << 10
	maxWholeInputsBytes = 1 << 20
)

// needsWhole is called once for a step. It reports whether a replay must get an input that it would otherwise omit.
func (ic *InputChecks) needsWhole(step askedStep) bool {
	size := len(step.input)
	switch {
	case size < smallInputBytes:
		return false
	case step.input.Encrypted() || !step.isPlain(): // its sum says nothing
		return true
	case size > maxWholeInputBytes || ic.displaced.wholeBytes+size > maxWholeInputsBytes:
		return false
	}
	ic.displaced.wholeBytes += size
	return true
}

// isFirstAttempt is called once for a decision. Further attempts get the input of the first one. An undo that waits for
// its input has none to compare.
func (ic *InputChecks) isFirstAttempt(body history.Body) bool {
	if task, ok := body.(*history.TaskScheduled); ok && task.SinceFirst > 0 {
		return false
	}
	if in := ic.recall.input; ic.recall.decision == body {
		if in.begun {
			return false
		}
		in.begun = true
	}
	return ic.recall.stop == nil
}

// checkLocalInput is checkInput for a local activity. It is called before each of its decisions. The first one that says
// anything about the input counts, which may be a pause.
func (ic *InputChecks) checkLocalInput(task *LocalTask) {
	if task.checked || task.Attempt > 1 || ic.recall.stop != nil {
		return
	}
	step := askedStep{ic.groupOf(history.LocalIntent(task.Name, "")), &task.LocalTaskRun, task.Input, task.Compare, task}
	r := &ic.x.replay
	if !r.active {
		task.checked = true
		ic.checkNewInput(step)
		return
	}
	var note *history.LocalNote
	if ic.x.locals.nextBeginsLocal(task.Name) {
		note = ic.x.noteAt(r.cursor).Begins
	} else if r.cursor < len(r.recorded) && sameDecision(r.recorded[r.cursor], history.Event{ID: ic.x.nextID, Body: step.body}) {
		note = ic.x.noteAt(r.cursor).Local
	}
	if task.checked = note != nil; note == nil {
		return
	}
	if note.Digest == "" {
		ic.checkRecordedInput(step, recordedInput{payload: note.Input})
	} else if digest, _, sums := task.digestedInput(true); digest == note.Digest {
		if sum, ok, _ := sums.Hash(note.Input); ok { // or its key is gone
			ic.checkRecordedInput(step, recordedInput{sum: sum, key: history.ParseStepKey(note.Key), onlySum: true})
		}
	}
}

func (ic *InputChecks) groupOf(intent history.Intent) stepGroup {
	return stepGroup{intent.Group(), ic.x.current.purpose.undoes != nil}
}

// checkNewInput checks a step beyond the history.
func (ic *InputChecks) checkNewInput(step askedStep) {
	earlier := ic.displaced.groups[step.group]
	if earlier == nil {
		return
	}
	asked, _ := ic.split(step, step.input)
	if in := earlier.recorded.find(ic.withSums(asked.parts, step)); in != nil {
		ic.stopForInput(step, in.event, fmt.Sprintf("#%d %s %q", in.id, step.body.Kind(), step.group.Name),
			"a new step with the input of that one, to which it has passed another input"+changedOrder)
	}
}

// checkRecordedInput checks the step that the next recorded decision stands for.
func (ic *InputChecks) checkRecordedInput(step askedStep, recorded recordedInput) {
	var was, is splitter
	if recorded.onlySum {
		sum := step.sum()
		if sum == recorded.sum {
			return
		}
		was.parts, is.parts = parts{wholePath: recorded.sum}, parts{wholePath: sum}
		if !recorded.key.IsZero() {
			was.parts[keyPath], is.parts[keyPath] = xxhash.Sum64(recorded.key[:]), ic.keySum(step)
		}
	} else {
		if bytes.Equal(recorded.payload, step.input) || bytes.Equal(step.plain(recorded.payload), step.plain(step.input)) {
			return
		}
		var readable, alsoReadable bool
		was, readable = ic.split(step, recorded.payload)
		if is, alsoReadable = ic.split(step, step.input); !readable || !alsoReadable {
			return
		}
	}
	r := &ic.x.replay
	event := r.recordedAt + r.cursor
	stop := func(why string) { ic.stopForInput(step, event, history.Describe(r.recorded[r.cursor]), why) }
	if ic.mustRepeatInput(step, recorded) {
		stop(sameBuild)
	}
	ic.x.handle.StopIfCodecFailed()
	a, b := shared(was.parts, is.parts)
	if maps.Equal(a, b) {
		return
	}
	if earlier := ic.displaced.groups[step.group]; earlier != nil {
		if in := earlier.recorded.find(ic.withSums(is.parts, step)); in != nil {
			stop(fmt.Sprintf("with the input that event %d has", in.event+1) + changedOrder)
		}
		if in := earlier.asked.find(was.parts); in != nil {
			stop(fmt.Sprintf("and has passed the recorded input to the step of event %d", in.event+1) + changedOrder)
		}
	}
	if ic.displaced.lists.haveBoth(a, b, step.plain) {
		stop("for another item of a list that the run has got" + changedOrder)
	}
	if !recorded.onlySum {
		ic.displaced.add(step.group, ic.x.nextID, event, a, b)
		return
	}
	for _, path := range []uint64{wholePath, keyPath} { // either one finds the input
		if a[path] != b[path] {
			ic.displaced.add(step.group, ic.x.nextID, event, parts{path: a[path]}, parts{path: b[path]})
		}
	}
}

// mustRepeatInput reports whether only nondeterministic code can have computed another input than the recorded one.
func (ic *InputChecks) mustRepeatInput(step askedStep, recorded recordedInput) bool {
	// An undo, and a step after a rewind, may have got their inputs from the history. And a rewind or a fork often follows
	// a repair that needs no new program, such as that of a setting.
	if ic.build.id == 0 || step.group.undoes || !ic.x.rewound.IsZero() || ic.x.identity.Execution != ic.x.started.ExecutionID ||
		!slices.ContainsFunc(ic.x.replay.recorded[:ic.x.replay.cursor+1], func(e history.Event) bool { return e.Build() == ic.build.id }) {
		return false
	}
	inputs, ok := step.inputs.(readableInputs)
	if !recorded.onlySum {
		if !ok {
			return true
		}
		_, decodes, _ := step.inputs.Hash(step.input)
		same, err := false, error(nil)
		if decodes { // a field may encrypt itself, or be a set
			same, err = step.inputs.Equal(recorded.payload, step.input)
		}
		return !same && err == nil
	}
	return !ok || inputs.IsPlain() && inputs.EncodesAlike(step.input)
}

// What the code has probably done, and what helps.
const (
	sameBuild = "with another input, although the same program has recorded the step; the likely cause is a range over a map, " +
		"or the host's time or zone, or a random or outside value in the input; make the code deterministic, and let it ask for the steps in their recorded order"
	changedOrder = ", so one step would get the result of another; the likely cause is a range over a map, or a release that has " +
		"changed the order of a list; let the code ask for the steps in their recorded order"
)

// stopForInput parks the execution. The text shows no more of an input than the history does.
func (ic *InputChecks) stopForInput(step askedStep, event int, recorded, why string) {
	ic.x.fail(&history.NondeterminismError{
		EventIndex: event,
		Recorded:   recorded,
		Decided:    history.Describe(history.Event{ID: ic.x.nextID, Body: step.body}) + ", " + why,
		Site:       cmp.Or(ic.x.guest.siteOr(callSite), endOfProgram),
		OtherOrder: true,
	})
	ic.x.blockForever()
}

// split takes an input of the step apart. One that cannot be read has no parts: its key may be gone, or its type.
func (ic *InputChecks) split(step askedStep, input history.Payload) (_ splitter, readable bool) {
	s := splitter{origins: &ic.x.keys.steps.origins, now: ic.x.now, sparse: !step.isPlain()}
	text := step.plain(input)
	if readable = !text.Encrypted(); s.sparse && len(input) > 0 {
		decoded, err := step.inputs.(readableInputs).AsJSON(input)
		ic.x.handle.StopIfCodecFailed()
		text, readable = decoded, err == nil
	}
	if readable {
		s.split(text)
	}
	return s, readable
}

func (s askedStep) isPlain() bool {
	inputs, ok := s.inputs.(readableInputs)
	return !ok || inputs.IsPlain()
}

func (s askedStep) plain(p history.Payload) history.Payload {
	if inputs, ok := s.inputs.(encryptedInputs); ok {
		return inputs.Plain(p)
	}
	return p
}

// sum returns what [recordedInput].sum would be for the step.
func (s askedStep) sum() uint64 {
	if s.local != nil {
		if digest, input, sums := s.local.digestedInput(true); digest != "" {
			sum, _, _ := sums.Hash(input) // it has just been encrypted with these keys
			return sum
		}
	}
	return xxhash.Sum64(s.input)
}

// keySum stands for the key that the step would get if no equal one came before it.
func (ic *InputChecks) keySum(s askedStep) uint64 {
	kind := s.body.Kind()
	if s.local != nil {
		kind = history.KindTaskScheduled
	}
	key := new(stepKeys).firstFree(ic.x.keys.digest(ic.x.keys.steps.salt, kind, s.group.Name, s.input, s.inputs))
	return xxhash.Sum64(key[:])
}

// withSums returns a copy of the parts of a step that also finds the steps of which only sums are known.
func (ic *InputChecks) withSums(p parts, s askedStep) parts {
	all := parts{wholePath: s.sum(), keyPath: ic.keySum(s)}
	maps.Copy(all, p)
	return all
}
