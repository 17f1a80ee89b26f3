package raftlog

import (
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// flusher flushes the state store for all groups of a host, makes snapshots and truncates
// logs, without blocking the apply loops. Callers that ask for a flush before it begins
// share it.
type flusher struct {
	host    *Host
	flushes chan struct{} // capacity 1: held while flushing

	mu   sync.Mutex // guards the fields below
	next *flushRound
}

// flushRound is a flush that has not begun yet.
type flushRound struct {
	done chan struct{}
	err  error
}

const (
	// snapshotCheckInterval is how often the flusher looks whether a log needs a snapshot.
	snapshotCheckInterval = time.Second
	// closingShare: when the host closes, 1/closingShare of SnapshotLogBytes is enough log
	// for a snapshot.
	closingShare = 64
	// allLogsBytes is how much all logs together grow between snapshots, unless SnapshotLogBytes is more than half
	// of it. A start after a crash reads them all.
	allLogsBytes = 128 << 20
	// truncateBytes is how much log is worth deleting, even if it has fewer entries than TruncateEntries.
	truncateBytes = 16 << 20
)

func newFlusher(h *Host) *flusher {
	return &flusher{host: h, flushes: make(chan struct{}, 1)}
}

// flush returns when everything that was applied before the call is durable.
func (f *flusher) flush() error {
	f.mu.Lock()
	round := f.next
	mine := round == nil
	if mine {
		round = &flushRound{done: make(chan struct{})}
		f.next = round
	}
	f.mu.Unlock()
	if !mine {
		<-round.done
		return round.err
	}
	f.flushes <- struct{}{}
	f.mu.Lock()
	f.next = nil // later callers may have applied something that this flush misses
	f.mu.Unlock()
	if err := f.host.files.flush(f.host.state); err != nil {
		round.err = fmt.Errorf("flush state store: %w", err)
		f.host.fatal(round.err)
	}
	<-f.flushes
	close(round.done)
	return round.err
}

// run makes the snapshots of all groups until stop is closed. While nothing is written, it
// only compares a few numbers.
func (f *flusher) run(stop <-chan struct{}) {
	tick := f.host.cfg.Sleeper.Tick(snapshotCheckInterval)
	space := reclaimer{host: f.host}
	for {
		select {
		case <-stop:
			return
		case <-tick():
			if err := f.host.tendFollowers(); err != nil && !f.host.failed() {
				f.host.cfg.Logger.Warn("could not limit the logs that are kept for followers", "error", err)
			}
			f.makeDueSnapshots()
			space.round()
		}
	}
}

// snapshotsFrom returns the size from which a log gets a snapshot now, if any does. Snapshots share a flush, so
// groups that will need one soon get one too.
func snapshotsFrom(sizes []int64, limit int64) (from int64, due bool) {
	var all, largest int64
	for _, size := range sizes {
		all, largest = all+size, max(largest, size)
	}
	if all >= max(allLogsBytes, 2*limit) {
		return min(limit, all/int64(len(sizes))) / 2, true // so at least half of all bytes get a snapshot
	}
	return limit / 2, largest >= limit
}

// makeDueSnapshots makes the snapshots that are due.
func (f *flusher) makeDueSnapshots() {
	groups := f.host.running()
	sizes := make([]int64, len(groups))
	for i, g := range groups {
		sizes[i] = g.log.sinceSnapshot()
	}
	from, due := snapshotsFrom(sizes, f.host.cfg.SnapshotLogBytes)
	if !due {
		return
	}
	var wg sync.WaitGroup
	for i, g := range groups {
		if sizes[i] < from {
			continue
		}
		wg.Go(func() {
			if err := g.snapshot(); err != nil && !f.host.failed() {
				f.host.cfg.Logger.Warn("could not make a snapshot", "group", g.id, "error", err)
			}
		})
	}
	wg.Wait()
}

// snapshotBeforeClose makes snapshots of groups that are about to be closed, so that the
// next start reads little log. It waits for them for closeTimeout. A snapshot that takes
// longer ends when its group closes, and wg waits for it.
func (f *flusher) snapshotBeforeClose(wg *sync.WaitGroup, groups []*Group) {
	if f.host.failed() {
		return
	}
	limit := f.host.cfg.SnapshotLogBytes / closingShare
	var made []chan struct{}
	for _, g := range groups {
		if g.log.sinceSnapshot() < limit {
			continue
		}
		done := make(chan struct{})
		made = append(made, done)
		wg.Go(func() {
			defer close(done)
			if err := g.snapshot(); err != nil && !f.host.failed() {
				f.host.cfg.Logger.Warn("could not make a snapshot before closing", "group", g.id, "error", err)
			}
		})
	}
	timer := time.NewTimer(closeTimeout)
	defer timer.Stop()
	for _, done := range made {
		select {
		case <-done:
		case <-timer.C:
			return
		}
	}
}

// sinceSnapshot returns about how many bytes of log come after the snapshot.
func (l *groupLog) sinceSnapshot() int64 {
	l.mu.RLock()
	defer l.mu.RUnlock()
	if l.snapshot == nil {
		return l.sizes.total
	}
	return l.sizes.after(l.snapshot.Index)
}

// snapshot makes a snapshot and deletes the log entries that it replaces.
func (g *Group) snapshot() error {
	run := g.running()
	if run == nil {
		return nil
	}
	err := releaseOn(run.raft.Snapshot(), run.stopped).Error()
	if errors.Is(err, raft.ErrNothingNewToSnapshot) || errors.Is(err, raft.ErrRaftShutdown) {
		return nil
	}
	if err != nil {
		return err
	}
	return g.truncate()
}

// truncate deletes entries before the snapshot, but keeps some for followers that are behind.
func (g *Group) truncate() error { return g.truncateWith(g.spare) }

// truncateWith lets limit lower the index up to which entries are deleted.
func (g *Group) truncateWith(limit func(to uint64) uint64) error {
	select {
	case g.lifecycle <- struct{}{}:
		defer func() { <-g.lifecycle }()
	default:
		return nil // other groups must not wait for an install; the next snapshot tries again
	}
	cfg := g.host.cfg
	g.log.mu.RLock()
	first, to := g.log.first, min(g.log.snapshotIndex(), g.log.sizes.keeping(cfg.TrailingLogBytes))
	g.log.mu.RUnlock()
	to = limit(to)
	bytes := g.log.bytesAfter(0) - g.log.bytesAfter(to)
	tooLittle := to-first+1 < uint64(cfg.TruncateEntries) && bytes < truncateBytes
	if g.running() == nil || to < first || tooLittle && !g.host.freer.active.Load() {
		return nil
	}
	return g.log.truncate(to)
}
