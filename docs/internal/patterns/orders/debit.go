//go:build long

package orders

import (
	"context"
	"database/sql"

	"github.com/reprise-run/reprise/outbox"
)

// Debit is called by an activity, with its context.
func Debit(ctx context.Context, box *outbox.Outbox, account string, cents int64) (int64, error) {
	return outbox.Once(ctx, box, "debit "+account, func(tx *sql.Tx) (balance int64, err error) {
		err = tx.QueryRowContext(ctx, `UPDATE accounts SET balance = balance - $1 WHERE id = $2 RETURNING balance`, cents, account).Scan(&balance)
		return balance, err
	})
}
