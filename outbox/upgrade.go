package outbox

import (
	"context"
	"errors"
	"time"

	"github.com/reprise-run/reprise/client"
)

// renewAfter is how long after its first attempt a row that waits for the upgrade gets a new time.
const renewAfter = 24 * time.Hour

// renew keeps a row from getting too old while it waits for an upgrade of the cluster. A format level never falls. So
// below its level no attempt has had an effect, and the present one can count as the first.
//
// The failure alone does not prove that: a proxy may give the same answer as an old node.
func (b *Outbox) renew(ctx context.Context, c *claimed, failure error) {
	now := b.now()
	if !errors.Is(failure, client.ErrRefused) || now.Sub(c.receipt.Sent) < renewAfter {
		return
	}
	needed, err := c.request.FormatLevel()
	if err != nil || b.level.Load() >= int64(needed) { // Deliver reports an unreadable row
		return
	}
	limited, cancel := context.WithTimeout(ctx, attemptTimeout)
	defer cancel()
	cluster, err := b.client.Cluster(limited)
	switch {
	case err == nil && cluster.FormatLevel < needed:
		c.receipt.Sent = now
	case err == nil:
		b.level.Store(int64(cluster.FormatLevel))
	case ctx.Err() == nil:
		b.log.Warn("failed to read the format level of the cluster", "table", b.table, "row", c.id, "error", err)
	}
}
