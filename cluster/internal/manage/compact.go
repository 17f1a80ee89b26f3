package manage

import (
	"context"
	"errors"
	"fmt"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster/internal/member/route"
	"github.com/reprise-run/reprise/cluster/internal/member/rpc"
	"github.com/reprise-run/reprise/internal/layout"
	"github.com/reprise-run/reprise/internal/peer"
	"github.com/reprise-run/reprise/partition/leader"
	"github.com/reprise-run/reprise/raftlog"
)

var (
	methodBarrier = rpc.Declare[uint32, uint64]("partition/barrier", rpc.JSON)
	methodCompact = rpc.Declare[compactRequest, Compacted]("cluster/compact", rpc.JSON)
)

// Compacted says how many bytes a node had on its disk before and after [Admin.CompactNode].
type Compacted struct{ Before, After uint64 }

// compactRequest asks a node to compact. Through says which entry of each log it must have applied first.
type compactRequest struct{ Through map[raftlog.GroupID]uint64 }

// CompactNode removes from the disk of a node what was deleted before the call. Errors: [ErrNoNode], ErrUnavailable.
func (ad *Admin) CompactNode(ctx context.Context, name string) (Compacted, error) {
	l := ad.layouts.Current()
	if l == nil {
		return Compacted{}, fmt.Errorf("%w: %w", rpc.ErrUnavailable, rpc.ErrNotReady)
	}
	to := peer.NodeID(name)
	if _, ok := l.Node(to); !ok {
		return Compacted{}, fmt.Errorf("compact node %q: %w", name, ErrNoNode)
	}
	if _, err := ad.barriers(ctx, l); err != nil { // or delivered messages would keep the blobs that they name
		return Compacted{}, err
	}
	if err := ad.collector.CollectAll(ctx); err != nil {
		return Compacted{}, err
	}
	through, err := ad.barriers(ctx, l)
	if err != nil {
		return Compacted{}, err
	}
	req := compactRequest{through}
	if to == ad.self {
		return ad.compactHere(ctx, req)
	}
	done, err := methodCompact.Call(ctx, ad.rpc, to, req)
	if rpc.Retryable(err) {
		err = fmt.Errorf("%w: %w", rpc.ErrUnavailable, err)
	}
	if err != nil {
		return done, fmt.Errorf("compact node %q: %w", name, err)
	}
	return done, nil
}

// barriers is [Admin.barrier] for all partitions.
func (ad *Admin) barriers(ctx context.Context, l *layout.Layout) (map[raftlog.GroupID]uint64, error) {
	indexes := make([]uint64, len(l.Partitions))
	err := route.InParallel(len(indexes), func(i int) (err error) {
		indexes[i], err = ad.barrier(ctx, l.Partitions[i].ID)
		return err
	})
	through := make(map[raftlog.GroupID]uint64)
	for i, index := range indexes {
		through[raftlog.GroupID(l.Partitions[i].ID)] = index
	}
	return through, err
}

// barrier writes an entry without data to the log of a partition, and returns its index. Nodes that have
// applied it have everything that was deleted before.
func (ad *Admin) barrier(ctx context.Context, partition uint32) (index uint64, err error) {
	err = ad.router.Do(ctx, func() (uint32, bool) { return partition, true },
		func(ctx context.Context, l *leader.Leader) (err error) {
			index, err = ad.barrierHere(ctx, l, partition)
			return err
		},
		func(ctx context.Context, to peer.NodeID) (err error) {
			index, err = methodBarrier.Call(ctx, ad.rpc, to, partition)
			return err
		})
	if err != nil {
		return 0, fmt.Errorf("write a barrier to the log of partition %d: %w", partition, err)
	}
	return index, nil
}

// barrierHere writes the entry at the leader's node.
func (ad *Admin) barrierHere(ctx context.Context, l *leader.Leader, partition uint32) (uint64, error) {
	if err := l.TrimLanes(ctx); err != nil {
		return 0, err
	}
	r := ad.replicas.Get(partition)
	if r == nil {
		return 0, ad.router.NotHere(partition)
	}
	index, err := r.Group.Barrier()
	if err != nil {
		return 0, fmt.Errorf("%w: %w", api.ErrNotLeading, err)
	}
	return index, nil
}

func (ad *Admin) handleBarrier(ctx context.Context, _ peer.NodeID, partition uint32) (uint64, error) {
	l, _ := ad.router.Here(partition)
	if l == nil {
		return 0, ad.router.NotHere(partition)
	}
	return ad.barrierHere(ctx, l, partition)
}

// compactHere compacts the stores of this node.
func (ad *Admin) compactHere(ctx context.Context, req compactRequest) (done Compacted, err error) {
	if done.Before, err = ad.host.DiskBytes(); err != nil {
		return done, err
	}
	ad.log.Info("compacting the stores", "bytes", done.Before)
	if err := ad.host.Compact(ctx, req.Through); errors.Is(err, raftlog.ErrClosed) {
		return done, fmt.Errorf("%w: %w", rpc.ErrUnavailable, err)
	} else if err != nil {
		return done, err
	}
	if done.After, err = ad.host.DiskBytes(); err != nil {
		return done, err
	}
	ad.log.Info("compacted the stores", "bytes", done.After, "before", done.Before)
	return done, nil
}

func (ad *Admin) handleCompact(ctx context.Context, _ peer.NodeID, req compactRequest) (Compacted, error) {
	return ad.compactHere(ctx, req)
}
