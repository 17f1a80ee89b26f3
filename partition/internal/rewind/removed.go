package rewind

import (
	"slices"

	"github.com/reprise-run/reprise/history"
)

// The event of a rewind lists the steps that the history loses, so that people still see what has run.

// maxRemovedBytes bounds that list, and maxRemovedPayload a payload or a failure in it.
const (
	maxRemovedBytes   = 3 << 20
	maxRemovedPayload = 1 << 10
)

// Note returns the note for the event of the rewind: the steps, the keys and the times that the history loses. Call it
// while each decision has its own outcome.
func (w *Plan) Note() (n history.Note, err error) {
	n.Undone, n.Guard = w.Choice, w.Guard
	var last history.Note // of the last rewind
	for row, events := range w.Past.Rows {
		lost := int64(row) >= w.Cut
		if lost && len(events) > 0 {
			n.Times = append(n.Times, history.EpisodeTime{Time: events[0].Time})
		}
		for _, e := range events {
			if d := w.Past.Decisions[e.ID]; d != nil && (lost && KindOf(d.Body) != "" || d.IsWork() && w.IsResumed(d)) {
				step := history.RemovedStep{Event: d.Event, Outcome: d.Outcome}
				if d.Undo != nil {
					step.Undoes = d.Undo.Step
				}
				n.Removed = append(n.Removed, step)
			}
			if d := w.Past.Decisions[e.ID]; d != nil && !lost && !w.FailuresOnly && (d.BeginsAgain || d.resetIn >= w.Cut) {
				n.Reset = append(n.Reset, history.TimerID(d.ID))
			}
			b, ok := e.Body.(*history.ExecutionRewound)
			if !ok {
				continue
			}
			if last, err = e.Note(); err != nil {
				return n, err
			}
			if lost && b.Fork == "" { // its lists would be lost with it
				rewound := history.Event{ID: history.NoID, Time: e.Time, Body: &history.ExecutionRewound{Reason: b.Reason, Execution: b.Execution, Failure: b.Failure}}
				n.Removed, n.MoreRemoved = append(append(n.Removed, last.Removed...), history.RemovedStep{Event: rewound}), n.MoreRemoved+last.MoreRemoved
				n.LostKeys, n.MoreLostKeys = append(n.LostKeys, last.LostKeys...), n.MoreLostKeys || last.MoreLostKeys
			}
		}
	}
	n.Times = slices.Compact(append(n.Times, last.Times...)) // the code may not have reached the steps that this one has kept
	n.Times = n.Times[:min(len(n.Times), history.MaxRewoundTimes)]
	slices.SortStableFunc(n.Removed, func(x, y history.RemovedStep) int { return lastEvent(x).Time.Compare(lastEvent(y).Time) })
	fitRemoved(&n)
	if pause, _ := w.Past.openLocal(); pause != nil && pause.Row < w.Cut {
		n.Strays = []history.Stray{{}}
	}
	err = w.noteLostKeys(&n)
	return n, err
}

func lastEvent(s history.RemovedStep) history.Event {
	if s.Outcome != nil {
		return *s.Outcome
	}
	return s.Event
}

// fitRemoved shortens the steps of a note. If there is too little room, it leaves out all details, and then the oldest steps.
func fitRemoved(n *history.Note) {
	sizes, total := make([]int, len(n.Removed)), 0
	for _, detailBytes := range []int{maxRemovedPayload, 0} {
		total = 0
		for i := range n.Removed {
			s := &n.Removed[i]
			if s.Event = briefEvent(s.Event, detailBytes); s.Outcome != nil {
				outcome := briefEvent(*s.Outcome, detailBytes)
				s.Outcome = &outcome
			}
			sizes[i] = len(history.EncodeEvents(s.Events())) + len(s.Undoes) + 8
			total += sizes[i]
		}
		if total <= maxRemovedBytes/4 {
			return
		}
	}
	for i := 0; total > maxRemovedBytes; i++ {
		n.Removed, n.MoreRemoved, total = n.Removed[1:], n.MoreRemoved+1, total-sizes[i]
	}
}

// briefEvent returns a copy of an event without its options, and without details of more than detailBytes.
func briefEvent(e history.Event, detailBytes int) history.Event {
	f, attempts := history.FailureIn(e.Body), history.AttemptsIn(e.Body)
	if f != nil {
		f = &history.Failure{Type: history.Shorten(f.Type, 100), Message: history.Shorten(f.Message, max(detailBytes, 40)), MayHaveActed: f.MayHaveActed}
	}
	if detailBytes == 0 {
		attempts = nil
	}
	switch b := e.Body.(type) {
	case *history.TaskScheduled:
		e.Body = &history.TaskScheduled{Name: b.Name, Input: b.Input, SinceFirst: b.SinceFirst, Earlier: b.Earlier}
	case *history.SubOrchestrationInstanceCreated:
		e.Body = &history.SubOrchestrationInstanceCreated{Instance: b.Instance, Name: b.Name, Input: b.Input, Detached: b.Detached}
	case *history.LocalTaskRun:
		e.Body = &history.LocalTaskRun{Name: b.Name, Attempt: b.Attempt, Result: b.Result, Failure: f}
	case *history.TaskCompleted:
		e.Body = &history.TaskCompleted{TaskID: b.TaskID, Result: b.Result, Attempts: attempts}
	case *history.TaskFailed:
		e.Body = &history.TaskFailed{TaskID: b.TaskID, Failure: f, Attempts: attempts}
	case *history.SubOrchestrationInstanceFailed:
		e.Body = &history.SubOrchestrationInstanceFailed{TaskID: b.TaskID, Failure: f}
	case *history.EntityOperationFailed:
		e.Body = &history.EntityOperationFailed{TaskID: b.TaskID, Failure: f}
	}
	if e.Extra = nil; len(history.PayloadOf(e.Body)) > detailBytes {
		return e.WithPayload(nil)
	}
	return e
}
