package raftlog

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"

	"github.com/reprise-run/reprise/internal/chans"
	"github.com/reprise-run/reprise/internal/valuefiles"
	"github.com/reprise-run/reprise/raftlog/internal/entryfiles"
	"github.com/reprise-run/reprise/raftlog/internal/scrub"
)

const (
	// scrubDelay is the least time from a start, or from a pass, to the next one.
	scrubDelay = 10 * time.Minute
	// scrubSavePause is about how much of a pass a restart repeats.
	scrubSavePause = time.Minute
	// scrubStepBytes is how much a pass reads between two pauses.
	scrubStepBytes = 256 << 10
)

// scrubber reads all tables, large entries and values, so that damage is found while the other copies are intact.
type scrubber struct {
	host    *Host
	passing chan struct{} // capacity 1: held during a pass
	urgent  atomic.Int64  // calls of Scrub; a pass makes no pauses while there is one
	bytes   atomic.Uint64 // read since Open
	entries string        // the file of the last entry that this pass has read
}

// uncachedFS takes each file that it opens out of the page cache, whose copy would hide damage on the disk.
type uncachedFS struct{ vfs.FS }

// Open implements [vfs.FS].
func (fs uncachedFS) Open(name string, opts ...vfs.OpenOption) (vfs.File, error) {
	f, err := fs.FS.Open(name, opts...)
	if err == nil {
		entryfiles.Uncache(f, math.MaxInt64)
	}
	return f, err
}

// Scrub reads all tables, large entries and values now, at full speed. Damage is no error: see [Host.DamagedFiles].
func (h *Host) Scrub(ctx context.Context) error {
	h.scrubber.urgent.Add(1)
	defer h.scrubber.urgent.Add(-1)
	return h.scrubber.pass(ctx, true)
}

// Scrubbed returns how many bytes the search for damage has read since Open, and when it last had read everything.
// Before that has happened, the time is that of its first start.
func (h *Host) Scrubbed() (bytes uint64, completed time.Time) {
	return h.scrubber.bytes.Load(), h.files.notes.Read().Ended
}

// run makes passes until the host is closed.
func (s *scrubber) run() {
	h, every := s.host, s.host.cfg.ScrubEvery
	for {
		pause := scrubDelay
		if n := h.files.notes.Read(); len(n.Below) == 0 {
			pause = max(pause, time.Until(n.Began.Add(every)))
		}
		if !chans.Sleep(h.open, min(pause, every)) {
			return
		}
		if err := s.pass(h.open, false); err != nil && !h.ended() {
			h.cfg.Logger.Warn("could not finish the search for damaged files", "error", err)
		}
	}
}

// pass continues the present pass. It begins another if there is none, or anew is set.
func (s *scrubber) pass(ctx context.Context, anew bool) error {
	h := s.host
	select {
	case s.passing <- struct{}{}:
		defer func() { <-s.passing }()
	case <-ctx.Done():
		return ctx.Err()
	}
	if h.ended() {
		return ErrClosed
	}
	if anew || len(h.files.notes.Read().Below) == 0 {
		h.files.update(func(n *scrub.Notes) {
			n.Began, n.Below = time.Now(), map[string]uint64{"log": math.MaxUint64, "state": math.MaxUint64, valuesDir: math.MaxUint64}
			for name := range n.Damaged {
				n.Damaged[name] = false
			}
		})
	}
	s.entries = ""
	log := s.store(ctx, "log", h.log.db)
	if len(h.log.files.Groups()) > 0 {
		log.Row = func(key, value []byte) error { return s.checkEntry(ctx, key, value) }
		if err := h.files.flush(h.log.db); err != nil { // so that tables have the checksums of all entries
			return err
		}
	}
	for _, store := range []scrub.Store{log, s.store(ctx, "state", h.state)} {
		if err := s.check(ctx, store); err != nil {
			return err
		}
	}
	if err := s.checkValues(ctx); err != nil {
		return err
	}
	h.files.update(func(n *scrub.Notes) {
		n.Ended = time.Now()
		clear(n.Below)
		maps.DeleteFunc(n.Damaged, func(_ string, again bool) bool { return !again })
	})
	return nil
}

func (s *scrubber) store(ctx context.Context, name string, db *pebble.DB) scrub.Store {
	h := s.host
	o := h.storeOptions()
	o.FS = uncachedFS{o.FS}
	o.EnsureDefaults()
	return scrub.Store{DB: db, Options: o, Dir: h.fs.PathJoin(h.cfg.Dir, name), Pace: func(bytes int) error { return s.pace(ctx, bytes) }}
}

// check reads the manifest of a store, and the tables that the pass has not read yet.
func (s *scrubber) check(ctx context.Context, store scrub.Store) error {
	files, name, saved := s.host.files, s.host.fs.PathBase(store.Dir), time.Now()
	if path, err := scrub.CheckManifest(store.Options.FS, store.Dir); path != "" && scrub.IsDamage(err) {
		files.note(path, err)
	} else if err != nil {
		return err
	}
	tables, err := store.Tables()
	if err != nil {
		return err
	}
	below := files.notes.Read().Below[name]
	save := func(n *scrub.Notes) { n.Below[name], saved = below, time.Now() }
	defer files.update(save)
	for _, number := range slices.Backward(tables) {
		if number >= below {
			continue
		}
		if err := store.Check(ctx, number); scrub.IsDamage(err) {
			files.note(store.Path(number), err)
			if store.Row != nil { // the table has the checksums of entries
				files.keep(".entries")
			}
		} else if err != nil {
			return fmt.Errorf("read %s: %w", store.Path(number), err)
		}
		if below = number; time.Since(saved) >= scrubSavePause {
			files.update(save)
		}
	}
	return nil
}

