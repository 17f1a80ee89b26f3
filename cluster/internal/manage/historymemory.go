package manage

import (
	"context"

	"github.com/reprise-run/reprise/internal/memory"
)

// historyMemory is the memory of a caller that reads a history page by page, and may keep all of it. The zero value
// has taken nothing. The length of the history is not known beforehand, so it takes memory before the second page.
type historyMemory struct {
	pool  *memory.Pool
	bytes int64
}

// historyMemoryBytes is what it takes, unless that is more than half of the pool.
const historyMemoryBytes = 3 * maxForkBytes

// reserve waits for the memory, unless it has that already.
func (r *historyMemory) reserve(ctx context.Context, pool *memory.Pool) error {
	if r.pool != nil {
		return nil
	}
	bytes := min(historyMemoryBytes, pool.Size()/2)
	if err := pool.Take(ctx, bytes); err != nil {
		return err
	}
	r.pool, r.bytes = pool, bytes
	return nil
}

func (r *historyMemory) release() { r.pool.Give(r.bytes) }
