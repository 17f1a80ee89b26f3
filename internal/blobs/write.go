package blobs

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"encoding/binary"
	"fmt"
	"io"

	"golang.org/x/sync/errgroup"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/envelope"
)

// Write stores all that r has as a new blob, and returns its name. Errors: [ErrTooLarge], [ErrLocal], and those of r and of
// the store. What it has written before an error is collected.
func (a Access) Write(ctx context.Context, r io.Reader) (name string, _ error) {
	if a.Local {
		return "", ErrLocal
	}
	if sizeOf(r) > history.MaxBlobBytes {
		return "", ErrTooLarge
	}
	c := cutter{from: r, next: a.firstPiece()}
	sending, failed := errgroup.WithContext(ctx)
	sending.SetLimit(window)
	for failed.Err() == nil {
		p, err := c.cut()
		if err == nil && !p.Last {
			sending.Go(func() error { return a.send(failed, p) })
			continue
		}
		if err := cmp.Or(err, sending.Wait()); err != nil {
			return "", err
		}
		p.Size = c.size
		if err := a.send(ctx, p); err != nil {
			return "", err
		}
		return p.Blob.Name(p.Size), nil
	}
	return "", cmp.Or(sending.Wait(), context.Cause(ctx))
}

// firstPiece chooses the ID. The blob of an attempt is in the partition of its instance, which knows when it has ended.
func (a Access) firstPiece() (p history.BlobPiece) {
	var random [16]byte
	_, _ = rand.Read(random[:]) // never fails
	slot := history.Slot(binary.BigEndian.Uint16(random[14:]) % history.Slots)
	if a.Attempt.Instance != "" {
		slot, p.Token = history.SlotOf(a.Hub, a.Attempt.Instance), a.Attempt.String()
	}
	p.Blob = history.NewBlobID(slot, [14]byte(random[:]))
	return p
}

func (a Access) send(ctx context.Context, p history.BlobPiece) error {
	if keys, _ := envelope.Split(a.Codec); keys != nil {
		p.Data = keys.SealPiece(p.Data)
	}
	defer a.moved()
	return a.Store.WritePiece(ctx, a.Hub, p)
}

// sizeOf returns how many bytes a reader has, if it says so, and otherwise 0.
func sizeOf(r io.Reader) int {
	if sized, ok := r.(interface{ Len() int }); ok {
		return sized.Len()
	}
	return 0
}

// cutter cuts a content into pieces.
type cutter struct {
	from  io.Reader
	next  history.BlobPiece // without its data
	size  int64             // of the pieces so far
	seams history.BlobSeams
}

func (c *cutter) cut() (history.BlobPiece, error) {
	p, expected := c.next, history.BlobPieceBytes
	if p.Number == 0 {
		expected = min(expected, sizeOf(c.from))
	}
	data := bytes.NewBuffer(append(make([]byte, 0, 1+expected+bytes.MinRead), frame))
	n, err := io.CopyN(data, c.from, history.BlobPieceBytes)
	if p.Last = err == io.EOF; err != nil && !p.Last {
		return p, fmt.Errorf("read the content: %w", err)
	}
	if c.size += n; c.size > history.MaxBlobBytes {
		return p, ErrTooLarge
	}
	content := data.Bytes()[1:]
	p.Data, p.Names = data.Bytes(), history.BlobList(c.seams.Before(content), content)
	c.next.Number++
	return p, nil
}
