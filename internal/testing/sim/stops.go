//go:build long

package sim

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/history"
)

// stopGrace is how long a node that stops waits for its activities. Some of them never end.
const stopGrace = 5 * time.Second

// stopWatch checks that a planned stop cuts no attempt off before the grace is over.
type stopWatch struct {
	first   atomic.Pointer[error] // the first violation
	workers sync.Map              // the time at which each Go worker began to stop, by name
}

// workerStops notes when the grace of a Go worker begins. Its attempts cannot tell: on a slow link, one may arrive later.
func (s *stopWatch) workerStops(name string) { s.workers.LoadOrStore(name, time.Now()) }

// watch is a [reprise.ActivityInterceptor].
func (s *stopWatch) watch(next reprise.ActivityHandler) reprise.ActivityHandler {
	return func(ctx context.Context, input history.Payload) (history.Payload, error) {
		var stopBegan atomic.Pointer[time.Time]
		go func() { // ends with the attempt
			select {
			case <-reprise.Stopping(ctx):
				began := time.Now()
				if noted, ok := s.workers.Load(reprise.Attempt(ctx).Node); ok {
					began = noted.(time.Time)
				}
				stopBegan.Store(&began)
			case <-ctx.Done():
			}
		}()
		output, err := next(ctx, input)
		// Only the end of the node cancels an attempt without a cause of its own.
		if began := stopBegan.Load(); began != nil && context.Cause(ctx) == context.Canceled && time.Since(*began) < stopGrace {
			a := reprise.Attempt(ctx)
			early := fmt.Errorf("the stop of %s cut off activity %q of %s after %v", a.Node, a.Name, a.Instance, time.Since(*began))
			s.first.CompareAndSwap(nil, &early)
		}
		return output, err
	}
}
