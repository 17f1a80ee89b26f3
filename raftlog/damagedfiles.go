package raftlog

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/reprise-run/reprise/internal/chans"
	"github.com/reprise-run/reprise/internal/valuefiles"
	"github.com/reprise-run/reprise/raftlog/internal/scrub"
)

// A damaged file is noted, whoever finds it, and the read returns an error. The replicas go on, because their votes
// and the rest of their data are still good. If they cannot go on without the file, the host retires: it becomes
// mute and stops them, but the process stays and says what is wrong. A restart would only meet the same file.

const (
	// damagedWatchPause is how often a host with damaged files looks at its stores.
	damagedWatchPause = 250 * time.Millisecond
	// maxFilesShown bounds the names in a message.
	maxFilesShown = 3
)

// damagedFiles knows the damaged files of a host. It is safe for concurrent use.
type damagedFiles struct {
	host    *Host
	notes   *scrub.Notebook
	changed chan struct{} // capacity 1: a file was noted, or the host has retired
	// failures counts the compactions that have failed on a damaged file.
	failures atomic.Uint64
	retired  atomic.Bool
}

func newDamagedFiles(h *Host) *damagedFiles {
	return &damagedFiles{host: h, notes: scrub.NewNotebook(), changed: make(chan struct{}, 1)}
}

// DamagedFiles returns the files in which a read has found damage, in order, also before a restart. A file is listed
// until it is repaired, its store has deleted it, or [Host.Scrub] or its daily equivalent finds it intact.
func (h *Host) DamagedFiles() (paths []string) {
	for _, name := range slices.Sorted(maps.Keys(h.files.notes.Read().Damaged)) {
		paths = append(paths, h.fs.PathJoin(h.cfg.Dir, name))
	}
	return paths
}

// FileProblem names the damaged files and their repair, for people; "" if there are none.
func (h *Host) FileProblem() string {
	paths := h.DamagedFiles()
	if len(paths) == 0 && !h.files.retired.Load() {
		return ""
	}
	if more := len(paths) - maxFilesShown; more > 0 {
		paths = append(paths[:maxFilesShown], fmt.Sprintf("and %d more", more))
	} else if len(paths) == 0 {
		paths = []string{"its log names them"}
	}
	return fmt.Sprintf("it has damaged files (%s); %s", strings.Join(paths, ", "), h.repair())
}

// repair says what a person can do about a damaged file.
func (h *Host) repair() string {
	if h.hasOnlyCopy() {
		return "no other node has a copy, so restore a backup"
	}
	return fmt.Sprintf(`to replace the replicas of this node, run "reprise cluster replace %s"`, h.cfg.Self)
}

func (h *Host) hasOnlyCopy() bool {
	return slices.ContainsFunc(h.marks.groups(), func(g GroupID) bool {
		k, _ := h.marks.get(g)
		return k.onlyVoter
	})
}

// open reads what earlier processes have found.
func (d *damagedFiles) open() {
	h := d.host
	if err := d.notes.Open(h.cfg.FS, h.cfg.Dir); err != nil {
		h.cfg.Logger.Warn("could not read the list of damaged files; the search begins again", "error", err)
	}
	for _, path := range h.DamagedFiles() {
		h.cfg.Logger.Error("found a damaged file before this start", "file", path, "repair", h.repair())
	}
}

// keep confirms the notes about the files whose names end with suffix, because a pass cannot read them.
func (d *damagedFiles) keep(suffix string) {
	for name, again := range d.notes.Read().Damaged {
		if !again && strings.HasSuffix(name, suffix) {
			d.update(func(n *scrub.Notes) { n.Damaged[name] = true })
		}
	}
}

// note remembers a damaged file of a store.
func (d *damagedFiles) note(path string, cause error) {
	h := d.host
	name := d.nameOf(path)
	if d.notes.Read().Damaged[name] {
		return
	}
	d.update(func(n *scrub.Notes) {
		if !n.Damaged[name] { // slog would print the stack that an error of Pebble has
			h.cfg.Logger.Error("found a damaged file", "file", path, "repair", h.repair(), "error", cause.Error())
		}
		n.Damaged[name] = true
	})
	chans.Signal(d.changed)
}

// nameOf returns the name of a file in the notes.
func (d *damagedFiles) nameOf(path string) string {
	fs := d.host.fs
	return fs.PathBase(fs.PathDir(path)) + "/" + fs.PathBase(path)
}

func (d *damagedFiles) forget(name string) {
	d.update(func(n *scrub.Notes) { delete(n.Damaged, name) })
}

func (d *damagedFiles) update(change func(*scrub.Notes)) {
	if err := d.notes.Update(change); err != nil && !d.host.failed() {
		d.host.cfg.Logger.Warn("could not save the list of damaged files", "error", err)
	}
}

