package cluster

import (
	"errors"
	"fmt"
	"io/fs"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// A node needs space to start: the log store writes up to a few memtables (16 MiB each) before it
// deletes anything. So the data directory has a file that only takes up space. A node that finds
// its disk full deletes the file first.
const reserveFile = "reserve"

// reserveBytes is the size of the reserve on a disk of some size; 0: none.
func reserveBytes(size uint64) uint64 {
	if size < 256<<20 {
		return 0 // it would be too small to help
	}
	return min(size/8, 256<<20)
}

// reserve makes the reserve, unless this process has done that or there is too little space. It also
// fills an existing file, which takes up no space if the directory was copied.
func (d *dataDir) reserve(usage vfs.DiskUsage) error {
	size := reserveBytes(usage.TotalBytes)
	if size == 0 || d.reserved || usage.AvailBytes < 2*size+lowSpace(usage.TotalBytes) {
		return nil
	}
	d.reserved = true // not again in this process, also if it fails
	path := d.fs.PathJoin(d.path, reserveFile)
	f, err := d.fs.OpenReadWrite(path, vfs.WriteCategoryUnspecified)
	if err != nil {
		return err
	}
	err = f.Preallocate(0, int64(size))
	if err == nil {
		err = f.Sync()
	}
	if err := errors.Join(err, f.Close()); err != nil {
		return errors.Join(err, d.fs.Remove(path))
	}
	return syncDir(d.fs, d.path)
}

// releaseReserve deletes the reserve if the disk is full, and reports whether it did.
func (d *dataDir) releaseReserve() (released bool, err error) {
	usage, err := d.fs.GetDiskUsage(d.path)
	if err != nil || usage.AvailBytes >= reserveBytes(usage.TotalBytes) {
		return false, nil // if the space is unknown, the first write says whether there is some
	}
	err = d.fs.Remove(d.fs.PathJoin(d.path, reserveFile))
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	if err != nil {
		return false, fmt.Errorf("release the reserve of a full disk: %w", err)
	}
	return true, nil
}
