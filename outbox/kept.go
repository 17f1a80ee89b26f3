package outbox

import (
	"context"
	"database/sql"
	"errors"
	"hash/crc32"
	"math"
	"slices"
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/clusterid"
)

// A delivered row stays in the table, because a restore takes the cluster back to a time before the delivery. A restored
// cluster has a new ID. So a kept row names the cluster that has taken it, and waits again if a related one answers. It
// keeps its receipt and its time, and so takes effect only if the backup lacks it. An unrelated cluster has no receipts,
// so it gets no such row.
//
// Users have the table in their own migrations, so that needs no new column or index: reason has the ID of the cluster,
// and refused a hash of it. The index on refused then finds the rows of other clusters without reading the rest.

// maxKeep is how long a delivered row can be of use: until its receipt ends, less the day by which clocks may differ.
const maxKeep = history.ReceiptAge - 24*time.Hour

// firstGroup is the least value of the column refused in a kept row. Below it are the waiting and the refused rows.
const firstGroup = 2

// deliveredBefore begins the reason of a kept row that waits again. It tells the relay and people that the row has been accepted.
const deliveredBefore = "it was delivered before a restore"

// groupOf returns the value of the column refused for the rows that a cluster has taken.
func groupOf(cluster string) int64 {
	return firstGroup + int64(crc32.ChecksumIEEE([]byte(cluster)))%(math.MaxInt16-firstGroup)
}

// target is the cluster to which a relay delivers. All rows that related clusters have taken were waiting again before it
// became the target, so nothing overtakes them. Any other cluster refuses the deliveries.
type target struct {
	cluster string
	unknown error // why no cluster has been the target yet
}

var errNotAsked = errors.New("the relay has not asked for the ID of the cluster yet")

// follow makes the cluster that answers now the target.
func (b *Outbox) follow(ctx context.Context) error {
	limited, cancel := context.WithTimeout(ctx, attemptTimeout)
	defer cancel()
	cluster, err := b.client.ClusterID(limited)
	if err == nil {
		err = b.takeBackFromRelated(ctx, cluster)
	}
	switch before := b.target.Load(); {
	case err == nil && cluster != before.cluster:
		b.target.Store(&target{cluster: cluster})
	case err != nil && before.unknown != nil: // only the text, because a refusal of this call is not one of a row
		b.target.Store(&target{unknown: errors.New(err.Error())})
	}
	return err
}

// taker is a cluster that has kept rows in a group.
type taker struct {
	group   int64
	cluster string
}

// takers returns those of the first and of the last row of each group. They differ if two clusters share it.
func (b *Outbox) takers(ctx context.Context) (all []taker, _ error) {
	for from := int64(firstGroup); ; {
		var found []taker
		add := func(rows *sql.Rows) error {
			var t taker
			err := rows.Scan(&t.group, &t.cluster)
			found = append(found, t)
			return err
		}
		err := b.takeTurn(ctx, false, func(s session) error {
			found = nil
			err := s.query(add, `SELECT refused, reason FROM {rows} WHERE refused >= $1 ORDER BY refused, id LIMIT 1`, from)
			if err != nil || found == nil {
				return err
			}
			return s.query(add, `SELECT refused, reason FROM {rows} WHERE `+s.span(found[0].group, "0", lastID)+` ORDER BY refused DESC, id DESC LIMIT 1`)
		})
		if err != nil || found == nil {
			return all, err
		}
		if all, from = append(all, slices.Compact(found)...), found[0].group+1; from > math.MaxInt16 {
			return all, nil
		}
	}
}

// takeBackFromRelated lets the rows wait again that a related cluster has taken.
func (b *Outbox) takeBackFromRelated(ctx context.Context, cluster string) error {
	all, err := b.takers(ctx)
	for _, t := range all {
		for more := t.cluster != cluster && clusterid.Related(t.cluster, cluster); more && err == nil; {
			// A row with an attempt keeps its time even if its turn does not come; see [session.release].
			var changed []int64
			err = b.takeTurn(ctx, true, func(s session) (err error) {
				changed, err = s.ids(`UPDATE {rows} SET refused = 0, reason = $3, due = 0, attempts = 1 WHERE id IN (SELECT id FROM {rows}
					WHERE `+s.span(t.group, "0", lastID)+` AND reason = $1 ORDER BY refused, id LIMIT $2`+s.either(` FOR UPDATE`, ``)+`)
					RETURNING id`, t.cluster, changedAtOnce, deliveredBefore)
				return err
			})
			if more = len(changed) > 0; more && err == nil {
				b.log.Info("the cluster was restored, so rows of the outbox are delivered again", "table", b.table, "rows", len(changed), "from", t.cluster, "to", cluster)
			}
		}
	}
	return err
}

// forgetKept deletes the rows that were delivered long ago. Call it only after the target has answered.
func (b *Outbox) forgetKept(ctx context.Context) error {
	all, err := b.takers(ctx)
	for i := 0; i < len(all) && err == nil; i++ {
		err = b.forgetGroup(ctx, all[i].group)
	}
	return err
}

// forgetGroup reads only the first page of a group, because rows are mostly delivered in the order of their IDs. It
// gives way if the cluster may have changed.
func (b *Outbox) forgetGroup(ctx context.Context, group int64) error {
	before := b.now().Add(-b.keep).UnixMilli()
	for len(b.lost) == 0 {
		var old []int64
		err := b.takeTurn(ctx, false, func(s session) (err error) {
			old, err = s.ids(`SELECT id FROM (SELECT id, COALESCE(sent, created) AS sent FROM {rows} WHERE `+s.span(group, "0", lastID)+`
				ORDER BY refused, id LIMIT $1) page WHERE sent <= $2`, changedAtOnce, before)
			return err
		})
		if err != nil || len(old) == 0 {
			return err
		}
		err = b.takeTurn(ctx, true, func(s session) error {
			return s.among(old, nil, `DELETE FROM {rows} WHERE id {ids} AND refused + 0 = $1`, group)
		})
		if err != nil || len(old) < changedAtOnce/2 {
			return err
		}
	}
	return nil
}
