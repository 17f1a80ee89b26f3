package goworker

import (
	"context"

	"github.com/reprise-run/reprise/internal/workerconn"
	"github.com/reprise-run/reprise/internal/workerwire"
)

// A worker whose code is in another process can find that this code is blocked, while its own connection is healthy.

// Of returns the worker inside a *worker.Worker. Package worker sets it.
var Of func(worker any) *Worker

// MarkHosted tells the cluster that the code is in another process. Call it before [Worker.Run].
func (w *Worker) MarkHosted() { w.offer.About.Hosted = true }

// Pause makes the worker take no new work until [Worker.Resume]. It keeps what it has, and its end still counts as a death.
func (w *Worker) Pause() {
	w.changeOffer(func(o *workerwire.Offer) { o.About.Stopping, o.About.Blocked = true, !w.stopping })
}

// Disconnect ends the connections until [Worker.Resume], so that the cluster gives the work to others.
func (w *Worker) Disconnect() {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.away == nil {
		w.away = make(chan struct{})
	}
	if w.hangUp != nil {
		w.hangUp()
	}
}

// Resume ends [Worker.Pause] and [Worker.Disconnect], but not a stop.
func (w *Worker) Resume() {
	w.changeOffer(func(o *workerwire.Offer) {
		o.About.Stopping, o.About.Blocked, w.done = w.stopping, false, w.done && w.stopping
		if w.away != nil {
			close(w.away)
			w.away = nil
		}
	})
}

// stayConnected returns nil when life is done, and otherwise why no node will take the worker.
func (w *Worker) stayConnected(life context.Context) error {
	for life.Err() == nil {
		ctx, hangUp := context.WithCancel(life)
		w.mu.Lock()
		away := w.away
		w.hangUp = hangUp
		w.mu.Unlock()
		if away != nil {
			select {
			case <-away:
			case <-life.Done():
			}
		} else if err := w.cfg.Connect(ctx, func(s workerconn.Stream) error { return w.serve(ctx, s) }); ctx.Err() == nil {
			hangUp()
			return err
		}
		hangUp()
	}
	return nil
}
