package local

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// StoppedDir is the data directory of a node that does not run, locked.
type StoppedDir struct {
	io.Closer // unlocks it
	Record    Record
	RaftDir   string // of raftlog's stores; it may not exist
}

// OpenStoppedDir locks a data directory and reads its record. It writes nothing. Errors: ErrConfig,
// ErrLocked, ErrNotWritable, ErrCorrupt, [layout.ErrNewerFormat].
func OpenStoppedDir(fsys vfs.FS, dir string) (StoppedDir, error) {
	if _, err := fsys.Stat(fsys.PathJoin(dir, nodeFile)); errors.Is(err, fs.ErrNotExist) {
		return StoppedDir{}, fmt.Errorf("%w: %s is no data directory of a node: it has no file %q", ErrConfig, dir, nodeFile)
	}
	lock, err := lockDataDir(fsys, dir)
	if err != nil {
		return StoppedDir{}, err
	}
	record, err := readNodeRecord(fsys, dir)
	if err != nil {
		return StoppedDir{}, errors.Join(err, lock.Close())
	}
	return StoppedDir{lock, record, fsys.PathJoin(dir, raftDir)}, nil
}

// FillDataDir makes the data directory of a restored node, with some files. fill makes raftlog's stores in the directory
// that it gets. The record is written first, but under another name. With its right name, at the end, the
// directory becomes that of a node. Errors: ErrConfig, ErrLocked, ErrNotWritable, and those of fill.
func FillDataDir(fsys vfs.FS, dir string, record Record, files map[string][]byte, fill func(raftDir string) error) (err error) {
	if err := makeDir(fsys, dir); err != nil {
		return NotWritable(dir, err)
	}
	lock, err := lockDataDir(fsys, dir)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, lock.Close()) }()
	if err := clearForRestore(fsys, dir); err != nil {
		return err
	}
	record.Format = record.level()
	if err := replaceFile(fsys, dir, restoringFile, record.encode()); err != nil {
		return NotWritable(dir, err)
	}
	if err := fill(fsys.PathJoin(dir, raftDir)); err != nil {
		return err
	}
	for name, content := range files {
		if err := replaceFile(fsys, dir, name, content); err != nil {
			return NotWritable(dir, err)
		}
	}
	err = fsys.Rename(fsys.PathJoin(dir, restoringFile), fsys.PathJoin(dir, nodeFile))
	if err == nil {
		err = SyncDir(fsys, dir)
	}
	if err != nil {
		return NotWritable(dir, err)
	}
	return nil
}

// clearForRestore deletes what an interrupted restore has left, and refuses a directory with anything else.
func clearForRestore(fsys vfs.FS, dir string) error {
	names, err := fsys.List(dir)
	if err != nil {
		return NotWritable(dir, err)
	}
	if slices.Contains(names, restoringFile) {
		if err := fsys.RemoveAll(fsys.PathJoin(dir, raftDir)); err != nil {
			return NotWritable(dir, err)
		}
		return nil
	}
	for _, name := range names {
		switch name {
		case lockFile, restoringFile + ".new", "lost+found": // the last one is in the root of a disk
		default:
			return fmt.Errorf("%w: %s is not empty: it has %q; restore into a new directory", ErrConfig, dir, name)
		}
	}
	return nil
}
