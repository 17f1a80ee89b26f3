package jobs

import (
	"encoding/json"
	"fmt"
	"testing"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
)

// When a job has ended, its numbers add up: orchestrations that it did not find any more count as skipped.
func TestDescribe(t *testing.T) {
	job := Job{Hub: "h", Change: history.Change{Action: history.Suspend}, Matched: 10, Caller: "alice"}
	start, err := Start("j", "x", job, api.RequestIdentity{ID: "j", Sent: time.Unix(1, 0)})
	if err != nil {
		t.Fatal(err)
	}
	progress, err := json.Marshal(Progress{Done: 6, Skipped: 1, Failed: 1})
	if err != nil {
		t.Fatal(err)
	}
	in := api.Instance{Ref: start.Instance, Input: start.Input, Tags: start.Tags, Status: history.Running, CustomStatus: progress}
	if v, err := Describe(in); err != nil || v.Skipped != 1 || v.Caller != "alice" || !Belongs(in, "h") {
		t.Errorf("while it runs: %+v, %v", v, err)
	}
	in.Status, in.CustomStatus, in.Output = history.Completed, nil, progress
	if v, err := Describe(in); err != nil || v.Skipped != 3 || v.Done != 6 || v.Status != history.Failed || v.EndedEarly() {
		t.Errorf("at its end: %+v, %v", v, err)
	}
}

func TestAStoredJobShowsTheObjectionsOfThisRelease(t *testing.T) {
	const stored = `{"Failed": 1, "Plans": {"a": {"objections": ["at-most-once", "canceled", "keep-only", "lock", "parent"]}}}`
	v, err := Describe(api.Instance{Input: []byte("{}"), Status: history.Completed, Output: []byte(stored)})
	if err != nil {
		t.Fatal(err)
	}
	if got := fmt.Sprint(v.Plans["a"].Objections); got != "[repeats undone impossible parent]" {
		t.Error(got)
	}
}
