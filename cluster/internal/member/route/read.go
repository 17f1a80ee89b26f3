package route

import (
	"context"
	"fmt"
	"sync"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/layout"
	"github.com/reprise-run/reprise/internal/peer"
	"github.com/reprise-run/reprise/partition/leader"
)

// Reading is a kind of request to the leader of a partition that concerns no single instance, and
// changes nothing.
type Reading[Q, A any] struct{ kind *kind }

// reading declares a [Reading].
type reading[Q, A any] struct {
	method    peer.Method
	partition func(Q) uint32
	call      func(*leader.Leader, context.Context, Q) (A, error)
}

func declareReading[Q, A any](d reading[Q, A]) *Reading[Q, A] {
	k := newKind(d.method, d.call)
	k.partition = func(q any) uint32 { return d.partition(*q.(*Q)) }
	return &Reading[Q, A]{k}
}

// Read brings a request to the leader.
func (t *Reading[Q, A]) Read(ctx context.Context, r *Router, q Q) (answer A, err error) {
	err = t.kind.send(ctx, r, &q, &answer)
	return answer, err
}

// CountHubs counts the orchestrations of a task hub in all partitions; "": of all task hubs.
func (r *Router) CountHubs(ctx context.Context, l *layout.Layout, hub history.TaskHub) (map[history.TaskHub]api.HubCount, error) {
	var mu sync.Mutex
	total := make(map[history.TaskHub]api.HubCount)
	err := InParallel(len(l.Partitions), func(i int) error {
		req := api.HubCountsRequest{Partition: l.Partitions[i].ID, Hub: hub}
		counts, err := HubCounts.Read(ctx, r, req)
		if err != nil {
			return fmt.Errorf("count the orchestrations of partition %d: %w", req.Partition, err)
		}
		mu.Lock()
		defer mu.Unlock()
		for name, c := range counts {
			t := total[name]
			total[name] = api.HubCount{Open: t.Open + c.Open, Ended: t.Ended + c.Ended, Bytes: t.Bytes + c.Bytes}
		}
		return nil
	})
	return total, err
}
