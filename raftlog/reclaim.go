package raftlog

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/reprise-run/reprise/internal/chans"
	"github.com/reprise-run/reprise/raftlog/internal/entryfiles"
)

// The log store hardly compacts, so a range tombstone would leave the files of a truncated log for long, and on an
// idle node for ever (pebble#1793). An excise deletes them at once. But it cancels the flushes and compactions
// that it overlaps, so it waits a while for a moment without them. Until then, the truncation exists only in
// memory: after a crash, the log begins earlier.

const (
	// excisePatience is how many rounds of the flusher an excise waits for a busy store. A compaction must fit
	// into it. Otherwise a busy log would cancel each one, until level 0 is full and stops all writes.
	excisePatience = 30
	// garbageRounds is how many rounds lie between two measurements of the log store.
	garbageRounds = 30
	// A store is quiet if it gets less than quietBytes in that time. Then 1/quietGarbageShare of its logs may be garbage.
	quietBytes        = 1 << 20
	quietGarbageShare = 8
	// So many tables count as one memtable of garbage, because a quiet group may add a tiny one with each flush.
	tablesPerMemTable = 256
	// leastTableBytes is the average size below which a table for each group costs too many fsyncs.
	leastTableBytes = 512 << 10
)

// endOfLogTable is a [pebble.SpanPolicyFunc] that gives the entries of each group tables of their own. Otherwise one
// row of a neighbour would keep a table of deleted entries, and tables would overlap, which causes compactions.
func (h *Host) endOfLogTable(first []byte) (policy pebble.SpanPolicy, end []byte, _ error) {
	groups := h.Groups() // not only those that run: each start flushes before any does
	if int64(len(groups))*leastTableBytes > h.cfg.logMemTableBytes() {
		return policy, nil, nil
	}
	for _, g := range groups {
		for _, end := range [][]byte{rowKey(g, rowEntry), groupEnd(g)} {
			if bytes.Compare(first, end) < 0 {
				return policy, end, nil
			}
		}
	}
	return policy, nil, nil
}

// truncations are the beginnings of logs that are no longer read, but still on disk. It is safe for concurrent use.
type truncations struct {
	lock   chan struct{}      // capacity 1: guards the fields below, and is held during an excise
	first  map[GroupID]uint64 // the first entry that stays
	waited int                // rounds
	// oldest has the first entry with data in a file that the last sweep has found in each log.
	oldest map[GroupID]filedEntry

	excised atomic.Bool // since the last sweep
}

type filedEntry struct {
	index uint64
	place entryfiles.Place
}

func (t *truncations) hold() (release func()) {
	t.lock <- struct{}{}
	return func() { <-t.lock }
}

// forget must be called before a log is replaced, because the new one may have the same indexes.
func (t *truncations) forget(g GroupID) {
	defer t.hold()()
	delete(t.first, g)
}

// discard deletes the entries before first, now or soon. An error is fatal.
func (s *logStore) discard(g GroupID, first uint64) error {
	defer s.truncated.hold()()
	s.truncated.first[g] = first
	if s.busy() {
		return nil
	}
	return s.excise()
}

// finishDiscards deletes what discard has left, unless the store is busy and has been for fewer calls than patience.
func (s *logStore) finishDiscards(patience int) error {
	t := &s.truncated
	defer t.hold()()
	if len(t.first) > 0 && t.waited < patience && s.busy() {
		t.waited++
		return nil
	}
	return s.excise()
}

func (s *logStore) busy() bool {
	m := s.db.Metrics()
	return m.Compact.NumInProgress > 0 || m.Flush.NumInProgress > 0
}

// excise carries out all truncations. Call it with their lock held.
func (s *logStore) excise() error {
	t := &s.truncated
	t.waited = 0
	for _, g := range slices.Sorted(maps.Keys(t.first)) {
		if err := s.db.Excise(context.Background(), pebble.KeyRange{Start: entryKey(g, 0), End: entryKey(g, t.first[g])}); err != nil {
			err = fmt.Errorf("remove rows of the log store: %w", err)
			s.fatal(err)
			return err
		}
		delete(t.first, g)
		t.excised.Store(true)
	}
	return nil
}

// sweep calls drop for each group that has files of entries, with the place before which no row refers to them.
func (s *logStore) sweep(drop func(group uint32, before entryfiles.Place) error) (failed error) {
	defer s.truncated.hold()()
	for _, group := range s.files.Groups() {
		before, err := s.firstPlace(GroupID(group))
		if err == nil {
			err = drop(group, before)
		}
		if err != nil {
			failed = errors.Join(failed, fmt.Errorf("delete old entries of group %d: %w", group, err))
		}
	}
	return failed
}

