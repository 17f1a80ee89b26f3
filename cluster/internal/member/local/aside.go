package local

import (
	"errors"
	"fmt"
	"io/fs"
	"strings"
)

// asidePrefix and the number of an order name the directory with the stores that a node has replaced.
const asidePrefix = "replaced-"

// Order returns the number of the order to replace its replicas that the node has yet to follow; 0 if there is none.
func (r Record) Order() uint64 {
	if r.Layout == nil || r.Layout.Replace[r.Name] <= r.Replaced {
		return 0
	}
	return r.Layout.Replace[r.Name]
}

// AsideDir returns where the stores go because of the present order.
func (d *DataDir) AsideDir() string {
	return d.fs.PathJoin(d.path, fmt.Sprint(asidePrefix, d.Record().Order()))
}

// SetAside follows the order: it moves the stores away, which must be closed. It reads none of their files.
// One rename takes all identities, votes and data, so a crash cannot leave a replica that has forgotten something.
func (d *DataDir) SetAside() error {
	if err := d.fs.MkdirAll(d.RaftDir(), 0o700); err != nil { // a person may have deleted it
		return err
	}
	if err := d.fs.Rename(d.RaftDir(), d.AsideDir()); err != nil {
		return err
	}
	return d.finishAside()
}

// finishAside does what follows the rename of SetAside, if that has happened.
func (d *DataDir) finishAside() error {
	old := d.AsideDir()
	if _, err := d.fs.Stat(old); errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	if err := makeDir(d.fs, d.RaftDir()); err != nil {
		return err
	}
	// What raftlog has set aside may have data that no other node has.
	if err := d.fs.Rename(d.fs.PathJoin(old, "aside"), d.fs.PathJoin(d.RaftDir(), "aside")); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if err := errors.Join(SyncDir(d.fs, d.RaftDir()), SyncDir(d.fs, old)); err != nil {
		return err
	}
	return d.TryUpdate(func(r *Record) { r.Replaced, r.Copying = r.Order(), true })
}

// DropAside deletes the stores that were set aside, and reports whether there were any.
func (d *DataDir) DropAside() (found bool, err error) {
	names, err := d.fs.List(d.path)
	for _, name := range names {
		if strings.HasPrefix(name, asidePrefix) {
			found, err = true, errors.Join(err, d.fs.RemoveAll(d.fs.PathJoin(d.path, name)))
		}
	}
	return found, err
}
