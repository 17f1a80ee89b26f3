package engine

import (
	"testing"

	"github.com/reprise-run/reprise/history"
)

func TestForkGetsNoKeptChild(t *testing.T) {
	child := &history.SubOrchestrationInstanceCreated{Name: "kid"}
	var ids childIDs
	ids.noteRewinds([]history.Event{{Body: &history.ExecutionRewound{Execution: "x2", Children: []history.KeptChild{
		{Instance: "x1:0007", Fingerprint: child.Fingerprint()}, {Instance: "x1:0008", Fingerprint: child.Fingerprint()},
	}}}})
	if id := ids.take(child, "x1", 1); id != "x1:0007" {
		t.Errorf("before the fork: %s", id)
	}
	ids.noteRewinds([]history.Event{{Body: &history.ExecutionRewound{Execution: "f1", Fork: "try"}}})
	if id := ids.take(child, "f1", 2); id != "f1:0002" {
		t.Errorf("in the fork: %s", id)
	}
}
