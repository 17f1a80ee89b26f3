package raftlog

import (
	"bufio"
	"errors"

	"github.com/cockroachdb/pebble/v2/vfs"
)

const tableBufferBytes = 128 << 10

// tableFile collects the writes of a new table, because Pebble makes a system call for every 4 KiB. Pebble only
// appends to such a file, and opens it again to read it.
type tableFile struct {
	vfs.File
	buffer *bufio.Writer
}

func newTableFile(f vfs.File) *tableFile {
	return &tableFile{f, bufio.NewWriterSize(f, tableBufferBytes)}
}

// Write implements [vfs.File].
func (f *tableFile) Write(p []byte) (int, error) { return f.buffer.Write(p) }

// Sync implements [vfs.File].
func (f *tableFile) Sync() error {
	if err := f.buffer.Flush(); err != nil {
		return err
	}
	return f.File.Sync()
}

// SyncData implements [vfs.File].
func (f *tableFile) SyncData() error {
	if err := f.buffer.Flush(); err != nil {
		return err
	}
	return f.File.SyncData()
}

// SyncTo implements [vfs.File].
func (f *tableFile) SyncTo(length int64) (fullSync bool, err error) {
	if err := f.buffer.Flush(); err != nil {
		return false, err
	}
	return f.File.SyncTo(length)
}

// Close implements [vfs.File].
func (f *tableFile) Close() error { return errors.Join(f.buffer.Flush(), f.File.Close()) }
