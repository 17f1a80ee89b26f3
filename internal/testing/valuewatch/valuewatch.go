//go:build long

package valuewatch

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// Counts say what has happened on all nodes together.
type Counts struct {
	Bytes  int64 // written to files
	Staged int64 // payloads that went ahead of their turn
	Swept  int64 // files that a sweep has emptied
	Moved  int64 // those of them from which it has moved values into their rows
}

// Plus returns the sums.
func (c Counts) Plus(d Counts) Counts {
	return Counts{c.Bytes + d.Bytes, c.Staged + d.Staged, c.Swept + d.Swept, c.Moved + d.Moved}
}

// Complete reports whether each thing has happened.
func (c Counts) Complete() bool { return min(c.Bytes, c.Staged, c.Swept, c.Moved) > 0 }

// String implements [fmt.Stringer].
func (c Counts) String() string {
	return fmt.Sprintf("%d bytes in files of values, %d payloads staged, %d files swept, %d of them with live values", c.Bytes, c.Staged, c.Swept, c.Moved)
}

// Moment is a point on the way of a value at which its writer has not stored its entry.
type Moment int

// The moments, in order.
const (
	Written Moment = iota // the fsync has not begun
	Synced                // the node has told nobody yet
	Staged                // a majority has synced it, and the leader has not recorded the turn
	Moments               // their number
)

// Watch watches the nodes of a cluster. Set its fields before they start. Then it is safe for concurrent use.
type Watch struct {
	// At is called at each moment, and the writer waits for it. It may be nil.
	At func(node string, m Moment)
	// Damaged is called for each file of values that a node reports as damaged. It may be nil.
	Damaged func(path string)

	bytes, staged, swept, moved atomic.Int64
}

// Counts returns what has happened so far.
func (w *Watch) Counts() Counts {
	return Counts{w.bytes.Load(), w.staged.Load(), w.swept.Load(), w.moved.Load()}
}

// IsFile reports whether a path names a file of values.
func IsFile(path string) bool { return strings.HasSuffix(path, ".values") }

// Disk wraps the disk of a node.
func (w *Watch) Disk(node string, fs vfs.FS) vfs.FS { return &disk{fs, w, node} }

// StageFunc is the type of a leader's Config.Stage.
type StageFunc = func(ctx context.Context, head []byte, rests [][]byte) (drop func())

// Stage wraps the function with which a leader stages payloads.
func (w *Watch) Stage(node string, next StageFunc) StageFunc {
	return func(ctx context.Context, head []byte, rests [][]byte) func() {
		before := w.bytes.Load()
		drop := next(ctx, head, rests)
		if w.bytes.Load() > before { // an older format level stages nothing
			w.staged.Add(1)
			w.at(node, Staged)
		}
		return drop
	}
}

// Logger returns a logger for nodes, which also writes to log.
func (w *Watch) Logger(log *slog.Logger) *slog.Logger {
	return slog.New(slog.NewMultiHandler(log.Handler(), logReader{w}))
}

func (w *Watch) at(node string, m Moment) {
	if w.At != nil {
		w.At(node, m)
	}
}

type disk struct {
	vfs.FS
	watch *Watch
	node  string
}

func (d *disk) Unwrap() vfs.FS { return d.FS }

func (d *disk) OpenReadWrite(name string, c vfs.DiskWriteCategory, opts ...vfs.OpenOption) (vfs.File, error) {
	f, err := d.FS.OpenReadWrite(name, c, opts...)
	if err != nil || !IsFile(name) {
		return f, err
	}
	return file{f, d}, nil
}

type file struct {
	vfs.File
	disk *disk
}

func (f file) WriteAt(p []byte, offset int64) (int, error) {
	f.disk.watch.bytes.Add(int64(len(p)))
	return f.File.WriteAt(p, offset)
}

func (f file) SyncData() error {
	f.disk.watch.at(f.disk.node, Written)
	defer f.disk.watch.at(f.disk.node, Synced)
	return f.File.SyncData()
}

// logReader is a [slog.Handler].
type logReader struct{ watch *Watch }

func (logReader) Enabled(context.Context, slog.Level) bool { return true }
func (l logReader) WithAttrs([]slog.Attr) slog.Handler     { return l }
func (l logReader) WithGroup(string) slog.Handler          { return l }

func (l logReader) Handle(_ context.Context, r slog.Record) error {
	for attr := range r.Attrs {
		switch {
		case r.Message == "emptied a file of values" && attr.Key == "moved":
			if l.watch.swept.Add(1); attr.Value.Int64() > 0 {
				l.watch.moved.Add(1)
			}
		case r.Message == "found a damaged file" && attr.Key == "file":
			if path := attr.Value.String(); IsFile(path) && l.watch.Damaged != nil {
				l.watch.Damaged(path)
			}
		}
	}
	return nil
}
