package raftlog

import (
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/reprise-run/reprise/internal/errno"
)

// diskFS is the file system of the stores. It counts fsyncs, and a failed or stalled write
// ends the node. A failed fsync is never tried again, because the kernel may have dropped
// the pages that it could not write.
type diskFS struct {
	vfs.FS
	stall  time.Duration
	fatal  func(error)
	fsyncs atomic.Uint64
	// timed is called with the duration of each fsync. It may be nil.
	timed func(time.Duration)
	// late is the number of running operations that take long but are not fatal yet.
	late atomic.Int64
	// renew is above 0 while files must not be written again, because they contain deleted data.
	renew atomic.Int64
	// replayed is the write-ahead file that was last opened for reading.
	replayed atomic.Pointer[string]
}

var _ vfs.FS = (*diskFS)(nil)

// lateShare: an operation is late after 1/lateShare of the stall timeout.
const lateShare = 4

// The states of an operation.
const (
	operationRuns int32 = iota
	operationLate
	operationOver
)

// watch runs one write operation.
func (fs *diskFS) watch(what, name string, op func() error) error {
	var state atomic.Int32
	timer := time.AfterFunc(fs.stall/lateShare, func() {
		if !state.CompareAndSwap(operationRuns, operationLate) {
			return
		}
		fs.late.Add(1)
		time.AfterFunc(fs.stall-fs.stall/lateShare, func() {
			if state.Load() == operationLate {
				fs.fatal(fmt.Errorf("disk stalled: %s of %s has taken %s", what, name, fs.stall))
			}
		})
	})
	err := op()
	timer.Stop()
	if state.Swap(operationOver) == operationLate {
		fs.late.Add(-1)
	}
	if err != nil {
		err = fmt.Errorf("%s %s: %w", what, name, err)
		fs.fatal(err)
	}
	return err
}

// fsync runs one fsync.
func (fs *diskFS) fsync(name string, op func() error) error {
	fs.fsyncs.Add(1)
	if fs.timed == nil {
		return fs.watch("fsync", name, op)
	}
	began := time.Now()
	err := fs.watch("fsync", name, op)
	fs.timed(time.Since(began))
	return err
}

func (fs *diskFS) wrap(f vfs.File, name string, err error) (vfs.File, error) {
	if err != nil {
		return nil, err
	}
	return &diskFile{File: f, fs: fs, name: name}, nil
}

// How Pebble marks the files that it creates.
const (
	walCategory        vfs.DiskWriteCategory = "pebble-wal"
	flushCategory      vfs.DiskWriteCategory = "pebble-memtable-flush"
	compactionCategory vfs.DiskWriteCategory = "pebble-compaction"
	manifestCategory   vfs.DiskWriteCategory = "pebble-manifest"
)

// Open implements [vfs.FS]. Files of options read as empty. They have no checksum, and Pebble only compares them with
// names that never change here. So damage in them must not keep a store from opening.
func (fs *diskFS) Open(name string, opts ...vfs.OpenOption) (vfs.File, error) {
	if strings.HasPrefix(fs.PathBase(name), "OPTIONS-") {
		return vfs.NewMemFile(nil), nil
	}
	if strings.HasSuffix(name, ".log") {
		fs.replayed.Store(&name)
	}
	f, err := fs.FS.Open(name, opts...)
	if err != nil {
		return nil, markBadSector(err)
	}
	return readOnlyFile{f}, nil
}

// Create implements [vfs.FS].
func (fs *diskFS) Create(name string, category vfs.DiskWriteCategory) (vfs.File, error) {
	f, err := fs.FS.Create(name, category)
	if err != nil {
		return nil, err
	}
	watched := &diskFile{File: f, fs: fs, name: name}
	switch category {
	case walCategory:
		watched.File = &freshWAL{File: f}
	case flushCategory:
		return newTableFile(watched), nil
	case compactionCategory:
		return newTableFile(&compactionFile{diskFile: watched}), nil
	case manifestCategory:
		// Pebble creates a file that points to the new manifest, and only then syncs the directory. If a power
		// cut kept only that file, the store could not be opened.
		if err := syncDir(fs, fs.PathDir(name)); err != nil {
			return nil, errors.Join(err, f.Close())
		}
	}
	return watched, nil
}

// OpenReadWrite implements [vfs.FS].
func (fs *diskFS) OpenReadWrite(name string, category vfs.DiskWriteCategory, opts ...vfs.OpenOption) (vfs.File, error) {
	f, err := fs.FS.OpenReadWrite(name, category, opts...)
	return fs.wrap(f, name, err)
}

// ReuseForWrite implements [vfs.FS].
func (fs *diskFS) ReuseForWrite(oldname, newname string, category vfs.DiskWriteCategory) (vfs.File, error) {
	if fs.renew.Load() > 0 {
		if err := fs.FS.Remove(oldname); err != nil {
			return nil, err
		}
		return fs.Create(newname, category)
	}
	f, err := fs.FS.ReuseForWrite(oldname, newname, category)
	return fs.wrap(f, newname, err)
}

// OpenDir implements [vfs.FS].
func (fs *diskFS) OpenDir(name string) (vfs.File, error) {
	f, err := fs.FS.OpenDir(name)
	return fs.wrap(f, name, err)
}

// Unwrap implements [vfs.FS].
func (fs *diskFS) Unwrap() vfs.FS { return fs.FS }

type readOnlyFile struct{ vfs.File }

// ReadAt implements [vfs.File].
func (f readOnlyFile) ReadAt(p []byte, offset int64) (int, error) {
	n, err := f.File.ReadAt(p, offset)
	return n, markBadSector(err)
}

// markBadSector makes Pebble and the host treat data that the disk cannot read like data with a wrong checksum.
func markBadSector(err error) error {
	if err != nil && errno.Is(err, syscall.EIO) {
		return fmt.Errorf("%w: %w", pebble.ErrCorruption, err)
	}
	return err
}

type diskFile struct {
	vfs.File
	fs   *diskFS
	name string
}

// Write implements [vfs.File].
func (f *diskFile) Write(p []byte) (n int, err error) {
	err = f.fs.watch("write", f.name, func() error {
		n, err = f.File.Write(p)
		return err
	})
	return n, err
}

// WriteAt implements [vfs.File].
func (f *diskFile) WriteAt(p []byte, offset int64) (n int, err error) {
	err = f.fs.watch("write", f.name, func() error {
		n, err = f.File.WriteAt(p, offset)
		return err
	})
	return n, err
}

// Sync implements [vfs.File].
func (f *diskFile) Sync() error {
	return f.fs.fsync(f.name, f.File.Sync)
}

// SyncData implements [vfs.File].
func (f *diskFile) SyncData() error {
	return f.fs.fsync(f.name, f.File.SyncData)
}

// SyncTo implements [vfs.File].
func (f *diskFile) SyncTo(length int64) (fullSync bool, err error) {
	err = f.fs.watch("fsync", f.name, func() error {
		fullSync, err = f.File.SyncTo(length)
		return err
	})
	if fullSync {
		f.fs.fsyncs.Add(1)
	}
	return fullSync, err
}
