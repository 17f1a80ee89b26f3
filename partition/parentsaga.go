package partition

import (
	"math"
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

	point ForkPoint
	// start is the newest decision to start the child. removed are the undos that a rewind has taken away with it.
	start   *rewind.Decision
	removed []*rewind.Undo
	// named is set if the history names the child, and inSaga if a saga had begun a step before it.
	named, inSaga bool
	// woken is the first episode since start with a timer or a message. rewound is set if a rewind has followed start.
	woken   int64
	rewound bool
}

// Add takes the next episode.
func (s *ParentSaga) Add(episode []history.Event) error {
	s.point.Notes = s.Notes
	if err := s.point.Add(episode, true); err != nil {
		return err
	}
	for _, e := range episode {
		switch e.Body.Kind() {
		case history.KindTimerFired, history.KindEventRaised, history.KindUpdateRequested:
			s.woken = min(s.woken, s.point.rows-1)
		case history.KindExecutionRewound:
			s.rewound = true
		}
		switch {
		case s.starts(e):
			s.start, s.removed = s.point.past.Decisions[e.ID], nil
			note, err := e.Note()
			if err != nil {
				return err
			}
			s.named, s.inSaga, s.woken, s.rewound = true, note.InSaga, math.MaxInt64, false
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

func (s *ParentSaga) starts(e history.Event) bool {
	b, ok := e.Body.(*history.SubOrchestrationInstanceCreated)
	return ok && b.Instance == s.Child
}

// KnowsChild is false if the child belongs to an earlier run of the parent.
func (s *ParentSaga) KnowsChild() bool { return s.named }

// MayUndo reports whether the parent has steps that it undoes if it fails.
func (s *ParentSaga) MayUndo() bool { return s.inSaga }

// MayHaveReplaced reports whether the parent may have acted since it stopped waiting for the child. A timer or a message
// may have ended that wait, and a rewind may have removed what followed.
func (s *ParentSaga) MayHaveReplaced() bool {
	return s.start == nil || s.rewound || s.point.past.ActedSince(min(s.start.EndedIn(), s.woken))
}

// IsUndo reports whether the child itself undoes a step. Then it is right to let it finish.
func (s *ParentSaga) IsUndo() bool { return s.start != nil && s.start.Undo != nil }

// MayLackNotes reports whether the parent has acted since the end of the child, and may not have noted why.
func (s *ParentSaga) MayLackNotes() bool {
	return !s.point.noted && s.start != nil && s.point.past.ActedSince(s.start.EndedIn())
}

// Undone returns the steps that began before the child's end, and were undone after its start.
func (s *ParentSaga) Undone(parent history.InstanceID) []history.UndoneStep {
	p, all := &s.point.past, s.removed
	for _, u := range p.Undos {
		if s.start != nil && u.Since > s.start.ID && u.MayHaveActed() && (len(u.Tries) == 0 || p.RowOf(u.Tries[0]) < s.start.EndedIn()) {
			all = append(all, u)
		}
	}
	return rewind.UndoneSteps(parent, all)
}
