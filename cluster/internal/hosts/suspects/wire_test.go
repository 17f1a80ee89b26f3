package suspects

import (
	"testing"

	"github.com/reprise-run/reprise/internal/testing/wiretest"
)

func TestWireNames(t *testing.T) {
	wiretest.CheckNames(t, map[string]any{"news": news{}, "place request": placeRequest{}},
		map[string]any{"stored name": activityRecord{}, "stored turns": storedTurns{}, "note": note{}})
}
