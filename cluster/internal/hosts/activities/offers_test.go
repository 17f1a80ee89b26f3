package activities

import (
	"slices"
	"testing"
	"time"

	"github.com/reprise-run/reprise/cluster/internal/hosts/slots"
	"github.com/reprise-run/reprise/internal/contract"
)

func TestOffersFollowWhatANodeTakes(t *testing.T) {
	const slotsFree = 100
	ws, now, task := make(offerWindows), time.Now(), contract.ActivityTask{Name: "limited"}
	user := userOf(&task)
	for i, round := range []struct{ offered, taken int }{{slotsFree, 2}, {3, 3}, {6, 6}, {12, 0}, {1, 1}, {2, 1}} {
		if got := ws.bound(user, slotsFree, now); got != round.offered {
			t.Fatalf("round %d: %d attempts may be offered, want %d", i, got, round.offered)
		}
		verdicts := slices.Repeat([]verdict{verdictLimited}, round.offered)
		for n := range verdicts {
			if ws.offered(user); n < round.taken {
				verdicts[n] = verdictTaken
			}
		}
		if got := ws.bound(user, slotsFree, now); i > 0 && got != 0 {
			t.Errorf("round %d: %d more may be offered before the answer", i, got)
		}
		ws.answered(slices.Repeat([]contract.ActivityTask{task}, round.offered), verdicts, now)
	}
	if got := ws.bound(slots.User{Activity: "other"}, slotsFree, now); got != slotsFree {
		t.Errorf("another activity gets %d slots", got)
	}
	if ws.answered(nil, nil, now.Add(fullPause)); len(ws) > 0 {
		t.Error("a window stays without answers")
	}
}
