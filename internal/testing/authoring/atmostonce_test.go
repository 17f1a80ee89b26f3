package authoring_test

import (
	"slices"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/history"
)

// Below format level 6, release 0.4 must be able to replay the history. Afterwards, the recorded retry stays.
func TestAtMostOnceOverrulesAHandlerFromLevel6(t *testing.T) {
	r := reprise.NewRegistry()
	reprise.Bind(r, reprise.NewOrchestrator[reprise.None, int]("test"), func(o *reprise.Orchestration, _ reprise.None) (int, error) {
		always := reprise.RetryWith(func(reprise.RetryContext) (time.Duration, bool) { return time.Second, true })
		return reprise.NewActivity[int, int]("mail").Call(o, 0, reprise.AtMostOnce(), always)
	})
	for level, want := range map[int]bool{history.EffectsLevel - 1: false, history.EffectsLevel: true} {
		past, err := advance(r, level, nil, startOfTest)
		if err != nil {
			t.Fatal(err)
		}
		past, err = advance(r, level, past, &history.TaskFailed{TaskID: past[len(past)-1].ID, Failure: &history.Failure{Type: history.FailureTimeout}})
		patched := slices.ContainsFunc(past, func(e history.Event) bool {
			b, ok := e.Body.(*history.PatchApplied)
			return ok && b.Patch == "reprise.timeout-ends-retries"
		})
		if retries := past[len(past)-1].Body.Kind() == history.KindTimerCreated; err != nil || patched != want || retries == want {
			t.Errorf("level %d: it has the patch: %t; it retries: %t; error: %v", level, patched, retries, err)
		}
		if _, err := advance(r, history.EffectsLevel, past); err != nil {
			t.Errorf("the history of level %d does not replay: %v", level, err)
		}
	}
}

// Release 0.4 gave each attempt the whole time, and its histories must replay.
func TestAttemptsOfAHandlerShareTheirLimitFromLevel6(t *testing.T) {
	r, limit := reprise.NewRegistry(), time.Minute
	reprise.Bind(r, reprise.NewOrchestrator[reprise.None, int]("test"), func(o *reprise.Orchestration, _ reprise.None) (int, error) {
		always := reprise.RetryWith(func(reprise.RetryContext) (time.Duration, bool) { return time.Hour, true })
		return reprise.NewActivity[int, int]("mail").Call(o, 0, reprise.ScheduleToClose(limit), always)
	})
	for level, limited := range map[int]bool{history.EffectsLevel - 1: false, history.EffectsLevel: true} {
		limit = time.Minute
		past, err := advance(r, level, nil, startOfTest)
		if limit = 24 * time.Hour; err == nil { // a step that has started keeps its limit
			past, err = advance(r, level, past, &history.TaskFailed{TaskID: past[len(past)-1].ID, Failure: &history.Failure{Message: "busy"}})
		}
		if err != nil {
			t.Fatal(err)
		}
		if last := past[len(past)-1].Body.Kind(); (last == history.KindTimerCreated) == limited {
			t.Errorf("level %d: it ends with %v", level, last)
		}
		if _, err := advance(r, history.EffectsLevel, past); err != nil {
			t.Errorf("the history of level %d does not replay: %v", level, err)
		}
	}
}
