//go:build long

package sim

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/history"
)

func TestGraceCountsFromTheStopOfTheWorker(t *testing.T) {
	for cutAfter, early := range map[time.Duration]bool{stopGrace: false, stopGrace - time.Second: true} {
		synctest.Test(t, func(t *testing.T) {
			var s stopWatch
			stopping := make(chan struct{})
			ctx, cut := context.WithCancel(reprise.ContextWithStopping(t.Context(), stopping))
			s.workerStops("w1")
			close(stopping)
			time.AfterFunc(cutAfter, cut)
			time.Sleep(stopGrace / 2) // simulated; the attempt is on its way
			_, err := s.watch(func(ctx context.Context, _ history.Payload) (history.Payload, error) {
				<-ctx.Done()
				return nil, nil
			})(reprise.ContextWithAttempt(ctx, reprise.AttemptInfo{Node: "w1"}), nil)
			if found := s.first.Load() != nil; found != early || err != nil {
				t.Errorf("cut off after %v: found a violation: %v, %v", cutAfter, found, err)
			}
		})
	}
}
