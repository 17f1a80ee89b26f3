package workers

import (
	"testing"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/testing/wiretest"
)

func TestWireNames(t *testing.T) {
	wiretest.CheckNames(t, map[string]any{
		"roster":           roster{},
		"workers":          []history.Worker{},
		"run request":      runRequest{},
		"reply":            reply{},
		"forwarded answer": forwardedAnswer{},
		"item key":         itemKey{},
		"past":             past{},
		"survey key":       surveyKey{},
		"restart":          restartAnswer{},
		"holding":          holding{},
	}, nil)
}
