package meters

import (
	"context"
	"log/slog"
	"testing"

	"github.com/reprise-run/reprise/history"
)

// A leader never waits for who takes spans; what waits at the end is still told.
func TestSpansAreBounded(t *testing.T) {
	told := 0
	s := NewSpans(func(history.Span) { told++ })
	for range spanQueue + 3 {
		s.Take(history.Span{})
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if s.Run(ctx, slog.Default()); told != spanQueue || s.dropped.Load() != 3 {
		t.Errorf("%d told, %d dropped", told, s.dropped.Load())
	}
}
