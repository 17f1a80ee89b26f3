package raftlog

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/reprise-run/reprise/internal/chans"
)

// A deletion frees space only when a flush has written it and a compaction has merged it with the old rows. Pebble starts
// both for new writes, and a cluster with full disks refuses those. A compaction also needs space before it frees any.
// So the node keeps space for the next one, lets none take the last of the disk, and starts them itself when it is short.

const (
	// freeingPause is the time between two passes that free space.
	freeingPause = 15 * time.Second
	// Keys begin with a hash, so a pass that compacts may write the whole state again, however little it frees. The next
	// one must earn what that has written: restBytesPerSecond by waiting, and deletedWorth for each byte that is deleted.
	restBytesPerSecond, deletedWorth = 1 << 20, 64
	// estimatePause is how long Pebble gets after a flush to estimate what the new tables delete.
	estimatePause = time.Second
	// sliceBytes is about how much of the state store such a pass compacts at a time.
	sliceBytes = 16 << 20
	// noRoomPause is how long a store starts no compaction after one had no room.
	noRoomPause = 5 * time.Second
	// roomCheckBytes is how much a compaction writes between two looks at the disk.
	roomCheckBytes = 1 << 20
)

// errCompactionRoom ends a compaction. Pebble deletes what that has written, and keeps the old tables.
var errCompactionRoom = errors.New("the disk has no room for a compaction")

// FitDisk lowers the sizes of the stores for a small disk, because they take a multiple of these besides the data.
func (c *Config) FitDisk(diskBytes uint64) {
	usual, part := c.filled(), max(int64(diskBytes/256), 1<<20)
	c.MemTableBytes, c.TrailingLogBytes = min(usual.MemTableBytes, part), min(usual.TrailingLogBytes, part)
	c.SnapshotLogBytes, c.ValueFileBytes = min(usual.SnapshotLogBytes, 4*part), min(usual.ValueFileBytes, part)
}

// SpaceNeeded returns about how much free space the stores need for what they have already accepted: for their next
// flushes, and for the compaction of those.
func (h *Host) SpaceNeeded() (need uint64) {
	h.whileOpen(func() {
		log, state := h.StoreMetrics()
		merged := nextCompactionBytes(state, h.cfg.baseLevelBytes())
		need = log.MemTable.Size + state.MemTable.Size + uint64(max(merged-state.Compact.InProgressBytes, 0))
	})
	return need
}

// nextCompactionBytes estimates how much a compaction of level 0 writes. It counts all levels below, up to the size of the
// base level: the first one may have a few bytes while a compaction passes through it, and then none again.
func nextCompactionBytes(m *pebble.Metrics, baseLevelBytes int64) int64 {
	var below int64
	for _, level := range m.Levels[1:] {
		below += level.TablesSize
	}
	return m.Levels[0].TablesSize + min(below, baseLevelBytes)
}

// FreeSpace makes the host free the space of deleted data soon. Call it again and again while space is short.
func (h *Host) FreeSpace() { chans.Signal(h.freer.asked) }

// spaceFreer frees the space of deleted data while the disk is short of it.
type spaceFreer struct {
	host   *Host
	asked  chan struct{}  // capacity 1: see [Host.FreeSpace]
	active atomic.Bool    // set during a pass
	last   compactingPass // only run uses it
}

// run answers FreeSpace until the host closes.
func (f *spaceFreer) run() {
	h := f.host
	for {
		select {
		case <-h.open.Done():
			return
		case <-f.asked:
		}
		if err := f.pass(); err != nil && !h.ended() {
			h.cfg.Logger.Warn("could not free the disk space of deleted data", "error", err)
		}
		chans.Sleep(h.open, freeingPause)
	}
}

// compactingPass is a pass that has compacted the state store.
type compactingPass struct {
	ended   time.Time
	written uint64 // bytes
}

// isEarned reports whether the next one may begin. The time counts, too, because Pebble's estimate of the deleted
// bytes assumes rows of average size.
func (p compactingPass) isEarned(m *pebble.Metrics) bool {
	deleted := m.Table.Garbage.PointDeletionsBytesEstimate + m.Table.Garbage.RangeDeletionsBytesEstimate
	return time.Since(p.ended).Seconds()*restBytesPerSecond+float64(deleted)*deletedWorth >= float64(p.written)
}

func compactedBytes(db *pebble.DB) uint64 { return db.Metrics().Total().TableBytesCompacted }

