package main

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/reprise-run/reprise/cluster/jobs"
	"github.com/reprise-run/reprise/history"
)

// Job returns a job that has ended.
func (b *backend) Job(_ context.Context, hub history.TaskHub, id history.InstanceID) (jobs.View, error) {
	return jobs.View{ID: id, Status: history.Completed, Created: time.Unix(1, 0), Progress: jobs.Progress{Done: 2, Skipped: 1}, Job: jobs.Job{
		Hub: hub, Matched: 3, Caller: "alice", Filter: history.Filter{Name: "boat"},
		Change: history.Change{Action: history.Purge, Reason: "old", Recursive: true},
	}}, nil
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
	got := try(t, "", "purge", "--name", "boat")
	if got.code != 0 || !strings.Contains(got.stderr, "purge 3 orchestrations: 2 Completed, 1 Failed\n") || !strings.HasSuffix(got.stderr, "100 %  3 of 3\n") {
		t.Errorf("%+v", got)
	}
}
