package workers

import (
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/reprise-run/reprise/api/durabletask"
)

func TestUnlocksAreNotTheLastStep(t *testing.T) {
	unlock := &durabletask.HistoryEvent_EntityUnlockSent{EntityUnlockSent: &durabletask.EntityUnlockSentEvent{}}
	events := []*durabletask.HistoryEvent{{EventId: 1}, {EventId: 2}, {EventId: -1}, {EventId: 3, EventType: unlock}, {EventId: 4, EventType: unlock}}
	data, err := proto.Marshal(&durabletask.OrchestratorRequest{PastEvents: events, NewEvents: events[2:3]})
	if err != nil {
		t.Fatal(err)
	}
	cut, err := (&item{Request: data, Past: data}).beforeLastStep()
	if err != nil {
		t.Fatal(err)
	}
	var past durabletask.OrchestratorRequest
	if err := proto.Unmarshal(cut.Past, &past); err != nil || len(past.PastEvents) != 1 {
		t.Errorf("the cut history is %v (%v), want only the first step", past.PastEvents, err)
	}
}
