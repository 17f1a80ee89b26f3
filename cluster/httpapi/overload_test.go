//go:build long

package httpapi

import (
	"errors"
	"net/http"
	"testing"
	"time"

	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/partition/leader"
)

func TestOverloadSaysWhenToTryAgain(t *testing.T) {
	refusal := &leader.OverloadError{RetryAfter: 1500 * time.Millisecond}
	if a := failure(refusal); a.status != http.StatusTooManyRequests || a.reason != "overloaded" || a.headers["Retry-After"] != "2" {
		t.Errorf("got %v", a)
	}
	if a := failure(errors.Join(cluster.ErrUnavailable, leader.ErrOverloaded)); a.status != http.StatusServiceUnavailable {
		t.Errorf("after a try that may have taken effect: %v", a)
	}
}
