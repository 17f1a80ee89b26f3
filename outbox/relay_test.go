//go:build long

package outbox

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	reprise "github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
)

// intercept gives the outbox a client whose deliveries end in a function. It connects to nothing.
func (r rig) intercept(deliver client.Handler) {
	nowhere := client.WithDialer(func(context.Context, string) (net.Conn, error) { return nil, net.ErrClosed })
	c, err := client.Dial([]string{"127.0.0.1:1"}, nowhere, client.WithInterceptor(func(next client.Handler) client.Handler {
		return func(ctx context.Context, call *client.Call) error {
			switch call.Operation {
			case "deliver":
				return deliver(ctx, call)
			case "cluster-id":
				return client.ErrUnavailable
			}
			return next(ctx, call)
		}
	}))
	r.must(err)
	r.Cleanup(func() { c.Close() })
	r.box.client = c
	r.box.target.Store(&target{cluster: "intercepted"})
}

func TestFailedRowsHoldUpNoNewOne(t *testing.T) {
	r, ctx := newRig(t, SQLite), t.Context()
	for n := range 2 * maxDeliveries {
		r.must(Signal(ctx, r.box, r.alone(), journal.Key(fmt.Sprint(n)), note, 1))
	}
	_, err := r.box.exec(ctx, `UPDATE {rows} SET attempts = 1`)
	r.must(errors.Join(err, Raise(ctx, r.box, r.alone(), "new", word, "")))
	arrived := make(chan struct{}, 1)
	r.intercept(func(_ context.Context, call *client.Call) error {
		if call.Instance == "new" {
			arrived <- struct{}{}
			return nil
		}
		<-ctx.Done()
		return ctx.Err()
	})
	r.relay()
	select {
	case <-arrived:
	case <-time.After(time.Minute):
		t.Error("the new row waits behind the others")
	}
}

func TestOnePassDrainsAnInstance(t *testing.T) {
	r := newRig(t, SQLite)
	for range 2*rowsInTurn + 1 {
		r.must(Raise(t.Context(), r.box, r.alone(), "a", word, ""))
	}
	r.intercept(func(context.Context, *client.Call) error { return nil })
	r.tryDue()
	if rows, err := r.box.Waiting(t.Context(), 0, 1000); err != nil || len(rows) > 0 {
		t.Errorf("an idle relay leaves %d rows, %v", len(rows), err)
	}
}

func TestStatementsOfTheRelayEnd(t *testing.T) {
	r, ctx := newRig(t, SQLite), t.Context()
	r.box.statementTimeout = time.Millisecond
	r.box.db.SetMaxOpenConns(1)
	held, err := r.box.db.Conn(ctx)
	r.must(err)
	defer held.Close()
	l := r.box.newLine(untried)
	l.asked = true
	for i, err := range []error{l.round(ctx), l.write(ctx), r.box.maintain(ctx)} {
		if !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("statement %d: %v", i, err)
		}
	}
}

func TestStartWaitsForTheDeclaration(t *testing.T) {
	onDatabases(t, func(r rig) {
		ctx := r.Context()
		r.startIn("a", client.InQueueNamed("later", "acme"))
		r.must(Raise(ctx, r.box, r.alone(), "a", word, "early"))
		r.tryDue()
		if rows, err := r.box.Waiting(ctx, 0, 10); err != nil || len(rows) != 2 || !strings.Contains(rows[0].Reason, "not declared") {
			r.Fatalf("waiting: %+v, %v", rows, err)
		}
		r.must(r.c.Queues().Declare(ctx, "later", history.QueueLimits{PerKey: 1}))
		r.relay()
		r.drained()
		r.refused()
		if out, err := client.Attach(r.c, waiter, "a").Result(ctx); err != nil || out != "early" {
			r.Errorf("after the declaration: %q, %v", out, err)
		}
	})
}

