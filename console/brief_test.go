package console

import (
	"testing"

	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
)

func TestListOfRunsToCheckShowsTheirSteps(t *testing.T) {
	in := client.Instance{Failure: &history.Failure{Message: "no reason"}, ToCheck: []history.StepToCheck{{Step: "charge", Cause: history.NotUndone}}}
	for wait, want := range map[string]string{"": "no reason", "check": "to check: charge may not have been undone"} {
		if got := (instances{Filter: client.Filter{WaitsFor: wait}}).Brief(in); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
