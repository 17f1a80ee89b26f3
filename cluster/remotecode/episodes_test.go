package remotecode

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/peer"
	"github.com/reprise-run/reprise/partition/leader"
)

// An episode whose history is too long for a message is not tried again and again. The instance
// waits, and says for what, until a node that binds the code leads it.
func TestEpisodeTooLongToSend(t *testing.T) {
	past := make([]history.Event, 5)
	for i := range past {
		past[i] = history.Event{ID: history.NoID, Body: &history.EventRaised{Name: "go", Input: make(history.Payload, history.MaxPayloadBytes)}}
	}
	_, err := new(Executor).remoteEpisode(t.Context(), "b", leader.EpisodeRequest{
		Name: "eternal", History: func(context.Context) ([]history.Event, error) { return past, nil },
	})
	if !errors.Is(err, leader.ErrUnbound) || !errors.Is(err, peer.ErrTooLong) || !strings.Contains(err.Error(), "node b binds") {
		t.Error(err)
	}
}

// The same holds for what the episode decides.
func TestDecisionsTooLongToSend(t *testing.T) {
	for carried, fits := range map[int]bool{2: true, 5: false} {
		episode := history.Episode{Decided: []history.Event{{Body: &history.ExecutionCompleted{Status: history.ContinuedAsNew}}}}
		for range carried {
			episode.Carried = append(episode.Carried, &history.EventRaised{Name: "go", Input: make(history.Payload, history.MaxPayloadBytes)})
		}
		b, err := encodeEpisode(episode)
		if err != nil || len(b) > peer.MaxMessageBytes {
			t.Fatalf("an answer of %d bytes, %v", len(b), err)
		}
		got, err := decodeEpisode(b, "b", "eternal")
		switch {
		case fits && (err != nil || len(got.Carried) != carried):
			t.Errorf("%d payloads: %v", carried, err)
		case !fits && (!errors.Is(err, leader.ErrUnbound) || !errors.Is(err, peer.ErrTooLong) || !strings.Contains(err.Error(), "node b binds")):
			t.Errorf("%d payloads: %v", carried, err)
		}
	}
}

// A node of release 0.3 ignores what a rewind has kept. Its episode counts only if bytes are enough to decide.
func TestDoubtAboutAnOlderNode(t *testing.T) {
	kept := []history.KeptDecision{
		{Intent: history.Intent{Kind: history.KindTaskScheduled, Name: "charge"}, Input: history.Payload("1")},
		{Intent: history.Intent{Kind: history.KindSubOrchestrationInstanceCreated, Target: "x:01", Name: "ship"}, Input: history.Payload("1")},
	}
	for body, want := range map[history.Body]bool{
		&history.TaskScheduled{Name: "charge", Input: history.Payload("1")}:                                   false,
		&history.TaskScheduled{Name: "charge", Input: history.Payload("2")}:                                   true,
		&history.TaskScheduled{Name: "mail", Input: history.Payload("2")}:                                     false,
		&history.SubOrchestrationInstanceCreated{Instance: "y:01", Name: "ship", Input: history.Payload("2")}: true,
		&history.TimerCreated{}: false,
	} {
		if e := (history.Event{Body: body}); inDoubt([]history.Event{e}, kept) != want {
			t.Errorf("%s: want doubt: %t", history.Describe(e), want)
		}
	}
}
