package client

import (
	"errors"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
)

// A start that a limit refuses is not repeated. Its caller learns when to try again.
func TestLimited(t *testing.T) {
	for text, want := range map[string]time.Duration{"200ms": 200 * time.Millisecond, "soon": time.Second} {
		got := classify(t.Context(), status.Error(codes.ResourceExhausted, "said"), metadata.Pairs("reprise-error", "limited", "reprise-retry-after", text))
		var limited *LimitedError
		if !errors.As(got.err, &limited) || limited.RetryAfter != want || got.again || !errors.Is(got.err, ErrLimited) || got.err.Error() != "said" {
			t.Errorf("%s: %+v", text, got)
		}
	}
}
