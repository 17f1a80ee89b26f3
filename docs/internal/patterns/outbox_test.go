//go:build long

package patterns

import (
	"context"
	"database/sql"
	"path/filepath"
	"testing"
	"time"

	_ "modernc.org/sqlite"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/docs/internal/patterns/orders"
	"github.com/reprise-run/reprise/internal/testing/exploretest"
	"github.com/reprise-run/reprise/outbox"
)

func TestOutbox(t *testing.T) {
	exploretest.Run(t, func(x *exploretest.Trial) {
		ctx := x.Context()
		db, err := sql.Open("sqlite", filepath.Join(x.TempDir(), "shop.db")+"?_pragma=synchronous(off)")
		x.Must(err)
		x.Cleanup(func() { x.Must(db.Close()) })
		db.SetMaxOpenConns(1)
		_, err = db.ExecContext(ctx, `CREATE TABLE orders (id TEXT);
			CREATE TABLE accounts (id TEXT, balance BIGINT);
			CREATE TABLE debits (order_id TEXT PRIMARY KEY, cents BIGINT NOT NULL, undone BOOLEAN NOT NULL);
			INSERT INTO accounts VALUES ('ada', 0)`)
		x.Must(err)

		var box *outbox.Outbox
		retry := reprise.Retry(5, time.Second)
		pay, refund, fee := reprise.NewActivity[string, none]("pay", retry), reprise.NewActivity[string, int64]("refund", retry), reprise.NewActivity[string, int64]("fee", retry)
		reprise.Bind(x.Registry, pay, func(ctx context.Context, order string) (none, error) { return orders.Pay(ctx, box, order, "ada", 100) })
		reprise.Bind(x.Registry, refund, func(ctx context.Context, order string) (int64, error) { return orders.Refund(ctx, box, order, "ada") })
		reprise.Bind(x.Registry, fee, func(ctx context.Context, _ string) (int64, error) { return orders.Debit(ctx, box, "ada", 1) })
		reprise.Bind(x.Registry, orders.Fulfil, func(o *reprise.Orchestration, order string) (_ none, err error) {
			saga := reprise.Saga{OwnKeys: true}
			defer saga.Compensate(o, &err)
			if _, err = reprise.Step(o, &saga, pay, refund, order).Await(o); err == nil {
				_, err = fee.Call(o, order)
			}
			return none{}, err
		})
		x.Start()
		box, err = outbox.New(db, outbox.SQLite, x.Client) // orders.Open needs PostgreSQL
		x.Must(err)
		x.Must(box.CreateTables(ctx))
		x.Must(orders.Place(ctx, db, box, "o1"))
		relaying, stop := context.WithTimeout(ctx, 5500*time.Millisecond)
		defer stop()
		box.Relay(relaying)

		var ends []bool
		for in, err := range x.Client.List(ctx, client.Filter{}) {
			x.Must(err)
			_, ok := exploretest.End(x, client.Attach(x.Client, orders.Fulfil, in.ID))
			ends = append(ends, ok)
		}
		var taken int
		x.Must(db.QueryRowContext(ctx, `SELECT -balance FROM accounts`).Scan(&taken))
		if len(ends) != 1 || taken < 0 {
			x.Fatalf("%d runs have taken %d", len(ends), taken)
		}
		for name, times := range map[string]int{"pay": taken / 100, "fee": taken % 100} {
			for range times {
				x.Must(x.Do(ctx, "", name))
			}
			x.Settled(ends[0], name, name, "")
		}
	})
}
