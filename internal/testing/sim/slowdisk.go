//go:build long

package sim

import (
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// diskAccess is one kind of access to a disk. It is safe for concurrent use.
type diskAccess struct {
	delay, count, bytes atomic.Int64
}

// SetDelay sets how long each access takes from now on. Accesses do not wait for each other.
func (o *diskAccess) SetDelay(d time.Duration) { o.delay.Store(int64(d)) }

// Count returns the number of accesses so far.
func (o *diskAccess) Count() int64 { return o.count.Load() }

// Bytes returns how much they have read.
func (o *diskAccess) Bytes() int64 { return o.bytes.Load() }

func (o *diskAccess) take(bytes int) {
	o.count.Add(1)
	o.bytes.Add(int64(bytes))
	time.Sleep(time.Duration(o.delay.Load()))
}

// slowDisk is a file system that counts and delays the reads and fsyncs of a node's stores.
//
// Virtual time stands still while a goroutine waits for a mutex, so a delay under one can stop a test for ever.
// Pebble holds one when it syncs a manifest or a directory, so those are never delayed. It also holds one when it
// closes a write-ahead log: a test in virtual time that writes that much uses raftlog.Faults.CommitDelay.
type slowDisk struct {
	vfs.FS
	// Reads are the random reads of the state store's tables. The system reads ahead of sequential ones.
	Reads diskAccess
	// Fsyncs are those of write-ahead logs.
	Fsyncs diskAccess
}

// newSlowDisk returns a file system that delays nothing yet.
func newSlowDisk(fs vfs.FS) *slowDisk { return &slowDisk{FS: fs} }

// Unwrap implements [vfs.FS].
func (fs *slowDisk) Unwrap() vfs.FS { return fs.FS }

// Open implements [vfs.FS].
func (fs *slowDisk) Open(name string, opts ...vfs.OpenOption) (vfs.File, error) {
	f, err := fs.FS.Open(name, opts...)
	isTable := strings.HasSuffix(name, ".sst") && fs.PathBase(fs.PathDir(name)) == "state"
	if err != nil || !isTable || slices.Contains(opts, vfs.SequentialReadsOption) {
		return f, err
	}
	return slowTable{f, &fs.Reads}, nil
}

// Create implements [vfs.FS].
func (fs *slowDisk) Create(name string, category vfs.DiskWriteCategory) (vfs.File, error) {
	f, err := fs.FS.Create(name, category)
	return fs.wrapWritten(f, category, err)
}

// ReuseForWrite implements [vfs.FS].
func (fs *slowDisk) ReuseForWrite(old, name string, category vfs.DiskWriteCategory) (vfs.File, error) {
	f, err := fs.FS.ReuseForWrite(old, name, category)
	return fs.wrapWritten(f, category, err)
}

func (fs *slowDisk) wrapWritten(f vfs.File, category vfs.DiskWriteCategory, err error) (vfs.File, error) {
	if err != nil || category != "pebble-wal" {
		return f, err
	}
	return slowLog{f, &fs.Fsyncs}, nil
}

type slowTable struct {
	vfs.File
	reads *diskAccess
}

func (t slowTable) ReadAt(p []byte, offset int64) (int, error) {
	t.reads.take(len(p))
	return t.File.ReadAt(p, offset)
}

type slowLog struct {
	vfs.File
	fsyncs *diskAccess
}

func (w slowLog) Sync() error {
	w.fsyncs.take(0)
	return w.File.Sync()
}

func (w slowLog) SyncData() error {
	w.fsyncs.take(0)
	return w.File.SyncData()
}
