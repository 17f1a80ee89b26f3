package outbox

import (
	"context"
	"database/sql"
	"errors"
	"hash/crc32"
	"math"
	"time"

	"github.com/reprise-run/reprise/history"
)

// A delivered row stays in the table, because a restore takes the cluster back to a time before the delivery. A restored
// cluster has a new ID. So a kept row names the cluster that has taken it, and waits again if another one answers. It
// keeps its receipt and its time, and so takes effect only if the backup lacks it.
//
// Users have the table in their own migrations, so that needs no new column or index: reason has the ID of the cluster,
// and refused a hash of it. The index on refused then finds the rows of other clusters without reading the rest.

// maxKeep is how long a delivered row can be of use: until its receipt ends, less the day by which clocks may differ.
const maxKeep = history.ReceiptAge - 24*time.Hour

// firstGroup is the least value of the column refused in a kept row. Below it are the waiting and the refused rows.
const firstGroup = 2

// groupOf returns the value of the column refused for the rows that a cluster has taken.
func groupOf(cluster string) int64 {
	return firstGroup + int64(crc32.ChecksumIEEE([]byte(cluster)))%(math.MaxInt16-firstGroup)
}

// target is the cluster to which a relay delivers. All rows that other clusters have taken were waiting again before it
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
		err = b.takeBackFromOthers(ctx, cluster)
	}
	switch before := b.target.Load(); {
	case err == nil && cluster != before.cluster:
		b.target.Store(&target{cluster: cluster})
	case err != nil && before.unknown != nil: // only the text, because a refusal of this call is not one of a row
		b.target.Store(&target{unknown: errors.New(err.Error())})
	}
	return err
}

// takeBackFromOthers lets the rows wait again that another cluster has taken. If two clusters share a group, the rows of
// the earlier one come first in it, because nothing is delivered to the later one until they are gone.
func (b *Outbox) takeBackFromOthers(ctx context.Context, cluster string) error {
	for group := int64(firstGroup); ; {
		var taker string
		var found bool
		err := b.takeTurn(ctx, false, func(s session) error {
			return s.query(func(rows *sql.Rows) error {
				found = true
				return rows.Scan(&group, &taker)
			}, `SELECT refused, reason FROM {rows} WHERE refused >= $1 ORDER BY refused, id LIMIT 1`, group)
		})
		if err != nil || !found {
			return err
		}
		if taker == cluster {
			group++
			continue
		}
		// A row with an attempt keeps its time even if its turn does not come; see [session.release].
		var changed []int64
		err = b.takeTurn(ctx, true, func(s session) (err error) {
			changed, err = s.ids(`UPDATE {rows} SET refused = 0, reason = '', due = 0, attempts = 1 WHERE id IN (SELECT id FROM {rows}
				WHERE `+s.span(group, "0", lastID)+` AND reason <> $1 ORDER BY refused, id LIMIT $2`+s.either(` FOR UPDATE`, ``)+`)
				RETURNING id`, cluster, changedAtOnce)
			return err
		})
		if err != nil {
			return err
		}
		if len(changed) > 0 {
			b.log.Info("found rows of the outbox that another cluster has taken; they are delivered again", "table", b.table, "rows", len(changed), "from", taker, "to", cluster)
		}
	}
}

// forgetKept deletes the rows that the target has taken long ago. Rows are mostly delivered in the order of their IDs,
// so it reads only the first page of their group. It gives way if the cluster may have changed.
func (b *Outbox) forgetKept(ctx context.Context) error {
	group, before := groupOf(b.target.Load().cluster), b.now().Add(-b.keep).UnixMilli()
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