// pass cuts the logs, and compacts the state store in slices. Unlike [Host.Compact], it needs little space, keeps
// the log that followers usually get, and writes nothing again that is already in the last level.
func (f *spaceFreer) pass() (failed error) {
	h := f.host
	// Each step flushes. That must not fill level 0 while compactions have no room.
	mayFlush := func() bool { return !h.ended() && !isLevel0Above(h.state, h.storeOptions(), 50) }
	if !mayFlush() {
		return nil
	}
	f.active.Store(true)
	defer f.active.Store(false)
	for _, g := range h.running() {
		if g.log.sinceSnapshot() > h.cfg.TrailingLogBytes {
			failed = errors.Join(failed, g.snapshot())
		}
		failed = errors.Join(failed, g.truncate())
	}
	failed = errors.Join(failed, h.sweeper.sweep(h.open, wholeSweep))
	if err := h.flusher.flush(); err != nil || len(h.DamagedFiles()) > 0 { // a compaction might wait behind one that fails
		return errors.Join(failed, err)
	}
	if !f.last.isEarned(h.state.Metrics()) && (!chans.Sleep(h.open, estimatePause) || !f.last.isEarned(h.state.Metrics())) {
		return failed
	}
	before := compactedBytes(h.state)
	defer func() { f.last = compactingPass{time.Now(), compactedBytes(h.state) - before} }()
	bounds, err := sliceBounds(h.state)
	if err != nil {
		return errors.Join(failed, err)
	}
	defer h.compactions.Hurry()()
	for i := 1; i < len(bounds) && mayFlush(); i++ {
		err = h.state.Compact(h.open, bounds[i-1], bounds[i], false)
		if err != nil && failed == nil { // another slice may need less room, and make more
			failed = fmt.Errorf("compact the state store: %w", err)
		}
	}
	return failed
}

// sliceBounds returns keys that divide a store into slices of about sliceBytes. The first and the last enclose all rows.
func sliceBounds(db *pebble.DB) ([][]byte, error) {
	levels, err := db.SSTables()
	if err != nil {
		return nil, fmt.Errorf("list the tables of a store: %w", err)
	}
	tables := slices.Concat(levels...)
	slices.SortFunc(tables, func(a, b pebble.SSTableInfo) int { return bytes.Compare(a.Smallest.UserKey, b.Smallest.UserKey) })
	bounds, size, last := [][]byte{{}}, uint64(0), []byte{}
	for _, t := range tables {
		if size >= sliceBytes && !bytes.Equal(t.Smallest.UserKey, bounds[len(bounds)-1]) {
			bounds, size = append(bounds, t.Smallest.UserKey), 0
		}
		if size += t.Size; bytes.Compare(t.Largest.UserKey, last) > 0 {
			last = t.Largest.UserKey
		}
	}
	return append(bounds, append(slices.Clip(last), 0)), nil
}

// isLevel0Above reports whether a store has so many percent of the overlapping tables at which it blocks all writes.
func isLevel0Above(db *pebble.DB, o *pebble.Options, percent int) bool {
	return int(db.Metrics().Levels[0].Sublevels) >= o.L0StopWritesThreshold*percent/100
}

// isAboutToStall reports whether a store will block all writes soon, unless a compaction succeeds.
func (h *Host) isAboutToStall() bool {
	return isLevel0Above(h.state, h.storeOptions(), 75) || isLevel0Above(h.log.db, h.logStoreOptions(), 75)
}

// compactionFile is a table that a compaction writes. It leaves the last of the disk to the logs and to flushes, whose
// failure ends the node.
type compactionFile struct {
	*diskFile
	unchecked int // bytes since the last look at the disk
}

// Write implements [vfs.File].
func (f *compactionFile) Write(p []byte) (int, error) {
	if f.unchecked += len(p); f.unchecked >= roomCheckBytes {
		f.unchecked = 0
		// If the space is unknown, the write says whether there is some.
		if disk, err := f.fs.GetDiskUsage(f.fs.PathDir(f.name)); err == nil && disk.AvailBytes < lastBytesOf(disk) {
			return 0, errCompactionRoom
		}
	}
	return f.diskFile.Write(p)
}

// lastBytesOf returns how much of a disk no compaction takes.
func lastBytesOf(disk vfs.DiskUsage) uint64 { return min(disk.TotalBytes/64, 64<<20) }
