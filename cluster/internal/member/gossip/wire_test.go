package gossip

import (
	"testing"

	"github.com/reprise-run/reprise/internal/testing/wiretest"
)

func TestWireNames(t *testing.T) {
	wiretest.CheckNames(t, map[string]any{"gossip": meta{}}, nil)
}
