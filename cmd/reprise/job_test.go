package main

import (
	"strings"
	"testing"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
)

// endedJob returns a job that has ended.
func endedJob(j api.OneJob) (api.Job, error) {
	return api.Job{
		ID: j.ID, Status: history.Completed, Created: time.Unix(1, 0), Matched: 3, Done: 2, Skipped: 1, Caller: "alice",
		Filter: history.Filter{Name: "boat"}, Change: history.Change{Action: history.Purge, Reason: "old", Recursive: true},
	}, nil
}

func TestShowJob(t *testing.T) {
	serve(t)
	got := try(t, "", "job", "show", "j1")
	for _, want := range []string{"purge, with sub-orchestrations\n", "--name boat\n", "Reason      old\n", "Started by  alice\n", "Skipped     1, "} {
		if !strings.Contains(got.stdout, want) {
			t.Errorf("it lacks %q:\n%s", want, got.stdout)
		}
	}
	if got := try(t, "", "job", "show", "j1", "-o", "json"); !strings.Contains(got.stdout, `"filter": "--name boat"`) || !strings.Contains(got.stdout, `"caller": "alice"`) {
		t.Errorf("as JSON: %+v", got)
	}
}

// A purge with filters says what it deletes, because nothing can show it afterwards. Its progress ends at
// 100 %.
func TestPurgeManySaysWhat(t *testing.T) {
	serve(t)
	got := try(t, "", "purge", "--name", "boat", "--yes")
	if got.code != 0 || !strings.Contains(got.stderr, "purge 3 orchestrations: 2 Completed, 1 Failed\n") || !strings.HasSuffix(got.stderr, "100 %  3 of 3\n") {
		t.Errorf("%+v", got)
	}
}
