package outbox

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	reprise "github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/internal/chans"
	"github.com/reprise-run/reprise/internal/wire"
)

const (
	// rowsInTurn is how many rows of one instance are claimed together. A row that has failed is claimed alone.
	rowsInTurn = 32
	// noQueueAttempts is how often a start is tried whose queue is not declared. That takes about an hour.
	noQueueAttempts = 128
	// claimTime is how long other relays leave a row alone. It only saves work: the receipt makes copies harmless.
	claimTime = attemptTimeout + recordTimeout
	// The pauses between the attempts of a row double, from firstPause to longestPause.
	firstPause, longestPause = 250 * time.Millisecond, 30 * time.Second
)

// isDue is the condition for a row that may be tried at the time $1. A time far ahead is from a clock that was wrong.
// Releases 0.5 and 0.6 store later times in some rows: an untried row is due anyway, and the others 25 seconds late.
var isDue = fmt.Sprintf(`(attempts = 0 OR due - $1 NOT BETWEEN 1 AND %d)`, 2*longestPause.Milliseconds())

// delivery is the first rows of an instance, which a relay has claimed.
type delivery struct {
	to      *target // when the rows were found
	rows    []*claimed
	bytes   int
	until   int64 // the end of the claim
	arrived int   // how many rows
	failure error // of the row after those
	refused bool  // the failure is final
	retryAt time.Time
}

// claimed is a row with an attempt under way. Its count includes that attempt. A later claim changes attempts and due.
type claimed struct {
	id, attempts, due int64
	request           client.Prepared
	receipt           client.Receipt
	again             bool // see [deliveredBefore]
}

// awaited returns the finished rows that others may wait for: the first one in its lane, the last one in the instance.
func (d *delivery) awaited() []int64 {
	switch {
	case d.refused:
		return []int64{d.rows[0].id, d.rows[d.arrived].id}
	case d.arrived > 0:
		return []int64{d.rows[0].id, d.rows[d.arrived-1].id}
	}
	return nil
}

// claim begins deliveries with those of the found rows that no other relay has, and stores the time of each first
// attempt. It also returns the rows for which there was no room.
func (s session) claim(found []int64, places, bytes int) (begun []*delivery, left []int64, err error) {
	now := s.now()
	heads, err := s.idsAmong(found, `SELECT id FROM {rows} WHERE id {ids} AND `+isWaiting+` AND `+isDue+`
		ORDER BY id LIMIT $2`+s.either(` FOR UPDATE SKIP LOCKED`, ``), now.UnixMilli(), places)
	if err != nil || len(heads) == 0 {
		return nil, nil, err
	}
	if len(heads) == places {
		left = slices.DeleteFunc(slices.Clone(found), func(id int64) bool { return id <= heads[places-1] })
	}
	var ids []int64
	var d *delivery // it can take more rows
	byID, first := map[int64]*claimed{}, s.firstOfInstance(`o.id >= r.id`, rowsInTurn)
	// An older row may have been committed since the search. The head may overtake it, but rows written after it may not.
	mayFollow := `r.attempts = 0 AND f.attempts = 0 AND NOT f.` + inLane + ` AND r.id = (` + s.firstOfInstance("TRUE", 1) + `)`
	err = s.among(heads, func(rows *sql.Rows) error {
		var head, id int64
		var size int
		var follows bool
		err := rows.Scan(&head, &id, &size, &follows)
		switch {
		case id == head && bytes > 0:
			d = &delivery{until: now.Add(claimTime).UnixMilli()}
			begun = append(begun, d)
		case id == head:
			d, left = nil, append(left, id)
		case !follows || size > bytes:
			d = nil
		}
		if d != nil {
			byID[id] = &claimed{}
			ids, d.rows, d.bytes, bytes = append(ids, id), append(d.rows, byID[id]), d.bytes+size, bytes-size
		}
		return err
	}, `SELECT r.id, f.id, length(f.message), `+mayFollow+` FROM {rows} r, {rows} f
		WHERE r.id {ids} AND f.id `+s.either(`= ANY(ARRAY(`+first+`))`, `IN (`+first+`)`)+` ORDER BY r.id, f.id`+s.either(` FOR UPDATE OF f`, ``))
	if err != nil {
		return nil, nil, err
	}
	return begun, left, s.among(ids, func(rows *sql.Rows) error {
		var c claimed
		var sent int64
		if err := rows.Scan(&c.id, &c.attempts, &c.due, &c.receipt.ID, &sent, &c.request.Operation, &c.request.TaskHub, &c.request.Instance, &c.request.Name, &c.request.Message, &c.again); err != nil {
			return err
		}
		if c.receipt.Sent = time.UnixMilli(sent); c.again { // the lost cluster has accepted its payload
			c.request.Message = wire.AppendPurpose(c.request.Message, true)
		}
		*byID[c.id] = c
		return nil
	}, `UPDATE {rows} SET sent = COALESCE(sent, $1), due = $2, attempts = attempts + 1 WHERE id {ids}
		RETURNING id, attempts, due, receipt, sent, operation, task_hub, instance, name, message, reason LIKE $3`,
		now.UnixMilli(), now.Add(claimTime).UnixMilli(), deliveredBefore+"%")
}

