package bench

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
)

// nap is the input and output of sleeper.
type nap struct {
	Sleep  time.Duration `json:"sleep"`
	Timers int           `json:"timers"` // number of further timers, due a day later
	Late   time.Duration `json:"late"`   // by the partition's clock
	Pad    string        `json:"pad"`
}

func sleep(o *reprise.Orchestration, in nap) (nap, error) {
	for range in.Timers {
		o.Timer(24 * time.Hour)
	}
	due := o.Now().Add(in.Sleep)
	o.Sleep(in.Sleep) //reprisevet:ignore it goes on also after a cancellation
	in.Late = o.Now().Sub(due)
	return in, nil
}

// startAll starts the given number of orchestrations, and returns when the last start is
// acknowledged. At most concurrency starts are under way at the same time.
func startAll[T any](ctx context.Context, c *client.Client, d reprise.Orchestrator[T, T], in T, n, concurrency int, prefix string) ([]client.Handle[T], error) {
	all := make([]client.Handle[T], n)
	err := each(n, concurrency, func(i int) (err error) {
		id := history.InstanceID(fmt.Sprintf("%s-%d", prefix, i))
		if all[i], err = client.Run(ctx, c, d, in, client.WithID(id)); err != nil {
			return fmt.Errorf("start %s: %w", id, err)
		}
		return nil
	})
	return all, err
}

// each calls fn with all numbers below n, some at the same time. It ends at the first error.
func each(n, concurrency int, fn func(int) error) error {
	next := make(chan int)
	errs := make(chan error, concurrency)
	var wg sync.WaitGroup
	for range concurrency {
		wg.Go(func() {
			for i := range next {
				if err := fn(i); err != nil {
					errs <- err
					return
				}
			}
		})
	}
	var failed error
	for i := 0; i < n && failed == nil; i++ {
		select {
		case next <- i:
		case failed = <-errs:
		}
	}
	close(next)
	wg.Wait()
	if failed == nil && len(errs) > 0 {
		failed = <-errs
	}
	return failed
}
