package outbox

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"time"

	"github.com/reprise-run/reprise/history"
)

// ErrNoRow means that no waiting or refused row has the ID or, for [Outbox.Retry], no refused one.
var ErrNoRow = errors.New("no such row")

// Row describes a request that has not been delivered.
type Row struct {
	ID        int64
	Created   time.Time
	Operation string // "start", "raise", "signal" or "send"; see [client.Prepared]
	TaskHub   history.TaskHub
	Instance  history.InstanceID
	Name      string // of the orchestration, the event or the entity's operation
	Attempts  int64
	Reason    string // the error of the last attempt, if any; it begins with a note if a restore has made the row wait again
}

// Waiting returns up to limit rows that are yet to be delivered, and whose IDs are above after, by ID.
func (b *Outbox) Waiting(ctx context.Context, after int64, limit int) ([]Row, error) {
	return b.list(ctx, 0, after, limit)
}

// Refused is like [Outbox.Waiting] for the rows that the cluster has refused. They stay until [Outbox.Retry] or
// [Outbox.Discard].
//
// A row is refused in these cases. After any other error, such as a full inbox or a missing role, it is retried
// with a back-off of up to 30 seconds.
//
//   - The ID is taken, or the instance is missing or has ended.
//   - The request is invalid or too large.
//   - The queue is full, or has not been declared for about an hour.
//   - The first attempt was more than seven days ago. Such a row may have taken effect.
//
// If a start is refused because its ID is taken, the events that follow it go to the instance that has the ID. To
// avoid that, leave out [client.WithID] and use the ID that [Run] returns. Or send each event with [RunAndRaise]
// and [client.StartOnce].
//
// If a full queue refuses a start, later events for the instance are refused, too. The relay does not retry,
// because that would defeat the limit of the queue. Retry the start, which then counts as new, and then its events.
//
// The metric reprise_outbox_letters is not about this table.
func (b *Outbox) Refused(ctx context.Context, after int64, limit int) ([]Row, error) {
	return b.list(ctx, 1, after, limit)
}

func (b *Outbox) list(ctx context.Context, refused int64, after int64, limit int) (all []Row, err error) {
	if limit <= 0 {
		return nil, fmt.Errorf("outbox: list rows: the limit is %d; it must be positive", limit)
	}
	err = session{Outbox: b, ctx: ctx}.query(func(rows *sql.Rows) error {
		var r Row
		var created int64
		err := rows.Scan(&r.ID, &created, &r.Operation, &r.TaskHub, &r.Instance, &r.Name, &r.Attempts, &r.Reason)
		r.Created = time.UnixMilli(created)
		all = append(all, r)
		return err
	}, `SELECT id, created, operation, task_hub, instance, name, attempts, reason FROM {rows}
		WHERE `+b.span(refused, "$1", lastID)+` ORDER BY refused, id LIMIT $2`, after, limit)
	if err != nil {
		return nil, fmt.Errorf("outbox: list rows: %w", err)
	}
	return all, nil
}

// Retry makes a refused row wait for delivery again. Later rows of its instance may have arrived already. If the row
// was refused as too old, it may have taken effect before, and then does so again. Error: [ErrNoRow].
func (b *Outbox) Retry(ctx context.Context, id int64) error {
	// The cluster repeats its refusal unless the time is later than the old one.
	return b.changeRow(ctx, "retry refused", id, `UPDATE {rows} SET refused = 0, due = $2, attempts = attempts + 1,
		sent = CASE WHEN sent >= $2 AND sent < $3 THEN sent + 1 ELSE $2 END WHERE id = $1 AND refused = 1`,
		b.now().UnixMilli(), b.now().Add(time.Hour).UnixMilli())
}

// Discard deletes a refused or a waiting row, so that later rows of its instance go on. A waiting row may have taken
// effect, and an attempt that is under way may still do so, even after those rows. Error: [ErrNoRow].
func (b *Outbox) Discard(ctx context.Context, id int64) error {
	return b.changeRow(ctx, "discard", id, `DELETE FROM {rows} WHERE id = $1 AND refused + 0 < $2`, firstGroup)
}

func (b *Outbox) changeRow(ctx context.Context, what string, id int64, statement string, args ...any) error {
	n, err := b.exec(ctx, statement, append([]any{id}, args...)...)
	if err == nil && n == 0 {
		err = ErrNoRow
	}
	if err != nil {
		return fmt.Errorf("outbox: %s row %d: %w", what, id, err)
	}
	return nil
}
