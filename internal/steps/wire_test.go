package steps

import (
	"testing"

	"github.com/reprise-run/reprise/internal/testing/wiretest"
)

func TestWireNames(t *testing.T) {
	wiretest.CheckNames(t, map[string]any{"request": Request{}, "piece": piece{}, "answer": Answer{}, "forget": forgetRequest{}}, nil)
}
