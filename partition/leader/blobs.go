package leader

import (
	"cmp"
	"context"
	"fmt"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/internal/freeze"
	"github.com/reprise-run/reprise/partition"
)

// Blobs are the blobs of a leader's partition.
type Blobs struct{ Of *Leader }

// Write returns when a piece is committed, with the newest cut that may lack it. A second copy changes nothing. Errors:
// [api.ErrInvalid], [api.ErrNoSpace], [api.ErrFrozen], [api.ErrOverloaded].
func (b Blobs) Write(ctx context.Context, req api.WriteBlobRequest) (uint64, error) {
	p, cfg := req.Piece, &b.Of.loop.cfg
	if err := partition.ValidateBlobPiece(req.Hub, p); err != nil {
		return 0, fmt.Errorf("%w: %w", api.ErrInvalid, err)
	}
	taken, err := b.Of.takeRoom(ctx, len(p.Data)+len(p.Names))
	if err != nil {
		return 0, err
	}
	defer cfg.Memory.Replays.Give(taken)
	if cfg.Stage != nil && !p.Last { // so that no other entry waits for the pieces of a long blob
		head, rests := partition.BlobPieceRow(p)
		defer cfg.Stage(ctx, head, rests)()
	}
	byActivity := req.ByActivity || p.Token != ""
	var cut uint64
	err = b.change(ctx, func(l *loop) (refusal, err error) {
		switch cut = l.cut; {
		case l.holdsAttempts() && !byActivity:
			return api.ErrFrozen, nil
		case l.stillPaused():
			return api.ErrPaused, nil
		case cfg.Hub(req.Hub).Deleted:
			return fmt.Errorf("%w: task hub %q is being deleted", api.ErrInvalid, req.Hub), nil
		case l.space.now == NoSpace || l.space.now == LittleSpace && !byActivity:
			return fmt.Errorf("%w: no blob can be written until there is more", api.ErrNoSpace), nil
		}
		refusal, err = partition.WriteBlobPiece(&l.state, partition.BlobAddress{Partition: cfg.Partition, Hub: req.Hub, ID: p.Blob}, p, l.now)
		if refusal != nil {
			refusal = fmt.Errorf("%w: %w", api.ErrInvalid, refusal)
		}
		return refusal, err
	})
	if err != nil {
		return 0, err // the loop may still set the cut
	}
	return cut, nil
}

// Read returns a piece; see [partition.ReadBlobPiece]. A blob never changes, so only a missing one needs the read check.
func (b Blobs) Read(ctx context.Context, req api.ReadBlobRequest) (p history.BlobPiece, err error) {
	rd := &b.Of.loop.readers
	read := func(s partition.Reader) (err error) {
		p, err = partition.ReadBlobPiece(s, partition.BlobAddress{Partition: rd.cfg.Partition, Hub: req.Hub, ID: req.Blob}, req.Number)
		return err
	}
	if err = rd.state.read(read); err == nil && p.Data == nil {
		err = rd.readConfirmed(ctx, read)
	}
	return p, err
}

// Name records that a request has named some blobs, and returns when that is committed.
func (b Blobs) Name(ctx context.Context, req api.NameBlobsRequest) error {
	return b.change(ctx, func(l *loop) (refusal, err error) {
		for i := 0; i < len(req.Blobs) && err == nil; i++ {
			err = partition.NoteBlobNamed(&l.state, partition.BlobAddress{Partition: l.cfg.Partition, Hub: req.Hub, ID: req.Blobs[i]}, l.now)
		}
		return nil, err
	})
}

// Loose returns a page; see [partition.ListLooseBlobs].
func (b Blobs) Loose(ctx context.Context, req api.LooseBlobsRequest) (page partition.LooseBlobs, err error) {
	rd := &b.Of.loop.readers
	err = rd.readConfirmed(ctx, func(s partition.Reader) (err error) {
		page, err = partition.ListLooseBlobs(s, rd.cfg.Partition, req.From, rd.cfg.Clock(), req.Eager)
		return err
	})
	return page, err
}

// DeleteBlobsRequest asks for the deletion of loose blobs that no row names.
type DeleteBlobsRequest struct {
	Partition uint32
	Blobs     []partition.LooseBlob
}

// Delete returns when the deletion is committed; see [partition.DeleteLooseBlob].
func (b Blobs) Delete(ctx context.Context, req DeleteBlobsRequest) error {
	return b.change(ctx, func(l *loop) (refusal, err error) {
		for i := 0; i < len(req.Blobs) && err == nil; i++ {
			_, err = partition.DeleteLooseBlob(&l.state, l.cfg.Partition, req.Blobs[i])
		}
		return nil, err
	})
}

// inheritBlobs lets an attempt that was dispatched keep the blobs in its progress; see [partition.InheritBlobs].
func (ac *activities) inheritBlobs(task *contract.ActivityTask) error {
	id := task.Attempt
	heir := history.AttemptToken{Hub: id.Hub, Instance: id.Instance, Execution: id.Execution, TaskID: id.TaskID, Fence: id.Fence}
	return partition.InheritBlobs(&ac.state, ac.cfg.Partition, heir, task.Progress, ac.now)
}

// deleteBlobs deletes some blobs of a task hub that is being emptied.
func (d *hubDeletion) deleteBlobs(hub history.TaskHub) (int, error) {
	if d.logBusy() {
		return 0, nil
	}
	return partition.DeleteBlobsOf(&d.state, d.cfg.Partition, hub)
}

// blobChange is an input: do changes the rows of blobs. Its refusal goes to the caller, and its error ends the leadership.
type blobChange struct {
	do   func(*loop) (refusal, err error)
	done chan error // capacity 1
}

func (b Blobs) change(ctx context.Context, do func(*loop) (refusal, err error)) error {
	c := &blobChange{do, make(chan error, 1)}
	refusal, err := askLoop(ctx, b.Of, c, c.done)
	return cmp.Or(err, refusal)
}

func (c *blobChange) fail() { c.done <- api.ErrNotLeading }

func (c *blobChange) handle(l *loop) (err error) {
	var refusal error = api.ErrFrozen
	if l.freeze.Stage != freeze.Frozen {
		if refusal, err = c.do(l); err != nil {
			return err
		}
	}
	l.state.open.needed = true // the answer may rest on the state alone
	l.whenCommitted(func() { c.done <- refusal })
	return nil
}
