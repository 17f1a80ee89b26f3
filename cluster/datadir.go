package cluster

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"sync"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/reprise-run/reprise/cluster/layout"
	"github.com/reprise-run/reprise/internal/peer"
)

// The files of a data directory. raftlog's stores are in raftDir.
const (
	lockFile = "LOCK"
	nodeFile = "node"
	raftDir  = "raft"
	// restoringFile is there instead of nodeFile while [Restore] fills the directory.
	restoringFile = "restoring"
)

// nodeRecord is what a node must remember for ever. It is stored in nodeFile.
type nodeRecord struct {
	// Format is the highest format level that the node's cluster has had, or that the node has
	// promised to support. Programs that do not know it refuse the directory.
	Format int
	Name   peer.NodeID
	// Cluster is empty until the node belongs to a cluster. Then it never changes.
	Cluster string
	// Bootstrap is the proposal of a new cluster that the node accepted: at most one, and
	// only while it belonged to none.
	Bootstrap *proposal `json:"Founding,omitempty"`
	// GivenUp are clusters that the node accepted and that never existed, because their
	// proposer lost its disk and proposed another one.
	GivenUp []string `json:",omitempty"`
	// Told is set when every node of the proposal knows that the cluster exists.
	Told bool `json:",omitempty"`
	// Layout is the newest layout that the node has seen. Its addresses lead a restarted node
	// to the others.
	Layout *layout.Layout `json:",omitempty"`
	// Checked is the last program that has passed preflight on this node.
	Checked string `json:",omitempty"`
	// Bound are the names that each node has bound when it was last seen; see [goNames].
	Bound map[peer.NodeID]boundNames `json:",omitempty"`
}

// dataDir is a node's directory, locked. It is safe for concurrent use.
type dataDir struct {
	fs   vfs.FS
	path string
	lock io.Closer

	// failed is called when a change could not be made durable. It is set before the node
	// runs.
	failed func(error)

	released bool // the reserve, because the disk was full when the node started
	reserved bool // this process has made the reserve, or tried to; only the disk's watcher uses it

	mu     sync.Mutex // guards record, and the file
	record nodeRecord
}

// openDataDir makes or opens the directory of a node and locks it. Errors:
// ErrLocked, ErrNotWritable, ErrNewerFormat, ErrCorrupt, ErrOtherNode.
func openDataDir(fsys vfs.FS, path string, name peer.NodeID) (*dataDir, error) {
	if err := makeDir(fsys, path); err != nil {
		return nil, notWritable(path, err)
	}
	d := &dataDir{fs: fsys, path: path}
	lock, err := lockDataDir(fsys, path)
	if err != nil {
		return nil, err
	}
	d.lock = lock
	d.released, err = d.releaseReserve()
	if err == nil {
		err = d.load(name)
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
		return nil, notWritable(path, err)
	case err != nil:
		return nil, fmt.Errorf("%s: %w (%w); stop that process, or give this node a directory of its own", path, ErrLocked, err)
	}
	return lock, nil
}

// makeDir makes a directory that is still there after a power cut: it syncs the parents, too.
func makeDir(fsys vfs.FS, path string) error {
	made := []string{path} // it may exist, but not be durable after a crash
	for dir := fsys.PathDir(path); dir != fsys.PathDir(dir); dir = fsys.PathDir(dir) {
		if _, err := fsys.Stat(dir); err == nil {
			break
		}
		made = append(made, dir)
	}
	if err := fsys.MkdirAll(path, 0o755); err != nil {
		return err
	}
	for _, dir := range made {
		err := syncDir(fsys, fsys.PathDir(dir))
		// A process that may not read the parent has not made the directory either.
		if err != nil && !errors.Is(err, fs.ErrPermission) {
			return err
		}
	}
	return nil
}

func syncDir(fsys vfs.FS, path string) error {
	dir, err := fsys.OpenDir(path)
	if err != nil {
		return err
	}
	return errors.Join(dir.Sync(), dir.Close())
}

func notWritable(path string, err error) error {
	return fmt.Errorf("%s: %w (%w); give this node a directory that its user may read and write, on a disk with space", path, ErrNotWritable, err)
}

