package timeline

import (
	"testing"
	"time"

	"github.com/reprise-run/reprise/history"
)

func TestActivityThatWasAskedToEnd(t *testing.T) {
	for want, outcome := range map[string]history.Body{
		Open:     history.OrchestratorStarted{},
		Done:     &history.TaskCompleted{},
		Canceled: &history.TaskFailed{Failure: &history.Failure{Code: "context.canceled"}},
		Failed:   &history.TaskFailed{Failure: &history.Failure{Type: history.FailureOutcomeUnknown}},
	} {
		b, now := NewBuilder(Query{}, 3), time.Unix(1, 0)
		b.Add(history.Event{ID: 0, Time: now, Body: &history.TaskScheduled{Name: "ship"}})
		b.Add(history.Event{ID: 1, Time: now, Body: &history.TaskCancelRequested{Grace: time.Minute}})
		b.Add(history.Event{ID: history.NoID, Time: now, Body: outcome})
		if got := b.Finish(now, nil); len(got.Rows) != 1 || got.Rows[0].State != want || (got.FirstFailure > 0) != (want == Failed) {
			t.Errorf("got %+v, want one row that is %s", got, want)
		}
	}
}
