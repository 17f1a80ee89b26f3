package manage

import (
	"context"
	"errors"
	"fmt"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster/internal/admission"
	"github.com/reprise-run/reprise/cluster/internal/member/local"
	"github.com/reprise-run/reprise/cluster/internal/member/route"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/chans"
)

// Blobs brings the pieces of blobs to their partitions, and back. It is the blobs.Store of the node's own activities.
type Blobs struct {
	layouts   *local.Layouts
	router    *route.Router
	admission *admission.Gate
}

func (m *Rooms) bindBlobs(h api.Handlers) {
	bindChange(h, api.WriteBlobPiece, func(ctx context.Context, c api.Call, p api.BlobPieceParams) error {
		return m.Blobs.write(ctx, api.WriteBlobRequest{Hub: c.Hub, Piece: history.BlobPiece(p), ByActivity: c.Identity.ByActivity})
	})
	api.Bind(h, api.ReadBlobPiece, func(ctx context.Context, c api.Call, q api.OneBlobPiece) (api.BlobPieceParams, error) {
		p, err := m.Blobs.ReadPiece(ctx, c.Hub, q.Blob, q.Number)
		return api.BlobPieceParams(p), err
	})
}

// WritePiece stores a piece. Like a client, it waits while the leader is overloaded.
func (b *Blobs) WritePiece(ctx context.Context, hub history.TaskHub, p history.BlobPiece) error {
	for {
		err := b.write(ctx, api.WriteBlobRequest{Hub: hub, Piece: p})
		if !errors.Is(err, api.ErrOverloaded) || !chans.Sleep(ctx, route.LastRetry) {
			return err
		}
	}
}

func (b *Blobs) write(ctx context.Context, req api.WriteBlobRequest) (err error) {
	p := req.Piece
	if req.Partition, err = b.partitionOf(ctx, p.Blob); err != nil {
		return err
	}
	if p.Number == 0 && p.Token == "" && !req.ByActivity { // what has started goes on
		if refusal := b.admission.CheckSize(ctx, req.Hub); refusal != nil {
			return refusal
		}
	}
	return b.router.WriteBlob(ctx, req)
}

// ReadPiece returns a piece without data if there is no such blob or piece.
func (b *Blobs) ReadPiece(ctx context.Context, hub history.TaskHub, id history.BlobID, number int) (history.BlobPiece, error) {
	partition, err := b.partitionOf(ctx, id)
	if err != nil {
		return history.BlobPiece{}, err
	}
	return route.ReadBlob.Read(ctx, b.router, api.ReadBlobRequest{Partition: partition, Hub: hub, Blob: id, Number: number})
}

func (b *Blobs) partitionOf(ctx context.Context, id history.BlobID) (uint32, error) {
	if !id.Valid() {
		return 0, fmt.Errorf("%w: %.80q is not the ID of a blob", api.ErrInvalid, id)
	}
	if err := b.router.AwaitLayout(ctx); err != nil {
		return 0, err
	}
	if b.layouts.FormatLevel() < history.BlobLevel { // this node may be the last to learn of an upgrade, so no blob counts as missing
		return 0, fmt.Errorf("%w before it can store blobs", local.ErrNeedsUpgrade)
	}
	return b.layouts.PartitionOf(id.Slot()), nil
}
