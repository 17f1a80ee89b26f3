package gateway

import (
	"errors"
	"testing"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/internal/peer"
	"github.com/reprise-run/reprise/internal/steps"
)

func TestUnsentEpisodeIsRefusedAndNotLost(t *testing.T) {
	g := &Gateway{links: map[string]*link{"leaving": {}}}
	g.links["leaving"].leaving = true
	for _, call := range []passedCall{
		{Worker: "leaving", Method: steps.MethodEpisode},
		{Worker: "gone", Method: steps.MethodEpisode},
		{Worker: "gone", Method: steps.MethodPiece}, // of a long history; it may overtake its episode
	} {
		_, err := g.callHere(t.Context(), call)
		if !errors.Is(err, api.ErrOverloaded) || errors.Is(err, peer.ErrUnreachable) {
			t.Errorf("%s, %s: %v", call.Worker, call.Method, err)
		}
	}
}
