package tasktags

import (
	"strconv"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/decision"
	"github.com/reprise-run/reprise/internal/parse"
)

// isSet takes a wrong value for true, which is the safe side of both flags.
func isSet(tags map[string]string, name string) bool {
	text, ok := tags[name]
	if !ok {
		return false
	}
	set, err := parse.Bool(text)
	return set || err != nil
}

// Steps follows the activities and children of an execution that can clean up: which are open, and what they may have
// left in force. It is not safe for concurrent use.
type Steps struct {
	// Open has the calls without an outcome, by decision.
	Open map[int32]*OpenCall
	// Sagas has the sagas that the code's last answer names: true for those that have succeeded in that turn, false for
	// those that may still undo. All others are over. It is nil if no answer tells.
	Sagas map[string]bool
	// Canceled is set once the code was told of a cancellation.
	Canceled bool

	effects []*effect // oldest first; [Steps.ToCheck] drops those that are settled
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
	id         int32 // of the first decision
	what, saga string
	tries      []int32
	hasUndo    bool
	// unwanted is set if it has succeeded after it was asked to end. For partial, see [IsCleanCancel].
	succeeded, unknown, unwanted, partial bool
	// undone and undoFailed say how the last call of its undo has ended.
	undoing, undone, undoFailed bool
	// open is set while a try runs, and outlasted if one may have run on beyond its grace.
	open, outlasted bool
}

// NewSteps returns the steps of an execution that has none yet.
func NewSteps() *Steps {
	return &Steps{Open: map[int32]*OpenCall{}, byLabel: map[string]*effect{}, groups: map[string]int32{}}
}

// Bytes returns about how much memory the steps take. s may be nil.
func (s *Steps) Bytes() int {
	if s == nil {
		return 0
	}
	return 256*(len(s.Open)+max(len(s.effects), len(s.byLabel))+len(s.Sagas)+len(s.groups)) + s.labels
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
	note := history.Note{InSaga: step.Child != "" && (len(s.byLabel) > 0 || tags[decision.StepTag] != ""), Recalled: tags[decision.StepTag] != ""}
	if label := tags[decision.UndoesTag]; label != "" {
		note.Undo = &history.UndoNote{Step: label, Since: s.groupOf(e.ID, tags), DatedFrom: e.ID, OwnKeys: isSet(tags, decision.OwnKeysTag)}
		if f := s.byLabel[label]; f != nil {
			note.Undo.Step, note.Undo.Tries = f.what, f.tries
		}
		note.Undo.Step = history.Shorten(note.Undo.Step, 200)
	}
	if note.InSaga || note.Recalled || note.Undo != nil {
		e.Extra = append(note.Extra(), e.Extra...)
	}
}

// groupOf returns the first decision in the group of an undo, which may be this one.
func (s *Steps) groupOf(undo int32, tags map[string]string) int32 {
	group := tags[decision.UndoGroupTag]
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
	label, undoes := tags[decision.StepTag], tags[decision.UndoesTag] != ""
	if undoes {
		label = tags[decision.UndoesTag]
		s.groupOf(e.ID, tags)
	}
	f := s.byLabel[label]
	if f == nil {
		f = &effect{id: e.ID, what: what, saga: tags[decision.SagaTag], hasUndo: label != ""}
		if undoes {
			f.what = label
		}
		if f.hasUndo {
			s.byLabel[label], s.labels = f, s.labels+len(label)+len(f.saga)
		}
	}
	s.watch(f)
	if f.undoing, f.undone, f.undoFailed = undoes, false, false; !undoes {
		f.tries, f.open = append(f.tries, e.ID), true
	}
	s.Open[e.ID] = &OpenCall{AwaitedStep: step, Shielded: undoes || isSet(tags, decision.ShieldedTag), effect: f, undoes: undoes}
}

// NoteAsked notes that a call was asked to end.
func (s *Steps) NoteAsked(id int32) {
	if c := s.Open[id]; c != nil {
		c.Asked = true
	}
}

// WasAsked reports whether an open call was asked to end.
func (s *Steps) WasAsked(id int32) bool { return s.Open[id] != nil && s.Open[id].Asked }

// End takes the outcome of a call. failure is nil after a success.
func (s *Steps) End(c *OpenCall, failure *history.Failure) {
	delete(s.Open, c.TaskID)
	switch f := c.effect; {
	case c.undoes:
		f.undoing, f.undone, f.undoFailed = false, failure == nil, failure != nil
	case failure == nil:
		f.open, f.succeeded, f.unwanted = false, true, c.Asked && len(s.byLabel) > 0
	case c.Child != "" && IsCleanCancel(failure):
		f.open, f.partial = false, true
	default:
		f.open, f.unknown = false, f.unknown || s.cleansUp() && IsUnknown(failure)
	}
}

// NoteOutlasted notes that a function of a call may have run on beyond its grace.
func (s *Steps) NoteOutlasted(c *OpenCall) {
	if !c.undoes {
		c.effect.outlasted = true
		s.watch(c.effect)
	}
}

// MayUndo reports whether a new decision may undo a call. After a cancellation, one without tags may, too.
func (s *Steps) MayUndo(e history.Event, c *OpenCall) bool {
	_, what, tags := callIn(e)
	if label := tags[decision.UndoesTag]; label != "" {
		return !c.undoes && s.byLabel[label] == c.effect
	}
	return what != "" && s.Canceled && !c.effect.hasUndo
}
