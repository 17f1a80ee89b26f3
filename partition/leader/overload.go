package leader

import (
	"time"

	"github.com/reprise-run/reprise/api"
)

// Bounds of the time after which a refused request is worth another try.
const (
	minRetryAfter = 100 * time.Millisecond
	maxRetryAfter = 2 * time.Second
)

// overloaded returns the refusal of a request. backlog is about how long the work that waits will
// take; 0 if that is unknown.
func overloaded(reason string, backlog time.Duration) *api.OverloadError {
	return &api.OverloadError{Reason: reason, RetryAfter: min(max(backlog, minRetryAfter), maxRetryAfter).Round(10 * time.Millisecond)}
}