// firstPlace returns the first place that a log uses, now or after a crash. Call it with the lock of truncations held.
func (s *logStore) firstPlace(g GroupID) (entryfiles.Place, error) {
	if known, ok := s.truncated.oldest[g]; ok {
		value, err := s.get(entryKey(g, known.index))
		if p, _, _ := placeIn(value); err != nil || p == known.place {
			return p, err
		}
		delete(s.truncated.oldest, g)
	}
	end := s.files.End(uint32(g)) // first, so that it is before each write whose rows the iterator misses
	it, err := s.db.NewIter(&pebble.IterOptions{LowerBound: rowKey(g, rowEntry), UpperBound: rowKey(g, rowEntry+1)})
	if err != nil {
		return end, err
	}
	first, filed := filedEntry{}, false
	for it.First(); it.Valid() && !filed && err == nil; it.Next() {
		var value []byte
		if value, err = it.ValueAndErr(); err == nil {
			first.index = indexIn(it.Key())
			first.place, filed, err = placeIn(value)
		}
	}
	// Pebble shows a deletion before it is durable.
	if err := errors.Join(err, it.Close(), s.db.LogData([]byte{0}, pebble.Sync)); err != nil || !filed {
		return end, err
	}
	s.truncated.oldest[g] = first
	return first.place, nil
}

// reclaimer frees the disk space of deleted log entries. Only the flusher's goroutine uses it.
type reclaimer struct {
	host   *Host
	rounds int
	logged uint64 // bytes that the store had got at the last measurement
}

// round is one round of the flusher.
func (r *reclaimer) round() {
	h := r.host
	if h.ended() {
		return
	}
	if h.noRoom.Swap(false) && h.isAboutToStall() { // a node that hangs would be worse than a dead one
		h.end(errCompactionRoom)
		return
	}
	err := h.log.finishDiscards(excisePatience)
	if r.rounds++; err == nil && (h.log.truncated.excised.Swap(false) || r.rounds%garbageRounds == 0) {
		err = h.log.sweep(h.log.files.DropBefore)
	}
	if r.rounds%sweepRounds == 0 {
		chans.Signal(h.sweeper.due)
	}
	if r.rounds%garbageRounds == 0 && !h.failed() {
		err = errors.Join(err, h.limitJournals(), r.truncateLongLogs(), r.collectGarbage())
	}
	if err != nil && !h.ended() {
		h.cfg.Logger.Warn("could not free the disk space of old log entries", "error", err)
	}
}

// truncateLongLogs cuts the logs that their last snapshot has left long, for example before a restart. An idle group
// gets no further snapshot.
func (r *reclaimer) truncateLongLogs() (err error) {
	cfg := &r.host.cfg
	for _, g := range r.host.running() {
		g.log.mu.RLock()
		long := g.log.snapshot != nil && g.log.sizes.total > cfg.SnapshotLogBytes+cfg.TrailingLogBytes
		g.log.mu.RUnlock()
		if long {
			err = errors.Join(err, g.truncate())
		}
	}
	return err
}

// collectGarbage compacts the log store if its tables are much larger than its logs. Excises miss the logs that were
// removed or replaced, the tombstones of earlier releases, and tables that still have one live row.
//
// A compaction writes all logs again. So a busy store waits until it frees more than it writes.
func (r *reclaimer) collectGarbage() error {
	h := r.host
	tolerated := 2 * h.cfg.logMemTableBytes()
	used, err := h.diskUseOf("log")
	if err != nil || used <= tolerated {
		return err
	}
	disk, err := h.fs.GetDiskUsage(h.cfg.Dir)
	if errors.Is(err, vfs.ErrUnsupported) {
		disk.AvailBytes = math.MaxUint64
	} else if err != nil {
		return fmt.Errorf("measure the free space: %w", err)
	}
	// Writing a long kept log again could keep the flusher from snapshots for minutes. But a copy can take hours,
	// and garbage must not take the space that its log needs.
	keeps := slices.ContainsFunc(h.running(), func(g *Group) bool { return g.progress.keptBytes.Load() > h.cfg.SnapshotLogBytes })
	if keeps && uint64(used) < disk.AvailBytes {
		return nil
	}
	m := h.log.db.Metrics() // first, so that a flush in between does not look like garbage
	live, err := h.log.liveBytes()
	if err != nil {
		return err
	}
	if m.WAL.BytesIn-r.logged < quietBytes {
		tolerated += live / quietGarbageShare
	} else {
		tolerated += live
	}
	r.logged = m.WAL.BytesIn
	garbage := int64(m.Table.Local.LiveSize) - live + m.Total().TablesCount*h.cfg.logMemTableBytes()/tablesPerMemTable
	if garbage <= tolerated {
		return nil
	}
	if disk.AvailBytes < 2*uint64(live) { // a failed write would end the node
		return fmt.Errorf("a compaction of the logs needs %d free bytes, and the disk has %d", 2*live, disk.AvailBytes)
	}
	return h.compactIntact(context.Background(), h.log.db)
}

// liveBytes returns about how many bytes of the tables belong to a log, also to that of a replica that does not run.
func (s *logStore) liveBytes() (sum int64, err error) {
	groups, err := s.groups()
	if err != nil {
		return 0, err
	}
	for _, g := range groups {
		l := groupLog{store: s, group: g}
		if err := l.loadBounds(math.MaxUint64, 0); err != nil {
			return 0, fmt.Errorf("log of group %d: %w", g, err)
		}
		sum += l.sizes.total
	}
	return sum, nil
}
