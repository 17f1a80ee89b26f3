package leader

import (
	"fmt"
	"maps"
	"slices"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition"
)

// An activity is abandoned if it is canceled, or if its execution ends first. No outcome brings its attempts
// into the history then, so the decision that abandons it does.

// abandonedBytes limits the attempts that one turn adds to its decisions. The last activity may exceed it.
const abandonedBytes = 256 << 10

// withAbandoned returns the decisions of a turn, with the attempts of the activities that they abandon. It
// changes only copies, because the executor may still hold the decisions.
func (ac *activities) withAbandoned(in *loadedInstance, t partition.Turn) ([]history.Event, error) {
	end, decided := t.Episode.Completion(), t.Episode.Decided
	abandons := end != nil || slices.ContainsFunc(decided, func(e history.Event) bool { return e.Body.Kind() == history.KindTaskCanceled })
	if !abandons || end != nil && end.Status == history.ContinuedAsNew {
		return decided, nil
	}
	open := in.record.Activities - unstoredOutcomes(t.Messages) - unstoredOutcomes(t.Waiting)
	if open == 0 && len(t.Waiting) == 0 {
		return decided, nil
	}
	ab := abandoning{ac: ac, in: in, untaken: map[int32]history.Event{}, settled: map[int32]bool{}}
	ab.noteOutcomes(t)
	decided = slices.Clone(decided)
	for i, e := range decided {
		var err error
		switch b := e.Body.(type) {
		case *history.TaskCanceled:
			with := *b
			with.Attempts, err = ab.one(b.TaskID)
			decided[i].Body = &with
		case *history.ExecutionCompleted:
			with := *b
			with.Abandoned, err = ab.rest(open)
			decided[i].Body = &with
		}
		if err != nil {
			return nil, fmt.Errorf("keep the attempts of %s: %w", in.addr, err)
		}
	}
	return decided, nil
}

// unstoredOutcomes counts the activities that have ended, but still have their row.
func unstoredOutcomes(messages []*partition.InboxMessage) (n int64) {
	for _, m := range messages {
		if k := m.Event.Body.Kind(); m.Number == 0 && (k == history.KindTaskCompleted || k == history.KindTaskFailed) {
			n++
		}
	}
	return n
}

// abandoning collects attempts for one turn. Only the loop uses it.
type abandoning struct {
	ac      *activities
	in      *loadedInstance
	untaken map[int32]history.Event // outcomes that wait for a later turn
	settled map[int32]bool          // activities that the turn has dealt with
	bytes   int
}

func (ab *abandoning) noteOutcomes(t partition.Turn) {
	for _, m := range t.Messages {
		if task, ok := history.OutcomeOf(m.Event.Body); ok {
			ab.settled[task] = true
		}
	}
	for _, m := range t.Waiting {
		if task, ok := history.OutcomeOf(m.Event.Body); ok {
			ab.untaken[task] = m.Event
		}
	}
}

// one returns what is kept of a canceled activity.
func (ab *abandoning) one(task int32) ([]history.Attempt, error) {
	if _, ended := ab.untaken[task]; ended || ab.in.attempts[task] != nil || ab.full() {
		return ab.take(task, nil), nil
	}
	row, err := ab.ac.pendingRow(ab.in, task)
	if err != nil || row == nil {
		return nil, err
	}
	return ab.take(task, row), nil
}

// rest returns what is kept of all other activities. open is how many had no outcome before the turn. It
// reads rows only if some of them are not in memory.
func (ab *abandoning) rest(open int64) (all []history.AbandonedTask, err error) {
	add := func(task int32, row *partition.Activity) bool {
		if attempts := ab.take(task, row); attempts != nil {
			all = append(all, history.AbandonedTask{TaskID: task, Attempts: attempts})
		}
		return !ab.full()
	}
	inMemory := slices.Collect(maps.Keys(ab.untaken))
	for task, a := range ab.in.attempts {
		if a.state != attemptFinished {
			inMemory = append(inMemory, task)
			open--
		}
	}
	slices.Sort(inMemory)
	for _, task := range inMemory {
		add(task, nil)
	}
	if open > 0 {
		err = partition.ReadActivities(&ab.ac.state, ab.in.addr, add)
	}
	return all, err
}

// take returns the attempts of an activity once, if one has failed and there is room. row may be nil if the
// activity or its outcome is in memory.
func (ab *abandoning) take(task int32, row *partition.Activity) (all []history.Attempt) {
	if ab.full() || ab.settled[task] {
		return nil
	}
	ab.settled[task] = true
	a := ab.in.attempts[task]
	if a == nil {
		a = &attempt{row: row, state: attemptQueued}
	}
	if outcome, ok := ab.untaken[task]; ok {
		all = endedAttempts(outcome)
	} else if len(a.row.Attempts) > 0 {
		all = ab.ac.attemptsWith(a, history.Attempt{})
	}
	if !slices.ContainsFunc(all, func(a history.Attempt) bool { return a.Error != "" }) {
		return nil
	}
	for _, a := range all {
		ab.bytes += a.Bytes()
	}
	return all
}

func (ab *abandoning) full() bool { return ab.bytes >= abandonedBytes }

// endedAttempts returns the attempts in an outcome, in a form that does not need the outcome.
func endedAttempts(outcome history.Event) []history.Attempt {
	all := slices.Clone(history.AttemptsIn(outcome.Body))
	if n := len(all) - 1; n >= 0 && all[n].End.IsZero() {
		all[n].End = outcome.Time
		if f := history.FailureIn(outcome.Body); f != nil {
			all[n].Error = attemptError(f)
		}
	}
	return all
}
