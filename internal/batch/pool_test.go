package batch

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
)

// The bubble also fails if a goroutine of the pool is left at the end.
func TestPoolKeepsSomeGoroutinesUntilItsEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		p := NewPool(ctx)
		var began atomic.Int32
		run := func(functions, wantIdle int) {
			t.Helper()
			release := make(chan struct{})
			began.Store(0)
			for range functions {
				p.Go(func() { began.Add(1); <-release })
			}
			synctest.Wait()
			if n := began.Load(); int(n) != functions {
				t.Errorf("%d functions began, want %d", n, functions)
			}
			close(release)
			synctest.Wait()
			if len(p.idle) != wantIdle {
				t.Errorf("%d goroutines are idle after %d functions, want %d", len(p.idle), functions, wantIdle)
			}
		}
		run(3, 3)
		run(2, 3)
		run(2*maxIdle, maxIdle)
		cancel()
		run(3, 0)
	})
}
