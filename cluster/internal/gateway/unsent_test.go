package gateway

import (
	"errors"
	"testing"

	"github.com/reprise-run/reprise/internal/peer"
	"github.com/reprise-run/reprise/internal/steps"
	"github.com/reprise-run/reprise/partition/leader"
)

func TestUnsentEpisodeIsRefusedAndNotLost(t *testing.T) {
	g := &Gateway{links: map[string]*link{"leaving": {}}}
	g.links["leaving"].leaving = true
	for _, worker := range []string{"leaving", "gone"} {
		_, err := g.callHere(t.Context(), passedCall{Worker: worker, Method: steps.MethodEpisode})
		if !errors.Is(err, leader.ErrOverloaded) || errors.Is(err, peer.ErrUnreachable) {
			t.Errorf("%s: %v", worker, err)
		}
	}
}
