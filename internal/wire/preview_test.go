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
		Plan: &history.Plan{
			Guarded: true, Stage: history.PlanParked, Point: history.PointChosen, From: new(int32), MoreSteps: 2, Recorded: true, Uncancels: true,
			Objections: []history.Objection{history.ObjectionLock}, Unused: []history.Decision{{Choice: history.Ignore, Step: "mail"}},
			Steps: []history.PlannedStep{{Number: history.NoID}, {
				Instance: "i", Number: 3, Kind: history.StepChild, Name: "pay", Target: "a", Before: history.WasFailed, Failure: "no", After: new(int32(1)),
				Fate: history.FateDecide, Reason: history.ReasonOtherInput, Awaits: new(int32(4)), Choices: history.Choices(), MayBeFrom: true,
				Input: history.Payload("1"), NewInput: history.Payload("2"), Excerpt: true, NewTarget: "b",
			}},
		},
	}
	if got := Preview(FromPreview(p)); !reflect.DeepEqual(got, p) {
		t.Errorf("got %+v, want %+v", got, p)
	}
	for _, g := range []*history.Guard{nil, {From: "3", Decisions: p.Plan.Unused}} {
		if got := Change(FromChange(history.Change{Guard: g})).Guard; !reflect.DeepEqual(got, g) {
			t.Errorf("got %+v, want %+v", got, g)
		}
	}
	d := history.EntityDetail{
		Causes: []history.Cause{{Kind: history.WaitsForCode, Code: "no-key", Subject: "0a", NeedsPerson: true}},
		Parked: "no node binds the name",
		ID:     "@a@b", Exists: true, State: history.JSONPayload("1"), Modified: at, LockedBy: "i", LockedSince: at.Add(1), QueueLength: 2, ScheduledCount: 3,
		Queue: []history.QueuedOperation{{From: "j", Time: at}}, Scheduled: []history.QueuedOperation{{Operation: "add", Input: "4"}}, Incomplete: true,
	}
	if got := EntityDetail(FromEntityDetail(d)); !reflect.DeepEqual(got, d) {
		t.Errorf("got %+v, want %+v", got, d)
	}
}
