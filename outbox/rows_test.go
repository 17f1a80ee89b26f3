//go:build long

package outbox

import (
	"database/sql"
	"errors"
	"testing"

	reprise "github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
)

func TestDiscardOfWaitingRowFreesLaterOnes(t *testing.T) {
	onDatabases(t, func(r rig) {
		ctx := r.Context()
		r.commit(func(tx *sql.Tx) error {
			_, stuck := Run(ctx, r.box, tx, echo, "stuck", client.WithID("e"), client.InQueueNamed("nope", ""))
			_, later := Run(ctx, r.box, tx, echo, "later", client.WithID("e"))
			return errors.Join(stuck, later)
		})
		r.tryDue()
		rows, err := r.box.Waiting(ctx, 0, 10)
		if err != nil || len(rows) != 2 || rows[0].Reason == "" || rows[1].Attempts != 0 {
			r.Fatalf("waiting: %+v, %v", rows, err)
		}
		if err := r.box.Retry(ctx, rows[0].ID); !errors.Is(err, ErrNoRow) {
			r.Errorf("retry of a waiting row: %v", err)
		}
		r.must(r.box.Discard(ctx, rows[0].ID))
		if err := r.box.Discard(ctx, rows[0].ID); !errors.Is(err, ErrNoRow) {
			r.Errorf("second discard: %v", err)
		}
		r.relay()
		r.drained()
		r.refused()
		if out, err := client.Attach(r.c, echo, "e").Result(ctx); err != nil || out != "later" {
			r.Errorf("the later start gives %q, %v", out, err)
		}
	})
}

func TestTooLargePayloadWritesNoRow(t *testing.T) {
	onDatabases(t, func(r rig) {
		ctx, large := r.Context(), make(reprise.Raw, history.MaxPayloadBytes+1)
		_, start := Run(ctx, r.box, r.alone(), reprise.NewOrchestrator[reprise.Raw, string]("large"), large)
		for what, err := range map[string]error{
			"start":  start,
			"raise":  Raise(ctx, r.box, r.alone(), "w", reprise.NewEvent[reprise.Raw]("large"), large),
			"signal": Signal(ctx, r.box, r.alone(), journal.Key("a"), reprise.NewOperation[reprise.Raw, string](journal, "large"), large),
		} {
			if !errors.Is(err, reprise.ErrTooLarge) {
				r.Errorf("%s: %v", what, err)
			}
		}
		if rows, err := r.box.Waiting(ctx, 0, 10); err != nil || len(rows) > 0 {
			r.Errorf("waiting: %+v, %v", rows, err)
		}
	})
}

func TestEventsAfterRefusedStartGoToTheHolderOfTheID(t *testing.T) {
	onDatabases(t, func(r rig) {
		ctx := r.Context()
		h, err := client.Run(ctx, r.c, sentence, "old ", client.WithID("taken"))
		r.must(err)
		r.commit(func(tx *sql.Tx) error {
			_, err := Run(ctx, r.box, tx, sentence, "new ", client.WithID("taken"))
			return errors.Join(err, Raise(ctx, r.box, tx, "taken", word, "run."))
		})
		r.relay()
		r.drained()
		r.refused("already exists")
		if out, err := h.Result(ctx); err != nil || out != "old run." {
			r.Errorf("the instance that had the ID gives %q, %v", out, err)
		}
	})
}
