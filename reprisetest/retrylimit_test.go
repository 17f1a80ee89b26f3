//go:build long

package reprisetest_test

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/reprisetest"
)

func TestScheduleToCloseEndsTheRetriesOfAHandler(t *testing.T) {
	var (
		order  = reprise.NewOrchestrator[reprise.None, reprise.None]("order")
		pay    = reprise.NewActivity[reprise.None, reprise.None]("pay", reprise.ScheduleToClose(time.Minute))
		always = reprise.RetryWith(func(reprise.RetryContext) (time.Duration, bool) { return 40 * time.Second, true })
	)
	errBusy := reprise.NewError("retrylimit.busy", "the bank is busy")
	for name, c := range map[string]struct {
		hangs, suspended bool
		want             error
		calls            int32
	}{
		"a wait is too long":     {want: errBusy, calls: 2},
		"an attempt is too long": {hangs: true, want: reprise.ErrTimeout, calls: 2},
		"a wait ends late":       {suspended: true, want: reprise.ErrTimeout, calls: 1},
	} {
		t.Run(name, func(t *testing.T) {
			bothWays(t, func(t *testing.T, start starter) {
				var calls atomic.Int32
				var mended atomic.Bool
				r := reprise.NewRegistry()
				reprise.Bind(r, pay, func(ctx context.Context, in reprise.None) (reprise.None, error) {
					if mended.Load() && calls.Add(1) > c.calls+1 { // it needs a retry then, too
						return in, nil
					} else if mended.Load() {
						return in, errBusy
					}
					if calls.Add(1) == 2 && c.hangs {
						<-ctx.Done()
					}
					return in, errBusy
				})
				reprise.Bind(r, order, func(o *reprise.Orchestration, in reprise.None) (reprise.None, error) { return pay.Call(o, in, always) })
				node, ctx, began := start(t, r).Client(), t.Context(), time.Now() // simulated time
				h, err := client.Run(ctx, node, order, reprise.None{})
				if err != nil {
					t.Fatal(err)
				}
				if c.suspended {
					time.Sleep(time.Second) // of simulated time, until it waits
					suspended := h.Suspend(ctx, "")
					time.Sleep(time.Minute) // past the limit
					if err := errors.Join(suspended, h.Resume(ctx, "")); err != nil {
						t.Fatal(err)
					}
				}
				_, err = h.Result(ctx)
				if took := time.Since(began); !errors.Is(err, c.want) || calls.Load() != c.calls || took > 70*time.Second {
					t.Fatalf("got %v after %v and %d calls, want %v after %d", err, took, calls.Load(), c.want, c.calls)
				}
				time.Sleep(time.Hour) // a rewind gives the whole time again
				mended.Store(true)
				if err := h.Rewind(ctx, ""); err != nil {
					t.Fatal(err)
				}
				if in, err := node.Wait(ctx, h.ID()); err != nil || in.Failure != nil {
					t.Errorf("after a rewind: %v, %v", in.Failure, err)
				}
			})
		})
	}
}

// The second attempt has a second left, and needs five.
func TestRewindGivesALaterAttemptTheWholeTime(t *testing.T) {
	var (
		order = reprise.NewOrchestrator[reprise.None, reprise.None]("order")
		pay   = reprise.NewActivity[reprise.None, reprise.None]("pay", reprise.ScheduleToClose(time.Minute))
		twice = reprise.RetryWith(func(c reprise.RetryContext) (time.Duration, bool) { return 59 * time.Second, c.Attempt < 2 })
	)
	bothWays(t, func(t *testing.T, start starter) {
		var calls atomic.Int32
		r := reprise.NewRegistry()
		reprise.Bind(r, pay, func(_ context.Context, in reprise.None) (reprise.None, error) {
			if calls.Add(1) == 1 {
				return in, reprise.NewError("refused", "the bank is busy")
			}
			time.Sleep(5 * time.Second) // of simulated time, so that it outlasts the second that is left
			return in, nil
		})
		reprise.Bind(r, order, func(o *reprise.Orchestration, in reprise.None) (reprise.None, error) { return pay.Call(o, in, twice) })
		node, ctx := start(t, r).Client(), t.Context()
		h, err := client.Run(ctx, node, order, reprise.None{})
		if err != nil {
			t.Fatal(err)
		}
		if _, err := h.Result(ctx); !errors.Is(err, reprise.ErrTimeout) {
			t.Fatalf("got %v, want a timeout", err)
		}
		time.Sleep(time.Minute) // until the attempt has returned
		if err := h.Rewind(ctx, ""); err != nil {
			t.Fatal(err)
		}
		if in, err := node.Wait(ctx, h.ID()); err != nil || in.Failure != nil {
			t.Errorf("after a rewind: %v, %v", in.Failure, err)
		}
	})
}

// The card times out, and the parcel is lost. The wait for the card's next attempt ends too late, so the code sends
// an invoice. A rewind would give the card its time back.
func TestWaitThatEndsLateKeepsDoubtsAndGuardsRewinds(t *testing.T) {
	var (
		order   = reprise.NewOrchestrator[reprise.None, reprise.None]("order")
		card    = reprise.NewActivity[reprise.None, reprise.None]("card", reprise.ScheduleToClose(time.Minute), reprise.Timeout(time.Second))
		invoice = reprise.NewActivity[reprise.None, reprise.None]("invoice")
		ship    = reprise.NewActivity[reprise.None, reprise.None]("ship")
		always  = reprise.RetryWith(func(reprise.RetryContext) (time.Duration, bool) { return 40 * time.Second, true })
	)
	bothWays(t, func(t *testing.T, start starter) {
		var unknown atomic.Bool
		var cards atomic.Int32
		r := reprise.NewRegistry()
		reprise.Bind(r, card, func(ctx context.Context, in reprise.None) (reprise.None, error) {
			cards.Add(1)
			<-ctx.Done()
			return in, ctx.Err()
		})
		reprise.Bind(r, invoice, func(_ context.Context, in reprise.None) (reprise.None, error) { return in, nil })
		reprise.Bind(r, ship, func(_ context.Context, in reprise.None) (reprise.None, error) {
			time.Sleep(5 * time.Second) // of simulated time, so that it fails during the wait
			return in, reprise.NewError("refused", "the parcel is lost")
		})
		reprise.Bind(r, order, func(o *reprise.Orchestration, in reprise.None) (reprise.None, error) {
			parcel := ship.Start(o, in)
			_, paid := card.Call(o, in, always)
			if unknown.Store(errors.Is(paid, reprise.ErrOutcomeUnknown)); paid != nil {
				_, paid = invoice.Call(o, in)
			}
			_, shipped := parcel.Await(o)
			return in, errors.Join(paid, shipped)
		})
		node, ctx := start(t, r, reprisetest.MayPark()).Client(), t.Context()
		h, err := client.Run(ctx, node, order, reprise.None{}, client.WithID("order"))
		if err != nil {
			t.Fatal(err)
		}
		time.Sleep(10 * time.Second) // of simulated time, until the parcel is lost
		suspended := h.Suspend(ctx, "")
		time.Sleep(time.Minute) // past the limit
		if err := errors.Join(suspended, h.Resume(ctx, "")); err != nil {
			t.Fatal(err)
		}
		if _, err := h.Result(ctx); err == nil || !unknown.Load() {
			t.Fatalf("the order has ended with %v; the card's outcome was unknown: %v", err, unknown.Load())
		}
		if state := rewindsTo(t, node, decide(history.RunAgain, ship.Name())); state != "asks" || cards.Load() != 1 {
			t.Errorf("the order is %s after %d calls of the card", state, cards.Load())
		}
	})
}