// judge decides what becomes of the row at which a delivery has failed.
func (b *Outbox) judge(ctx context.Context, d *delivery, c *claimed) {
	switch {
	case errors.Is(d.failure, reprise.ErrNoQueue) && c.attempts < noQueueAttempts:
		// The program that declares the queue may be starting. The cluster repeats its refusal unless the time is later.
		c.receipt.Sent = c.receipt.Sent.Add(time.Millisecond)
	case errors.Is(d.failure, client.ErrOtherCluster):
		chans.Signal(b.lost)
	case isFinal(d.failure):
		b.log.Error("the cluster refused a row of the outbox", "table", b.table, "row", c.id, "error", d.failure)
		d.refused = true
		return
	}
	if d.retryAt = b.now(); ctx.Err() != nil {
		return
	}
	d.retryAt = d.retryAt.Add(min(firstPause<<min(c.attempts-1, 16), longestPause))
	if c.attempts&(c.attempts-1) == 0 { // ever more seldom
		b.log.Warn("failed to deliver a row of the outbox", "table", b.table, "row", c.id, "attempts", c.attempts, "error", d.failure)
	}
	chans.Sleep(ctx, failureRest)
}

// record keeps the rows that have arrived, and ends the claims on the others. It may be repeated.
func (s session) record(ended []*delivery) error {
	var arrived []int64
	var receipts strings.Builder
	for i, d := range ended {
		for _, c := range d.rows[:d.arrived] {
			arrived = append(arrived, c.id)
			receipts.WriteString(c.receipt.ID + " ")
		}
		if err := s.release(d); err != nil {
			return err
		}
		if i+1 < len(ended) && ended[i+1].to == d.to {
			continue
		}
		// A database that has lost commits may have given an ID to another row.
		err := s.among(arrived, nil, `UPDATE {rows} SET refused = $2, reason = $3 WHERE id {ids} AND refused + 0 < $4
			AND `+s.either("strpos", "instr")+`($1, receipt) > 0`, receipts.String(), groupOf(d.to.cluster), d.to.cluster, firstGroup)
		if arrived = nil; err != nil {
			return err
		}
	}
	return nil
}

// release ends the claims on the rows of a delivery that have not arrived.
func (s session) release(d *delivery) error {
	unsent := d.rows[d.arrived:]
	if d.failure != nil {
		c, reason := unsent[0], d.failure.Error()
		if c.again {
			reason = deliveredBefore + "; " + reason
		}
		change, args := `refused = 1, due = 0`, []any{c.id, c.attempts, c.due, asText(reason)}
		if unsent = unsent[1:]; !d.refused {
			change, args = `sent = $5, due = $6`, append(args, c.receipt.Sent.UnixMilli(), d.retryAt.UnixMilli())
			if len(s.retries) < maxNext {
				s.retries = append(s.retries, retry{c.id, d.retryAt})
			}
		}
		if err := s.query(nil, `UPDATE {rows} SET reason = $4, `+change+` WHERE id = $1 AND attempts = $2 AND due = $3 AND `+isWaiting, args...); err != nil {
			return err
		}
	}
	var ids []int64
	for _, c := range unsent {
		ids = append(ids, c.id)
	}
	return s.among(ids, nil, `UPDATE {rows} SET attempts = 0, sent = NULL, due = $1
		WHERE id {ids} AND attempts = 1 AND due = $2 AND `+isWaiting, s.now().UnixMilli(), d.until)
}

// finalErrors are the refusals that are about the request itself. All others can pass, such as a full disk or a
// missing role, and must not let a later row overtake.
var finalErrors = []error{
	client.ErrExists, client.ErrNotFound, client.ErrEnded, client.ErrInvalid, client.ErrTooLarge, client.ErrExpired,
	reprise.ErrQueueFull, reprise.ErrNoQueue,
}

func isFinal(err error) bool {
	return slices.ContainsFunc(finalErrors, func(final error) bool { return errors.Is(err, final) })
}
