package leader

import (
	"cmp"
	"context"
	"fmt"

	"github.com/cockroachdb/pebble/v2"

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
		check := &blobCheck{req, make(chan error, 1)}
		if refusal, err := askLoop(ctx, b.Of, check, check.done); err != nil || refusal != nil {
			return 0, cmp.Or(err, refusal)
		}
		head, rests := partition.BlobPieceRow(p)
		defer cfg.Stage(ctx, head, rests)()
	}
	var cut uint64
	err = b.change(ctx, func(l *loop) (refusal, err error) {
		if cut, refusal = l.cut, refusePiece(l, req); refusal != nil {
			return refusal, nil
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

// refusePiece returns why the partition takes no such piece now, or nil.
func refusePiece(l *loop, req api.WriteBlobRequest) error {
	switch byActivity := req.ByActivity || req.Piece.Token != ""; {
	case l.freeze.Stage == freeze.Frozen || l.holdsAttempts() && !byActivity:
		return api.ErrFrozen
	case l.stillPaused():
		return api.ErrPaused
	case l.cfg.Hub(req.Hub).Deleted:
		return fmt.Errorf("%w: task hub %q is being deleted", api.ErrInvalid, req.Hub)
	case l.space.now == NoSpace || l.space.now == LittleSpace && !byActivity:
		return fmt.Errorf("%w: no blob can be written until there is more", api.ErrNoSpace)
	}
	return nil
}

// blobCheck is an input: it asks for [refusePiece] before a piece is staged. Callers repeat a refused piece, and each
// copy would stay on all disks for a while.
type blobCheck struct {
	req  api.WriteBlobRequest
	done chan error // capacity 1
}

func (c *blobCheck) fail() { c.done <- api.ErrNotLeading }

func (c *blobCheck) handle(l *loop) error {
	c.done <- refusePiece(l, c.req)
	return nil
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

// Name records that rows have got the names of some blobs, and returns when that is committed.
func (b Blobs) Name(ctx context.Context, req api.NameBlobsRequest) error {
	rd := &b.Of.loop.readers
	var named []partition.BlobAddress
	if req.Hub == "" {
		err := rd.readConfirmed(ctx, func(s partition.Reader) (err error) {
			named, err = partition.FindBlobs(s, rd.cfg.Partition, req.Blobs, req.OnlyUploads)
			return err
		})
		if err != nil || len(named) == 0 {
			return err
		}
	} else {
		for _, id := range req.Blobs {
			named = append(named, partition.BlobAddress{Partition: rd.cfg.Partition, Hub: req.Hub, ID: id})
		}
	}
	return b.change(ctx, func(l *loop) (refusal, err error) {
		for i := 0; i < len(named) && err == nil; i++ {
			err = partition.NoteBlobNamed(&l.state, named[i], req.Hub != "", l.now)
		}
		return nil, err
	})
}

// markBlobs adds a [partition.BlobMark] for each name in an entry that is complete. All writes of a leader pass here.
// Without a name, that costs one fast pass over their bytes.
//
// The limits of a turn do not count marks. If these do not fit, they go ahead in an entry of their own. That fits,
// because a mark is shorter than a name.
func (b *base) markBlobs(e *entry) error {
	if !history.MayNameBlobs(e.Batch.Repr()) || b.cfg.formatLevel() < history.BlobLevel {
		return nil
	}
	marks := &entry{}
	named := partition.BlobMarker{Partition: b.cfg.Partition, Cut: b.cut, Set: func(key, value []byte) {
		_ = marks.Batch.Set(key, value, nil) // into memory; cannot fail
	}}
	for r := e.Batch.Reader(); len(r) > 0; {
		kind, key, value, _, err := r.Next()
		if err != nil {
			return fmt.Errorf("search an entry for the names of blobs: %w", err)
		}
		named.Add(key, value, kind == pebble.InternalKeyKindSet)
	}
	if allowed := b.cfg.MaxEntryBytes; allowed > 0 && !marks.Batch.Empty() && e.size()+marks.size() > allowed {
		return b.send(marks)
	}
	return e.Batch.Apply(&marks.Batch, nil)
}

// MarksRequest asks for the page behind a mark.
type MarksRequest struct {
	Partition uint32
	After     partition.BlobMark
}

// Marks returns a page; see [partition.ListBlobMarks].
func (b Blobs) Marks(ctx context.Context, req MarksRequest) (page []partition.BlobMark, err error) {
	rd := &b.Of.loop.readers
	if rd.cfg.formatLevel() < history.BlobLevel { // it writes no marks until its node learns of the upgrade
		return nil, api.ErrNotLeading
	}
	err = rd.readConfirmed(ctx, func(s partition.Reader) (err error) {
		page, err = partition.ListBlobMarks(s, rd.cfg.Partition, req.After)
		return err
	})
	return page, err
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

// DeleteBlobsRequest asks for the deletion of loose blobs that no row names, and of marks that are reported.
type DeleteBlobsRequest struct {
	Partition uint32
	Blobs     []partition.LooseBlob
	Marks     []partition.BlobMark
}

// Delete returns when the deletion is committed; see [partition.DeleteLooseBlob].
func (b Blobs) Delete(ctx context.Context, req DeleteBlobsRequest) error {
	return b.change(ctx, func(l *loop) (refusal, err error) {
		for _, m := range req.Marks {
			partition.DeleteBlobMark(&l.state, l.cfg.Partition, m)
		}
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
