package raftlog

import (
	"context"
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/reprise-run/reprise/internal/chans"
	"github.com/reprise-run/reprise/internal/valuefiles"
)

// Applying a deletion does not show whether it frees a value, because that would take a read. So each replica looks for
// garbage later: in the files that its log no longer needs, it checks which values their rows still refer to.

const (
	// sweepRounds is how many rounds of the flusher lie between two sweeps.
	sweepRounds = 5
	// vainLooks is how many files a sweep examines again without finding enough garbage.
	vainLooks = 10
	// sweepStepBytes is how much a sweep moves into the state store before it deletes files.
	sweepStepBytes = 16 << 20
)

// sweepKind says how thorough a sweep is.
type sweepKind int

const (
	usualSweep sweepKind = iota // deletes some of the files that are half garbage
	wholeSweep                  // deletes all of them
	exactSweep                  // deletes each file that has any garbage
)

// valueSweeper deletes the files of values that are no longer needed. It is safe for concurrent use.
type valueSweeper struct {
	host     *Host
	due      chan struct{} // capacity 1
	sweeping chan struct{} // capacity 1: held during a sweep
}

// run repairs damaged files and makes the usual sweeps, until the host closes.
func (s *valueSweeper) run() {
	h := s.host
	for {
		select {
		case <-h.open.Done():
			return
		case <-s.due:
		}
		if err := h.repairs.repairAll(); err != nil && !h.ended() {
			h.cfg.Logger.Debug("could not repair a file of values yet", "error", err) // the damage is reported
		}
		if err := s.sweep(h.open, usualSweep); err != nil && !h.ended() {
			h.cfg.Logger.Warn("could not free the disk space of deleted values", "error", err)
		}
	}
}

func (s *valueSweeper) sweep(ctx context.Context, kind sweepKind) (failed error) {
	h := s.host
	select {
	case s.sweeping <- struct{}{}:
		defer func() { <-s.sweeping }()
	case <-ctx.Done():
		return ctx.Err()
	}
	groups, progress, err := s.progress()
	if err != nil {
		return err
	}
	if kind == exactSweep {
		if err := waitUntil(ctx, func() bool { return h.ended() || !h.values.Unsettled(progress) }); err != nil {
			return err
		}
	}
	var emptied []valuefiles.File
	moved, vain := int64(0), 0
	for _, c := range h.values.Seal(progress, kind == exactSweep) {
		// Each step flushes. That must not fill level 0 while compactions have no room.
		if kind == usualSweep && vain == vainLooks || kind != exactSweep && isLevel0Above(h.state, h.storeOptions(), 50) {
			break
		}
		if ctx.Err() != nil || h.ended() {
			return errors.Join(failed, ctx.Err(), ErrClosed)
		}
		live, empty, err := groups[c.Group].emptyFile(c, kind)
		if !empty {
			failed = errors.Join(failed, err)
			if h.values.Examined(c.File, progress[c.Group].Applied); c.Known {
				vain++
			}
			continue
		}
		h.cfg.Logger.Debug("emptied a file of values", "file", h.values.Path(c.File), "moved", live)
		if emptied, moved = append(emptied, c.File), moved+live; moved >= sweepStepBytes {
			failed, emptied, moved = errors.Join(failed, s.delete(emptied)), nil, 0
		}
	}
	return errors.Join(failed, s.delete(emptied))
}

// progress returns the running groups that have files.
func (s *valueSweeper) progress() (map[uint32]*Group, map[uint32]valuefiles.Progress, error) {
	h := s.host
	groups, progress := make(map[uint32]*Group), make(map[uint32]valuefiles.Progress)
	for id := range h.values.Bytes() {
		g := h.group(GroupID(id))
		if g == nil || g.running() == nil {
			continue
		}
		first, err := g.log.firstStored()
		if err != nil {
			return nil, nil, fmt.Errorf("read the log of group %d: %w", id, err)
		}
		if h.cfg.Faults.SweepLoggedValues {
			first = math.MaxUint64
		}
		groups[id], progress[id] = g, valuefiles.Progress{First: first, Applied: g.machine.record().applied}
	}
	return groups, progress, nil
}

// firstStored returns the first entry that the log store has, or would get. A truncation may wait in memory.
func (l *groupLog) firstStored() (uint64, error) {
	l.mu.RLock()
	first := l.snapshotIndex() + 1
	l.mu.RUnlock()
	it, err := l.store.db.NewIter(&pebble.IterOptions{LowerBound: rowKey(l.group, rowEntry), UpperBound: rowKey(l.group, rowEntry+1)})
	if err != nil {
		return 0, err
	}
	if it.First() {
		first = min(first, indexIn(it.Key()))
	}
	return first, it.Close()
}

// emptyFile moves the live values of a file into their rows, if the file has enough garbage.
func (g *Group) emptyFile(c valuefiles.Candidate, kind sweepKind) (live int64, empty bool, err error) {
	if g.isClosed() { // the file may be that of its successor, whose log the sweep has not seen
		return 0, false, nil
	}
	h := g.host
	owners, err := valuefiles.Owners(h.state, c.File)
	if err == nil {
		live, err = valuefiles.LiveBytes(h.state, owners)
	}
	if err == nil && live > 0 && (live >= c.Size || kind != exactSweep && live > c.Size/2) {
		return live, false, nil
	}
	for i := 0; i < len(owners) && err == nil; i++ {
		err = g.absorb(owners[i])
	}
	if err != nil {
		return live, false, fmt.Errorf("move the values of %s: %w", h.values.Path(c.File), err)
	}
	return live, true, nil
}

func (g *Group) absorb(owner []byte) error {
	release := g.machine.holdState()
	bytes, err := 0, ErrClosed
	if !g.isClosed() { // otherwise its state may be wiped
		bytes, err = g.host.values.Absorb(g.host.state, owner)
	}
	release()
	chans.Sleep(g.host.open, g.host.brake.Delay(bytes))
	return err
}

// delete deletes files whose values have moved, and those that had to wait for a reader.
func (s *valueSweeper) delete(emptied []valuefiles.File) error {
	h := s.host
	if len(emptied) > 0 { // Pebble shows changes before they are durable
		if err := errors.Join(h.log.db.LogData([]byte{0}, pebble.Sync), h.flusher.flush()); err != nil {
			return err
		}
	}
	for _, id := range emptied {
		h.values.End(id)
	}
	_, err := h.values.DeleteEnded()
	return err
}

// erase leaves no deleted value in a file, except those that the logs or long readers still need.
func (s *valueSweeper) erase(ctx context.Context) (err error) {
	if err := s.sweep(ctx, exactSweep); err != nil {
		return err
	}
	began := time.Now()
	waited := waitUntil(ctx, func() bool {
		var kept int
		kept, err = s.host.values.DeleteEnded()
		return err != nil || kept == 0 || time.Since(began) > readerPatience
	})
	return errors.Join(err, waited)
}
