package route

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster/internal/member/rpc"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition"
	"github.com/reprise-run/reprise/partition/leader"
)

// The requests about blobs. Those that change a partition may be repeated like reads.
var (
	WriteBlob = declareReading(reading[api.WriteBlobRequest, struct{}]{
		method:    "blob/write",
		partition: func(q api.WriteBlobRequest) uint32 { return q.Partition },
		call: noAnswer(func(l *leader.Leader, ctx context.Context, q api.WriteBlobRequest) error {
			return leader.Blobs{Of: l}.Write(ctx, q)
		}),
	})
	ReadBlob = declareReading(reading[api.ReadBlobRequest, history.BlobPiece]{
		method:    "blob/read",
		partition: func(q api.ReadBlobRequest) uint32 { return q.Partition },
		call:      onBlobs(leader.Blobs.Read),
	})
	LooseBlobs = declareReading(reading[api.LooseBlobsRequest, partition.LooseBlobs]{
		method:    "blob/loose",
		partition: func(q api.LooseBlobsRequest) uint32 { return q.Partition },
		call:      onBlobs(leader.Blobs.Loose),
	})
	DeleteBlobs = declareReading(reading[leader.DeleteBlobsRequest, int]{
		method:    "blob/delete",
		partition: func(q leader.DeleteBlobsRequest) uint32 { return q.Partition },
		call:      onBlobs(leader.Blobs.Delete),
	})
	nameBlobs = declareReading(reading[api.NameBlobsRequest, struct{}]{
		method:    "blob/name",
		partition: func(q api.NameBlobsRequest) uint32 { return q.Partition },
		call: noAnswer(func(l *leader.Leader, ctx context.Context, q api.NameBlobsRequest) error {
			return leader.Blobs{Of: l}.Name(ctx, q)
		}),
	})
	followCut = declareReading(reading[cutRequest, uint64]{
		method:    "partition/follow-cut",
		partition: func(q cutRequest) uint32 { return q.Partition },
		call: func(l *leader.Leader, ctx context.Context, q cutRequest) (uint64, error) {
			return l.TakeCut(ctx, q.Number)
		},
	})
)

// onBlobs adapts a method of the leader's blobs.
func onBlobs[Q, A any](call func(leader.Blobs, context.Context, Q) (A, error)) func(*leader.Leader, context.Context, Q) (A, error) {
	return func(l *leader.Leader, ctx context.Context, q Q) (A, error) { return call(leader.Blobs{Of: l}, ctx, q) }
}

// cutRequest has the argument of [leader.Leader.TakeCut].
type cutRequest struct {
	Partition uint32
	Number    uint64
}

// FollowCut is [leader.Leader.TakeCut] for any partition.
func (r *Router) FollowCut(ctx context.Context, partition uint32, number uint64) (newest uint64, err error) {
	return followCut.Read(ctx, r, cutRequest{partition, number})
}

// namedAtOnce is how many blobs one entry notes as named.
const namedAtOnce = 1000

// Naming calls send, which stores the names of blobs in the partition of a slot. A caller carries them there outside of
// the lanes, so no cut knows of their way:
//
//   - Before, the partition follows those of the blobs into their cut. So no backup has a name without its blob.
//   - Afterwards, the blobs count as used. So no collector deletes them that has searched the partition before.
func (r *Router) Naming(ctx context.Context, hub history.TaskHub, slot history.Slot, blobs []history.BlobID, send func() error) error {
	if len(blobs) == 0 {
		return send()
	}
	if err := r.AwaitLayout(ctx); err != nil {
		return err
	}
	if r.layouts.FormatLevel() < history.BlobLevel {
		return send()
	}
	target, homes := r.layouts.PartitionOf(slot), r.byPartition(hub, blobs)
	err := InParallel(len(homes), func(i int) error {
		if homes[i].Partition == target {
			return nil
		}
		cut, err := r.FollowCut(ctx, homes[i].Partition, 0)
		if err == nil && cut > 0 {
			_, err = r.FollowCut(ctx, target, cut)
		}
		return err
	})
	if err != nil {
		return fmt.Errorf("ask the partition of a blob: %w", err)
	}
	if err := send(); err != nil {
		return err
	}
	err = InParallel(len(homes), func(i int) (err error) {
		q := homes[i]
		for q.Blobs = range slices.Chunk(homes[i].Blobs, namedAtOnce) {
			if _, err = nameBlobs.Read(ctx, r, q); err != nil {
				break
			}
		}
		return err
	})
	if err != nil && !errors.Is(err, api.ErrFrozen) { // a freeze has stopped the collector, too
		return fmt.Errorf("%w: the request is stored, but the partition of a blob does not know yet; repeat it: %v", rpc.ErrUnavailable, err)
	}
	return nil
}

func (r *Router) byPartition(hub history.TaskHub, blobs []history.BlobID) (homes []api.NameBlobsRequest) {
	for _, id := range blobs {
		p := r.layouts.PartitionOf(id.Slot())
		i := slices.IndexFunc(homes, func(q api.NameBlobsRequest) bool { return q.Partition == p })
		if i < 0 {
			i, homes = len(homes), append(homes, api.NameBlobsRequest{Partition: p, Hub: hub})
		}
		homes[i].Blobs = append(homes[i].Blobs, id)
	}
	return homes
}
