package route

import (
	"context"
	"fmt"
	"reflect"

	"github.com/vmihailenco/msgpack/v5"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster/internal/member/rpc"
	"github.com/reprise-run/reprise/internal/peer"
	"github.com/reprise-run/reprise/partition/leader"
)

// kind is a [Request] or a [Reading] without its types: q and answer are pointers. It does all the work, because generic
// code is compiled again for each request, and in each package that sends it.
type kind struct {
	method        peer.Method
	refusedWhole  bool
	storesNothing bool

	blank func() (q, answer any)
	call  func(l *leader.Leader, ctx context.Context, q, answer any) error
	// A Request has head, and a Reading has partition.
	head      func(q any) head
	partition func(q any) uint32
}

// declared has all kinds. It does not change after all packages are initialized.
var declared []*kind

func newKind[Q, A any](method peer.Method, call func(*leader.Leader, context.Context, Q) (A, error)) *kind {
	k := &kind{
		method: method,
		blank:  func() (q, answer any) { return new(Q), new(A) },
		call: func(l *leader.Leader, ctx context.Context, q, answer any) (err error) {
			*answer.(*A), err = call(l, ctx, *q.(*Q))
			return err
		},
	}
	declared = append(declared, k)
	return k
}

// send brings a request to the leader of its partition.
func (k *kind) send(ctx context.Context, r *Router, q, answer any) error {
	return r.Do(ctx, func() (uint32, bool) { return k.partitionOf(r, q) },
		func(ctx context.Context, l *leader.Leader) error { return k.call(l, ctx, q, answer) },
		func(ctx context.Context, to peer.NodeID) error {
			body, err := msgpack.Marshal(q) // for each try, so that it is garbage while the call waits
			if err != nil {
				return fmt.Errorf("encode request: %w", err)
			}
			b, err := r.rpc.Call(ctx, to, k.method, body)
			if err != nil && k.refusedWhole {
				return withRetryAfter(err)
			}
			if err != nil {
				return err
			}
			return decodeAnswer(b, answer)
		})
}

// Serve answers all requests that other nodes forward to this one. It never forwards them again.
func (r *Router) Serve() {
	for _, k := range declared {
		r.rpc.Handle(k.method, func(ctx context.Context, _ peer.NodeID, body []byte) ([]byte, error) { return k.serve(ctx, r, body) })
	}
}

func (k *kind) serve(ctx context.Context, r *Router, body []byte) ([]byte, error) {
	q, answer := k.blank()
	if err := msgpack.Unmarshal(body, q); err != nil {
		return nil, fmt.Errorf("decode request: %w", err)
	}
	p, ok := k.partitionOf(r, q)
	if !ok {
		return nil, rpc.ErrNotReady
	}
	l, _ := r.Here(p)
	if l == nil {
		return nil, r.NotHere(p)
	}
	if err := k.call(l, ctx, q, answer); err != nil {
		return nil, err
	}
	if page, ok := answer.(*api.HistoryPage); ok {
		return encodeHistoryPage(*page)
	}
	return msgpack.Marshal(answer)
}

func (k *kind) partitionOf(r *Router, q any) (uint32, bool) {
	if k.partition != nil {
		return k.partition(q), true
	}
	return r.PartitionOf(k.head(q).instance)
}

func decodeAnswer(b []byte, answer any) (err error) {
	if page, ok := answer.(*api.HistoryPage); ok {
		*page, err = decodeHistoryPage(b)
		return err
	}
	forget(answer)
	if err := msgpack.Unmarshal(b, answer); err != nil {
		return fmt.Errorf("decode answer: %w", err)
	}
	return nil
}

// forget removes what a failed try has left in an answer.
func forget(answer any) { reflect.ValueOf(answer).Elem().SetZero() }

// SentTypes returns the types of all requests and answers as they travel, for the test of their fields' names.
func SentTypes() (all []reflect.Type) {
	for _, k := range declared {
		q, answer := k.blank()
		if _, ok := answer.(*api.HistoryPage); ok {
			answer = new(historyPage)
		}
		all = append(all, reflect.TypeOf(q).Elem(), reflect.TypeOf(answer).Elem())
	}
	return all
}
