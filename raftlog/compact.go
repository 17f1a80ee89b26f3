package raftlog

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/reprise-run/reprise/internal/journal"
)

// Deleted data leaves the disk at some time: when logs are truncated, when Pebble merges its tables, and
// when a recycled file of its write-ahead log is written again. Compact does all of this now.

const (
	// compactPause is how often Compact looks whether a replica has caught up, or files are deleted.
	compactPause = 50 * time.Millisecond
	// readerPatience is how long Compact waits for readers of old tables. Only a backup or a snapshot reads longer.
	readerPatience = 5 * time.Second
	// followerPatience is how long Compact keeps entries for a follower that makes no progress.
	followerPatience = 5 * time.Second
)

// Barrier writes an entry without data, and returns its index when it is applied. Only the leader can.
func (g *Group) Barrier() (index uint64, err error) {
	run := g.running()
	if run == nil {
		return 0, ErrClosed
	}
	if l := g.machine.currentLeadership(); l != nil && l.pause(run.ctx) {
		l.values.closeFiles() // or the entries after the barrier would keep older values
		l.resume()
	}
	f := run.apply(encodeBarrier())
	if err := f.Error(); err != nil {
		return 0, fmt.Errorf("write a barrier to the log of group %d: %w", g.id, err)
	}
	return f.Index(), nil
}

// Compact removes from the disk what was deleted before it is called. The replicas go on meanwhile. It
// first waits until each replica has applied the entry with the index in through. What was set aside stays.
// What a backup or a snapshot for a follower reads stays until that has ended.
func (h *Host) Compact(ctx context.Context, through map[GroupID]uint64) error {
	for _, g := range h.running() {
		err := waitUntil(ctx, func() bool { return h.ended() || g.hasApplied(through[g.id]) })
		if err == nil {
			err = g.snapshot()
		}
		if err == nil {
			g.installs.cancelBefore(through[g.id]) // its sender is gone
			err = g.truncateAll(ctx)
		}
		if err != nil {
			return fmt.Errorf("truncate the log of group %d: %w", g.id, err)
		}
	}
	if h.files.retired.Load() {
		return fmt.Errorf("the replicas of this node do not run: %s", h.FileProblem())
	}
	if h.ended() {
		return ErrClosed
	}
	if err := journal.Forget(h.state); err != nil { // its keys have the IDs of what was deleted
		return fmt.Errorf("delete the journals: %w", err)
	}
	if err := h.flusher.flush(); err != nil {
		return err
	}
	if err := h.log.finishDiscards(0); err != nil {
		return err
	}
	if err := h.log.sweep(h.log.files.EraseBefore); err != nil {
		return err
	}
	if err := h.sweeper.erase(ctx); err != nil {
		return err
	}
	if err := h.dropRecycled(); err != nil {
		return err
	}
	defer h.compactions.Hurry()()
	if err := h.compactIntact(ctx, h.log.db); err != nil {
		return err
	}
	return h.compactIntact(ctx, h.state)
}

// hasApplied reports whether the replica has applied an entry of the log. One that never runs again counts, too.
func (g *Group) hasApplied(index uint64) bool {
	run := g.running()
	if run == nil {
		return g.isQuarantined() || g.host.group(g.id) != g
	}
	return run.raft.AppliedIndex() >= index && run.raft.Stats()["fsm_pending"] == "0" // entries are counted before that
}

// sendsUpTo reports whether a follower is about to get entries up to an index.
func (g *Group) sendsUpTo(index uint64) bool {
	for _, m := range g.followers() {
		if after, ok := g.needs(m); ok && after < index && (m.stage == stageSnapshot || time.Since(m.moved) < followerPatience) {
			return true
		}
	}
	return false
}

// truncateAll deletes all entries before the snapshot. It waits until the followers that make progress have them.
// The others get a snapshot.
func (g *Group) truncateAll(ctx context.Context) error {
	g.log.mu.RLock()
	to := min(g.log.snapshotIndex(), max(g.log.last, 1)-1) // a log keeps its last entry
	g.log.mu.RUnlock()
	if err := waitUntil(ctx, func() bool { return g.host.ended() || !g.sendsUpTo(to) }); err != nil {
		return err
	}
	g.lifecycle <- struct{}{}
	defer func() { <-g.lifecycle }()
	if g.host.ended() || g.host.group(g.id) != g {
		return nil
	}
	return g.log.truncate(to)
}

// dropRecycled makes the log store write to new files until none is left that Pebble keeps to write it
// again.
func (h *Host) dropRecycled() error {
	h.fs.renew.Add(1)
	defer h.fs.renew.Add(-1)
	for range h.storeOptions().MemTableStopWritesThreshold + 3 { // Pebble keeps one more than that
		if err := h.log.db.LogData([]byte{0}, pebble.Sync); err != nil {
			return fmt.Errorf("write to the log store: %w", err)
		}
		if err := h.files.flush(h.log.db); err != nil {
			return fmt.Errorf("flush log store: %w", err)
		}
	}
	return nil
}

// compactStore writes all tables of a store again, and waits until the old ones are deleted.
func compactStore(ctx context.Context, db *pebble.DB, flush func(*pebble.DB) error) error {
	first, last := groupStart(0), groupStart(^GroupID(0)-1) // no group has rows there
	// Pebble only moves a table that overlaps no other. So this makes one that overlaps all.
	err := errors.Join(db.Delete(first, pebble.NoSync), db.Delete(last, pebble.NoSync), flush(db))
	if err != nil {
		return fmt.Errorf("compact a store: %w", err)
	}
	for {
		err := db.Compact(ctx, first, append(last, 0), false)
		if err == nil {
			break
		}
		if !errors.Is(err, pebble.ErrCancelledCompaction) || ctx.Err() != nil {
			return fmt.Errorf("compact a store: %w", err)
		}
	}
	began := time.Now()
	return waitUntil(ctx, func() bool {
		tables := db.Metrics().Table // a zombie is an old table that somebody still reads
		return tables.ObsoleteCount == 0 && (tables.ZombieCount == 0 || time.Since(began) > readerPatience)
	})
}

// waitUntil returns when a condition is true, or ctx is done.
func waitUntil(ctx context.Context, is func() bool) error {
	ticker := time.NewTicker(compactPause)
	defer ticker.Stop()
	for !is() {
		select {
		case <-ticker.C:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
	return nil
}

// DiskBytes returns the size of all files of the host.
func (h *Host) DiskBytes() (uint64, error) { return bytesIn(h.fs, h.cfg.Dir) }

func bytesIn(fs vfs.FS, dir string) (sum uint64, err error) {
	names, err := fs.List(dir)
	if err != nil {
		return 0, fmt.Errorf("measure %s: %w", dir, err)
	}
	for _, name := range names {
		path := fs.PathJoin(dir, name)
		info, err := fs.Stat(path)
		switch {
		case errors.Is(err, os.ErrNotExist): // deleted meanwhile
		case err != nil:
			return 0, fmt.Errorf("measure %s: %w", path, err)
		case info.IsDir():
			below, err := bytesIn(fs, path)
			if err != nil {
				return 0, err
			}
			sum += below
		default:
			sum += uint64(info.Size())
		}
	}
	return sum, nil
}
