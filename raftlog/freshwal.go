package raftlog

import "github.com/cockroachdb/pebble/v2/vfs"

// freshWAL is a file of the write-ahead log that is used for the first time. It writes zeros ahead of small records.
// Then most fsyncs need not record that the file has grown, which takes a third of their time. A busy node soon
// reuses old files, with the same effect; a quiet one may need days for that.
//
// Pebble reads zeros as the end of the log. One goroutine writes the file.
type freshWAL struct {
	vfs.File
	written int64 // where the next record goes
	zeroed  int64 // where the zeros end
}

const (
	pageBytes  = 4 << 10
	pagesAhead = 16
)

// Write implements [vfs.File].
func (f *freshWAL) Write(p []byte) (int, error) {
	n, err := f.File.Write(p)
	f.written += int64(n)
	if err != nil || f.written <= f.zeroed || n >= pageBytes {
		return n, err
	}
	f.zeroed = f.written
	zeros := make([]byte, pageBytes)
	for range pagesAhead { // one by one, or Linux may treat them as one large page at each fsync
		added, err := f.File.WriteAt(zeros[f.zeroed%pageBytes:], f.zeroed)
		if err != nil {
			return n, err
		}
		f.zeroed += int64(added)
	}
	return n, nil
}
