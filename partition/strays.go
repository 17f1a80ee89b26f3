package partition

import (
	"slices"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition/internal/queues"
)

// The record of a sub-orchestration collects its [history.Strays]. So its parent learns of them however it ends, and
// in whichever language it is written. So does that of a run in a queue, for the next run.

func collectsStrays(r *Record) bool {
	return r.Parent != nil && r.Parent.Operation == "" || r.Place != nil
}

// noteStrays notes the functions that a turn goes on without.
func noteStrays(a Address, r *Record, t Turn) error {
	if !collectsStrays(r) {
		return nil
	}
	if len(t.Strays) > 0 {
		r.strays = r.strays.With(t.Ended, t.Strays...)
	}
	events := slices.Clone(t.Episode.Decided)
	for _, m := range t.Messages {
		if !m.EndsPause() {
			events = append(events, m.Event)
		}
	}
	if t.Episode.Completion() != nil { // no turn will take them
		for _, m := range t.Waiting {
			events = append(events, m.Event)
		}
	}
	for _, e := range events {
		more, err := straysOf(a.ID, e)
		if err != nil {
			return err
		}
		if len(more) > 0 {
			r.strays = r.strays.With(t.Ended, more...)
		}
		if len(more) > 0 && r.Place != nil && e.Body.Kind() == history.KindTaskCompleted {
			note, err := e.Note()
			if err != nil {
				return err
			}
			r.repeated = r.repeated || len(note.Strays) > 0
		}
	}
	return nil
}

// straysOf returns the functions that may run on after an event of the instance id.
func straysOf(id history.InstanceID, e history.Event) ([]history.Stray, error) {
	own, unseen := len(history.AttemptsIn(e.Body)) > 1, false
	if kind := e.Body.Kind(); kind == history.KindTaskCompleted || kind == history.KindLocalTaskRun {
		if note, err := e.Note(); err != nil || len(note.Strays) > 0 {
			return note.Strays, err
		}
	}
	switch b := e.Body.(type) {
	case *history.TaskCanceled:
		own = true
	case *history.TaskFailed:
		own = b.Failure.MayRunOn()
	case *history.LocalTaskRun:
		unseen = b.Failure.RunsOn()
	case history.OrchestratorStarted: // the end of a pause, whose local activity may run
		unseen = true
	case *history.SubOrchestrationInstanceCanceled:
		unseen = !b.Request && b.Instance == "" // its outcome will not arrive
	case *history.SubOrchestrationInstanceCompleted, *history.SubOrchestrationInstanceFailed:
		note, err := e.Note()
		return note.Strays, err
	}
	switch {
	case unseen:
		return []history.Stray{{}}, nil
	case own:
		return []history.Stray{{Instance: id}}, nil
	}
	return nil, nil
}

// notePendingStrays notes what an execution has pending at its end.
func notePendingStrays(a Address, r *Record, t Turn) {
	switch {
	case !collectsStrays(r):
	case r.Children > 0: // nobody knows what runs below them
		r.strays = r.strays.With(t.Ended, history.Stray{})
	case r.Activities > 0:
		r.strays = r.strays.With(t.Ended, history.Stray{Instance: a.ID})
	default:
		r.strays = r.strays.With(t.Ended)
	}
}

// straysInPlace returns the functions for which the next run of a queue waits, or nil. What a run has left behind on
// purpose does not count: all of a run that simply completes, and the children of one that fails. An attempt that was
// repeated is not left on purpose, and neither is anything of code that cleans up.
func straysInPlace(s Reader, a Address, r *Record, t Turn, end *history.ExecutionCompleted) (_ *history.Strays, err error) {
	stopped := end.Status == history.Canceled || end.Status == history.Terminated || !r.CancelRequested.IsZero()
	if !collectsStrays(r) || !stopped && end.Status != history.Failed && !r.repeated && !r.CleansUp() {
		return nil, nil
	}
	var pending []history.Stray
	if r.Activities > 0 && (stopped || end.Status == history.Failed) {
		pending = append(pending, history.Stray{Instance: a.ID})
	}
	if r.Children > 0 && recursiveTermination(t.Messages) != nil { // nobody knows what runs below them, or when they hear of it
		pending = append(pending, history.Stray{})
	} else if stopped && r.Children > 0 {
		err = ReadChildren(s, a, func(_ int32, c Child) bool {
			pending = append(pending, history.Stray{Instance: c.Instance})
			return len(pending) < queues.Page
		})
	}
	return r.strays.With(t.Ended, pending...), err
}
