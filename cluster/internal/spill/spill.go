package spill

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// ErrDisk is in every error of the file system, and in that of a file that has changed.
var ErrDisk = errors.New("temporary file")

// Dir is a directory with the sorted files of all groups. It is safe for concurrent use.
type Dir struct {
	fs   vfs.FS
	path string
	// sortBytes bounds the rows that a writer sorts in memory, fanIn the files that a merge reads at once.
	sortBytes, fanIn int

	mu    sync.Mutex // protects the fields below
	files int
	runs  map[uint32][]run // by group
}

// New makes a directory that only this user can enter. The caller must call [Dir.Remove].
func New(fs vfs.FS, path string) (*Dir, error) {
	if err := fs.MkdirAll(path, 0o700); err != nil {
		return nil, diskError(err)
	}
	return &Dir{fs: fs, path: path, sortBytes: 2 << 20, fanIn: 64, runs: make(map[uint32][]run)}, nil
}

// Remove deletes the directory. All writers must be closed.
func (d *Dir) Remove() error { return diskError(d.fs.RemoveAll(d.path)) }

// Rows returns how many rows the closed writers have added to the groups that are not merged yet.
func (d *Dir) Rows() (rows uint64) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, runs := range d.runs {
		for _, r := range runs {
			rows += r.rows
		}
	}
	return rows
}

// finish closes a file and gives it to a group.
func (d *Dir) finish(group uint32, w *runWriter) error {
	err := w.close()
	d.mu.Lock()
	defer d.mu.Unlock()
	d.runs[group] = append(d.runs[group], w.run)
	return err
}

func diskError(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%w: %w", ErrDisk, err)
}

// Writer adds rows. It copies them, and keys may repeat. It is not safe for concurrent use.
type Writer struct {
	dir      *Dir
	appended map[uint32]*runWriter // by group
	inserted []insertedRow
	bytes    int // of inserted
}

type insertedRow struct {
	group      uint32
	key, value []byte
}

// rowOverhead is about what an inserted row takes besides its key and value.
const rowOverhead = 64

// NewWriter returns a writer. The caller must close it, also after an error.
func (d *Dir) NewWriter() *Writer { return &Writer{dir: d, appended: make(map[uint32]*runWriter)} }

// Append adds a row whose key is not below those that were appended to its group before. It needs no sorting.
func (w *Writer) Append(group uint32, key, value []byte) (err error) {
	to := w.appended[group]
	if to == nil {
		if to, err = w.dir.create(); err != nil {
			return err
		}
		w.appended[group] = to
	}
	return to.add(key, value)
}

// Insert adds a row with any key.
func (w *Writer) Insert(group uint32, key, value []byte) error {
	both := slices.Concat(key, value)
	w.inserted = append(w.inserted, insertedRow{group, both[:len(key)], both[len(key):]})
	if w.bytes += len(both) + rowOverhead; w.bytes < w.dir.sortBytes {
		return nil
	}
	return w.flush()
}

// flush writes the inserted rows, in one file for each group.
func (w *Writer) flush() error {
	rows := w.inserted
	w.inserted, w.bytes = nil, 0
	slices.SortFunc(rows, func(a, b insertedRow) int { return cmp.Or(cmp.Compare(a.group, b.group), bytes.Compare(a.key, b.key)) })
	for len(rows) > 0 {
		group := rows[0].group
		to, err := w.dir.create()
		if err != nil {
			return err
		}
		for ; err == nil && len(rows) > 0 && rows[0].group == group; rows = rows[1:] {
			err = to.add(rows[0].key, rows[0].value)
		}
		if err := cmp.Or(err, w.dir.finish(group, to)); err != nil {
			return err
		}
	}
	return nil
}

// Close writes what is left.
func (w *Writer) Close() error {
	err := w.flush()
	for group, to := range w.appended {
		err = cmp.Or(err, w.dir.finish(group, to))
	}
	clear(w.appended)
	return err
}
