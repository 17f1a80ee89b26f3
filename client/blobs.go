package client

import (
	"context"
	"fmt"
	"io"

	reprise "github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/blobs"
)

// WriteBlob stores all that r has, up to 1 GiB, and returns when a majority has synced it. Pass the blob to a run or an
// entity within a day, or it is deleted. See [reprise.Blob].
func (c *Client) WriteBlob(ctx context.Context, r io.Reader) (reprise.Blob, error) {
	return reprise.WriteBlob(blobs.With(ctx, blobStore{client: c}), r)
}

// OpenBlob returns the content of a blob. Close it after use. ctx bounds all reads. Error: [reprise.ErrNoBlob].
func (c *Client) OpenBlob(ctx context.Context, b reprise.Blob) (io.ReadSeekCloser, error) {
	if c.noPayloads {
		return nil, fmt.Errorf("%w: a client without payloads cannot open a blob", ErrInvalid)
	}
	return b.Open(blobs.With(ctx, blobStore{client: c, forWork: c.borrowed}))
}

// blobStore is a [blobs.Store] and a [blobs.Source].
type blobStore struct {
	client  *Client
	forWork bool // it reads for an activity, and so with the role work
}

func (s blobStore) BlobAccess() blobs.Access {
	return blobs.Access{Store: s, Hub: s.client.config.hub, Codec: s.client.config.codec}
}

// The two methods bypass [Do], because pieces are encrypted and decrypted in package blobs.

func (s blobStore) WritePiece(ctx context.Context, _ history.TaskHub, p history.BlobPiece) error {
	return s.client.operate(ctx, api.WriteBlobPiece.Operation, api.BlobPieceParams(p), new(api.None))
}

func (s blobStore) ReadPiece(ctx context.Context, _ history.TaskHub, id history.BlobID, number int) (history.BlobPiece, error) {
	var p api.BlobPieceParams
	err := s.client.operate(ctx, api.ReadBlobPiece.Operation, api.OneBlobPiece{Blob: id, Number: number, ForWork: s.forWork}, &p)
	return history.BlobPiece(p), err
}
