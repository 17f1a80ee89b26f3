package remotecode

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/internal/peer"
	"github.com/reprise-run/reprise/internal/steps"
	"github.com/reprise-run/reprise/partition/leader"
)

// carrier continues as new with so many events of the largest size.
type carrier struct {
	leader.Executor
	events int
}

func (c carrier) Episode(context.Context, contract.EpisodeRequest) (history.Episode, error) {
	episode := history.Episode{Decided: []history.Event{{Body: &history.ExecutionCompleted{Status: history.ContinuedAsNew}}}}
	for range c.events {
		episode.Carried = append(episode.Carried, &history.EventRaised{Name: "go", Input: make(history.Payload, history.MaxPayloadBytes)})
	}
	return episode, nil
}

// An episode that is too long for a message is not tried again and again. The instance waits, and says for what,
// until a node that binds the code leads it.
func TestDecisionsTooLongToSend(t *testing.T) {
	for carried, fits := range map[int]bool{1: true, 2: false} {
		inWorld(t, func(t *testing.T, w *world) {
			worker := w.join("b", "v1", bindJoins(), 0)
			worker.serve = steps.Seal(steps.NewHost(carrier{worker.Orchestrators, carried}, nil).Serve)
			got, err := w.Episode(t.Context(), contract.EpisodeRequest{
				Name: "joins", Arrived: []history.Event{{ID: history.NoID, Body: history.OrchestratorStarted{}}},
				History: func(context.Context) ([]history.Event, error) { return nil, nil },
			})
			switch {
			case fits && (err != nil || len(got.Carried) != carried):
				t.Errorf("%d payloads: %v", carried, err)
			case !fits && (!errors.Is(err, contract.ErrUnbound) || !errors.Is(err, peer.ErrTooLong) || !strings.Contains(err.Error(), `worker "b" binds`)):
				t.Errorf("%d payloads: %v", carried, err)
			}
		})
	}
}
