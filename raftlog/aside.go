package raftlog

import (
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/cockroachdb/pebble/v2"
)

// A replica that is replaced by an empty one is set aside: its data moves to a directory of its
// own, which [OpenStopped] can open. Hard links make that cheap. The directory is deleted when
// the new replica votes, because then it has everything that the old one had. But if the
// group was recovered without the old replica, only that one has some of its data. Then a
// person must delete the directory.

// asideReplicas is the directory with the replicas that were set aside.
type asideReplicas struct {
	host *Host
	dir  string // the name of each replica in it begins with the group
}

func asideName(g GroupID, id ServerID) string {
	name, _, _ := strings.Cut(string(id), "@")
	return fmt.Sprintf("%d-%s", g, name)
}

// add copies a replica into a directory of its own, durably.
func (a asideReplicas) add(g GroupID, id ServerID) error {
	h := a.host
	fs := h.fs
	dir := fs.PathJoin(a.dir, asideName(g, id))
	// The marks come last. If they are there, an earlier call was complete, and what the stores
	// have now may be half deleted.
	marksFile := fs.PathJoin(dir, "marks")
	if _, err := fs.Stat(marksFile); err == nil {
		return nil
	} else if !errors.Is(err, os.ErrNotExist) {
		return fmt.Errorf("set replica aside: %w", err)
	}
	values := fs.PathJoin(dir, valuesDir)
	if err := errors.Join(fs.RemoveAll(dir), fs.MkdirAll(values, dirMode), h.files.flush(h.state)); err != nil {
		return fmt.Errorf("set replica aside: %w", err)
	}
	logDir, stateDir := fs.PathJoin(dir, "log"), fs.PathJoin(dir, "state")
	span := pebble.WithRestrictToSpans([]pebble.CheckpointSpan{{Start: groupStart(g), End: groupEnd(g)}})
	logOptions, stateOptions := h.logStoreOptions(), h.storeOptions()
	stateOptions.DisableWAL = true
	err := errors.Join(h.log.checkpoint(g, logDir, span), h.state.Checkpoint(stateDir, span), h.values.Link(uint32(g), values))
	if err == nil {
		err = errors.Join(a.keepOnly(logDir, logOptions, g), a.keepOnly(stateDir, stateOptions, g))
	}
	if err != nil {
		return fmt.Errorf("set replica aside in %s: %w", dir, err)
	}
	m, err := openMarks(fs, dir, marksFile+".new", true)
	if err != nil {
		return fmt.Errorf("set replica aside in %s: %w", dir, err)
	}
	k, _ := h.marks.get(g)
	k.others = nil
	err = errors.Join(m.update(g, func(now *mark) { *now = k }), m.close())
	if err == nil {
		err = errors.Join(fs.Rename(marksFile+".new", marksFile), syncDir(fs, dir), syncDir(fs, a.dir), syncDir(fs, h.cfg.Dir))
	}
	if err != nil {
		return fmt.Errorf("set replica aside in %s: %w", dir, err)
	}
	h.cfg.Logger.Warn("set a replica aside", "group", g, "server", id, "dir", dir)
	return nil
}

// checkpoint copies the log of a replica that does not run.
func (s *logStore) checkpoint(g GroupID, dir string, span pebble.CheckpointOption) error {
	defer s.truncated.hold()() // no file is deleted meanwhile
	if err := s.db.Checkpoint(dir, span); err != nil {
		return err
	}
	return s.files.Link(uint32(g), dir)
}

// keepOnly deletes the rows of other groups from a copy of a store. The copy has some of them, and
// not always in their newest version.
func (a asideReplicas) keepOnly(dir string, o *pebble.Options, g GroupID) error {
	db, err := a.host.openStore(dir, o)
	if err != nil {
		return err
	}
	err = errors.Join(
		db.DeleteRange([]byte{0}, groupStart(g), pebble.NoSync),
		db.DeleteRange(groupEnd(g), groupEnd(^GroupID(0)), pebble.NoSync),
		db.Flush(),
	)
	return errors.Join(err, db.Close())
}

// drop deletes what was set aside of a group, after its replica got a vote.
func (a asideReplicas) drop(g GroupID, successor ServerID) {
	h := a.host
	names, err := h.fs.List(a.dir)
	if errors.Is(err, os.ErrNotExist) {
		return
	}
	for _, name := range names {
		group, id, _ := strings.Cut(name, "-")
		if group != fmt.Sprint(uint32(g)) || ServerID(id).Lineage() != successor.Lineage() {
			continue
		}
		dir := h.fs.PathJoin(a.dir, name)
		// The marks first: without them, the directory is no replica.
		err = errors.Join(err, h.fs.RemoveAll(h.fs.PathJoin(dir, "marks")), h.fs.RemoveAll(dir))
		h.cfg.Logger.Info("deleted a replica that was set aside; its successor votes", "group", g, "dir", dir)
	}
	if err != nil {
		h.cfg.Logger.Warn("could not delete what was set aside", "group", g, "error", err)
	}
}
