//go:build long

package sim

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
)

// batchItem is an item of a batch, and the cursor of the page that begins with it.
type batchItem struct {
	Batch      uint64
	Number, Of int
}

var (
	wholeBatch = reprise.NewOrchestrator[batchItem, int64]("sim.batch")
	listItems  = reprise.NewActivity[batchItem, reprise.Page[batchItem, batchItem]]("sim.list-items")
	doItem     = reprise.NewActivity[batchItem, reprise.None]("sim.do-item")
)

// startedBatch is the acknowledged start of a run with a batch.
type startedBatch struct {
	ref   api.InstanceRef
	first batchItem
}

// itemKeys has the idempotency keys with which each item has run.
type itemKeys struct {
	mu sync.Mutex
	of map[batchItem][]string
}

func (k *itemKeys) note(item batchItem, key string) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.of == nil {
		k.of = map[batchItem][]string{}
	}
	if !slices.Contains(k.of[item], key) {
		k.of[item] = append(k.of[item], key)
	}
}

func (k *itemKeys) read(item batchItem) []string {
	k.mu.Lock()
	defer k.mu.Unlock()
	return slices.Clone(k.of[item])
}

func (k *itemKeys) bindBatches(r *reprise.Registry) {
	reprise.Bind(r, wholeBatch, func(o *reprise.Orchestration, first batchItem) (int64, error) {
		report, err := reprise.Batch(o, listItems, doItem, reprise.Limit(3), reprise.From(first))
		return report.Done, err
	})
	reprise.Bind(r, listItems, func(_ context.Context, at batchItem) (page reprise.Page[batchItem, batchItem], _ error) {
		for ; at.Number < at.Of && len(page.Items) < 5; at.Number++ {
			page.Items = append(page.Items, at)
		}
		if at.Number < at.Of {
			page.Next = at
		}
		return page, nil
	})
	reprise.Bind(r, doItem, reprise.NoOutput(func(ctx context.Context, item batchItem) error {
		k.note(item, reprise.Attempt(ctx).Key)
		pause(ctx, time.Duration(item.Number%4)*400*time.Millisecond)
		return context.Cause(ctx)
	}))
}

func (c *client) startBatch() {
	first := batchItem{Batch: c.rng.Uint64() >> 12, Of: c.rng.IntN(12)}
	if ref, ok := c.startIn("sim", "batch-", wholeBatch.Name(), first); ok {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.batches = append(c.batches, startedBatch{ref, first})
	}
}

// checkBatches checks that each batch has completed, and that each of its items has run with one key (G1).
func (l *workload) checkBatches(keys *itemKeys) {
	c := l.client(0, 22)
	for _, b := range l.batches {
		if l.enough() {
			return
		}
		if end, err := c.awaitEnd(b.ref); err != nil || end.Status != history.Completed || string(end.Output) != fmt.Sprint(b.first.Of) {
			l.complain("G1: %s is %v with %s items done, want %d; %v, failure %+v", b.ref.ID, end.Status, end.Output, b.first.Of, err, end.Failure)
			continue
		}
		for item := b.first; item.Number < item.Of; item.Number++ {
			if had := keys.read(item); len(had) != 1 {
				l.complain("G1: item %d of %s has run with the keys %q", item.Number, b.ref.ID, had)
			}
		}
	}
}
