//go:build long

package httpapi

import (
	"errors"
	"net/http"
	"testing"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster"
)

func TestOverloadSaysWhenToTryAgain(t *testing.T) {
	refusal := &api.OverloadError{RetryAfter: 1500 * time.Millisecond}
	if a := failure(refusal); a.status != http.StatusTooManyRequests || a.reason != "overloaded" || a.headers["Retry-After"] != "2" {
		t.Errorf("got %v", a)
	}
	if a := failure(errors.Join(cluster.ErrUnavailable, api.ErrOverloaded)); a.status != http.StatusServiceUnavailable {
		t.Errorf("after a try that may have taken effect: %v", a)
	}
}
