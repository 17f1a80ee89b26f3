package goworker

import (
	"context"
	"slices"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/workerconn"
	"github.com/reprise-run/reprise/internal/workerwire"
)

// side is a side connection; see [workerwire.NoteSide]. The worker's mu guards it.
type side struct {
	id   string // from its welcome
	done bool   // the worker is stopping, and this node expects nothing more
}

// Sides returns what the worker's client needs to open side connections.
func (w *Worker) Sides() workerconn.Sides {
	return workerconn.Sides{Wanted: w.wantsSides, Changed: w.newMain, Serve: w.serveSide}
}

func (w *Worker) wantsSides() (mainAddress string, wanted bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	by := &w.welcomes.by
	return by.Address, w.conn != nil && w.conn == w.welcomes.last && by.Sides && !w.offer.About.Stopping
}

// serveSide works for one more node, until the stream ends.
func (w *Worker) serveSide(ctx context.Context, stream workerconn.Stream) error {
	conn := workerconn.New(ctx, stream)
	defer w.endSide(conn)
	if err := w.beginSide(conn); err != nil {
		return err
	}
	node := ""
	h := w.handlers(conn, false, func(by workerwire.Welcome) error {
		w.changeOffer(func(o *workerwire.Offer) {
			w.sides[conn].id, node = by.ID, by.Node
			o.About.Sides = append(o.About.Sides, history.SideConnection{ID: by.ID, Node: by.Node})
		})
		w.cfg.Log.Info("worker opened a side connection", "node", by.Node)
		return nil
	})
	h.Notes[workerwire.NoteDone] = func([]byte) error {
		w.mu.Lock()
		defer w.mu.Unlock()
		w.sides[conn].done = true
		return nil
	}
	err := conn.Run(h)
	w.mu.Lock()
	defer w.mu.Unlock()
	if node != "" && ctx.Err() == nil {
		w.cfg.Log.Info("a side connection of the worker ended", "node", node, "reason", err)
	}
	return err
}

func (w *Worker) beginSide(conn *workerconn.Conn) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.sides[conn] = new(side)
	if err := conn.Note(workerwire.NoteSide, nil); err != nil {
		return err
	}
	return workerwire.Send(conn, workerwire.NoteOffer, w.offer)
}

// endSide gives the attempts and the slots of a side connection to the main one, or else to the next.
func (w *Worker) endSide(conn *workerconn.Conn) {
	w.claiming.Lock()
	defer w.claiming.Unlock()
	w.attempts.detach(conn)
	w.mu.Lock()
	main, id := w.conn, w.sides[conn].id
	delete(w.sides, conn)
	w.mu.Unlock()
	if id == "" {
		return
	}
	if main != nil {
		if err := w.attempts.claim(main, workerwire.NoteClaimMore); err != nil {
			main.Close(err)
		}
		defer w.attempts.attach(main)
	}
	w.changeOffer(func(o *workerwire.Offer) {
		o.About.Sides = slices.DeleteFunc(o.About.Sides, func(s history.SideConnection) bool { return s.ID == id })
	})
}

// takeLent offers slots on a side connection, unless that has ended.
func (w *Worker) takeLent(lent workerwire.Lent) error {
	w.changeOffer(func(o *workerwire.Offer) {
		for i, s := range o.About.Sides {
			if s.ID == lent.Side {
				o.About.Sides[i].Slots = lent.Slots
			}
		}
	})
	return nil
}

// sidesAreDone reports whether no node of a side connection expects more of a worker that stops. Call with mu held.
func (w *Worker) sidesAreDone() bool {
	for _, s := range w.sides {
		if !s.done && s.id != "" { // one that was never listed has got no work
			return false
		}
	}
	return true
}
