package partition

import (
	"testing"
	"time"

	"github.com/reprise-run/reprise/history"
)

// A schedule starts its runs detached, and one of release 0.4 may have such tags.
func TestMisspeltKeyFailsOnlyAChildThatIsAwaited(t *testing.T) {
	tags := map[string]string{history.QueueTag: "runs", "reprise.queueKey": "acme"}
	for name, b := range map[string]history.SubOrchestrationInstanceCreated{
		"awaited": {Tags: tags}, "detached": {Tags: tags, Detached: true}, "scheduled": {Tags: tags, Detached: true, TellEnd: "ended"},
	} {
		var fx Effects
		sendStart(Address{ID: "parent"}, &Record{}, 1, Child{Instance: "child"}, &b, history.Note{}, &fx)
		started, ok := fx.Sent[0].Event.Body.(*history.ExecutionStarted)
		if runs := ok && WhyNotQueued(Address{ID: "child"}, NewRecord(started, time.Time{})) == nil; runs != b.Detached {
			t.Errorf("%s: it runs: %v", name, runs)
		}
	}
}