// checkValues reads the files of values that the pass has not read yet.
func (s *scrubber) checkValues(ctx context.Context) error {
	h, saved := s.host, time.Now()
	below := h.files.notes.Read().Below[valuesDir]
	save := func(n *scrub.Notes) { n.Below[valuesDir], saved = below, time.Now() }
	defer h.files.update(save)
	logged, err := h.log.loggedValues()
	if err != nil {
		return err
	}
	for _, id := range slices.Backward(h.values.All()) {
		if id.Number >= below {
			continue
		}
		if err := h.checkValueFile(id, logged[id], func(bytes int) error { return s.pace(ctx, bytes) }); err != nil {
			return err
		}
		if below = id.Number; time.Since(saved) >= scrubSavePause {
			h.files.update(save)
		}
	}
	return nil
}

// loggedValues returns the values of all logs. It leaves out a log with a damaged table, which the read has noted.
func (s *logStore) loggedValues() (map[valuefiles.File][]entryValue, error) {
	logged := make(map[valuefiles.File][]entryValue)
	for g := range s.values.Bytes() {
		values, err := s.valuesOf(GroupID(g), 0, math.MaxUint64)
		if err != nil && !pebble.IsCorruptionError(err) {
			return nil, fmt.Errorf("read the log of group %d: %w", g, err)
		}
		for _, v := range values {
			id := valuefiles.File{Group: g, Number: v.Number}
			logged[id] = append(logged[id], v)
		}
	}
	return logged, nil
}

// checkValueFile reads the values of a file to which rows or entries refer. Damage is no error: each read notes it.
func (h *Host) checkValueFile(id valuefiles.File, logged []entryValue, pace func(bytes int) error) error {
	uncache(h.fs, h.values.Path(id))
	owners, err := valuefiles.Owners(h.state, id)
	for i := 0; i < len(owners) && err == nil; i++ {
		var value []byte
		if _, value, err = h.values.Load(h.state, owners[i]); err == nil {
			err = pace(len(value))
		}
	}
	for i := 0; i < len(logged) && err == nil; i++ {
		if err = h.log.checkLoggedValue(id, logged[i]); err == nil {
			err = pace(int(logged[i].Size))
		}
	}
	if pebble.IsCorruptionError(err) {
		return nil
	}
	return err
}

// checkLoggedValue reads the value of an entry. Its row may not be applied yet, or may be deleted already.
func (s *logStore) checkLoggedValue(id valuefiles.File, v entryValue) error {
	damage := s.values.Read(id.Group, v.Ref, make([]byte, v.Size))
	if !pebble.IsCorruptionError(damage) {
		return damage
	}
	now, err := s.valuesOf(GroupID(id.Group), v.index, v.index+1)
	// A sweep deletes a file after its entries, but the removal of a replica deletes it before them.
	if slices.Contains(now, v) && s.values.Has(id) {
		s.values.NoteDamaged(id, damage)
	}
	return err
}

// uncache takes a file out of the page cache. The reads that follow judge a failure.
func uncache(fs vfs.FS, path string) {
	if f, err := (uncachedFS{fs}).Open(path); err == nil {
		_ = f.Close() // nothing was written
	}
}

// checkEntry reads the data to which a row of the log store refers, if any.
func (s *scrubber) checkEntry(ctx context.Context, key, value []byte) error {
	if len(key) != entryKeyBytes {
		return nil
	}
	h, g := s.host, binary.BigEndian.Uint32(key)
	p, filed, err := placeIn(value)
	if err != nil || !filed {
		return err
	}
	if h.group(GroupID(g)) == nil { // a log may have a torn end until its replica starts
		h.files.keep("/" + h.fs.PathBase(h.log.files.Path(g, p)))
		return nil
	}
	if path := h.log.files.Path(g, p); path != s.entries {
		s.entries = path
		uncache(h.fs, path)
	}
	err = h.log.readFiled(GroupID(g), indexIn(key), value, func([]byte) {})
	if errors.Is(err, raft.ErrLogNotFound) {
		return nil
	}
	if err != nil && !errors.Is(err, entryfiles.ErrLost) && !scrub.IsDamage(err) { // these are noted
		return err
	}
	return s.pace(ctx, int(p.Size))
}

// pace counts a read, and keeps to [Config.ScrubRate].
func (s *scrubber) pace(ctx context.Context, bytes int) error {
	total := s.bytes.Add(uint64(bytes))
	steps := total/scrubStepBytes - (total-uint64(bytes))/scrubStepBytes
	if steps > 0 && s.urgent.Load() == 0 {
		chans.Sleep(ctx, time.Duration(steps*scrubStepBytes)*time.Second/time.Duration(s.host.cfg.ScrubRate))
	}
	if s.host.open.Err() != nil {
		return ErrClosed
	}
	return ctx.Err()
}

// wait returns when no pass runs. None begins after Close has.
func (s *scrubber) wait() {
	s.passing <- struct{}{}
	<-s.passing
}