func TestPoolIsNoTransaction(t *testing.T) {
	r := newRig(t, SQLite)
	type narrow interface {
		Tx
		BeginTx(context.Context, *sql.TxOptions) (*sql.Tx, error)
	}
	for _, pool := range []Tx{nil, r.box.db, &struct{ *sql.DB }{r.box.db}, struct{ narrow }{r.box.db}} {
		if _, err := Run(t.Context(), r.box, pool, echo, ""); !errors.Is(err, client.ErrInvalid) {
			t.Errorf("a start with a %T: %v", pool, err)
		}
	}
	for _, tx := range []Tx{struct{ *sql.Tx }{}, &sql.Conn{}} {
		if isPool(tx) {
			t.Errorf("a %T is refused", tx)
		}
	}
}

func TestConnNeedsATransaction(t *testing.T) {
	onDatabases(t, func(r rig) {
		ctx := r.Context()
		c, err := r.box.db.Conn(ctx)
		r.must(err)
		defer c.Close()
		if err := Raise(ctx, r.box, c, "bare", word, ""); !errors.Is(err, client.ErrInvalid) {
			r.Errorf("without a transaction: %v", err)
		}
		for _, end := range []string{"ROLLBACK", "COMMIT"} {
			_, err := c.ExecContext(ctx, "BEGIN")
			r.must(errors.Join(err, Raise(ctx, r.box, c, history.InstanceID(end), word, "")))
			_, err = c.ExecContext(ctx, end)
			r.must(err)
		}
		if rows, err := r.box.Waiting(ctx, 0, 10); err != nil || len(rows) != 1 || rows[0].Instance != "COMMIT" {
			r.Errorf("waiting: %+v, %v", rows, err)
		}
	})
}

func TestTableInASchema(t *testing.T) {
	onDialects(t, func(t *testing.T, dialect Dialect) {
		plain, d, schema := newRig(t, dialect), newDatabase(t, dialect), "main"
		if dialect != SQLite {
			schema = d.Table
			_, err := plain.box.db.Exec(`CREATE SCHEMA ` + schema)
			plain.must(err)
			t.Cleanup(func() {
				_, err := plain.box.db.Exec(`DROP SCHEMA ` + schema)
				plain.must(err)
			})
		}
		d.Table = schema + ".box"
		r, ctx := d.rig(t, plain.c), reprise.ContextWithAttempt(t.Context(), reprise.AttemptInfo{Key: "k"})
		_, err := Once(ctx, r.box, "s", func(tx *sql.Tx) (int, error) { return 0, Signal(ctx, r.box, tx, journal.Key("a"), note, 1) })
		r.must(errors.Join(err, r.box.db.QueryRow(`SELECT step FROM `+schema+`.box_results`).Scan(new(string))))
		r.tryDue()
		if got := r.noted("a"); !slices.Equal(got, []int{1}) || !r.box.indexed {
			t.Errorf("the entity has %v; the index is found: %v", got, r.box.indexed)
		}
	})
}

func TestExistingTablesNeedNoPrivilege(t *testing.T) {
	r := newRig(t, PostgreSQL)
	r.box.db.SetMaxOpenConns(1)
	_, err := r.box.exec(t.Context(), `SET default_transaction_read_only = on`)
	r.must(errors.Join(err, r.box.CreateTables(t.Context())))
	_, err = r.box.exec(t.Context(), `RESET default_transaction_read_only`)
	r.must(err)
}

func TestManyResultsAreForgotten(t *testing.T) {
	onDatabases(t, func(r rig) {
		r.commit(func(tx *sql.Tx) error {
			_, err := tx.ExecContext(r.Context(), r.box.sql(`WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 2500)
				INSERT INTO {results} (activity, step, created) SELECT CAST(i AS TEXT), 's', i FROM n`))
			return err
		})
		first, err := r.box.ForgetResults(r.Context(), time.UnixMilli(2401))
		second, err2 := r.box.ForgetResults(r.Context(), time.Now())
		if got := []int64{first, second}; !slices.Equal(got, []int64{2400, 100}) || err != nil || err2 != nil {
			r.Errorf("forgot %v, %v, %v", got, err, err2)
		}
	})
}
