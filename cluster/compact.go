package cluster

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/reprise-run/reprise/cluster/internal/route"
	"github.com/reprise-run/reprise/cluster/internal/rpc"
	"github.com/reprise-run/reprise/internal/peer"
	"github.com/reprise-run/reprise/partition/leader"
	"github.com/reprise-run/reprise/raftlog"
)

const (
	methodBarrier = peer.Method("partition/barrier")
	methodCompact = peer.Method("cluster/compact")
)

// Compacted says how many bytes a node had on its disk before and after [Node.CompactNode].
type Compacted struct{ Before, After uint64 }

// compactRequest asks a node to compact. Through says which entry of each log it must have applied first.
type compactRequest struct{ Through map[raftlog.GroupID]uint64 }

// CompactNode removes from the disk of a node what was deleted before the call. Errors: [ErrNoNode], ErrUnavailable.
func (n *Node) CompactNode(ctx context.Context, name string) (Compacted, error) {
	l := n.layouts.Current()
	if l == nil {
		return Compacted{}, fmt.Errorf("%w: %w", ErrUnavailable, rpc.ErrNotReady)
	}
	to := peer.NodeID(name)
	if _, ok := l.Node(to); !ok {
		return Compacted{}, fmt.Errorf("compact %s: %w", name, ErrNoNode)
	}
	indexes := make([]uint64, len(l.Partitions))
	err := route.InParallel(len(indexes), func(i int) (err error) {
		indexes[i], err = n.barrier(ctx, l.Partitions[i].ID)
		return err
	})
	if err != nil {
		return Compacted{}, err
	}
	req := compactRequest{Through: make(map[raftlog.GroupID]uint64)}
	for i, index := range indexes {
		req.Through[raftlog.GroupID(l.Partitions[i].ID)] = index
	}
	if to == n.self {
		return n.compactHere(ctx, req)
	}
	var done Compacted
	b, err := n.rpc.Call(ctx, to, methodCompact, route.MustJSON(req))
	if err == nil {
		err = json.Unmarshal(b, &done)
	} else if rpc.Retryable(err) {
		err = fmt.Errorf("%w: %w", ErrUnavailable, err)
	}
	if err != nil {
		return done, fmt.Errorf("compact %s: %w", name, err)
	}
	return done, nil
}

// barrier writes an entry without data to the log of a partition, and returns its index. Nodes that have
// applied it have everything that was deleted before.
func (n *Node) barrier(ctx context.Context, partition uint32) (index uint64, err error) {
	err = n.router.Do(ctx, func() (uint32, bool) { return partition, true },
		func(ctx context.Context, l *leader.Leader) (err error) {
			index, err = n.barrierHere(ctx, l, partition)
			return err
		},
		func(ctx context.Context, to peer.NodeID) error {
			b, err := n.rpc.Call(ctx, to, methodBarrier, route.MustJSON(partition))
			if err != nil {
				return err
			}
			return json.Unmarshal(b, &index)
		})
	if err != nil {
		return 0, fmt.Errorf("write a barrier to the log of partition %d: %w", partition, err)
	}
	return index, nil
}

func (n *Node) barrierHere(ctx context.Context, l *leader.Leader, partition uint32) (uint64, error) {
	if err := l.TrimLanes(ctx); err != nil {
		return 0, err
	}
	r := n.replicas.Get(partition)
	if r == nil {
		return 0, n.router.NotHere(partition)
	}
	index, err := r.Group.Barrier()
	if err != nil {
		return 0, fmt.Errorf("%w: %w", leader.ErrNotLeading, err)
	}
	return index, nil
}

func (n *Node) handleBarrier(ctx context.Context, _ peer.NodeID, body []byte) ([]byte, error) {
	var partition uint32
	if err := json.Unmarshal(body, &partition); err != nil {
		return nil, fmt.Errorf("decode request: %w", err)
	}
	l, _ := n.router.Here(partition)
	if l == nil {
		return nil, n.router.NotHere(partition)
	}
	index, err := n.barrierHere(ctx, l, partition)
	if err != nil {
		return nil, err
	}
	return route.MustJSON(index), nil
}

func (n *Node) compactHere(ctx context.Context, req compactRequest) (done Compacted, err error) {
	if done.Before, err = n.host.DiskBytes(); err != nil {
		return done, err
	}
	n.log.Info("compacting the stores", "bytes", done.Before)
	if err := n.host.Compact(ctx, req.Through); errors.Is(err, raftlog.ErrClosed) {
		return done, fmt.Errorf("%w: %w", ErrUnavailable, err)
	} else if err != nil {
		return done, err
	}
	if done.After, err = n.host.DiskBytes(); err != nil {
		return done, err
	}
	n.log.Info("compacted the stores", "bytes", done.After, "before", done.Before)
	return done, nil
}

func (n *Node) handleCompact(ctx context.Context, _ peer.NodeID, body []byte) ([]byte, error) {
	var req compactRequest
	if err := json.Unmarshal(body, &req); err != nil {
		return nil, fmt.Errorf("decode request: %w", err)
	}
	done, err := n.compactHere(ctx, req)
	if err != nil {
		return nil, err
	}
	return route.MustJSON(done), nil
}
