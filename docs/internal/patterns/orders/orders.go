//go:build long

package orders

import (
	"context"
	"database/sql"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/outbox"
)

var Fulfil = reprise.NewOrchestrator[string, reprise.None]("order.fulfil")

// Open runs on every copy of the service.
func Open(ctx context.Context, db *sql.DB, c *client.Client) (*outbox.Outbox, error) {
	box, err := outbox.New(db, outbox.PostgreSQL, c)
	if err != nil {
		return nil, err
	}
	if err := box.CreateTables(ctx); err != nil { // or give box.Schema() to your migrations
		return nil, err
	}
	go box.Relay(ctx)
	return box, nil
}

func Place(ctx context.Context, db *sql.DB, box *outbox.Outbox, order string) error {
	tx, err := db.BeginTx(ctx, nil)
	if err != nil {
		return err
	}
	defer tx.Rollback()
	if _, err := tx.ExecContext(ctx, `INSERT INTO orders (id) VALUES ($1)`, order); err != nil {
		return err
	}
	if _, err := outbox.Run(ctx, box, tx, Fulfil, order); err != nil {
		return err
	}
	defer box.Wake() // otherwise the relay finds the row within a second
	return tx.Commit()
}
