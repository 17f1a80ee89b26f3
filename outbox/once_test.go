//go:build long

package outbox

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"io"
	"testing"

	reprise "github.com/reprise-run/reprise"
)

func TestOnceWithARepeatedStep(t *testing.T) {
	onDatabases(t, func(r rig) {
		changes := 0
		debit := func(ctx context.Context) error { // a helper with its own outbox and context
			ctx, cancel := context.WithCancel(ctx)
			defer cancel()
			box, err := New(r.box.db, r.box.dialect, r.c, WithTable(r.box.table))
			r.must(err)
			_, err = Once(ctx, box, "debit", func(*sql.Tx) (int, error) { changes++; return 1, nil })
			return err
		}
		for number := range 2 {
			ctx := reprise.ContextWithAttempt(r.Context(), reprise.AttemptInfo{Key: "k", Number: number + 1})
			r.must(debit(ctx))
			if err := debit(ctx); !errors.Is(err, ErrStepRepeated) || !errors.Is(err, reprise.ErrOutcomeUnknown) || !reprise.IsNonRetryable(err) {
				r.Errorf("the second call returns %v", err)
			}
		}
		if changes != 1 {
			r.Errorf("%d changes", changes)
		}
	})
}

func TestOnceWithOptions(t *testing.T) {
	r, ctx := newRig(t, PostgreSQL), reprise.ContextWithAttempt(t.Context(), reprise.AttemptInfo{Key: "k"})
	isolation := func(tx *sql.Tx) (level string, err error) {
		err = tx.QueryRow(`SHOW transaction_isolation`).Scan(&level)
		return level, err
	}
	if _, err := OnceWith(ctx, r.box, "s", &sql.TxOptions{ReadOnly: true}, isolation); !reprise.IsNonRetryable(err) {
		t.Errorf("a read-only transaction gives %v", err)
	}
	if got, err := OnceWith(ctx, r.box, "s", &sql.TxOptions{Isolation: sql.LevelRepeatableRead}, isolation); got != "repeatable read" {
		t.Errorf("the isolation is %q, %v", got, err)
	}
}

// deafConnector makes connections that lose the answer to a successful commit.
type deafConnector struct {
	inner  driver.Driver
	source string
}

func (c deafConnector) Driver() driver.Driver { return c.inner }

func (c deafConnector) Connect(context.Context) (driver.Conn, error) {
	conn, err := c.inner.Open(c.source)
	return deafConn{conn}, err
}

type deafConn struct{ driver.Conn }

func (c deafConn) BeginTx(ctx context.Context, opts driver.TxOptions) (driver.Tx, error) {
	tx, err := c.Conn.(driver.ConnBeginTx).BeginTx(ctx, opts)
	return deafTx{tx}, err
}

type deafTx struct{ driver.Tx }

func (tx deafTx) Commit() error {
	if err := tx.Tx.Commit(); err != nil {
		return err
	}
	return io.ErrUnexpectedEOF
}

func TestOnceWithAFailedCommit(t *testing.T) {
	d := newDatabase(t, SQLite)
	r := d.rig(t, newRig(t, SQLite).c)
	db := sql.OpenDB(deafConnector{r.box.db.Driver(), d.Source + "&_pragma=foreign_keys(1)"})
	defer db.Close()
	deaf, err := New(db, SQLite, r.c, WithTable(d.Table))
	r.must(err)
	ctx := reprise.ContextWithAttempt(t.Context(), reprise.AttemptInfo{Key: "k"})

	_, err = Once(ctx, deaf, "lost", func(*sql.Tx) (int, error) { return 1, nil })
	if !errors.Is(err, reprise.ErrOutcomeUnknown) || reprise.IsNonRetryable(err) || !reprise.FailureOf(reprise.JSON, err).OutcomeUnclear() {
		t.Errorf("a lost answer gives %v", err)
	}
	if got, err := Once(ctx, r.box, "lost", func(*sql.Tx) (int, error) { return 2, nil }); got != 1 {
		t.Errorf("the next call gives %d, %v", got, err)
	}
	_, err = Once(ctx, deaf, "refused", func(tx *sql.Tx) (int, error) {
		_, err := tx.Exec(`CREATE TABLE a (id INT PRIMARY KEY, other INT REFERENCES a DEFERRABLE INITIALLY DEFERRED); INSERT INTO a VALUES (1, 2)`)
		r.must(err)
		return 1, nil
	})
	if err == nil || errors.Is(err, reprise.ErrOutcomeUnknown) {
		t.Errorf("a refused commit gives %v", err)
	}
}

// hookedCodec asks a function before it encodes a number.
type hookedCodec struct {
	reprise.Codec
	before func() error
}

func (c *hookedCodec) Encode(v any) ([]byte, error) {
	if _, ok := v.(int); ok {
		if err := c.before(); err != nil {
			return nil, err
		}
	}
	return c.Codec.Encode(v)
}

func TestOnceWaitsForTheCodecOutsideItsTransaction(t *testing.T) {
	codec := &hookedCodec{Codec: reprise.JSON}
	onDatabases(t, func(r rig) {
		var calls, held, changes int
		other := &Outbox{}
		codec.before = func() error {
			if calls++; calls > 6 {
				return nil
			}
			held += r.box.db.Stats().InUse
			return reprise.Transient(io.ErrUnexpectedEOF)
		}
		for number := range 2 {
			ctx := reprise.ContextWithAttempt(r.Context(), reprise.AttemptInfo{Key: "k", Number: number + 1})
			got, err := Once(ctx, r.box, "debit", func(*sql.Tx) (int, error) {
				changes++
				return changes, other.noteStep(ctx, "inner") // as a Once on another database does
			})
			if got != 2 || held != 3 {
				r.Errorf("the result is %d, %v; %d calls of the codec have failed in a transaction", got, err, held)
			}
		}
	}, reprise.WithCodec(codec))
}
