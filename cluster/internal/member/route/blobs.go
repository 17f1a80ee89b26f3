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
	writeBlob = declareReading(reading[api.WriteBlobRequest, uint64]{
		method:    "blob/write",
		partition: func(q api.WriteBlobRequest) uint32 { return q.Partition },
		call:      onBlobs(leader.Blobs.Write),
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
	BlobMarks = declareReading(reading[leader.MarksRequest, []partition.BlobMark]{
		method:    "blob/marks",
		partition: func(q leader.MarksRequest) uint32 { return q.Partition },
		call:      onBlobs(leader.Blobs.Marks),
	})
	DeleteBlobs = declareReading(reading[leader.DeleteBlobsRequest, struct{}]{
		method:    "blob/delete",
		partition: func(q leader.DeleteBlobsRequest) uint32 { return q.Partition },
		call: noAnswer(func(l *leader.Leader, ctx context.Context, q leader.DeleteBlobsRequest) error {
			return leader.Blobs{Of: l}.Delete(ctx, q)
		}),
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

// WriteBlob stores a piece. Callers carry the name of a blob to any partition, outside of the lanes. So after the last
// piece, all partitions take part in the newest cut that may lack the blob. Then no backup has a name without its blob.
func (r *Router) WriteBlob(ctx context.Context, req api.WriteBlobRequest) error {
	cut, err := writeBlob.Read(ctx, r, req)
	if err == nil {
		err = r.noteCarried(ctx, req.Hub, api.BlobsIn(req.Piece.Names))
	}
	if err != nil || !req.Piece.Last || cut <= r.commonCut.Load() {
		return err
	}
	all := r.layouts.Current().Partitions
	err = InParallel(len(all), func(i int) error {
		_, err := r.FollowCut(ctx, all[i].ID, cut)
		return err
	})
	if err != nil {
		return fmt.Errorf("tell all partitions of a new blob: %w", err)
	}
	r.commonCut.Store(cut)
	return nil
}

// notedAtOnce is how many blobs one entry notes as named.
const notedAtOnce = 1000

// noteCarried follows a request that has stored the names of blobs. Its caller may know them, so they get a grace.
func (r *Router) noteCarried(ctx context.Context, hub history.TaskHub, blobs []history.BlobID) error {
	if err := r.NameBlobs(ctx, api.NameBlobsRequest{Hub: hub, Blobs: blobs}); err != nil && !errors.Is(err, api.ErrFrozen) {
		return fmt.Errorf("%w: the request is stored, but the partition of a blob does not know yet; repeat it: %v", rpc.ErrUnavailable, err)
	}
	return nil
}

// NameBlobs sends each partition its part of a request.
func (r *Router) NameBlobs(ctx context.Context, all api.NameBlobsRequest) error {
	if len(all.Blobs) == 0 || r.layouts.FormatLevel() < history.BlobLevel {
		return nil
	}
	homes := r.byPartition(all)
	return InParallel(len(homes), func(i int) (err error) {
		q := homes[i]
		for q.Blobs = range slices.Chunk(homes[i].Blobs, notedAtOnce) {
			if _, err = nameBlobs.Read(ctx, r, q); err != nil {
				break
			}
		}
		return err
	})
}

func (r *Router) byPartition(all api.NameBlobsRequest) (homes []api.NameBlobsRequest) {
	for _, id := range all.Blobs {
		p := r.layouts.PartitionOf(id.Slot())
		i := slices.IndexFunc(homes, func(q api.NameBlobsRequest) bool { return q.Partition == p })
		if i < 0 {
			i, homes = len(homes), append(homes, api.NameBlobsRequest{Partition: p, Hub: all.Hub, OnlyUploads: all.OnlyUploads})
		}
		homes[i].Blobs = append(homes[i].Blobs, id)
	}
	return homes
}
