package blobs

import (
	"context"
	"fmt"
	"io"
	"io/fs"
	"sync"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/envelope"
)

// Reader reads the content of a blob. It is not safe for concurrent use.
type Reader struct {
	access Access
	id     history.BlobID
	size   int64
	at     int64 // of the next read

	ctx     context.Context
	cancel  context.CancelCauseFunc
	fetches sync.WaitGroup
	pieces  map[int]*fetch // the one at the position, and those that are read ahead
}

// fetch is the reading of one piece.
type fetch struct {
	done    chan struct{} // closed when the fields below are set
	content []byte
	err     error
}

// Open returns the content of a blob. ctx bounds all reads. It has read the first piece, so a missing blob or key is an
// error here. Errors: [ErrMissing], envelope.ErrNoKey, and those of the store.
func (a Access) Open(ctx context.Context, name string) (*Reader, error) {
	id, size, err := history.ParseBlobName(name)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrMissing, err)
	}
	r := &Reader{access: a, id: id, size: size, pieces: make(map[int]*fetch)}
	r.ctx, r.cancel = context.WithCancelCause(ctx)
	if _, err := r.piece(0, 1); err != nil {
		r.cancel(err)
		return nil, err
	}
	return r, nil
}

// Read implements [io.Reader].
func (r *Reader) Read(p []byte) (int, error) {
	if r.pieces == nil {
		return 0, fs.ErrClosed
	}
	if r.at >= r.size {
		return 0, io.EOF
	}
	content, err := r.piece(int(r.at/history.BlobPieceBytes), window)
	if err != nil {
		return 0, err
	}
	n := copy(p, content[r.at%history.BlobPieceBytes:])
	r.at += int64(n)
	return n, nil
}

// Seek implements [io.Seeker].
func (r *Reader) Seek(offset int64, whence int) (int64, error) {
	switch whence {
	case io.SeekCurrent:
		offset += r.at
	case io.SeekEnd:
		offset += r.size
	}
	if offset < 0 {
		return r.at, fmt.Errorf("seek to %d, before the beginning of the blob", offset)
	}
	r.at = offset
	return r.at, nil
}

// Close ends the reading ahead. It returns nil.
func (r *Reader) Close() error {
	r.cancel(fs.ErrClosed)
	r.fetches.Wait()
	r.pieces = nil
	return nil
}

// piece returns the content of piece n. So many pieces from there on are in memory or on their way afterwards.
func (r *Reader) piece(n, ahead int) ([]byte, error) {
	for old, f := range r.pieces {
		if old < n || old >= n+ahead {
			<-f.done // or a caller who seeks often could have any number on their way
			delete(r.pieces, old)
		}
	}
	for next := n; next < n+ahead && next <= r.last(); next++ {
		if r.pieces[next] == nil {
			f := &fetch{done: make(chan struct{})}
			r.pieces[next] = f
			r.fetches.Go(func() {
				defer close(f.done)
				f.content, f.err = r.fetch(next)
			})
		}
	}
	f := r.pieces[n]
	if <-f.done; f.err != nil {
		delete(r.pieces, n) // the next read tries again
	}
	return f.content, f.err
}

func (r *Reader) last() int { return int(r.size / history.BlobPieceBytes) }

func (r *Reader) fetch(n int) ([]byte, error) {
	if err := context.Cause(r.ctx); err != nil { // a store that has the piece at hand may not look
		return nil, err
	}
	a := r.access
	p, err := a.Store.ReadPiece(r.ctx, a.Hub, r.id, n)
	if err != nil {
		return nil, err
	}
	a.moved()
	if len(p.Data) == 0 {
		return nil, fmt.Errorf("%w in task hub %q; a blob is deleted when no run, entity or schedule names it", ErrMissing, a.Hub)
	}
	keys, _ := envelope.Split(a.Codec)
	data, err := keys.Open(history.Payload(p.Data))
	if err != nil {
		return nil, err
	}
	want := min(r.size-int64(n)*history.BlobPieceBytes, history.BlobPieceBytes)
	if int64(len(data)) != 1+want || data[0] != frame || p.Size != r.size {
		return nil, fmt.Errorf("%w: the blob with this ID has not the size that the name says", ErrMissing)
	}
	return data[1:], nil
}
