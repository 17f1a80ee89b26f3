package cluster

import (
	"context"
	"fmt"

	"github.com/vmihailenco/msgpack/v5"

	"github.com/reprise-run/reprise/internal/peer"
	"github.com/reprise-run/reprise/partition/leader"
)

// reading describes a request to the leader of a partition that concerns no single instance, and
// changes nothing.
type reading[Q, A any] struct {
	method    peer.Method
	partition func(Q) uint32
	call      func(*leader.Leader, context.Context, Q) (A, error)
}

// readFrom brings a request to the leader.
func readFrom[Q, A any](ctx context.Context, r *router, kind reading[Q, A], q Q) (answer A, err error) {
	p := kind.partition(q)
	err = r.route(ctx, func() (uint32, bool) { return p, true },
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

// serveReading answers forwarded requests of a kind. It never forwards them again.
func serveReading[Q, A any](r *router, kind reading[Q, A]) {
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
