package outbox

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"fmt"
	"log/slog"
	"sync/atomic"
	"time"

	reprise "github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/chans"
)

// Outbox is a table of requests in a database. It is safe for concurrent use.
type Outbox struct {
	db      *sql.DB
	dialect Dialect
	client  *client.Client
	table   string
	log     *slog.Logger
	poll    time.Duration
	now     func() time.Time
	wake    chan struct{} // capacity 1
	keep    time.Duration // see [WithKeepDelivered]
	target  atomic.Pointer[target]
	lost    chan struct{} // capacity 1: a delivery did not find its target
	// These are the constants of the same names, except in tests.
	firstTimeout, statementTimeout time.Duration
	// turn has a value while a relay uses the database. It also protects the fields after it.
	turn      chan struct{}
	nextWrite time.Time
	indexed   bool        // see [session.findIndex]
	blockers  firstOfLane // see [session.unblocked]
	retries   []retry     // at most maxNext
}

// Option configures an [Outbox].
type Option func(*Outbox)

// WithTable sets the name of the table. The default is reprise_outbox. The table of [Once] has the same name
// followed by _results. Each cluster needs a table of its own. The name may begin with a schema, as in "shop.outbox".
func WithTable(name string) Option { return func(b *Outbox) { b.table = name } }

// WithLogger sets where the relay reports errors and refused rows. The default is [slog.Default].
func WithLogger(log *slog.Logger) Option { return func(b *Outbox) { b.log = log } }

// WithPollInterval sets how often an idle relay looks for rows. The default is one second. See also [Outbox.Wake].
func WithPollInterval(d time.Duration) Option { return func(b *Outbox) { b.poll = d } }

// WithKeepDelivered sets for how long delivered rows stay, so that a restored cluster gets them again. The default is
// six days, which is also the most. A shorter time saves space, and shortens the deliveries after a restore. But the
// restore of an older backup then loses requests.
func WithKeepDelivered(d time.Duration) Option { return func(b *Outbox) { b.keep = d } }

// New returns the outbox in a database. New requests get the task hub, the codec and the interceptors of the
// client. It calls neither the database nor the cluster.
func New(db *sql.DB, dialect Dialect, c *client.Client, opts ...Option) (*Outbox, error) {
	b := &Outbox{db: db, dialect: dialect, client: c, table: "reprise_outbox", log: slog.Default(), poll: time.Second, now: time.Now, wake: make(chan struct{}, 1)}
	b.firstTimeout, b.statementTimeout = firstTimeout, statementTimeout
	b.turn, b.blockers = make(chan struct{}, 1), firstOfLane{}
	b.keep, b.lost = maxKeep, make(chan struct{}, 1)
	b.target.Store(&target{unknown: errNotAsked})
	for _, opt := range opts {
		opt(b)
	}
	switch {
	case db == nil || c == nil || b.log == nil:
		return nil, errors.New("outbox: the database, the client and the logger must not be nil")
	case dialect != PostgreSQL && dialect != SQLite:
		return nil, fmt.Errorf("outbox: unknown dialect %q; use outbox.PostgreSQL or outbox.SQLite", dialect)
	case !tableName.MatchString(b.table):
		return nil, fmt.Errorf("outbox: the table name %q is not valid; use at most 48 lower-case letters, digits and underscores, and no digit first; a schema and a dot may come before it", b.table)
	case b.keep < 0 || b.keep > maxKeep:
		return nil, fmt.Errorf("outbox: cannot keep delivered rows for %v; want 0 to %v, because the cluster forgets a delivery after that", b.keep, maxKeep)
	case b.poll <= 0:
		return nil, fmt.Errorf("outbox: the poll interval is %v; it must be positive", b.poll)
	}
	return b, nil
}

// Tx is the caller's transaction in the database of the outbox. A *[sql.Tx] is one; for others see [TxFunc].
type Tx interface {
	ExecContext(ctx context.Context, query string, args ...any) (sql.Result, error)
}

// TxFunc makes a [Tx] of a function that runs a statement, such as Exec of a pgx transaction.
type TxFunc func(ctx context.Context, query string, args ...any) error

// ExecContext calls f. Its result tells nothing.
func (f TxFunc) ExecContext(ctx context.Context, query string, args ...any) (sql.Result, error) {
	return driver.ResultNoRows, f(ctx, query, args...)
}

// Run starts an orchestration if the transaction commits. It returns the ID that the instance will have. The
// options are those of [client.Run]. If the cluster refuses the start, see [Outbox.Refused].
func Run[In, Out any](ctx context.Context, b *Outbox, tx Tx, d reprise.Orchestrator[In, Out], input In, opts ...client.StartOption) (history.InstanceID, error) {
	p, err := client.PrepareRun(ctx, b.client, d, input, opts...)
	if err == nil {
		err = b.Add(ctx, tx, p)
	}
	if err != nil {
		return "", err
	}
	return p.Instance, nil
}

