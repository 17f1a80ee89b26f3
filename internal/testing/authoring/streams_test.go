package authoring_test

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/history"
)

func TestStreamWriteWithoutANode(t *testing.T) {
	var got []string
	ctx := reprise.ContextWithPulse(t.Context(), reprise.Pulse{Write: func(_ context.Context, stream string, item history.Payload, _ bool) error {
		got = append(got, stream+" "+string(item))
		return nil
	}})
	canceled, cancel := context.WithCancel(ctx)
	cancel()
	tokens := reprise.NewStream[string]("tokens")
	if err := tokens.Write(ctx, "a"); err != nil {
		t.Fatal(err)
	}
	if err := tokens.Write(t.Context(), "b"); err == nil || !strings.Contains(err.Error(), "not that of an activity") {
		t.Errorf("outside an activity: %v", err)
	}
	if err := tokens.Write(canceled, "c"); !errors.Is(err, context.Canceled) {
		t.Errorf("after a cancellation: %v", err)
	}
	if err := tokens.Write(ctx, strings.Repeat("d", history.MaxStreamItemBytes)); !errors.Is(err, reprise.ErrTooLarge) || !reprise.IsNonRetryable(err) {
		t.Errorf("a large item: %v", err)
	}
	if err := reprise.NewStream[string]("").Write(ctx, "e"); !reprise.IsNonRetryable(err) {
		t.Errorf("without a name: %v", err)
	}
	if len(got) != 1 || got[0] != `tokens "a"` {
		t.Errorf("got %q", got)
	}
}
