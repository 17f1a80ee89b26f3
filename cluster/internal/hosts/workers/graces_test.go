package workers

import (
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/internal/tasktags"
)

func TestGraceCountsTheAgeOfStrays(t *testing.T) {
	x, now := newExecution(contract.ExecutionKey{Instance: "a"}, 0), time.Unix(1000, 0)
	x.steps = tasktags.NewSteps()
	note := history.Note{Strays: []history.Stray{{Age: reprise.DefaultGrace - time.Second}, {Age: time.Hour}}}
	if err := x.addAll([]history.Event{
		{Body: &history.SubOrchestrationInstanceCreated{Instance: "b", Name: "ship"}},
		{ID: history.NoID, Time: now, Body: &history.SubOrchestrationInstanceFailed{Failure: &history.Failure{}}, Extra: note.Extra()},
	}); err != nil {
		t.Fatal(err)
	}
	var episode history.Episode
	if err := x.beginGraces(&episode, now); err != nil || len(episode.Decided) != 1 {
		t.Fatalf("%d graces, %v", len(episode.Decided), err)
	}
	if left := episode.Decided[0].Body.(*history.TimerCreated).FireAt.Sub(now); left != time.Second {
		t.Errorf("the grace takes %v", left)
	}
}
