//go:build long

package journeys

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/internal/testing/dose"
)

var (
	tour   = reprise.NewOrchestrator[int, none]("tour.book")
	seat   = reprise.NewActivity[int, none]("seat.book", reprise.Retry(5, 50*time.Millisecond))
	unseat = reprise.NewActivity[int, none]("seat.release")
)

// bindTour binds a run that books seats, leaves a child behind, and undoes its first two steps. Seat 7 needs three attempts.
func bindTour(r *reprise.Registry) {
	reprise.Bind(r, seat, func(ctx context.Context, n int) (none, error) {
		if n == 7 && reprise.Attempt(ctx).Number < 3 {
			return none{}, errors.New("HTTP 503")
		}
		return none{}, nil
	})
	reprise.Bind(r, unseat, func(context.Context, int) (none, error) { return none{}, nil })
	reprise.Bind(r, tour, func(o *reprise.Orchestration, seats int) (_ none, err error) {
		var saga reprise.Saga
		defer saga.Compensate(o, &err)
		if _, err := listen.StartDetached(o, 1, reprise.ChildID("watcher")); err != nil {
			return none{}, err
		}
		for n := 0; n < seats && err == nil; n++ {
			if n < 2 {
				_, err = reprise.Step(o, &saga, seat, unseat, n).Await(o)
			} else {
				_, err = seat.Call(o, n)
			}
		}
		return none{}, errors.Join(err, errors.New("the bus is full"))
	})
}

func TestLongRun(t *testing.T) {
	dose.ProofOnly(t, "starts three nodes and a browser")
	s := openShop(t)
	begin(s, tour, "tour-1", 20, "Failed")
	b := browse(t, s.url("instance?id=tour-1"))
	b.sees("#slowest", seat.Name())
	b.sees("#retried", seat.Name(), "3")
	b.sees("#timeline", "undo seat.release", "unawaited", "Rerun from here")
	b.admire("long-run")
	b.click("#retried a")
	b.sees("#step", "Attempt 2 failed", "HTTP 503")
	b.admire("long-run-step")
	b.click("#rewind-from")
	b.sees("h1", "Rewind")
}
