//go:build long

package sim

import (
	"context"
	"errors"
	"time"

	reprise "github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/history"
)

// parcel is the input of an orchestration that cancels its only activity and returns how that has ended.
type parcel struct {
	CancelAfter, Takes time.Duration
	// Heeds is set if the activity declines when its context ends. Otherwise it ships all the same.
	Heeds bool
}

var (
	recallParcel  = reprise.NewOrchestrator[parcel, string]("sim.recall")
	shipParcel    = reprise.NewActivity[parcel, string]("sim.ship", reprise.Retry(100, 200*time.Millisecond))
	errNotShipped = reprise.NewError("sim.not_shipped", "not shipped")
)

func runRecall(o *reprise.Orchestration, p parcel) (string, error) {
	f := shipParcel.Start(o, p)
	if p.CancelAfter > 0 {
		if err := o.Sleep(p.CancelAfter); err != nil {
			return "", err
		}
	}
	f.Cancel(o)
	switch out, err := f.Await(o); {
	case errors.Is(err, reprise.ErrOutcomeUnknown):
		return "unknown", nil
	case errors.Is(err, reprise.ErrNotBegun), errors.Is(err, errNotShipped):
		return "not shipped", nil
	default:
		return out, err
	}
}

func bindParcels(r *reprise.Registry, note func(context.Context)) {
	reprise.Bind(r, recallParcel, runRecall)
	reprise.Bind(r, shipParcel, func(ctx context.Context, p parcel) (string, error) {
		began := time.Now()
		if !pause(ctx, p.Takes) && (p.Heeds || !errors.Is(context.Cause(ctx), reprise.ErrCanceled)) {
			return "", errNotShipped
		}
		time.Sleep(p.Takes - time.Since(began))
		note(ctx)
		return "shipped", nil
	})
}

func (c *client) recall() {
	p := parcel{time.Duration(c.rng.IntN(4)) * 500 * time.Millisecond, time.Duration(c.rng.IntN(4000)) * time.Millisecond, c.rng.IntN(2) == 0}
	if ref, ok := c.startBanking("parcel-", recallParcel.Name(), p); ok {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.parcels = append(c.parcels, ref)
	}
}

// checkParcels checks that each canceled call has returned what the ledger says. Its outcome may be unknown only if the
// leader has said so.
func (l *workload) checkParcels(book *ledger) {
	c := l.client(0, 4)
	for _, ref := range l.parcels {
		if l.enough() {
			return
		}
		got, err := c.awaitEnd(ref)
		if err != nil || got.Status != history.Completed {
			l.complain("G1: %s is %v; %v, failure %+v, waits for %q", ref.ID, got.Status, err, got.Failure, got.Waiting)
			continue
		}
		events, err := c.history(ref, got.Execution)
		if err != nil {
			l.complain("G1: history of %s: %v", ref.ID, err)
			continue
		}
		want := `"not shipped"`
		for _, e := range events {
			if f := history.FailureIn(e.Body); f != nil && f.MayHaveActed {
				want = `"unknown"`
			} else if book.did(keyOf(ref, got.Execution, events, e.ID)) {
				want = `"shipped"`
			}
		}
		if string(got.Output) != want {
			l.complain("G4: the canceled call of %s has returned %s, want %s", ref.ID, got.Output, want)
		}
	}
}
