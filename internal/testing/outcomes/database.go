//go:build long

package outcomes

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"

	"modernc.org/sqlite"

	"github.com/reprise-run/reprise/outbox"
)

// debit changes the database with [outbox.Once]. If lost is set, the answer to the commit is lost.
func (c code) debit(ctx context.Context, s Step, q *request, lost bool) (receipt, error) {
	change := func(part int) (receipt, error) {
		changed := false
		ctx := context.WithValue(ctx, commitKey{}, func(tx driver.Tx) error {
			if c.process.dead() {
				return errors.Join(errDead, tx.Rollback())
			}
			if err := tx.Commit(); err != nil || !changed {
				return err
			}
			if c.order(s.Path).ledger.act(q, part, false); lost {
				return errNoAnswer
			}
			return nil
		})
		return outbox.Once(ctx, c.trial.box, "change", func(*sql.Tx) (receipt, error) {
			changed = true
			return q.receipt(part), nil
		})
	}
	if !s.has(Twice) {
		return change(0)
	}
	if _, err := change(1); err != nil {
		return "", err
	}
	r, err := change(0)
	if err != nil {
		return "", unknown(errors.Join(errHalfDone, err))
	}
	return r, nil
}

// relay runs one relay after the other. One that has died commits nothing, so its claims stay.
func (r *trial) relay() {
	for r.ctx.Err() == nil {
		alive, die := context.WithCancel(r.ctx)
		r.spawn(func() {
			r.box.Relay(context.WithValue(alive, commitKey{}, func(tx driver.Tx) error {
				if alive.Err() != nil {
					return errors.Join(errDead, tx.Rollback())
				}
				return tx.Commit()
			}))
		})
		select {
		case <-r.relayDies:
		case <-r.ctx.Done():
		}
		die()
	}
}

// commitKey is the key of a context's value that replaces the commit of a transaction.
type commitKey struct{}

// openDatabase returns SQLite in memory, with one connection.
func openDatabase() (*sql.DB, error) {
	conn, err := new(sqlite.Driver).Open(":memory:")
	if err != nil {
		return nil, err
	}
	db := sql.OpenDB(connector{conn})
	db.SetMaxOpenConns(1)
	return db, nil
}

// connector lends out one connection again and again, because the data ends with it.
type connector struct{ conn driver.Conn }

func (c connector) Connect(context.Context) (driver.Conn, error) { return connection{c.conn}, nil }
func (c connector) Driver() driver.Driver                        { return new(sqlite.Driver) }
func (c connector) Close() error                                 { return c.conn.Close() }

type connection struct{ driver.Conn }

func (connection) Close() error { return nil }

// Prepare hides the methods that take a context: an interrupt of SQLite could hit the next borrower.
func (c connection) Prepare(query string) (driver.Stmt, error) {
	s, err := c.Conn.Prepare(query)
	return struct{ driver.Stmt }{s}, err
}

func (c connection) BeginTx(ctx context.Context, opts driver.TxOptions) (driver.Tx, error) {
	tx, err := c.Conn.(driver.ConnBeginTx).BeginTx(context.WithoutCancel(ctx), opts)
	if commit, ok := ctx.Value(commitKey{}).(func(driver.Tx) error); ok && err == nil {
		return transaction{tx, commit}, nil
	}
	return tx, err
}

type transaction struct {
	driver.Tx
	commit func(driver.Tx) error
}

func (t transaction) Commit() error { return t.commit(t.Tx) }
