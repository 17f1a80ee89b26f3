package entryfiles

import (
	"github.com/cockroachdb/pebble/v2/vfs"
	"golang.org/x/sys/unix"
)

// Uncache takes the first bytes of a synced file out of the page cache.
func Uncache(file vfs.File, bytes int64) {
	if fd := file.Fd(); fd != vfs.InvalidFd && bytes > 0 {
		_ = unix.Fadvise(int(fd), 0, bytes, unix.FADV_DONTNEED) // only advice
	}
}
