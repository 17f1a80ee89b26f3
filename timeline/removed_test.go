package timeline

import (
	"slices"
	"testing"

	"github.com/reprise-run/reprise/history"
)

// rewound has a history that has lost some steps at the second 90. Its execution had ended at the second 2.
func rewound(guard *history.Guard, lost ...history.Body) *past {
	note := history.Note{Guard: guard, Times: []history.EpisodeTime{{Time: at(1)}, {Time: at(2)}}}
	for i, body := range lost {
		note.Removed = append(note.Removed, history.RemovedStep{Event: history.Event{ID: int32(i), Time: at(1), Body: body}})
	}
	p := started().arrive(90, &history.ExecutionRewound{})
	p.events[len(p.events)-1].Extra = note.Extra()
	return p
}

func TestStepsWithoutAnOutcomeBeforeARewind(t *testing.T) {
	mail, call := &history.TaskScheduled{Name: "mail"}, &history.EntityOperationCalled{Target: "@a@1", Operation: "add"}
	p := rewound(nil, mail, call, &history.SubOrchestrationInstanceCreated{Name: "ship", Instance: "kid"}, &history.TaskScheduled{Name: "pay"})
	p.decide(mail).arrive(91, &history.TaskCompleted{})
	p.events[len(p.events)-1].Time = at(3) // its result had come too late for the history
	checkRows(t, p.timeline(Query{}).Rows, `
entity add (before the rewind) @a@1 unawaited | 1-2 waiting
child ship (before the rewind) kid unawaited | 1-2 running
activity pay (before the rewind) canceled | 1-2 waiting
activity mail done | 1-3 waiting`)
}

func TestKeptStepsThatTakeNoTime(t *testing.T) {
	local, signal := &history.LocalTaskRun{Name: "check", Attempt: 1}, &history.EntityOperationSignaled{Target: "@a@1", Operation: "add"}
	checkRows(t, rewound(nil, local, signal).decide(local, signal, signal).timeline(Query{}).Rows, `
activity check done | 1-1 running#1
entity add @a@1 done | 1-1 waiting
entity add @a@1 done | 90-90 waiting`)
	checkRows(t, rewound(&history.Guard{From: "check"}, local).decide(local).timeline(Query{}).Rows, `
activity check (before the rewind) done | 1-1 running#1
activity check done | 90-90 running#1`)
}

// The tries that the code makes are one step, for a rewind and among the retried ones.
func TestTriesOfTheCode(t *testing.T) {
	p := long(fewSteps, 1, 1, 1)
	for try := range int32(3) {
		p.decide(&history.TaskScheduled{Name: "pay", SinceFirst: try, Earlier: try})
		p.arrive(9000, &history.TaskFailed{TaskID: fewSteps + try, Failure: declined, Attempts: []history.Attempt{{Number: 1}}})
	}
	got := p.timeline(Query{})
	if slices.ContainsFunc(got.Rows[fewSteps:], func(r Row) bool { return *r.Step != fewSteps }) {
		t.Errorf("the tries have other numbers: %+v", got.Rows[fewSteps:])
	}
	if got.RetriedSteps != 1 || len(got.Retried) != 1 || got.Retried[0].Attempts != 3 || len(got.Slowest) != maxOutliers {
		t.Errorf("%d are retried: %+v; the slowest are %+v", got.RetriedSteps, got.Retried, got.Slowest)
	}
}
