package tasktags

import (
	"maps"
	"slices"
	"strconv"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/parse"
)

// The tags that say which part an activity or a child has in a saga. They count from edition 2 on.
const (
	stepTag      = prefix + "step"
	undoesTag    = prefix + "undoes"
	undoGroupTag = prefix + "undo-group"
	ownKeysTag   = prefix + "own-keys"
	shieldedTag  = prefix + "shielded"
)

// IsSagaTag reports whether [Steps] reads a tag.
func IsSagaTag(name string) bool {
	return slices.Contains([]string{stepTag, undoesTag, undoGroupTag, ownKeysTag, shieldedTag}, name)
}

// isSet takes a wrong value for true, which is the safe side of both flags.
func isSet(tags map[string]string, name string) bool {
	text, ok := tags[name]
	if !ok {
		return false
	}
	set, err := parse.Bool(text)
	return set || err != nil
}

// Steps follows the activities and children of an execution in edition 2: which are open, and what they may have left
// in force. It is not safe for concurrent use.
type Steps struct {
	// Open has the calls without an outcome, by decision.
	Open map[int32]*OpenCall

	effects map[int32]*effect // by first decision; those outside of sagas only until they are settled
	byLabel map[string]*effect
	groups  map[string]int32 // the first decision of each group of undos
	labels  int              // their bytes
}

// OpenCall is an activity or a child that has no outcome yet.
type OpenCall struct {
	history.AwaitedStep
	// Shielded is set if a cancellation leaves it alone, and Asked after it was asked to end.
	Shielded, Asked bool

	effect *effect
	undoes bool
}

// effect is what a step has done, with all its tries and its undo.
type effect struct {
	what   string
	tries  []int32
	inSaga bool
	// acted is set if it may have, and undone if the last call of its undo has succeeded.
	acted, undoBegun, undone bool
	// open is set while a try runs, and outlasted if one may have run on beyond its grace.
	open, outlasted bool
}

// NewSteps returns the steps of an execution that has none yet.
func NewSteps() *Steps {
	return &Steps{Open: map[int32]*OpenCall{}, effects: map[int32]*effect{}, byLabel: map[string]*effect{}, groups: map[string]int32{}}
}

// Bytes returns about how much memory the steps take. s may be nil.
func (s *Steps) Bytes() int {
	if s == nil {
		return 0
	}
	return 256*(len(s.Open)+len(s.effects)+len(s.groups)) + s.labels
}

// callIn returns the call that a decision makes. what is empty if it makes none.
func callIn(e history.Event) (step history.AwaitedStep, what string, tags map[string]string) {
	switch b := e.Body.(type) {
	case *history.TaskScheduled:
		return history.AwaitedStep{TaskID: e.ID, Name: b.Name}, "activity " + strconv.Quote(b.Name), b.Tags
	case *history.SubOrchestrationInstanceCreated:
		return history.AwaitedStep{TaskID: e.ID, Name: b.Name, Child: b.Instance}, "sub-orchestration " + strconv.Quote(b.Name), b.Tags
	}
	return step, "", nil
}

// Annotate gives a new decision the note that a saga in Go would give it.
func (s *Steps) Annotate(e *history.Event) {
	step, _, tags := callIn(*e)
	note := history.Note{InSaga: step.Child != "" && (len(s.byLabel) > 0 || tags[stepTag] != "")}
	if label := tags[undoesTag]; label != "" {
		note.Undo = &history.UndoNote{Step: label, Since: s.groupOf(e.ID, tags), DatedFrom: e.ID, OwnKeys: isSet(tags, ownKeysTag)}
		if f := s.byLabel[label]; f != nil {
			note.Undo.Step, note.Undo.Tries = f.what, f.tries
		}
		note.Undo.Step = history.Shorten(note.Undo.Step, 200)
	}
	if note.InSaga || note.Undo != nil {
		e.Extra = append(note.Extra(), e.Extra...)
	}
}

// groupOf returns the first decision in the group of an undo, which may be this one.
func (s *Steps) groupOf(undo int32, tags map[string]string) int32 {
	group := tags[undoGroupTag]
	if _, known := s.groups[group]; !known {
		s.groups[group], s.labels = undo, s.labels+len(group)
	}
	return s.groups[group]
}

// Begin takes a recorded decision.
func (s *Steps) Begin(e history.Event) {
	step, what, tags := callIn(e)
	if what == "" {
		return
	}
	label, undoes := tags[stepTag], tags[undoesTag] != ""
	if undoes {
		label = tags[undoesTag]
		s.groupOf(e.ID, tags)
	}
	f := s.byLabel[label]
	if f == nil {
		f = &effect{what: what, inSaga: label != ""}
		if undoes {
			f.what = label
		}
		if s.effects[e.ID] = f; f.inSaga {
			s.byLabel[label], s.labels = f, s.labels+len(label)
		}
	}
	if f.undoBegun, f.undone = undoes, false; !undoes {
		f.tries, f.open = append(f.tries, e.ID), true
	}
	s.Open[e.ID] = &OpenCall{AwaitedStep: step, Shielded: undoes || isSet(tags, shieldedTag), effect: f, undoes: undoes}
}

// NoteAsked notes that a call was asked to end.
func (s *Steps) NoteAsked(id int32) {
	if c := s.Open[id]; c != nil {
		c.Asked = true
	}
}

// End takes the outcome of a call. failure is nil after a success. outlasted says that a function may still run.
func (s *Steps) End(c *OpenCall, failure *history.Failure, outlasted bool) {
	delete(s.Open, c.TaskID)
	f := c.effect
	if c.undoes {
		f.undone = failure == nil
		return
	}
	f.open, f.outlasted, f.acted = false, f.outlasted || outlasted, f.acted || failure == nil || IsUnknown(failure)
	if !f.inSaga && !f.outlasted {
		delete(s.effects, c.TaskID)
	}
}

// ToCheck returns the steps that a person must check if the execution fails now. If it ends without its code, so must
// all that a saga would have undone.
func (s *Steps) ToCheck(withoutCode bool) (steps []history.StepToCheck) {
	for _, id := range slices.Sorted(maps.Keys(s.effects)) {
		f, cause := s.effects[id], history.OutcomeUnknown
		if f.inSaga && !f.undone && (f.undoBegun || withoutCode && (f.acted || f.open)) {
			cause = history.NotUndone
		} else if c := s.Open[id]; !f.outlasted && (c == nil || !c.Asked) {
			continue
		}
		steps = append(steps, history.StepToCheck{Step: f.what, TaskID: id, Cause: cause}.Bounded())
	}
	if more := len(steps) - history.MaxToCheck; more > 0 {
		steps = append(slices.Clip(steps[:history.MaxToCheck]), history.StepToCheck{More: int64(more)})
	}
	return steps
}
