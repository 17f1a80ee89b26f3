//go:build long

package outbox

import (
	"database/sql"
	"errors"
	"sync"
	"testing"
	"time"

	reprise "github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
)

func (r rig) startIn(id history.InstanceID, queue client.StartOption) {
	r.Helper()
	_, err := Run(r.Context(), r.box, r.alone(), waiter, "", client.WithID(id), queue)
	r.must(err)
}

// end lets a waiter return, and waits for that.
func (r rig) end(id history.InstanceID) {
	r.Helper()
	r.must(client.Raise(r.Context(), r.c, id, word, "end"))
	_, err := client.Attach(r.c, waiter, id).Result(r.Context())
	r.must(err)
}

func TestStartWaitsInItsQueue(t *testing.T) {
	onDatabases(t, func(r rig) {
		ctx, queue := r.Context(), client.InQueue(reprise.NewQueue("runs", reprise.PerKey(1)), "acme")
		r.relay()
		r.startIn("first", queue)
		r.drained()
		_, err := r.c.WaitStart(ctx, "first")
		r.must(err)
		r.commit(func(tx *sql.Tx) error {
			_, err := Run(ctx, r.box, tx, waiter, "", client.WithID("second"), queue)
			return errors.Join(err, Raise(ctx, r.box, tx, "second", word, "early"))
		})
		r.drained()
		r.refused()
		if in, err := r.c.Status(ctx, "second"); err != nil || in.Status != history.Pending {
			r.Fatalf("without a place: %v, %v", in.Status, err)
		}
		r.end("first")
		if out, err := client.Attach(r.c, waiter, "second").Result(ctx); err != nil || out != "early" {
			r.Errorf("with a place: %q, %v", out, err)
		}
	})
}

func TestJobInAQueue(t *testing.T) {
	onDatabases(t, func(r rig) {
		r.relay()
		r.commit(func(tx *sql.Tx) error {
			_, err := Run(r.Context(), r.box, tx, shout.Job(), "hi", client.WithID("job"), client.InQueue(reprise.NewQueue("jobs", reprise.InAll(5)), ""))
			return err
		})
		r.drained()
		if out, err := client.Attach(r.c, shout.Job(), "job").Result(r.Context()); err != nil || out != "hi!" {
			r.Errorf("got %q, %v", out, err)
		}
	})
}

func TestLaterTransactionWins(t *testing.T) {
	onTables(t, func(r rig) {
		newest := reprise.NewQueue("newest", reprise.PerKey(1), reprise.CancelOldest())
		keys := []history.InstanceID{"a", "b", "c", "d", "e", "f", "g", "h"}
		for _, key := range keys {
			r.startIn(key+"-old", client.InQueue(newest, string(key)))
			r.startIn(key+"-new", client.InQueue(newest, string(key)))
		}
		r.relay()
		r.relay()
		r.drained()
		for _, key := range keys {
			r.end(key + "-new")
			if in, err := r.c.Status(r.Context(), key+"-old"); err != nil || in.Status != history.Canceled {
				r.Errorf("the older run of %s is %v, %v", key, in.Status, err)
			}
		}
	})
}

func TestQueueRefusesRows(t *testing.T) {
	onDatabases(t, func(r rig) {
		ctx, runs := r.Context(), reprise.NewQueue("runs", reprise.PerKey(1), reprise.RefuseWhenFull())
		r.startIn("first", client.InQueue(runs, "acme"))
		r.tryDue()
		r.startIn("second", client.InQueue(runs, "acme"))
		r.must(Raise(ctx, r.box, r.alone(), "second", word, "early"))
		r.startIn("unknown", client.InQueueNamed("later", "acme"))
		_, err := r.box.exec(ctx, `UPDATE {rows} SET due = 0, attempts = $1 WHERE instance = 'unknown'`, noQueueAttempts)
		r.must(err)
		r.startIn("other", client.InQueue(runs, "other"))
		r.relay()
		r.drained()
		rows := r.refused("the queue is full", "no such instance", "the queue is not declared")
		if _, err := r.c.Status(ctx, "second"); !errors.Is(err, client.ErrNotFound) {
			r.Errorf("the refused start: %v", err)
		}

		r.must(r.box.Retry(ctx, rows[0].ID))
		r.drained()
		r.refused("the queue is full", "no such instance", "the queue is not declared")

		two := 2
		_, err = r.c.Queues().Change(ctx, history.QueueChange{Queue: "runs", PerKey: &two})
		r.must(errors.Join(err, r.c.Queues().Declare(ctx, "later", runs.Limits())))
		for _, row := range rows {
			r.must(r.box.Retry(ctx, row.ID))
		}
		r.drained()
		r.refused()
		if out, err := client.Attach(r.c, waiter, "second").Result(ctx); err != nil || out != "early" {
			r.Errorf("after the retry: %q, %v", out, err)
		}
		r.end("unknown")
		r.end("other")
	})
}

// Copies of a start arrive while it waits for the answer of its queue, and later. All get the same answer.
func TestCopiesOfAStartTakeOnePlace(t *testing.T) {
	r, ctx := newRig(t, SQLite), t.Context()
	queue := client.InQueue(reprise.NewQueue("runs", reprise.PerKey(1), reprise.RefuseWhenFull()), "acme")
	receipt := client.Receipt{ID: "r", Sent: time.Now()}
	deliver := func(id history.InstanceID, want error) {
		p, err := client.PrepareRun(ctx, r.c, waiter, "", client.WithID(id), queue)
		r.must(err)
		var copies sync.WaitGroup
		for range 8 {
			copies.Go(func() {
				if err := r.c.Deliver(ctx, p, receipt); !errors.Is(err, want) {
					t.Errorf("a copy of %s gets %v, want %v", id, err, want)
				}
			})
		}
		copies.Wait()
	}
	deliver("first", nil)
	deliver("second", reprise.ErrQueueFull)
	two := 2
	_, err := r.c.Queues().Change(ctx, history.QueueChange{Queue: "runs", PerKey: &two})
	r.must(err)
	deliver("first", nil)
	deliver("second", reprise.ErrQueueFull) // its row may be marked as refused already
	deliver("third", nil)
	deliver("fourth", reprise.ErrQueueFull)
}
