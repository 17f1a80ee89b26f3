package outbox

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"time"

	reprise "github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/attemptmarks"
	"github.com/reprise-run/reprise/internal/chans"
	"github.com/reprise-run/reprise/internal/codecs"
)

// Once lets an activity change the database exactly once. It calls do in a transaction, which also stores the
// activity's key and the result. Later attempts get that result, and do is not called. An attempt that runs at the
// same time waits for the first one.
//
// If do fails, nothing is stored, and Once returns its error. It must neither commit nor roll back. The result is
// stored with the codec of the client. If Once fails although the change may be committed, its error wraps
// [reprise.ErrOutcomeUnknown], so that a saga undoes the step. If the codec has a [reprise.Transient] error, Once
// rolls back, waits for the codec, and calls do again.
//
// Each call in one activity needs a step name of its own, so in a loop, put the item's ID into the name. If an
// attempt repeats a name that has succeeded, Once does not call do, and fails with [ErrStepRepeated].
func Once[T any](ctx context.Context, b *Outbox, step string, do func(*sql.Tx) (T, error)) (T, error) {
	return OnceWith(ctx, b, step, nil, do)
}

// OnceWith is like [Once], with options for the transaction. If PostgreSQL cannot serialize the commit or a statement
// of the outbox, both begin again, up to ten times. An error of do is returned, and the activity's retries apply.
func OnceWith[T any](ctx context.Context, b *Outbox, step string, opts *sql.TxOptions, do func(*sql.Tx) (T, error)) (T, error) {
	var none T
	key, what := reprise.Attempt(ctx).Key, fmt.Sprintf("result of step %q", step)
	if key == "" {
		return none, fmt.Errorf("outbox: step %q: the context is not that of an activity", step)
	}
	if step == "" || len(step) > history.MaxNameBytes || asText(step) != step {
		return none, reprise.NonRetryable(fmt.Errorf("outbox: the name of step %q must be text of 1 to %d bytes", step, history.MaxNameBytes))
	}
	if opts != nil && opts.ReadOnly {
		return none, reprise.NonRetryable(fmt.Errorf("outbox: step %q: a read-only transaction cannot store the result", step))
	}
	var stored []byte
	var result T
	var failure, unencoded error // of do, and of the codec
	committing, found := false, false
	codec := b.client.Codec()
	change := func(tx *sql.Tx) error {
		// The key comes first: its lock makes other attempts wait.
		inserted, err := tx.ExecContext(ctx, b.sql(`INSERT INTO {results} (activity, step, created) VALUES ($1, $2, $3) ON CONFLICT DO NOTHING`), key, step, b.now().UnixMilli())
		if err != nil {
			return err
		}
		n, err := inserted.RowsAffected()
		if err != nil {
			return err
		}
		if found = n == 0; found {
			return tx.QueryRowContext(ctx, b.sql(`SELECT result FROM {results} WHERE activity = $1 AND step = $2`), key, step).Scan(&stored)
		}
		if result, failure = do(tx); failure != nil {
			return failure
		}
		if stored, unencoded = reprise.EncodePayload(codec, what, result); unencoded != nil {
			return unencoded
		}
		_, err = tx.ExecContext(ctx, b.sql(`UPDATE {results} SET result = $1 WHERE activity = $2 AND step = $3`), stored, key, step)
		committing = err == nil
		return err
	}
	err := codecs.Wait(ctx, func() error {
		if unencoded != nil { // take no locks until the codec works
			if _, unencoded = reprise.EncodePayload(codec, what, result); unencoded != nil {
				return unencoded
			}
		}
		for conflicts := 0; ; conflicts++ {
			committing = false
			forgetInnerSteps := attemptmarks.Savepoint(ctx)
			err := b.inTransaction(ctx, opts, change)
			if failure != nil {
				return nil // an error of do never waits
			}
			again := sqlState(err) == serialization && conflicts < maxConflicts
			if again || unencoded != nil {
				forgetInnerSteps() // do may run again, with the calls of Once in it
			}
			if !again {
				return err
			}
			chans.Sleep(ctx, rand.N(time.Millisecond<<conflicts))
		}
	})
	switch {
	case failure != nil:
		return none, failure
	case err != nil && !found && (!committing || b.isRefusal(err)):
		return none, fmt.Errorf("outbox: step %q: %w", step, err)
	}
	if err == nil {
		result, err = reprise.DecodePayload[T](codecs.Waiting(ctx, codec), what, stored)
	}
	if err == nil {
		err = b.noteStep(ctx, step)
	}
	if err != nil {
		return none, fmt.Errorf("outbox: step %q: %w; %w", step, err, reprise.ErrOutcomeUnknown)
	}
	return result, nil
}

// maxConflicts is how often [Once] begins again.
const maxConflicts = 10

// Error codes of PostgreSQL.
const constraints, serialization, deadlock = "23", "40001", "40P01"

func sqlState(err error) string {
	var postgres interface{ SQLState() string }
	if errors.As(err, &postgres) {
		return postgres.SQLState()
	}
	return ""
}

// isRefusal reports whether the database has answered that it does not commit.
func (b *Outbox) isRefusal(err error) bool {
	if state := sqlState(err); state != "" {
		return strings.HasPrefix(state, constraints) || state == serialization || state == deadlock
	}
	const busy, constraint = 5, 19
	var sqlite interface{ Code() int }
	return b.dialect == SQLite && errors.As(err, &sqlite) && (sqlite.Code()&0xff == busy || sqlite.Code()&0xff == constraint)
}

// ErrStepRepeated says that one attempt has called [Once] twice with one step name. It is not retried.
// The error of Once also wraps [reprise.ErrOutcomeUnknown], because the first change stays.
var ErrStepRepeated = reprise.NewError("reprise.step_repeated", "this attempt has used the name already, so a change was skipped; give each call a name of its own")

// noteStep notes that a step has succeeded in the attempt, and fails if that is not the first time.
func (b *Outbox) noteStep(ctx context.Context, step string) error {
	type doneStep struct {
		db          *sql.DB
		table, name string
	}
	if attemptmarks.Set(ctx, doneStep{b.db, b.table, step}) {
		return reprise.NonRetryable(ErrStepRepeated)
	}
	return nil
}

// ForgetResults deletes the results that [Once] stored before a time, and returns how many. An activity that has
// another attempt after that changes the database again.
func (b *Outbox) ForgetResults(ctx context.Context, before time.Time) (deleted int64, _ error) {
	for {
		n, err := b.exec(ctx, `DELETE FROM {results} WHERE (activity, step) IN
			(SELECT activity, step FROM {results} WHERE created < $1 LIMIT $2)`, before.UnixMilli(), changedAtOnce)
		if deleted += n; err != nil {
			return deleted, fmt.Errorf("outbox: forget results: %w", err)
		}
		if n < changedAtOnce {
			return deleted, nil
		}
	}
}

// changedAtOnce keeps each statement short, because SQLite lets nobody else write meanwhile.
const changedAtOnce = 1000
