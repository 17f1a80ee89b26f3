package manage

import (
	"context"

	"github.com/reprise-run/reprise/internal/memory"
)

// longRead is the memory of a caller that reads a history page by page, and may keep all of it. The zero value
// has taken nothing. The length of the history is not known beforehand, so it takes memory before the second page.
type longRead struct {
	pool  *memory.Pool
	bytes int64
}

// longReadBytes is what it takes, unless that is more than half of the pool.
const longReadBytes = 3 * maxForkBytes

// take waits for the memory, unless it has that already.
func (r *longRead) take(ctx context.Context, pool *memory.Pool) error {
	if r.pool != nil {
		return nil
	}
	bytes := min(longReadBytes, pool.Size()/2)
	if err := pool.Take(ctx, bytes); err != nil {
		return err
	}
	r.pool, r.bytes = pool, bytes
	return nil
}

func (r *longRead) give() { r.pool.Give(r.bytes) }
