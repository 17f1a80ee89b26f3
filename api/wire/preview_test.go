package wire

import (
	"reflect"
	"testing"

	"github.com/reprise-run/reprise/history"
)

func TestPreviewAndEntityDetailRoundTrip(t *testing.T) {
	p := history.Preview{
		Refusal: "No.", Consequences: []string{"One.", "Two."}, MoreRunAgain: 3, Incomplete: true,
		RunsAgain: []history.Rerun{{Instance: "i", Activity: "a", Task: 2, MayHaveActed: true}, {Conditional: true}},
	}
	if got := Preview(FromPreview(p)); !reflect.DeepEqual(got, p) {
		t.Errorf("got %+v, want %+v", got, p)
	}
	d := history.EntityDetail{
		Causes: []history.Cause{{Kind: history.WaitsForCode, Code: "no-key", Subject: "0a", NeedsPerson: true}},
		Parked: "no node binds the name",
		ID:     "@a@b", Exists: true, State: history.Payload("1"), Modified: at, LockedBy: "i", LockedSince: at.Add(1), QueueLength: 2, ScheduledCount: 3,
		Queue: []history.QueuedOperation{{From: "j", Time: at}}, Scheduled: []history.QueuedOperation{{Operation: "add", Input: "4"}}, Incomplete: true,
	}
	if got := EntityDetail(FromEntityDetail(d)); !reflect.DeepEqual(got, d) {
		t.Errorf("got %+v, want %+v", got, d)
	}
}
