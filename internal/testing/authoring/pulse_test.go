package authoring_test

import (
	"testing"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/history"
)

// The test of an activity sets only the fields of a Pulse that it looks at.
func TestPulseNeedsNoCodecAndNoBeat(t *testing.T) {
	ctx := reprise.ContextWithPulse(t.Context(), reprise.Pulse{Saved: history.Payload("7")})
	if done, err := reprise.Progress[int](ctx); done != 7 || err != nil {
		t.Errorf("Progress = %d, %v; want 7", done, err)
	}
	if err := reprise.Heartbeat(ctx, 8); err != nil {
		t.Errorf("Heartbeat: %v", err)
	}
}
