package outbox

import (
	"context"
	"fmt"
	"slices"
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

// maxKnown bounds the reserved rows that a relay remembers. It reads all rows behind them each time.
const maxKnown = 1 << 16

// reservations says where the reserved rows are, so that a backlog of other rows is not read again and again.
type reservations struct {
	known []int64 // those up to after; also refused ones, because any copy of the service may let them wait again
	after int64
	ends  []int64 // the last ID at each of the latest looks; rows below them may yet be committed
}

// look drops the rows that have gone, and reads the rows for the last time that are older than a first reservation.
func (r *reservations) look(s session) error {
	end, err := s.ids(`SELECT COALESCE(MAX(id), 0) FROM {rows} WHERE refused = 0`)
	if err != nil {
		return err
	}
	known, err := s.idsAmong(r.known, `SELECT id FROM {rows} WHERE id {ids}`)
	if err != nil {
		return err
	}
	if r.known, r.ends = known, append(r.ends, end[0]); len(r.ends) <= int(firstReserve/reserveEvery)+1 {
		return nil
	}
	last := r.ends[0]
	r.ends = r.ends[1:]
	more, err := s.ids(`SELECT id FROM {rows} WHERE `+isReserved+` AND id > $1 AND id <= $2 ORDER BY id LIMIT $3`, r.after, last, maxKnown-len(known))
	if err == nil && len(known)+len(more) < maxKnown {
		r.known, r.after = append(known, more...), max(r.after, last)
	}
	return err
}

// keepReserved renews the reservations that end soon.
func (b *Outbox) keepReserved(ctx context.Context) error {
	if b.noOldRelays {
		return nil
	}
	const ending = `due < $1 AND ` + isReserved
	var known []int64
	var after int64
	soon := b.now().Add(2 * reserveEvery).UnixMilli()
	err := b.takeTurn(ctx, false, func(s session) (err error) {
		if err = b.reserved.look(s); err == nil {
			known, err = s.idsAmong(b.reserved.known, `SELECT id FROM {rows} WHERE id {ids} AND refused <> 1 AND `+ending, soon)
		}
		after = b.reserved.after
		return err
	})
	renew := func(s session, page []int64) error {
		return s.reserve(page, `attempts = 0`, ``, `id {ids} AND refused <> 1 AND `+ending, soon)
	}
	for page := range slices.Chunk(known, changedAtOnce) {
		if err == nil {
			err = b.takeTurn(ctx, true, func(s session) error { return renew(s, page) })
		}
	}
	if err != nil {
		return err
	}
	return b.changePages(ctx, `refused = 0 AND `+ending, soon, after, renew)
}

// takeBack lets each "send" wait again that a relay of release 0.4 has refused, and the later events of its instance,
// which may have missed their run. Only such a relay leaves a time in a refused row. A row with no other attempt has
// had no effect, so it becomes new, and cannot be too old. The others need a later time to get past their refusal.
func (b *Outbox) takeBack(ctx context.Context) error {
	const byOld = `refused = 1 AND due > $1`
	return b.changePages(ctx, byOld+` AND operation = '`+send+`'`, 0, 0, func(s session, page []int64) error {
		return s.reserve(page, `attempts = 1`, `, refused = 0, sent = CASE WHEN attempts > 1 THEN sent + 1 END,
			attempts = CASE WHEN attempts > 1 THEN attempts ELSE 0 END`, byOld+` AND id IN (SELECT o.id FROM
			(SELECT task_hub, instance, MIN(id) AS id FROM {rows} WHERE id {ids} GROUP BY task_hub, instance) r, {rows} o
			WHERE o.task_hub = r.task_hub AND o.instance = r.instance AND o.refused = 1 AND o.id >= r.id
			AND o.operation IN ('raise', '`+send+`'))`, 0)
	})
}

// reserve reserves and changes the rows that meet a condition, in which $1 is due.
func (s session) reserve(ids []int64, isUntried, changes, condition string, due int64) error {
	now := s.now()
	return s.among(ids, nil, `UPDATE {rows} SET due = CASE WHEN `+isUntried+` THEN $2 ELSE `+dueAt("$3")+` END`+changes+`
		WHERE id IN (SELECT id FROM {rows} WHERE `+condition+s.either(` FOR UPDATE SKIP LOCKED)`, `)`),
		due, now.Add(firstReserve).UnixMilli(), now.UnixMilli())
}

// changePages calls change with the rows after an ID that meet a condition, in which $1 is due.
func (b *Outbox) changePages(ctx context.Context, condition string, due, after int64, change func(session, []int64) error) error {
	for {
		var page []int64
		err := b.takeTurn(ctx, false, func(s session) (err error) {
			page, err = s.ids(`SELECT id FROM {rows} WHERE `+condition+` AND id > $2 ORDER BY id LIMIT $3`, due, after, changedAtOnce)
			return err
		})
		if err != nil || len(page) == 0 {
			return err
		}
		err = b.takeTurn(ctx, true, func(s session) error { return change(s, page) })
		if after = page[len(page)-1]; err != nil {
			return err
		}
	}
}
