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
func (x *Execution) SetBuild(b history.Build) { x.build = build{id: b} }

// build is the code that runs.
type build struct {
	id    history.Build
	extra []byte // id as a field
	named int64  // the position of the last episode that has it
}

// nameBuild gives the build to the first step of a new episode.
func (x *Execution) nameBuild(e *history.Event) {
	b := &x.build
	if b.id == 0 || b.named == x.episodePosition() || x.level < history.BuildLevel {
		return
	}
	_, acts := history.IntentOf(e.Body)
	if _, pauses := history.BeginsLocal(e.Body); !acts && !pauses && e.Body.Kind() != history.KindLocalTaskRun {
		return
	}
	if b.named = x.episodePosition(); b.extra == nil {
		b.extra = b.id.Extra()
	}
	if len(e.Extra) == 0 {
		e.Extra = b.extra
	} else {
		e.Extra = append(e.Extra, b.extra...)
	}
}

// NeedsComparer reports whether the decision that the code is about to make needs [Handle.CompareInput].
func (h *Handle) NeedsComparer(decision history.Body) bool {
	return h.x.replay.active || h.MayRepeat() || h.x.displaced.groups != nil || len(history.PayloadOf(decision)) >= smallInputBytes
}

// checkInput is called before each decision. It does not return if the step would get the result of another, or repeat its
// effect. It reports whether a replay will need the whole input of a new step.
func (h *Handle) checkInput(body history.Body) (needsWhole bool) {
	x := h.x
	intent, acts := history.IntentOf(body)
	if !acts {
		return false
	}
	step := askedStep{group: x.groupOf(intent), body: body, input: history.PayloadOf(body), inputs: x.inputsOf(body)}
	if !x.isFirstAttempt(body) {
		return false
	}
	r, whole := &x.replay, x.needsWhole(step)
	if !r.active {
		h.checkNewInput(step)
		return whole
	}
	if r.cursor == len(r.recorded) || !sameDecision(r.recorded[r.cursor], history.Event{ID: x.nextID, Body: body}) {
		return false
	}
	if e := r.recorded[r.cursor]; e.Omitted == 0 {
		h.checkRecordedInput(step, recordedInput{payload: history.PayloadOf(e.Body)})
	} else if sum, ok := e.OmittedSum(); ok && !step.input.Encrypted() {
		h.checkRecordedInput(step, recordedInput{sum: sum, key: keyOf(e.Body), onlySum: true})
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
func (x *Execution) needsWhole(step askedStep) bool {
	size := len(step.input)
	switch {
	case size < smallInputBytes:
		return false
	case step.input.Encrypted() || !step.isPlain(): // its sum says nothing
		return true
	case size > maxWholeInputBytes || x.displaced.wholeBytes+size > maxWholeInputsBytes:
		return false
	}
	x.displaced.wholeBytes += size
	return true
}

// isFirstAttempt is called once for a decision. Further attempts get the input of the first one. An undo that waits for
// its input has none to compare.
func (x *Execution) isFirstAttempt(body history.Body) bool {
	if task, ok := body.(*history.TaskScheduled); ok && task.SinceFirst > 0 {
		return false
	}
	if in := x.recall.input; x.recall.decision == body {
		if in.begun {
			return false
		}
		in.begun = true
	}
	return x.recall.stop == nil
}

// checkLocalInput is checkInput for a local activity. It is called before each of its decisions. The first one that says
// anything about the input counts, which may be a pause.
func (h *Handle) checkLocalInput(task *LocalTask) {
	x := h.x
	if task.checked || task.Attempt > 1 || x.recall.stop != nil {
		return
	}
	step := askedStep{x.groupOf(history.LocalIntent(task.Name, "")), &task.LocalTaskRun, task.Input, task.Compare, task}
	r := &x.replay
	if !r.active {
		task.checked = true
		h.checkNewInput(step)
		return
	}
	var note *history.LocalNote
	if x.nextBeginsLocal(task.Name) {
		note = x.noteAt(r.cursor).Begins
	} else if r.cursor < len(r.recorded) && sameDecision(r.recorded[r.cursor], history.Event{ID: x.nextID, Body: step.body}) {
		note = x.noteAt(r.cursor).Local
	}
	if task.checked = note != nil; note == nil {
		return
	}
	if note.Digest == "" {
		h.checkRecordedInput(step, recordedInput{payload: note.Input})
	} else if digest, _, sums := task.digestedInput(true); digest == note.Digest {
		if sum, ok, _ := sums.Hash(note.Input); ok { // or its key is gone
			h.checkRecordedInput(step, recordedInput{sum: sum, key: history.ParseStepKey(note.Key), onlySum: true})
		}
	}
}

func (x *Execution) groupOf(intent history.Intent) stepGroup {
	return stepGroup{intent.Group(), x.current.purpose.undoes != nil}
}

// checkNewInput checks a step beyond the history.
func (h *Handle) checkNewInput(step askedStep) {
	x := h.x
	earlier := x.displaced.groups[step.group]
	if earlier == nil {
		return
	}
	asked, _ := h.split(step, step.input)
	if in := earlier.recorded.find(x.withSums(asked.parts, step)); in != nil {
		h.stopForInput(step, in.event, fmt.Sprintf("#%d %s %q", in.id, step.body.Kind(), step.group.Name),
			"a new step with the input of that one, to which it has passed another input"+changedOrder)
	}
}

// checkRecordedInput checks the step that the next recorded decision stands for.
func (h *Handle) checkRecordedInput(step askedStep, recorded recordedInput) {
	x := h.x
	var was, is splitter
	if recorded.onlySum {
		sum := step.sum()
		if sum == recorded.sum {
			return
		}
		was.parts, is.parts = parts{wholePath: recorded.sum}, parts{wholePath: sum}
		if !recorded.key.IsZero() {
			was.parts[keyPath], is.parts[keyPath] = xxhash.Sum64(recorded.key[:]), x.keySum(step)
		}
	} else {
		if bytes.Equal(recorded.payload, step.input) || bytes.Equal(step.plain(recorded.payload), step.plain(step.input)) {
			return
		}
		var readable, alsoReadable bool
		was, readable = h.split(step, recorded.payload)
		if is, alsoReadable = h.split(step, step.input); !readable || !alsoReadable {
			return
		}
	}
	r := &x.replay
	event := r.recordedAt + r.cursor
	stop := func(why string) { h.stopForInput(step, event, history.Describe(r.recorded[r.cursor]), why) }
	if x.mustRepeatInput(step, recorded) {
		stop(sameBuild)
	}
	h.StopIfCodecFailed()
	a, b := shared(was.parts, is.parts)
	if maps.Equal(a, b) {
		return
	}
	if earlier := x.displaced.groups[step.group]; earlier != nil {
		if in := earlier.recorded.find(x.withSums(is.parts, step)); in != nil {
			stop(fmt.Sprintf("with the input that event %d has", in.event+1) + changedOrder)
		}
		if in := earlier.asked.find(was.parts); in != nil {
			stop(fmt.Sprintf("and has passed the recorded input to the step of event %d", in.event+1) + changedOrder)
		}
	}
	if x.displaced.lists.haveBoth(a, b, step.plain) {
		stop("for another item of a list that the run has got" + changedOrder)
	}
	if !recorded.onlySum {
		x.displaced.add(step.group, x.nextID, event, a, b)
		return
	}
	for _, path := range []uint64{wholePath, keyPath} { // either one finds the input
		if a[path] != b[path] {
			x.displaced.add(step.group, x.nextID, event, parts{path: a[path]}, parts{path: b[path]})
		}
	}
}

// mustRepeatInput reports whether only nondeterministic code can have computed another input than the recorded one.
func (x *Execution) mustRepeatInput(step askedStep, recorded recordedInput) bool {
	// An undo, and a step after a rewind, may have got their inputs from the history. And a rewind or a fork often follows
	// a repair that needs no new program, such as that of a setting.
	if x.build.id == 0 || step.group.undoes || !x.rewound.IsZero() || x.identity.Execution != x.started.ExecutionID ||
		!slices.ContainsFunc(x.replay.recorded[:x.replay.cursor+1], func(e history.Event) bool { return e.Build() == x.build.id }) {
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
func (h *Handle) stopForInput(step askedStep, event int, recorded, why string) {
	x := h.x
	x.fail(&history.NondeterminismError{
		EventIndex: event,
		Recorded:   recorded,
		Decided:    history.Describe(history.Event{ID: x.nextID, Body: step.body}) + ", " + why,
		Site:       cmp.Or(callSite(), endOfProgram),
		OtherOrder: true,
	})
	x.blockForever()
}

// split takes an input of the step apart. One that cannot be read has no parts: its key may be gone, or its type.
func (h *Handle) split(step askedStep, input history.Payload) (_ splitter, readable bool) {
	s := splitter{origins: &h.x.keys.origins, now: h.x.now, sparse: !step.isPlain()}
	text := step.plain(input)
	if readable = !text.Encrypted(); s.sparse && len(input) > 0 {
		decoded, err := step.inputs.(readableInputs).AsJSON(input)
		h.StopIfCodecFailed()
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
func (x *Execution) keySum(s askedStep) uint64 {
	kind := s.body.Kind()
	if s.local != nil {
		kind = history.KindTaskScheduled
	}
	key := new(stepKeys).firstFree(x.digest(x.keys.salt, kind, s.group.Name, s.input, s.inputs))
	return xxhash.Sum64(key[:])
}

// withSums returns a copy of the parts of a step that also finds the steps of which only sums are known.
func (x *Execution) withSums(p parts, s askedStep) parts {
	all := parts{wholePath: s.sum(), keyPath: x.keySum(s)}
	maps.Copy(all, p)
	return all
}