// RunAndRaise raises an event if the transaction commits, and starts the run if there is none; see
// [client.RunAndRaise]. It returns the ID of the instance.
func RunAndRaise[In, Out, T any](ctx context.Context, b *Outbox, tx Tx, d reprise.Orchestrator[In, Out], input In, e reprise.Event[T], data T, opts ...client.StartOption) (history.InstanceID, error) {
	p, err := client.PrepareRunAndRaise(ctx, b.client, d, input, e, data, opts...)
	if err == nil {
		err = b.Add(ctx, tx, p)
	}
	if err != nil {
		return "", err
	}
	return p.Instance, nil
}

// Raise raises an event if the transaction commits; see [client.Raise].
func Raise[T any](ctx context.Context, b *Outbox, tx Tx, id history.InstanceID, e reprise.Event[T], data T, opts ...client.RaiseOption) error {
	p, err := client.PrepareRaise(ctx, b.client, id, e, data, opts...)
	if err != nil {
		return err
	}
	return b.Add(ctx, tx, p)
}

// Signal signals an entity if the transaction commits; see [client.Signal].
func Signal[State, In, Out any](ctx context.Context, b *Outbox, tx Tx, e reprise.EntityRef[State], op reprise.Operation[State, In, Out], input In, opts ...client.SignalOption) error {
	p, err := client.PrepareSignal(ctx, b.client, e, op, input, opts...)
	if err != nil {
		return err
	}
	return b.Add(ctx, tx, p)
}

// Add writes a prepared request, which may be for any task hub, in the transaction.
//
// A pool, even a wrapped one such as sqlx.DB, is refused as tx, because no rollback could undo the row. So is a
// *[sql.Conn] without a transaction. A [TxFunc] is not checked. A payload above 32 MiB fails at once.
//
// To deduplicate a message by an ID of your own, such as that of a webhook, prepare it with a client from
// [client.Client.WithMessageID].
func (b *Outbox) Add(ctx context.Context, tx Tx, p client.Prepared) error {
	if len(p.Message) == 0 {
		return fmt.Errorf("outbox: %w: the request was not prepared", client.ErrInvalid)
	}
	bare, err := b.isBareConn(ctx, tx)
	if err != nil {
		return fmt.Errorf("outbox: check the transaction: %w", err)
	}
	if bare || tx == nil || isPool(tx) {
		return fmt.Errorf("outbox: %w: a %T is no transaction, so no rollback could undo the request; pass the *sql.Tx", client.ErrInvalid, tx)
	}
	_, err = tx.ExecContext(ctx, b.sql(`INSERT INTO {rows} (receipt, created, operation, task_hub, instance, name, message)
		VALUES ($1, $2, $3, $4, $5, $6, $7)`),
		newReceipt(p), b.now().UnixMilli(), p.Operation, string(p.TaskHub), string(p.Instance), asText(p.Name), p.Message)
	if err != nil {
		return fmt.Errorf("outbox: write %s %q for %q: %w", p.Operation, p.Name, p.Instance, err)
	}
	return nil
}

// isPool reports whether tx has the methods of a pool, as a type has that wraps a *[sql.DB].
func isPool(tx Tx) bool {
	type beginner interface {
		BeginTx(context.Context, *sql.TxOptions) (*sql.Tx, error)
	}
	switch tx.(type) {
	case driver.Tx, conn:
		return false
	case beginner, interface{ SetMaxOpenConns(int) }, interface{ Stats() sql.DBStats }:
		return true
	}
	return false
}

// conn is a *[sql.Conn], or wraps one. On it, a statement can begin a transaction.
type conn interface{ Raw(func(any) error) error }

// isBareConn reports whether tx is a connection on which, as the database says, no transaction has begun.
func (b *Outbox) isBareConn(ctx context.Context, tx Tx) (bool, error) {
	if _, ok := tx.(conn); !ok {
		return false, nil
	}
	if b.dialect == PostgreSQL { // the INSERT takes the same lock
		const noTransaction = "25P01"
		_, err := tx.ExecContext(ctx, b.sql(`LOCK TABLE {rows} IN ROW EXCLUSIVE MODE`))
		if sqlState(err) == noTransaction {
			return true, nil
		}
		return false, err
	}
	ctx = context.WithoutCancel(ctx) // neither statement waits
	if _, err := tx.ExecContext(ctx, `BEGIN`); err != nil {
		return false, nil // one has begun, or the INSERT fails, too
	}
	_, err := tx.ExecContext(ctx, `ROLLBACK`)
	return true, err
}

// Wake makes the relay of this process look for rows now. Call it after a commit to save the poll interval.
func (b *Outbox) Wake() {
	chans.Signal(b.wake)
}
