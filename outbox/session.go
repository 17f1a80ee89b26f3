package outbox

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/reprise-run/reprise/internal/chans"
)

// session is a transaction of the outbox itself. Nothing outlasts it, so a pooler may change the connection afterwards.
type session struct {
	*Outbox
	ctx context.Context
	tx  *sql.Tx // nil for reads that need none
}

// inSession ignores a stricter default isolation, with which it could fail, or make the service's transactions fail.
func (b *Outbox) inSession(ctx context.Context, do func(session) error) error {
	var opts sql.TxOptions
	if b.dialect == PostgreSQL {
		opts.Isolation = sql.LevelReadCommitted
	}
	return b.inTransaction(ctx, &opts, func(tx *sql.Tx) error { return do(session{b, ctx, tx}) })
}

// relaySettings keep PostgreSQL on the indexes, because statistics are wrong for a table that is usually empty. They
// also take the locks from a relay that hangs.
const relaySettings = `SELECT set_config('enable_seqscan', 'off', true), set_config('enable_bitmapscan', 'off', true),
	set_config('jit', 'off', true), set_config('idle_in_transaction_session_timeout', '15s', true)`

// takeTurn runs a session of the relay, when no other one runs.
func (b *Outbox) takeTurn(ctx context.Context, writes bool, do func(session) error) error {
	select {
	case b.turn <- struct{}{}:
		defer func() { <-b.turn }()
	case <-ctx.Done():
		return ctx.Err()
	}
	if writes {
		chans.Sleep(ctx, time.Until(b.nextWrite))
	}
	ctx, cancel := context.WithTimeout(ctx, b.statementTimeout)
	defer cancel()
	if b.dialect == SQLite {
		if !writes { // a transaction may begin as IMMEDIATE
			return do(session{Outbox: b, ctx: ctx})
		}
		// SQLite has no queue for its lock. The service gets it only if it is free most of the time.
		defer func(began time.Time) { b.nextWrite = time.Now().Add(min(3*time.Since(began), time.Second)) }(time.Now())
	}
	return b.inSession(ctx, func(s session) error {
		// SQLite waits for its lock only if the first statement is a write.
		if _, err := s.tx.ExecContext(ctx, b.sql(b.either(relaySettings, `DELETE FROM {rows} WHERE id = 0`))); err != nil {
			return err
		}
		return do(s)
	})
}

// exec runs a statement in a transaction of its own, and returns how many rows it has changed.
func (b *Outbox) exec(ctx context.Context, statement string, args ...any) (n int64, _ error) {
	err := b.inSession(ctx, func(s session) error {
		result, err := s.tx.ExecContext(ctx, b.sql(statement), args...)
		if err == nil {
			n, err = result.RowsAffected()
		}
		return err
	})
	if err != nil {
		return 0, err
	}
	return n, nil
}

// query calls scan for each row of a statement.
func (s session) query(scan func(*sql.Rows) error, statement string, args ...any) error {
	query := s.db.QueryContext
	if s.tx != nil {
		query = s.tx.QueryContext
	}
	rows, err := query(s.ctx, s.sql(statement), args...)
	if err != nil {
		return err
	}
	for err == nil && rows.Next() {
		err = scan(rows)
	}
	return errors.Join(err, rows.Err(), rows.Close())
}

// among is like query, with {ids} for "is one of the IDs". Without IDs, it does nothing.
func (s session) among(ids []int64, scan func(*sql.Rows) error, statement string, args ...any) error {
	if len(ids) == 0 {
		return nil
	}
	list := strings.ReplaceAll(strings.Trim(fmt.Sprint(ids), "[]"), " ", ",")
	test := `IN (` + list + `)`
	if s.dialect == PostgreSQL { // its drivers keep each new statement in a cache
		args = append(args, "{"+list+"}")
		test = fmt.Sprintf(`= ANY($%d::text::bigint[])`, len(args))
	}
	return s.query(scan, strings.ReplaceAll(statement, "{ids}", test), args...)
}

func (s session) ids(statement string, args ...any) (found idList, err error) {
	err = s.query(found.scan, statement, args...)
	return found, err
}

func (s session) idsAmong(ids []int64, statement string, args ...any) (found idList, err error) {
	err = s.among(ids, found.scan, statement, args...)
	return found, err
}

type idList []int64

func (l *idList) scan(rows *sql.Rows) error {
	*l = append(*l, 0)
	return rows.Scan(&(*l)[len(*l)-1])
}
