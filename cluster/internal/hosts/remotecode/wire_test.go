package remotecode

import (
	"testing"

	"github.com/reprise-run/reprise/internal/steps"
	"github.com/reprise-run/reprise/internal/testing/wiretest"
)

func TestWireNames(t *testing.T) {
	wiretest.CheckNames(t, map[string]any{
		"operations request": steps.OperationsRequest{},
		"operations":         steps.OperationsAnswer{},
	}, nil)
}
