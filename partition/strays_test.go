package partition

import (
	"testing"
	"time"

	"github.com/reprise-run/reprise/history"
)

// Otherwise a run that polls in WithoutPlace would take another place in each round.
func TestRepeatedAttemptKeepsOnlyOnePlace(t *testing.T) {
	turn, r := Turn{Ended: time.Unix(1, 0)}, &Record{OpenWork: OpenWork{repeated: true}}
	r.strays = r.strays.With(turn.Ended, history.Stray{Instance: "a"})
	for round, want := range []bool{true, false} {
		var fx Effects
		r.Place = &Place{Entry: history.QueueEntry{Queue: "runs"}, State: PlaceHeld}
		if err := releasePlace(nil, Address{ID: "a"}, r, turn, nil, &fx); err != nil {
			t.Fatal(err)
		}
		if got := fx.Sent[0].Event.Body.(*history.QueueMessage).Strays; (got != nil) != want {
			t.Errorf("release %d has the strays %v", round, got)
		}
	}
}
