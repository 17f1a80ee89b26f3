package local

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"sync"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/reprise-run/reprise/internal/peer"
)

// The files of a data directory. raftlog's stores are in raftDir.
const (
	lockFile = "LOCK"
	nodeFile = "node"
	raftDir  = "raft"
	// restoringFile is there instead of nodeFile while [FillDataDir] fills the directory.
	restoringFile = "restoring"
)

// DataDir is a node's directory, locked. It is safe for concurrent use.
type DataDir struct {
	fs   vfs.FS
	path string
	lock io.Closer

	// OnFailure is called when a change could not be made durable. It is set before the node
	// runs.
	OnFailure func(error)

	// UsedReserve is set if the disk was full when the node started, so that it deleted its reserve.
	UsedReserve bool

	reserved bool // this process has made the reserve, or tried to; only the disk's watcher uses it

	mu     sync.Mutex // guards record, and the file
	record Record
}

// OpenDataDir makes or opens the directory of a node and locks it. dev says that the node is for development. Errors:
// ErrConfig, ErrLocked, ErrNotWritable, ErrNewerFormat, ErrCorrupt, ErrOtherNode.
func OpenDataDir(fsys vfs.FS, path string, name peer.NodeID, dev bool) (*DataDir, error) {
	if err := makeDir(fsys, path); err != nil {
		return nil, NotWritable(path, err)
	}
	d := &DataDir{fs: fsys, path: path}
	lock, err := lockDataDir(fsys, path)
	if err != nil {
		return nil, err
	}
	d.lock = lock
	d.UsedReserve, err = d.releaseReserve()
	if err == nil {
		err = d.load(name, dev)
	}
	if err != nil {
		return nil, errors.Join(err, lock.Close())
	}
	return d, nil
}

func lockDataDir(fsys vfs.FS, path string) (io.Closer, error) {
	lock, err := fsys.Lock(fsys.PathJoin(path, lockFile))
	var notOpened *fs.PathError // the lock's file, not the lock
	switch {
	case errors.As(err, &notOpened):
		return nil, NotWritable(path, err)
	case err != nil:
		return nil, fmt.Errorf("%s: %w (%w); stop that process, or give this node a directory of its own", path, ErrLocked, err)
	}
	return lock, nil
}

// makeDir makes a directory that is still there after a power cut: it syncs the parents, too. Only this
// user can enter a new one. Nodes of other users may share the parents.
func makeDir(fsys vfs.FS, path string) error {
	made := []string{path} // it may exist, but not be durable after a crash
	for dir := fsys.PathDir(path); dir != fsys.PathDir(dir); dir = fsys.PathDir(dir) {
		if _, err := fsys.Stat(dir); err == nil {
			break
		}
		made = append(made, dir)
	}
	if len(made) > 1 {
		if err := fsys.MkdirAll(fsys.PathJoin(path, ".."), 0o755); err != nil {
			return err
		}
	}
	if err := fsys.MkdirAll(path, 0o700); err != nil {
		return err
	}
	for _, dir := range made {
		err := SyncDir(fsys, fsys.PathDir(dir))
		// A process that may not read the parent has not made the directory either.
		if err != nil && !errors.Is(err, fs.ErrPermission) {
			return err
		}
	}
	return nil
}

// SyncDir makes the names in a directory durable.
func SyncDir(fsys vfs.FS, path string) error {
	dir, err := fsys.OpenDir(path)
	if err != nil {
		return err
	}
	return errors.Join(dir.Sync(), dir.Close())
}

// NotWritable returns an [ErrNotWritable] that says what to do.
func NotWritable(path string, err error) error {
	return fmt.Errorf("%s: %w (%w); give this node a directory that its user may read and write, on a disk with space", path, ErrNotWritable, err)
}