func (d *dataDir) load(name peer.NodeID) error {
	record, err := readNodeRecord(d.fs, d.path)
	if errors.Is(err, fs.ErrNotExist) {
		if _, err := d.fs.Stat(d.fs.PathJoin(d.path, restoringFile)); err == nil {
			return fmt.Errorf("%s: %w: a restore into it was interrupted; restore the backup again", d.path, ErrCorrupt)
		}
		if _, err := d.fs.Stat(d.fs.PathJoin(d.path, raftDir)); err == nil {
			return fmt.Errorf("%s: %w: it has logs but no file %q, so it is not known whose they are; restore the file, or move the directory away and start anew", d.path, ErrCorrupt, nodeFile)
		}
		return d.update(func(r *nodeRecord) { *r = nodeRecord{Name: name} })
	}
	if err != nil {
		return err
	}
	d.record = record
	if d.record.Name != name {
		return fmt.Errorf("%s: %w: it is %s's, and this node is %s; start it under its old name, or give it another directory", d.path, ErrOtherNode, d.record.Name, name)
	}
	// This finds a full or read-only disk now, and not at the first request.
	return d.update(func(*nodeRecord) {})
}

// readNodeRecord reads the file of a node.
func readNodeRecord(fsys vfs.FS, dir string) (nodeRecord, error) {
	path := fsys.PathJoin(dir, nodeFile)
	f, err := fsys.Open(path)
	if err != nil {
		return nodeRecord{}, notWritable(path, err)
	}
	b, err := io.ReadAll(f)
	if err := errors.Join(err, f.Close()); err != nil {
		return nodeRecord{}, fmt.Errorf("read %s: %w", path, err)
	}
	r, err := decodeNodeRecord(b)
	if err != nil {
		return r, fmt.Errorf("%s: %w", path, err)
	}
	return r, nil
}

// get returns the record. The values behind its pointers never change.
func (d *dataDir) get() nodeRecord {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.record
}

// update changes the record. The change is durable when update returns. An error ends the
// node.
func (d *dataDir) update(change func(*nodeRecord)) error {
	err := d.tryUpdate(change)
	if err != nil && d.failed != nil {
		d.failed(err)
	}
	return err
}

func (d *dataDir) tryUpdate(change func(*nodeRecord)) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	next := d.record
	change(&next)
	next.Format = next.level()
	if err := replaceFile(d.fs, d.path, nodeFile, next.encode()); err != nil {
		return notWritable(d.path, err)
	}
	d.record = next
	return nil
}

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
	return syncDir(fsys, dir)
}

func (d *dataDir) raft() string { return d.fs.PathJoin(d.path, raftDir) }

func (d *dataDir) close() error { return d.lock.Close() }

// The file is a line with the format and the CRC32C of the rest, then JSON.
const nodeFileHeader = "reprise node %d %08x\n"

func (r nodeRecord) encode() []byte {
	b, err := json.MarshalIndent(r, "", "  ")
	if err != nil {
		panic(fmt.Sprintf("cluster: encode node record: %v", err)) // it has only encodable fields
	}
	sum := crc32.Checksum(b, crc32.MakeTable(crc32.Castagnoli))
	return append(fmt.Appendf(nil, nodeFileHeader, r.Format, sum), b...)
}

func decodeNodeRecord(b []byte) (nodeRecord, error) {
	var format int
	var sum uint32
	line, rest, found := bytes.Cut(b, []byte("\n"))
	if n, _ := fmt.Sscanf(string(line)+"\n", nodeFileHeader, &format, &sum); n != 2 || !found {
		return nodeRecord{}, damagedRecord("it does not begin like one")
	}
	if err := checkFormat(format, layout.FormatLevel); err != nil {
		return nodeRecord{}, err
	}
	if crc32.Checksum(rest, crc32.MakeTable(crc32.Castagnoli)) != sum {
		return nodeRecord{}, damagedRecord("wrong checksum")
	}
	var r nodeRecord
	if err := json.Unmarshal(rest, &r); err != nil {
		return nodeRecord{}, damagedRecord(err.Error())
	}
	return r, nil
}

// checkFormat returns an error if a program that knows the levels up to known must not use a
// directory.
func checkFormat(format, known int) error {
	if format > known {
		return fmt.Errorf("%w: format %d, and this program knows up to %d; run the program that wrote it, or a newer one", ErrNewerFormat, format, known)
	}
	return nil
}

// level returns the format level that a program must know to use the directory.
func (r nodeRecord) level() int {
	level := layout.LevelOf(r.Format)
	if r.Layout != nil {
		level = max(level, r.Layout.FormatLevel)
	}
	if r.Bootstrap != nil {
		level = max(level, r.Bootstrap.Layout.FormatLevel)
	}
	return level
}

// damagedRecord says why a node's file cannot be used, and what a person can do.
func damagedRecord(why string) error {
	return fmt.Errorf("%w: %s. Do not edit the file. If other nodes hold replicas, move the data directory away and start this node again: it joins as a new one. If this is the only node, restore a backup", ErrCorrupt, why)
}
