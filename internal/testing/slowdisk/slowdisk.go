package slowdisk

import (
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// Operation is one kind of access to a disk. It is safe for concurrent use.
type Operation struct {
	delay, count, bytes atomic.Int64
}

// SetDelay sets how long each access takes from now on. Accesses do not wait for each other.
func (o *Operation) SetDelay(d time.Duration) { o.delay.Store(int64(d)) }

// Count returns the number of accesses so far.
func (o *Operation) Count() int64 { return o.count.Load() }

// Bytes returns how much they have read.
func (o *Operation) Bytes() int64 { return o.bytes.Load() }

func (o *Operation) take(bytes int) {
	o.count.Add(1)
	o.bytes.Add(int64(bytes))
	time.Sleep(time.Duration(o.delay.Load()))
}

// FS wraps a file system.
type FS struct {
	vfs.FS
	// Reads are the random reads of the state store's tables. The system reads ahead of sequential ones.
	Reads Operation
	// Fsyncs are those of write-ahead logs.
	Fsyncs Operation
}

// New returns a file system that delays nothing yet.
func New(fs vfs.FS) *FS { return &FS{FS: fs} }

// Unwrap implements [vfs.FS].
func (fs *FS) Unwrap() vfs.FS { return fs.FS }

// Open implements [vfs.FS].
func (fs *FS) Open(name string, opts ...vfs.OpenOption) (vfs.File, error) {
	f, err := fs.FS.Open(name, opts...)
	isTable := strings.HasSuffix(name, ".sst") && fs.PathBase(fs.PathDir(name)) == "state"
	if err != nil || !isTable || slices.Contains(opts, vfs.SequentialReadsOption) {
		return f, err
	}
	return table{f, &fs.Reads}, nil
}

// Create implements [vfs.FS].
func (fs *FS) Create(name string, category vfs.DiskWriteCategory) (vfs.File, error) {
	f, err := fs.FS.Create(name, category)
	return fs.wrapWritten(f, category, err)
}

// ReuseForWrite implements [vfs.FS].
func (fs *FS) ReuseForWrite(old, name string, category vfs.DiskWriteCategory) (vfs.File, error) {
	f, err := fs.FS.ReuseForWrite(old, name, category)
	return fs.wrapWritten(f, category, err)
}

func (fs *FS) wrapWritten(f vfs.File, category vfs.DiskWriteCategory, err error) (vfs.File, error) {
	if err != nil || category != "pebble-wal" {
		return f, err
	}
	return wal{f, &fs.Fsyncs}, nil
}

type table struct {
	vfs.File
	reads *Operation
}

func (t table) ReadAt(p []byte, offset int64) (int, error) {
	t.reads.take(len(p))
	return t.File.ReadAt(p, offset)
}

type wal struct {
	vfs.File
	fsyncs *Operation
}

func (w wal) Sync() error {
	w.fsyncs.take(0)
	return w.File.Sync()
}

func (w wal) SyncData() error {
	w.fsyncs.take(0)
	return w.File.SyncData()
}