func (d *DataDir) load(name peer.NodeID, dev bool) error {
	record, err := readNodeRecord(d.fs, d.path)
	if errors.Is(err, fs.ErrNotExist) {
		if _, err := d.fs.Stat(d.fs.PathJoin(d.path, restoringFile)); err == nil {
			return fmt.Errorf("%s: %w: a restore into it was interrupted; restore the backup again", d.path, ErrCorrupt)
		}
		if _, err := d.fs.Stat(d.fs.PathJoin(d.path, raftDir)); err == nil {
			return fmt.Errorf("%s: %w: it has logs but no file %q, so it is not known whose they are; restore the file, or move the directory away and start anew", d.path, ErrCorrupt, nodeFile)
		}
		return d.Update(func(r *Record) { *r = Record{Name: name, Dev: dev} })
	}
	if err != nil {
		return err
	}
	switch d.record = record; { // the kind comes first, because no name helps with the other kind
	case record.Dev && !dev:
		return fmt.Errorf("%w: %s has the data of a node for development, which can never be part of a cluster; use \"reprise dev\" or the setting dev, or another directory", ErrConfig, d.path)
	case dev && !record.Dev && (record.Cluster != "" || record.Bootstrap != nil):
		return fmt.Errorf("%w: %s has the data of an ordinary node; give a node for development another directory, or none", ErrConfig, d.path)
	case record.Name != name:
		return fmt.Errorf("%s: %w: it is %s's, and this node is %s; start it under its old name, or give it another directory", d.path, ErrOtherNode, record.Name, name)
	}
	if err := d.finishAside(); err != nil {
		return NotWritable(d.path, err)
	}
	if record.Outdated() { // the node may yet refuse to start
		return nil
	}
	// This also finds a full or read-only disk now, and not at the first request.
	return d.Update(func(r *Record) { r.Dev = dev })
}

// readNodeRecord reads the file of a node.
func readNodeRecord(fsys vfs.FS, dir string) (Record, error) {
	path := fsys.PathJoin(dir, nodeFile)
	f, err := fsys.Open(path)
	if err != nil {
		return Record{}, NotWritable(path, err)
	}
	b, err := io.ReadAll(f)
	if err := errors.Join(err, f.Close()); err != nil {
		return Record{}, fmt.Errorf("read %s: %w", path, err)
	}
	r, err := decodeNodeRecord(b)
	if err != nil {
		return r, fmt.Errorf("%s: %w", path, err)
	}
	return r, nil
}

// Record returns the record. The values behind its pointers never change.
func (d *DataDir) Record() Record {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.record
}

// Update changes the record. The change is durable when update returns. An error ends the
// node.
func (d *DataDir) Update(change func(*Record)) error {
	err := d.TryUpdate(change)
	if err != nil && d.OnFailure != nil {
		d.OnFailure(err)
	}
	return err
}

// TryUpdate is like Update, but an error does not end the node.
func (d *DataDir) TryUpdate(change func(*Record)) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	next := d.record
	change(&next)
	next.Format = next.level()
	if err := replaceFile(d.fs, d.path, nodeFile, next.encode()); err != nil {
		return NotWritable(d.path, err)
	}
	d.record = next
	return nil
}

// ReplaceFile replaces a file of the directory, at once and durably.
func (d *DataDir) ReplaceFile(name string, b []byte) error { return replaceFile(d.fs, d.path, name, b) }

// replaceFile replaces a file of a data directory, at once and durably.
func replaceFile(fsys vfs.FS, dir, name string, b []byte) error {
	path := fsys.PathJoin(dir, name)
	f, err := fsys.Create(path+".new", vfs.WriteCategoryUnspecified)
	if err != nil {
		return err
	}
	_, err = f.Write(b)
	if err == nil {
		err = f.Sync()
	}
	if err := errors.Join(err, f.Close()); err != nil {
		return err
	}
	if err := fsys.Rename(path+".new", path); err != nil {
		return err
	}
	return SyncDir(fsys, dir)
}

// RaftDir returns the directory of raftlog's stores.
func (d *DataDir) RaftDir() string { return d.fs.PathJoin(d.path, raftDir) }

// Close unlocks the directory.
func (d *DataDir) Close() error { return d.lock.Close() }
