package partition

import (
	"testing"

	"github.com/reprise-run/reprise/history"
)

// firstTurn records the first episode of a new instance.
func firstTurn(t *testing.T, e history.Episode) (*Record, Effects) {
	t.Helper()
	r := NewRecord(&history.ExecutionStarted{Name: "o", ExecutionID: "e"}, at(1))
	fx, err := ApplyTurn(newMapStore(), anAddress, r, Turn{Began: at(2), Episode: e})
	if err != nil {
		t.Fatal(err)
	}
	return r, fx
}

func TestChildOfWorkerReplacesEndedInstance(t *testing.T) {
	for name, c := range map[string]struct {
		worker *history.WorkerState
		child  history.InstanceID
		status history.Status
		want   bool
	}{
		"ended":             {&history.WorkerState{}, "kid", history.Completed, true},
		"running":           {&history.WorkerState{}, "kid", history.Running, false},
		"the parent itself": {&history.WorkerState{}, anAddress.ID, history.Completed, false},
		"a parent in Go":    {nil, "kid", history.Completed, false},
	} {
		_, fx := firstTurn(t, history.Episode{Worker: c.worker, Decided: []history.Event{
			{Body: &history.SubOrchestrationInstanceCreated{Instance: c.child, Name: "n"}},
		}})
		if got := MayReplace(&Record{Status: c.status}, fx.Sent[0].Event.Body.(*history.ExecutionStarted), 0); got != c.want {
			t.Errorf("%s: replaced: %v", name, got)
		}
	}
}

func TestWorkerContinuesWithoutCustomStatus(t *testing.T) {
	for _, worker := range []*history.WorkerState{nil, {}} {
		r, _ := firstTurn(t, history.Episode{Worker: worker, CustomStatus: history.Payload("1"), Decided: []history.Event{
			{Body: &history.ExecutionCompleted{Status: history.ContinuedAsNew}},
		}})
		if kept := r.CustomStatus != 0; kept != (worker == nil) {
			t.Errorf("worker %v: kept: %v", worker, kept)
		}
	}
}