// retire handles an error that the replicas cannot go on with. It returns false, and does nothing, unless damage is
// the cause and other nodes have copies. It does not block.
func (d *damagedFiles) retire(err error) bool {
	h := d.host
	if !pebble.IsCorruptionError(err) || h.cfg.Network == nil || h.hasOnlyCopy() { // a [Stopped] has no network
		return false
	}
	h.cause.CompareAndSwap(nil, &err)
	if !h.mute.Swap(true) {
		d.retired.Store(true)
		h.cfg.Logger.Error("stopped all replicas of this node, because they need a damaged file", "files", h.DamagedFiles(), "repair", h.repair(), "error", err.Error())
		chans.Signal(d.changed)
	}
	return true
}

// startError returns why the host or a replica cannot start, or nil. If the host has failed, that is the reason, and
// err only follows from it. The result is ErrDamaged if the host has retired.
func (d *damagedFiles) startError(err error) error {
	h := d.host
	if cause := h.cause.Load(); cause != nil {
		err = *cause
	}
	switch {
	case !h.ending.Load() && d.retire(err):
		return fmt.Errorf("%w: %w", ErrDamaged, err)
	case pebble.IsCorruptionError(err):
		return h.corrupt("stores", err)
	}
	return err
}

// run watches the stores while files are damaged, and stops the replicas when the host has retired.
func (d *damagedFiles) run() {
	h := d.host
	for !d.retired.Load() {
		var again <-chan time.Time
		if len(d.notes.Read().Damaged) > 0 && !h.failed() {
			again = h.cfg.Sleeper.After(damagedWatchPause)
			d.forgetDeleted()
			d.preventStall()
		}
		select {
		case <-h.open.Done():
			return
		case <-d.changed:
		case <-again:
		}
	}
	for _, g := range h.Groups() {
		release := h.claim(g) // waits for a replica that is being started
		release()
		h.halt(g)
	}
}

// forgetDeleted forgets the files that their store has deleted, such as those of a log that was cut.
func (d *damagedFiles) forgetDeleted() {
	h := d.host
	for name := range d.notes.Read().Damaged {
		path := h.fs.PathJoin(h.cfg.Dir, name)
		if _, err := h.fs.Stat(path); errors.Is(err, os.ErrNotExist) && !h.usesTable(path) && !h.usesValues(path) {
			d.forget(name)
			h.cfg.Logger.Info("a damaged file was deleted, because nothing needs it any more", "file", path)
		}
	}
}

// usesTable reports whether a store may still need a file as one of its tables.
func (h *Host) usesTable(path string) bool {
	return slices.ContainsFunc([]scrub.Store{h.scrubber.store(h.open, "log", h.log.db), h.scrubber.store(h.open, "state", h.state)}, func(s scrub.Store) bool {
		tables, err := s.Tables()
		return err != nil || slices.ContainsFunc(tables, func(number uint64) bool { return s.Path(number) == path })
	})
}

// usesValues reports whether a file of values was not deleted on purpose.
func (h *Host) usesValues(path string) bool {
	return slices.ContainsFunc(h.values.All(), func(id valuefiles.File) bool { return h.values.Path(id) == path })
}

// preventStall gives up shortly before failing compactions make Pebble block all writes, for ever.
func (d *damagedFiles) preventStall() {
	h := d.host
	if d.failures.Load() > 0 && h.isAboutToStall() {
		h.fatal(fmt.Errorf("compactions fail on %s: %w", strings.Join(h.DamagedFiles(), ", "), pebble.ErrCorruption))
	}
}

// flush flushes a store, unless the host has failed. Several flushes can follow each other before the watcher of
// damaged files looks again, so each looks for itself.
func (d *damagedFiles) flush(db *pebble.DB) error {
	if d.preventStall(); d.host.failed() {
		return ErrClosed
	}
	return db.Flush()
}

// compactIntact compacts a store, until any compaction fails on a damaged file. It would wait for ever behind one
// that Pebble repeats.
func (h *Host) compactIntact(ctx context.Context, db *pebble.DB) (err error) {
	ctx, cancel := context.WithCancel(ctx)
	watched := make(chan struct{})
	go func() {
		defer close(watched)
		defer cancel()
		for before := h.files.failures.Load(); h.files.failures.Load() == before && chans.Sleep(ctx, damagedWatchPause); {
		}
	}()
	err = compactStore(ctx, db, h.files.flush)
	cancel()
	<-watched
	if problem := h.FileProblem(); err != nil && problem != "" {
		return fmt.Errorf("%w; %s", err, problem)
	}
	return err
}
