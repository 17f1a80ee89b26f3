package workers

import (
	"strings"
	"testing"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
)

func TestChildrenKeepTheirIDsAfterARewind(t *testing.T) {
	child := func(id history.InstanceID, input string) *history.SubOrchestrationInstanceCreated {
		return &history.SubOrchestrationInstanceCreated{Instance: id, Name: "ship", Input: history.Payload(input)}
	}
	rewound := &history.ExecutionRewound{}
	for _, id := range []history.InstanceID{"old:1", "old:2", "old:3"} {
		rewound.Children = append(rewound.Children, history.KeptChild{Instance: id, Fingerprint: child(id, "1").Fingerprint()})
	}
	x := newExecution(contract.ExecutionKey{Instance: "order", Execution: "new"}, 0)
	for _, e := range []history.Event{{ID: history.NoID, Body: rewound}, {ID: 1, Body: child("old:1", "1")}} {
		if _, err := x.add(e); err != nil {
			t.Fatal(err)
		}
	}
	for _, step := range []struct {
		why   string
		child *history.SubOrchestrationInstanceCreated
		want  history.InstanceID
	}{
		{"the code has chosen the ID", child("parcel", "1"), "parcel"},
		{"the input differs", child("new:2", "2"), "new:2"},
		{"an earlier episode has taken the first ID", child("new:3", "1"), "old:2"},
		{"each ID is used once", child("new:4", "1"), "old:3"},
		{"no ID is left", child("new:5", "1"), "new:5"},
	} {
		x.keepChildIDs([]history.Event{{Body: &history.TimerCreated{}}, {Body: step.child}})
		if step.child.Instance != step.want {
			t.Errorf("the child is %q, want %q, because %s", step.child.Instance, step.want, step.why)
		}
	}
}

func TestWorkersGetNoInputsOfPastActivities(t *testing.T) {
	x := newExecution(contract.ExecutionKey{Instance: "order"}, 0)
	scheduled := &history.TaskScheduled{Name: "ship", Input: history.Payload("parcel\xff")}
	if _, err := x.add(history.Event{ID: 1, Body: scheduled}); err != nil {
		t.Fatal(err)
	}
	if past := string(x.past); !strings.Contains(past, "ship") || strings.Contains(past, "parcel") {
		t.Errorf("workers get %q, want the name without the input", past)
	}
	if x.unreadable != nil {
		t.Errorf("an input that is not sent fails the execution: %v", x.unreadable.Message)
	}
	if scheduled.Input == nil {
		t.Error("the recorded event has lost its input")
	}
}

func TestWorkerGetsNothingAgainThatItsCodeComputes(t *testing.T) {
	large := history.Payload(strings.Repeat("\xff", 1000)) // not even text
	tags := map[string]string{"note": strings.Repeat("x", 1000)}
	x := newExecution(contract.ExecutionKey{Instance: "a"}, 0)
	for i, body := range []history.Body{
		&history.TaskScheduled{Name: "task", Input: large, Tags: tags},
		&history.SubOrchestrationInstanceCreated{Instance: "b", Name: "child", Input: large, Tags: tags},
		&history.EntityOperationCalled{Target: "@box@a", Operation: "put", Input: large, Section: history.NoID},
		&history.EntityOperationSignaled{Target: "@box@a", Operation: "put", Input: large},
		&history.EventSent{Instance: "b", Name: "go", Input: large},
	} {
		if encoded, err := x.add(history.Event{ID: int32(i), Body: body}); err != nil || len(encoded) == 0 || len(encoded) > 100 || x.unreadable != nil {
			t.Errorf("%v has %d bytes: %v, %v", body.Kind(), len(encoded), err, x.unreadable)
		}
	}
}
