package valuefiles

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2"
	"github.com/klauspost/compress/s2"

	"github.com/reprise-run/reprise/internal/batchbuf"
)

// reader sees the state of one moment, which lies between two readings of the clock of [Files].
type reader struct {
	before uint64
	after  atomic.Uint64
}

func (f *Files) addReader(r *reader) {
	if f == nil {
		return
	}
	r.after.Store(math.MaxUint64)
	f.mu.Lock()
	defer f.mu.Unlock()
	r.before, f.readers[r] = f.clock.Load(), struct{}{}
}

func (f *Files) removeReader(r *reader) {
	if f == nil {
		return
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	delete(f.readers, r)
}

// Hold keeps all files that the state refers to, now or later, until release is called.
func (f *Files) Hold() (release func()) {
	r := new(reader)
	f.addReader(r)
	return func() { f.removeReader(r) }
}

// Get returns a copy of the value of a key, or nil if there is none. A snapshot of the store needs a [Files.Hold].
func (f *Files) Get(store pebble.Reader, key []byte) ([]byte, error) {
	row, err := get(store, key)
	if _, ok := RefIn(row); !ok {
		return row, err
	}
	defer f.Hold()()
	if row, err = get(store, key); err != nil { // the file may have gone before it was held
		return nil, err
	}
	return f.resolve(key, row)
}

func get(store pebble.Reader, key []byte) ([]byte, error) {
	row, closer, err := store.Get(key)
	if errors.Is(err, pebble.ErrNotFound) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	row = append(make([]byte, 0, len(row)), row...)
	return row, closer.Close()
}

// resolve returns the value for which a row stands.
func (f *Files) resolve(key, row []byte) ([]byte, error) {
	r, ok := RefIn(row)
	if !ok {
		return row, nil
	}
	if f == nil {
		return nil, fmt.Errorf("the value of %x is in a file, and the reader has no files", key)
	}
	block := batchbuf.Take(int(r.Size))[:r.Size]
	defer batchbuf.Give(block)
	if err := f.Read(groupOf(key), r, block); err != nil {
		if pebble.IsCorruptionError(err) {
			f.NoteDamaged(File{groupOf(key), r.Number}, err)
		}
		return nil, err
	}
	return s2.Decode(nil, block)
}

// Iterator is a [pebble.Iterator] that has values instead of references. It is not safe for concurrent use.
type Iterator struct {
	cursor
	rows   *pebble.Iterator
	files  *Files
	reader reader
	err    error // of the first value that could not be read
}

// cursor is the part of a [pebble.Iterator] that does not concern values.
type cursor interface {
	First() bool
	SeekGE(key []byte) bool
	SeekPrefixGE(key []byte) bool
	Next() bool
	Valid() bool
	Key() []byte
}

// NewIter returns an iterator over a store. The files of its values stay until it is closed.
func (f *Files) NewIter(store pebble.Reader, o *pebble.IterOptions) (*Iterator, error) {
	it := &Iterator{files: f}
	f.addReader(&it.reader)
	rows, err := store.NewIter(o)
	if err != nil {
		f.removeReader(&it.reader)
		return nil, err
	}
	if it.cursor, it.rows = rows, rows; f != nil {
		it.reader.after.Store(f.clock.Load())
	}
	return it, nil
}

// Clone returns an iterator over other rows of the same moment. Close it before this one.
func (it *Iterator) Clone(o *pebble.IterOptions) (*Iterator, error) {
	rows, err := it.rows.Clone(pebble.CloneOptions{IterOptions: o})
	if err != nil {
		return nil, err
	}
	return &Iterator{cursor: rows, rows: rows, files: it.files}, nil
}

// Value returns the present value, which is valid until the iterator moves.
func (it *Iterator) Value() ([]byte, error) {
	value, err := it.rows.ValueAndErr()
	if err == nil {
		value, err = it.files.resolve(it.rows.Key(), value)
	}
	it.err = cmp.Or(it.err, err)
	return value, err
}

// Error returns the first error, also that of a value.
func (it *Iterator) Error() error { return cmp.Or(it.err, it.rows.Error()) }

// Close releases the state and its files.
func (it *Iterator) Close() error {
	defer it.files.removeReader(&it.reader)
	return it.rows.Close()
}
