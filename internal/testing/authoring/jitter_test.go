package authoring_test

import (
	"math"
	"strings"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/history"
)

// scheduledWith calls an activity. It returns the decision, or why there is none.
func scheduledWith(t *testing.T, a reprise.Activity[int, int], opts ...reprise.ActivityOption) (*history.TaskScheduled, *history.Failure) {
	t.Helper()
	r := both(t, with(func(o *reprise.Orchestration, n int) (any, error) { return a.Call(o, n, opts...) }), "test", "1")
	for _, e := range r.recorded {
		if task, ok := e.Body.(*history.TaskScheduled); ok {
			return task, nil
		}
	}
	return nil, r.end.Failure
}

func TestJitterMustBeAFactor(t *testing.T) {
	for _, factor := range []float64{-1, math.NaN(), math.Inf(1)} {
		for _, retries := range []reprise.Retries{reprise.Retry(2, time.Second, reprise.Jitter(factor)), reprise.RetryWith(nil).WithJitter(factor)} {
			if _, f := scheduledWith(t, double, retries); f == nil || !strings.Contains(f.Message, "invalid jitter") {
				t.Errorf("a jitter of %v is accepted", factor)
			}
		}
	}
}

func TestWithJitterChangesACopy(t *testing.T) {
	shared := reprise.Retry(2, time.Second)
	exact, _ := scheduledWith(t, double, shared.WithJitter(0))
	original, _ := scheduledWith(t, double, shared)
	if exact.Retry.Jitter != history.NoJitter || original.Retry.Jitter != history.DefaultJitter {
		t.Errorf("the copy has %v, and the original %v", exact.Retry.Jitter, original.Retry.Jitter)
	}
}
