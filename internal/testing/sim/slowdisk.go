//go:build long

package sim

import (
	"slices"
	"strings"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// slowDisk delays the random reads of the state store's tables. A real system reads ahead of sequential ones.
//
// It delays no fsync: Pebble holds a mutex during some, and virtual time stands still while a goroutine waits for
// a mutex. See raftlog.Faults.CommitDelay for that.
type slowDisk struct {
	vfs.FS
	delay time.Duration
}

// Unwrap implements [vfs.FS].
func (fs *slowDisk) Unwrap() vfs.FS { return fs.FS }

// Open implements [vfs.FS].
func (fs *slowDisk) Open(name string, opts ...vfs.OpenOption) (vfs.File, error) {
	f, err := fs.FS.Open(name, opts...)
	isTable := strings.HasSuffix(name, ".sst") && fs.PathBase(fs.PathDir(name)) == "state"
	if err != nil || !isTable || slices.Contains(opts, vfs.SequentialReadsOption) {
		return f, err
	}
	return slowTable{f, fs.delay}, nil
}

type slowTable struct {
	vfs.File
	delay time.Duration
}

func (t slowTable) ReadAt(p []byte, offset int64) (int, error) {
	time.Sleep(t.delay)
	return t.File.ReadAt(p, offset)
}
