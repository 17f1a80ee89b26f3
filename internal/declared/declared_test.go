package declared

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/history"
)

// Starts need their queues right after a thaw. So attempts stay frequent, but they must not flood the log.
func TestLongRefusalGetsManyAttemptsAndFewWarnings(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := reprise.NewRegistry()
		reprise.DeclareQueue(r, reprise.NewQueue("reports", reprise.InAll(1)))
		thaw := time.Now().Add(time.Hour) // simulated
		refusals, done := 0, false
		hub := Hub{
			DeclareQueue: func(context.Context, history.QueueDeclaration) (bool, error) {
				if time.Now().After(thaw) {
					return false, nil
				}
				refusals++
				return false, errors.New("frozen")
			},
			QueuesDeclared: func() { done = true },
			Final:          func(error) bool { return false },
			Reachable:      func() bool { return true },
		}
		var log strings.Builder
		New(hub, r, slog.New(slog.NewTextHandler(&log, nil))).Follow(t.Context())
		if warnings := strings.Count(log.String(), "level=WARN"); !done || refusals < 600 || warnings == 0 || warnings > 70 {
			t.Errorf("declared: %v, after %d refusals and %d warnings", done, refusals, warnings)
		}
	})
}
