package console

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/timeline"
)

// chosenStep is the step that the pane beside the timeline shows. The parameters "step", "task" and "called" name it:
// its position, its decision and its name.
type chosenStep struct {
	timeline.Row
	Input, Result string // for people
	Failure       *history.Failure
	Err           error

	key   string // changes with what is shown
	final bool   // only a rewind can change it
}

// placeOf returns the position by which a row is chosen. An awaited event will get a later one than all others have.
func placeOf(t timeline.Timeline, r timeline.Row) int {
	if r.Kind == timeline.Event && r.State == timeline.Open && r.Segments[len(r.Segments)-1].Phase == timeline.Waiting {
		return t.Events + 1
	}
	return r.From
}

// IsChosen reports whether the pane shows a row.
func (p *past) IsChosen(r timeline.Row) bool {
	s := p.Step
	return s != nil && r.Count == 1 && s.From == r.From && s.Task == r.Task && s.Name == r.Name && s.State == r.State
}

// Choose returns the URL of this view with a step in the pane.
func (v *visit) Choose(p *past, r timeline.Row) string {
	return v.With("step", placeOf(p.Timeline, r), "task", r.Task, "called", r.Name)
}

// MayRerun reports whether the timeline offers rewinds.
func (v *visit) MayRerun() bool {
	return v.execution() == "" && (v.Visitor == nil || v.Visitor.MayOperate)
}

// RerunFrom returns the URL of the rewind from a step; empty if there is none.
func (v *visit) RerunFrom(r timeline.Row) string {
	if r.Step == nil || !v.MayRerun() {
		return ""
	}
	return v.To("act", "action", history.Rewind, "id", v.id(), "from", *r.Step)
}

// loadStep returns the chosen step; nil if there is none. The choice of an awaited event passes to the one that arrives.
func (v *visit) loadStep(ctx context.Context, t timeline.Timeline, execution history.ExecutionID) (*chosenStep, error) {
	place, placeErr := v.number("step")
	task, taskErr := v.number("task")
	if err := errors.Join(placeErr, taskErr); err != nil || place <= 0 {
		return nil, err
	}
	fits := func(r timeline.Row) bool {
		return r.Count == 1 && int(r.Task) == task && r.Name == v.Get("called") && placeOf(t, r) >= place
	}
	i := slices.IndexFunc(t.Rows, fits)
	if folded := slices.ContainsFunc(t.Rows, func(r timeline.Row) bool { return r.Count > 1 }); folded && (i < 0 || placeOf(t, t.Rows[i]) > place) {
		one, err := v.client.TimelineOf(ctx, v.id(), v.execution(), timeline.Query{From: place, To: place})
		if err != nil {
			return nil, err
		}
		if j := slices.IndexFunc(one.Rows, fits); j >= 0 {
			t, i = one, j
		}
	}
	if i < 0 {
		return nil, nil
	}
	s := &chosenStep{Row: t.Rows[i]}
	s.key = fmt.Sprint(execution, s.From, s.State)
	if old := v.past; old != nil && old.Step != nil && old.Step.key == s.key && old.Step.final {
		s.Input, s.Result, s.Failure, s.final = old.Step.Input, old.Step.Result, old.Step.Failure, true
	} else if placeOf(t, s.Row) == s.From {
		s.Err = s.read(ctx, v)
		if err := v.stillShows(ctx, execution); err != nil {
			s.Input, s.Result, s.Failure, s.final, s.Err = "", "", nil, false, err
		}
	}
	return s, nil
}

var errOtherExecution = errors.New("the instance has just begun another execution; choose the step again")

// stillShows verifies that all reads since the status were about one execution. A position means another step after a
// continue-as-new, a rewind or a restart.
func (v *visit) stillShows(ctx context.Context, current history.ExecutionID) error {
	if v.execution() != "" {
		return nil
	}
	in, err := v.client.Status(ctx, v.id())
	if err == nil && in.Execution != current {
		return errOtherExecution
	}
	return err
}

// read finds the payloads of the step. It reads the history up to its outcome, because only the client can decrypt.
func (s *chosenStep) read(ctx context.Context, v *visit) error {
	position, first := 0, history.Event{}
	for e, err := range v.client.History(ctx, v.id(), v.execution()) {
		if err != nil {
			return err
		}
		switch position++; {
		case position == s.From && e.Body.Kind() == history.KindExecutionRewound:
			return s.readRemoved(e)
		case position == s.From:
			first, s.final = e, !s.begin(e) || s.State != timeline.Done && s.State != timeline.Failed
		case position > s.From && endsStep(e, first):
			s.end(e)
		}
		if s.final {
			break
		}
	}
	return nil
}

// readRemoved finds a step among those that a rewind has removed.
func (s *chosenStep) readRemoved(rewound history.Event) error {
	note, err := rewound.Note()
	for _, removed := range note.Removed {
		if removed.ID == s.Task && s.begin(removed.Event) && removed.Outcome != nil {
			s.end(*removed.Outcome)
		}
	}
	s.final = err == nil
	return err
}

// begin takes the first event of the step, and reports whether an outcome follows.
func (s *chosenStep) begin(e history.Event) bool {
	if e.Body.Kind() == history.KindLocalTaskRun { // its payload is its result
		s.end(e)
		return false
	}
	s.Input = payload(history.PayloadOf(e.Body))
	switch b := e.Body.(type) {
	case *history.TaskScheduled, *history.EntityOperationCalled, *history.UpdateRequested:
		return true
	case *history.SubOrchestrationInstanceCreated:
		return !b.Detached
	}
	return false
}

func (s *chosenStep) end(e history.Event) {
	s.Result, s.Failure, s.final = payload(history.PayloadOf(e.Body)), history.FailureIn(e.Body), true
}

// endsStep reports whether an event is the outcome of the step that another one has begun.
func endsStep(e, first history.Event) bool {
	if update, ok := first.Body.(*history.UpdateRequested); ok {
		reply, ok := e.Body.(*history.UpdateCompleted)
		return ok && reply.Request == update.Request && reply.Sent.Equal(update.Sent)
	}
	task, ok := history.OutcomeOf(e.Body)
	return ok && task == first.ID
}
