package partition

import (
	"cmp"
	"slices"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition/internal/rewind"
)

// ParentSaga finds out what a parent has undone after it gave up a child. If the child were rewound alone, it would
// ship what the parent has refunded. Add the whole history of the parent.
type ParentSaga struct {
	Child history.InstanceID
	// Notes are those that the history lacks.
	Notes history.Notes

	past  *rewind.Past // without its rows, so that a history of any size fits
	rows  int64
	noted bool // the end says that no note is missing
	// start is the newest decision to start the child. removed are the undos that a rewind has taken away with it.
	start   *rewind.Decision
	removed []*rewind.Undo
	// named is set if the history names the child, and inSaga if a saga had begun a step before it.
	named, inSaga bool
	rewound       bool // a rewind has followed start
}

// Add takes the next episode.
func (s *ParentSaga) Add(episode []history.Event) error {
	if err := s.addDecisions(episode); err != nil {
		return err
	}
	for _, e := range episode {
		s.rewound = s.rewound || e.Body.Kind() == history.KindExecutionRewound
		switch {
		case s.starts(e):
			s.start, s.removed = s.past.Decisions[e.ID], nil
			note, err := e.Note()
			if err != nil {
				return err
			}
			s.named, s.inSaga, s.rewound = true, note.InSaga, false
		case e.Body.Kind() == history.KindExecutionRewound && s.start == nil:
			note, err := e.Note()
			if err != nil {
				return err
			}
			lost := slices.ContainsFunc(note.Removed, func(step history.RemovedStep) bool { return s.starts(step.Event) })
			s.named = s.named || lost
			for _, step := range note.Removed {
				if lost && step.Undoes != "" {
					s.removed = append(s.removed, &rewind.Undo{UndoNote: history.UndoNote{Step: step.Undoes}})
				}
			}
		}
	}
	return nil
}

func (s *ParentSaga) addDecisions(episode []history.Event) error {
	if s.past == nil {
		s.past = rewind.NewPast("", s.Notes)
	}
	for _, e := range episode {
		s.past.Add(e.WithoutPayload(), s.rows, "")
		s.noted = e.Body.Kind() == history.KindExecutionCompleted && e.HasNote()
		note, err := s.past.NoteOf(e)
		if err != nil {
			return err
		}
		if d := s.past.Decisions[e.ID]; d != nil {
			if d.Extra = nil; note.Undo != nil {
				s.past.AddUndo(d, note.Undo)
			}
		}
	}
	s.rows++
	return nil
}

func (s *ParentSaga) starts(e history.Event) bool {
	b, ok := e.Body.(*history.SubOrchestrationInstanceCreated)
	return ok && b.Instance == s.Child
}

// KnowsChild is false if the child belongs to an earlier run of the parent.
func (s *ParentSaga) KnowsChild() bool { return s.named }

// MayUndo reports whether the parent has steps that it undoes if it fails.
func (s *ParentSaga) MayUndo() bool { return s.inSaga }

// MayHaveReplaced reports whether a later step of the parent overtakes the child. A rewind may have removed such a step.
func (s *ParentSaga) MayHaveReplaced() bool {
	return s.start == nil || s.rewound || s.past.ActedAfter(s.start)
}

// IsUndo reports whether the child itself undoes a step. Then it is right to let it finish.
func (s *ParentSaga) IsUndo() bool { return s.start != nil && s.start.Undo != nil }

// MayLackNotes reports whether the parent has acted since the end of the child, and may not have noted why.
func (s *ParentSaga) MayLackNotes() bool {
	return !s.noted && s.start != nil && s.past.ActedSince(s.start.EndedIn())
}

// Undone returns the steps that began before the child's end, and were undone after its start.
func (s *ParentSaga) Undone(parent history.InstanceID) []history.UndoneStep {
	p, all := cmp.Or(s.past, &rewind.Past{}), s.removed
	for _, u := range p.Undos {
		if s.start != nil && u.Since > s.start.ID && u.MayHaveActed() && (len(u.Tries) == 0 || p.RowOf(u.Tries[0]) < s.start.EndedIn()) {
			all = append(all, u)
		}
	}
	return rewind.UndoneSteps(parent, all)
}
