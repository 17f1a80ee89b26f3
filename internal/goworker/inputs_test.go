package goworker

import (
	"errors"
	"strings"
	"testing"

	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/internal/layout"
)

// Its nodes could not read what the turn decides.
func TestNoTurnRunsForAClusterBelowTheOldestLevel(t *testing.T) {
	_, err := keepingInputs{}.Episode(t.Context(), contract.EpisodeRequest{FormatLevel: layout.OldestLevel - 1})
	if !errors.Is(err, contract.ErrNoLocal) || !strings.Contains(err.Error(), "reprise cluster upgrade") {
		t.Errorf("got %v, want an error that parks the run, and names the upgrade", err)
	}
}
