package outbox

import (
	"context"
	"fmt"
	"time"
)

// A relay of release 0.4 knows neither lanes nor the operation "send". Such rows are reserved: their column due is
// later than the real time, so that relay leaves them, and the later rows of their instances. It ignores a time that
// is more than a minute ahead, so reservations must be renewed. They end when only such relays are left.
const (
	send       = "send"
	isReserved = `(` + inLane + ` OR operation = '` + send + `')`
	// firstReserve is how far ahead the time of an untried row is set, and reserve is what is added to other times.
	firstReserve, reserve = 50 * time.Second, 25 * time.Second
	reserveEvery          = 10 * time.Second
)

// dueAt returns the value of the column due for a row that may be tried at the time in a parameter.
func dueAt(parameter string) string {
	return fmt.Sprintf(`(CAST(%s AS BIGINT) + CASE WHEN %s THEN %d ELSE 0 END)`, parameter, isReserved, reserve.Milliseconds())
}

// isDue is the condition for a row that may be tried at the time $1. A time far ahead is from a clock that was wrong.
var isDue = fmt.Sprintf(`(attempts = 0 OR due - %s NOT BETWEEN 1 AND %d)`, dueAt("$1"), 2*longestPause.Milliseconds())

// keepReserved renews the reservations that end soon.
func (b *Outbox) keepReserved(ctx context.Context) error {
	return b.reserveRows(ctx, `refused = 0 AND due < $1 AND `+isReserved, b.now().Add(2*reserveEvery).UnixMilli())
}

// takeBack reserves each "send" that a relay of release 0.4 has refused. Only such a relay leaves a time in a refused row.
func (b *Outbox) takeBack(ctx context.Context) error {
	return b.reserveRows(ctx, `refused = 1 AND due > $1 AND operation = '`+send+`'`, 0)
}

// reserveRows reserves the rows that meet a condition, in which $1 is due.
func (b *Outbox) reserveRows(ctx context.Context, condition string, due int64) error {
	for after := int64(0); ; {
		var page []int64
		now := b.now()
		err := b.takeTurn(ctx, false, func(s session) (err error) {
			page, err = s.ids(`SELECT id FROM {rows} WHERE `+condition+` AND id > $2 ORDER BY id LIMIT $3`, due, after, changedAtOnce)
			return err
		})
		if err != nil || len(page) == 0 {
			return err
		}
		err = b.takeTurn(ctx, true, func(s session) error {
			return s.among(page, nil, `UPDATE {rows} SET refused = 0, due = CASE WHEN attempts = 0 THEN $2 ELSE `+dueAt("$3")+` END
				WHERE id IN (SELECT id FROM {rows} WHERE id {ids} AND `+condition+b.either(` FOR UPDATE SKIP LOCKED)`, `)`),
				due, now.Add(firstReserve).UnixMilli(), now.UnixMilli())
		})
		if after = page[len(page)-1]; err != nil {
			return err
		}
	}
}
