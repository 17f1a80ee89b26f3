package streambuf

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
)

// Buffer has the unconfirmed items of one attempt. It is safe for concurrent use; the mu of its table guards it.
type Buffer struct {
	table   *Table
	attempt contract.AttemptID
	streams []*stream
	bytes   int

	// progress is that of the newest checkpoint, unless it is confirmed. checkpoints counts them.
	progress    history.Payload
	checkpoints int

	nextBatch, nextCheckpoint time.Time // the earliest times to send them
	sending                   bool
	flushes                   int   // calls of [Buffer.Flush] that wait
	refusal                   error // why it takes and sends nothing more
}

// stream is the part of a buffer for one stream.
type stream struct {
	name  string
	first int64 // items that are confirmed
	items []history.Payload
	keeps bool
	keep  int64 // items at the newest checkpoint
}

// ErrEnded says that a write came after the outcome of its attempt.
var ErrEnded = errors.New("the attempt has ended")

// ErrUnwanted says that a leader has refused the writes of an attempt, because it has given the attempt up.
var ErrUnwanted = &reprise.CanceledError{Reason: "the result of this attempt is not wanted any more"}

var (
	errFull = fmt.Errorf("%w: activities may write %d MiB to a stream, and an instance may have %d streams",
		reprise.ErrStreamFull, history.MaxStreamBytes>>20, history.MaxStreams)
	errHeldFull = fmt.Errorf("%w: a local activity may write %d MiB; remove the option Local", reprise.ErrStreamFull, heldBytes>>20)
)

// Write adds an item. It waits while there is no room.
func (b *Buffer) Write(ctx context.Context, name string, item history.Payload, keeps bool) error {
	t, size := b.table, len(item)+history.StreamItemOverhead
	t.mu.Lock()
	defer t.mu.Unlock()
	for b.refusal == nil && !b.hasRoom(size) {
		if t.holds {
			return errHeldFull
		}
		if err := t.awaitRoom(ctx); err != nil {
			return err
		}
	}
	if b.refusal != nil {
		return b.refusal
	}
	s := b.stream(name)
	if s == nil {
		if len(b.streams) == history.MaxStreams {
			return errFull
		}
		s = &stream{name: name}
		b.streams = append(b.streams, s)
	}
	s.items, s.keeps = append(s.items, item), s.keeps || keeps
	b.bytes, t.bytes = b.bytes+size, t.bytes+size
	t.mark(b)
	return nil
}

func (b *Buffer) hasRoom(size int) bool {
	if b.table.holds {
		return b.bytes+size <= heldBytes
	}
	return b.bytes+size <= reservedBytes || b.bytes+size <= history.MaxWrittenBytes && b.table.bytes+size <= tableBytes
}

func (b *Buffer) stream(name string) *stream {
	for _, s := range b.streams {
		if s.name == name {
			return s
		}
	}
	return nil
}

// Checkpoint takes the progress of a heartbeat, if the attempt has written to a stream that keeps its items at
// heartbeats. If it returns true, the progress must take no other way to the leader.
func (b *Buffer) Checkpoint(progress history.Payload) (taken bool) {
	b.table.mu.Lock()
	defer b.table.mu.Unlock()
	for _, s := range b.streams {
		if s.keeps {
			s.keep, taken = s.first+int64(len(s.items)), true
		}
	}
	if taken {
		b.progress = progress
		b.checkpoints++
		b.table.mark(b)
	}
	return taken
}

// End returns all that is unconfirmed, for the result of the attempt. It names all streams, so that a leader sees if
// it lacks confirmed items. Later writes fail.
func (b *Buffer) End() history.Written {
	t := b.table
	t.mu.Lock()
	defer t.mu.Unlock()
	w := b.written(b.progress != nil)
	b.release(b.bytes)
	b.streams, b.progress, b.refusal = nil, nil, ErrEnded
	delete(t.unsent, b)
	return w
}

// written returns the unconfirmed items of all streams, with or without the checkpoint.
func (b *Buffer) written(checkpoint bool) (w history.Written) {
	for _, s := range b.streams {
		part := history.StreamWrite{Stream: s.name, First: s.first, Items: slices.Clip(s.items)}
		if checkpoint {
			part.Keep = s.keep
		}
		w.Streams = append(w.Streams, part)
	}
	if checkpoint {
		w.Progress = b.progress
	}
	return w
}

// take returns the next batch, if one is due.
func (b *Buffer) take(now time.Time) (Batch, bool) {
	checkpoint := b.progress != nil && !now.Before(b.nextCheckpoint)
	if now.Before(b.nextBatch) || b.bytes == 0 && !checkpoint {
		return Batch{}, false
	}
	b.sending = true
	w := b.written(checkpoint)
	w.Streams = slices.DeleteFunc(w.Streams, func(s history.StreamWrite) bool { return len(s.Items) == 0 && s.Keep == 0 })
	return Batch{Writes: contract.Writes{Attempt: b.attempt, Written: w}, buffer: b, checkpoints: b.checkpoints}, true
}

// Batch is what one attempt sends at a time.
type Batch struct {
	contract.Writes
	buffer      *Buffer
	checkpoints int
}

// Settle takes the answer to a batch. Call it exactly once; with [contract.WriteAgain] if there is no answer.
func (sent Batch) Settle(verdict contract.WriteVerdict) {
	b, t := sent.buffer, sent.buffer.table
	t.mu.Lock()
	defer t.mu.Unlock()
	if b.sending = false; b.refusal != nil {
		return
	}
	switch verdict {
	case contract.WriteStored:
		b.confirm(sent)
	case contract.WriteUnwanted:
		b.refusal = ErrUnwanted
		t.tellRoom()
	case contract.WriteFull: // the items stay for the result, so that a later leader refuses them, too
		b.refusal = errFull
		t.tellRoom()
	default:
		b.nextBatch = time.Now().Add(resendPause)
	}
	t.mark(b)
}

func (b *Buffer) confirm(sent Batch) {
	for _, part := range sent.Written.Streams {
		s := b.stream(part.Stream)
		s.first += int64(len(part.Items))
		s.items = append([]history.Payload(nil), s.items[len(part.Items):]...) // a leader may still read the old array
		b.release(part.Bytes())
	}
	if sent.Written.Progress != nil {
		if b.nextCheckpoint = time.Now().Add(checkpointEvery); b.checkpoints == sent.checkpoints {
			b.progress = nil
		}
	}
}

func (b *Buffer) release(bytes int) {
	b.bytes, b.table.bytes = b.bytes-bytes, b.table.bytes-bytes
	b.table.tellRoom()
}
