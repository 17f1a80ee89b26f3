package partition

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/reprise-run/reprise/history"
)

// ListOpenActivities is called before [ApplyTurn]. If the turn ends a run that [Record.CleansUp] without its code, it
// lists each activity that may have begun, and whose outcome the code has not got. Other turns pay nothing for that:
// the rows, the inbox and the history tell it all.
func ListOpenActivities(s Reader, a Address, r *Record, t Turn, neverBegan func(taskID int32, row *Activity) bool) error {
	c := r.checks.value()
	// Once a run of another SDK has a saga or is canceled, its turns report all open calls.
	if !t.endsWithoutCode() || !r.CleansUp() || r.Worker != nil && len(c.inForce) > 0 {
		return nil
	}
	open := map[int32]history.Body{} // the outcome, or nil
	err := ReadActivities(s, a, func(id int32, row *Activity) bool {
		if !neverBegan(id, row) {
			open[id] = nil
		}
		return true
	})
	if err != nil {
		return err
	}
	for _, m := range slices.Concat(t.Messages, t.Waiting) {
		switch b := m.Event.Body.(type) {
		case *history.TaskCompleted:
			open[b.TaskID] = b
		case *history.TaskFailed:
			open[b.TaskID] = b
		}
	}
	steps, err := readOpenSteps(s, a, r, open)
	if err != nil {
		return fmt.Errorf("list the open activities of %s: %w", a, err)
	}
	if steps = slices.DeleteFunc(steps, c.has); len(steps) == 0 {
		return nil
	}
	if more := len(steps) - history.MaxToCheck; more > 0 {
		steps = append(steps[:history.MaxToCheck], history.StepToCheck{More: int64(more)})
	}
	c.inForce = joinSteps(c.inForce, steps)
	r.checks = &c
	return nil
}

// readOpenSteps returns those of the open activities that a person must check, oldest first. It empties open.
func readOpenSteps(s Reader, a Address, r *Record, open map[int32]history.Body) (steps []history.StepToCheck, _ error) {
	h := HistoryReader{Address: a, Execution: r.StoredAs(), Omit: func(history.Event) bool { return true }}
	canceled := map[int32]bool{}
	for episode := r.Episodes - 1; episode >= 0 && len(open) > 0; episode-- {
		events, err := h.Episode(s, episode)
		if err != nil {
			return nil, err
		}
		for _, e := range slices.Backward(events) {
			switch b := e.Body.(type) {
			case *history.TaskCancelRequested:
				canceled[b.TaskID] = true
			case *history.TaskScheduled:
				outcome, ok := open[e.ID]
				if !ok {
					continue
				}
				delete(open, e.ID)
				note, err := e.Note()
				if err != nil {
					return nil, err
				}
				if cause := causeAtEnd(outcome, canceled[e.ID]); cause != "" && !note.Unlisted {
					step := history.StepToCheck{Step: "activity " + strconv.Quote(b.Name), TaskID: e.ID - b.SinceFirst, Cause: cause}
					steps = append(steps, step.Bounded())
				}
			}
		}
	}
	slices.SortStableFunc(steps, func(x, y history.StepToCheck) int { return cmp.Compare(x.TaskID, y.TaskID) })
	return steps, nil
}

// causeAtEnd returns why an activity must be checked; empty if it has failed without an effect. Like the code, it
// trusts the error of a canceled activity only if that has one of the user's codes.
func causeAtEnd(outcome history.Body, canceled bool) history.CheckCause {
	switch b := outcome.(type) {
	case *history.TaskCompleted:
		return history.UnseenSuccess
	case *history.TaskFailed:
		f := b.Failure
		aborted := canceled && f.Code == ""
		for part := range f.All() {
			aborted = aborted || canceled && strings.HasPrefix(part.Code, "context.")
		}
		if f.NotBegun() || !aborted && !f.OutcomeUnclear() {
			return ""
		}
	}
	return history.OutcomeUnknown
}

// has reports whether a step of the present execution is among the checks, with any cause.
func (c *checks) has(step history.StepToCheck) bool {
	same := func(s history.StepToCheck) bool { return s.More == 0 && s.TaskID == step.TaskID && s.Step == step.Step }
	return slices.ContainsFunc(c.inForce, same) || slices.ContainsFunc(c.named, same) ||
		slices.ContainsFunc(c.rewound, func(x rewoundCheck) bool { return x.claimed && x.id == step.TaskID })
}
