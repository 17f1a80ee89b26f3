package route

import (
	"context"
	"fmt"
	"reflect"
	"sync"

	"github.com/vmihailenco/msgpack/v5"

	"github.com/reprise-run/reprise/cluster/layout"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/peer"
	"github.com/reprise-run/reprise/partition/leader"
)

// Reading describes a request to the leader of a partition that concerns no single instance, and
// changes nothing.
type Reading[Q, A any] struct {
	method    peer.Method
	partition func(Q) uint32
	call      func(*leader.Leader, context.Context, Q) (A, error)
}

// Read brings a request to the leader.
func (kind Reading[Q, A]) Read(ctx context.Context, r *Router, q Q) (answer A, err error) {
	p := kind.partition(q)
	err = r.Do(ctx, func() (uint32, bool) { return p, true },
		func(ctx context.Context, l *leader.Leader) (err error) {
			answer, err = kind.call(l, ctx, q)
			return err
		},
		func(ctx context.Context, to peer.NodeID) error {
			body, err := msgpack.Marshal(q)
			if err != nil {
				return fmt.Errorf("encode request: %w", err)
			}
			b, err := r.rpc.Call(ctx, to, kind.method, body)
			if err != nil {
				return err
			}
			var a A
			if err := msgpack.Unmarshal(b, &a); err != nil {
				return fmt.Errorf("decode answer: %w", err)
			}
			answer = a
			return nil
		})
	return answer, err
}

// serve answers forwarded requests of a kind. It never forwards them again.
func (kind Reading[Q, A]) serve(r *Router) {
	r.rpc.Handle(kind.method, func(ctx context.Context, _ peer.NodeID, body []byte) ([]byte, error) {
		var q Q
		if err := msgpack.Unmarshal(body, &q); err != nil {
			return nil, fmt.Errorf("decode request: %w", err)
		}
		p := kind.partition(q)
		l, _ := r.Here(p)
		if l == nil {
			return nil, r.NotHere(p)
		}
		answer, err := kind.call(l, ctx, q)
		if err != nil {
			return nil, err
		}
		return msgpack.Marshal(answer)
	})
}

func (Reading[Q, A]) types() (request, answer reflect.Type) {
	return reflect.TypeFor[Q](), reflect.TypeFor[A]()
}

// CountHubs counts the orchestrations of a task hub in all partitions; "": of all task hubs.
func (r *Router) CountHubs(ctx context.Context, l *layout.Layout, hub history.TaskHub) (map[history.TaskHub]leader.HubCount, error) {
	var mu sync.Mutex
	total := make(map[history.TaskHub]leader.HubCount)
	err := InParallel(len(l.Partitions), func(i int) error {
		req := leader.HubCountsRequest{Partition: l.Partitions[i].ID, Hub: hub}
		counts, err := HubCounts.Read(ctx, r, req)
		if err != nil {
			return fmt.Errorf("count the orchestrations of partition %d: %w", req.Partition, err)
		}
		mu.Lock()
		defer mu.Unlock()
		for name, c := range counts {
			t := total[name]
			total[name] = leader.HubCount{Open: t.Open + c.Open, Ended: t.Ended + c.Ended, Bytes: t.Bytes + c.Bytes}
		}
		return nil
	})
	return total, err
}
