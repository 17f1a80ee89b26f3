package authoring_test

import (
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/history"
)

var always = reprise.RetryWith(func(reprise.RetryContext) (time.Duration, bool) { return time.Hour, true })

func TestAtMostOnceOverrulesAHandler(t *testing.T) {
	r := with(func(o *reprise.Orchestration, _ int) (any, error) {
		return double.Call(o, 0, reprise.AtMostOnce(), always)
	})()
	past := begin(t, r, nil)
	past, err := advance(r, past, &history.TaskFailed{TaskID: past[len(past)-1].ID, Failure: &history.Failure{Type: history.FailureTimeout}})
	if grace, ok := past[len(past)-1].Body.(*history.TimerCreated); err != nil || !ok || grace.Step == nil {
		t.Fatalf("it decides %s, %v; want a wait for the function, and no retry", history.Describe(past[len(past)-1]), err)
	}
	past, err = advance(r, past, &history.TimerFired{TimerID: past[len(past)-1].ID})
	if last := past[len(past)-1]; err != nil || history.FailureIn(last.Body) == nil {
		t.Errorf("it decides %s, %v; want a failure", history.Describe(last), err)
	}
}

func TestAttemptsOfAHandlerShareTheirLimit(t *testing.T) {
	limit := time.Minute
	r := with(func(o *reprise.Orchestration, _ int) (any, error) {
		return double.Call(o, 0, reprise.ScheduleToClose(limit), always)
	})()
	past := begin(t, r, nil)
	limit = 24 * time.Hour // a step that has started keeps its limit
	past, err := advance(r, past, &history.TaskFailed{TaskID: past[len(past)-1].ID, Failure: &history.Failure{Message: "busy"}})
	if last := past[len(past)-1]; err != nil || history.FailureIn(last.Body) == nil {
		t.Errorf("it decides %s, %v; want a failure", history.Describe(last), err)
	}
}
