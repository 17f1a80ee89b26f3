package raftlog

import "github.com/cockroachdb/pebble/v2/vfs"

// walCategory is how Pebble marks the files of its write-ahead log.
const walCategory vfs.DiskWriteCategory = "pebble-wal"

// newWAL is a file of the write-ahead log that is used for the first time. It writes zeros ahead of small records.
// Then most fsyncs need not record that the file has grown, which takes a third of their time. A busy node soon
// reuses old files, with the same effect; a quiet one may need days for that.
//
// Pebble reads zeros as the end of the log. One goroutine writes the file.
type newWAL struct {
	vfs.File
	written int64 // where the next record goes
	size    int64
}

const (
	pageBytes  = 4 << 10
	pagesAhead = 16
)

// Write implements [vfs.File].
func (f *newWAL) Write(p []byte) (int, error) {
	n, err := f.File.Write(p)
	f.written += int64(n)
	if err != nil || f.written <= f.size || n >= pageBytes {
		return n, err
	}
	f.size = f.written
	zeros := make([]byte, pageBytes)
	for range pagesAhead { // one by one, or Linux may treat them as one large page at each fsync
		added, err := f.File.WriteAt(zeros[f.size%pageBytes:], f.size)
		if err != nil {
			return n, err
		}
		f.size += int64(added)
	}
	return n, nil
}
