package raftlog

import (
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"

	"github.com/reprise-run/reprise/internal/peer"
	"github.com/reprise-run/reprise/internal/valuefiles"
)

// Stopped gives access to the stores of a node that does not run. It locks the directory, so
// the node cannot start in the meantime. Only [Stopped.Recover] writes. Stopped is not safe
// for concurrent use.
type Stopped struct {
	host     *Host // never started; it has the open stores
	replicas []Replica
	failure  atomic.Pointer[error] // the first fatal error of the disk or a store

	damagedFiles []string
}

// StoppedConfig says where the stores of a stopped node are.
type StoppedConfig struct {
	// Self is the ID of the node, Dir the directory of its stores.
	Self peer.NodeID
	Dir  string
	// FS is the file system. Nil: vfs.Default.
	FS vfs.FS
	// Logger gets log messages. Nil: slog.Default().
	Logger *slog.Logger
}

// Replica describes the replica of a group on a stopped node. People copy its JSON from one
// machine to another, so the JSON must stay compatible.
type Replica struct {
	Group  GroupID  `json:"group"`
	Server ServerID `json:"server"`
	Term   uint64   `json:"term"`
	// LastIndex and LastTerm belong to the newest entry in the log or in the snapshot.
	// LastTime is when a leader created the entry. It is zero if only the snapshot has it.
	LastIndex uint64    `json:"lastIndex"`
	LastTerm  uint64    `json:"lastTerm"`
	LastTime  time.Time `json:"lastTime,omitzero"`
	// Applied is the newest index in the state. After a crash it may be far below LastIndex.
	Applied  uint64 `json:"appliedIndex"`
	Snapshot uint64 `json:"snapshotIndex"`
	// Servers are the members in the newest configuration that the replica has. It may not
	// be committed. Before are the members in the previous one, if the replica has it.
	Servers []Server `json:"servers"`
	Before  []Server `json:"serversBefore,omitempty"`
	// Damage says what the replica has lost. Empty: nothing. In a damaged replica, LastIndex is
	// the end of what can be used, and Reached is the index that it had before; 0 if that is
	// not known. Wrong means that its state differs, or may differ, from that of its group.
	Damage  string `json:"damage,omitempty"`
	Reached uint64 `json:"reachedIndex,omitempty"`
	Wrong   bool   `json:"wrong,omitempty"`
	// DamagedFiles are tables, which all replicas of the node share, and files of values. The replica still votes.
	DamagedFiles []string `json:"damagedFiles,omitempty"`
}

// Blank reports whether the replica has neither a term nor a log.
func (r Replica) Blank() bool { return r.Term == 0 && r.LastIndex == 0 && r.Damage == "" }

// longer reports whether r's log is longer than that of another replica.
func (r Replica) longer(than Replica) bool {
	return logEnd{r.LastTerm, r.LastIndex}.compare(logEnd{than.LastTerm, than.LastIndex}) > 0
}

// OpenStopped opens the stores of a node that does not run, and reads all their tables. Errors: ErrLocked,
// ErrNewerFormat, ErrCorrupt.
func OpenStopped(cfg StoppedConfig) (*Stopped, error) {
	s := newStopped(cfg)
	if err := s.open(); err != nil {
		return nil, fmt.Errorf("open %s: %w", cfg.Dir, errors.Join(err, s.host.closeStores()))
	}
	return s, nil
}

// newStopped returns a node whose stores are not open yet.
func newStopped(cfg StoppedConfig) *Stopped {
	s := &Stopped{}
	full := Config{Self: cfg.Self, Dir: cfg.Dir, FS: cfg.FS, Logger: cfg.Logger, OnFatal: func(err error) { s.failure.CompareAndSwap(nil, &err) }}.filled()
	s.host = newHost(full)
	return s
}

func (s *Stopped) open() error {
	h := s.host
	logDir, stateDir := h.fs.PathJoin(h.cfg.Dir, "log"), h.fs.PathJoin(h.cfg.Dir, "state")
	// Do not create a store here: an empty one would look like a new node.
	for _, dir := range []string{logDir, stateDir} {
		desc, err := pebble.Peek(dir, h.fs)
		switch {
		case errors.Is(err, os.ErrNotExist) || err == nil && !desc.Exists:
			return h.corrupt(dir, errors.New("there is no store"))
		case err != nil:
			return h.storeError(dir, err)
		}
	}
	if err := h.lockDir(); err != nil {
		return err
	}
	marksFile := h.fs.PathJoin(h.cfg.Dir, "marks")
	_, err := h.fs.Stat(marksFile)
	if err == nil {
		h.marks, err = openMarks(h.fs, h.cfg.Dir, marksFile, false)
	}
	if err != nil {
		return h.corrupt("marks of the log store", err)
	}
	noteDamaged := func(path string, _ error) { s.noteDamaged(path) }
	if h.values, err = valuefiles.Open(h.fs, h.fs.PathJoin(h.cfg.Dir, valuesDir), noteDamaged); err != nil {
		return err
	}
	h.cache = h.newCache()
	if err := s.openLog(true); err != nil {
		return err
	}
	o := h.storeOptions()
	o.DisableWAL, o.ReadOnly = true, true
	if h.state, err = h.openStore(stateDir, o); err != nil {
		return h.storeError("state store", err)
	}
	if err := s.findDamagedFiles(); err != nil {
		return err
	}
	return s.read()
}

// openLog opens the log store. If it is open, it closes it first.
func (s *Stopped) openLog(readOnly bool) error {
	h := s.host
	if h.log != nil {
		db := h.log.db
		h.log = nil
		if err := db.Close(); err != nil {
			return fmt.Errorf("close log store: %w", err)
		}
	}
	o := h.logStoreOptions()
	o.ReadOnly = readOnly
	db, err := h.openStore(h.fs.PathJoin(h.cfg.Dir, "log"), o)
	if err != nil {
		return h.storeError("log store", err)
	}
	if h.log, err = h.newLogStore(db); err != nil || readOnly {
		return err
	}
	return h.log.files.SyncNewest()
}

// read reads all replicas, including those that have only a mark left.
func (s *Stopped) read() error {
	groups, err := s.host.replicasOnDisk()
	if err != nil {
		return err
	}
	s.replicas = nil
	for _, g := range groups {
		log, rec, k, err := s.host.readReplica(g)
		if err != nil {
			return err
		}
		if log.unborn || k.removed {
			continue
		}
		r, err := log.describe(rec, k)
		if err != nil {
			return s.host.corrupt("log store", fmt.Errorf("group %d: %w", g, err))
		}
		r.DamagedFiles = slices.Clone(s.damagedFiles)
		for _, id := range log.lostValues {
			r.DamagedFiles = append(r.DamagedFiles, s.host.values.Path(id))
		}
		s.replicas = append(s.replicas, r)
	}
	return nil
}

// describe returns a description of the replica.
func (l *groupLog) describe(rec record, k mark) (Replica, error) {
	r := Replica{Group: l.group, Server: l.server, Term: l.term, LastIndex: l.held(), Applied: rec.applied, Damage: damage(l, rec, k)}
	if l.snapshot != nil {
		r.Snapshot, r.LastTerm = l.snapshot.Index, l.snapshot.Term
	}
	if r.Damage != "" {
		r.Wrong = l.diverged != "" || k.stale != ""
		if k.stale == "" {
			r.Reached = max(k.last, r.LastIndex, rec.applied)
		}
		if r.LastIndex = l.usable(rec).last; r.LastIndex != r.Snapshot {
			r.LastTerm = 0 // unknown, unless the log has the entry
		}
	}
	configurations, err := l.newestConfigurations(r.Snapshot)
	if err != nil {
		return r, err
	}
	if l.snapshot != nil {
		configurations = append(configurations, l.snapshot.Configuration)
	}
	switch {
	case len(configurations) > 0:
		r.Servers = serversOf(configurations[0])
	case k.onlyVoter || len(k.others) > 0:
		// The log is gone. The marks still know which replicas there were.
		r.Servers = []Server{{ID: l.server, Voter: true}}
		for _, o := range k.others {
			r.Servers = append(r.Servers, Server{ID: o.server, Voter: true})
		}
	}
	if len(configurations) > 1 {
		r.Before = serversOf(configurations[1])
	}
	if l.first > 0 && l.first <= r.LastIndex && r.LastIndex <= l.last {
		var last raft.Log
		if err := l.GetLog(r.LastIndex, &last); err != nil {
			return r, err
		}
		r.LastTerm, r.LastTime = last.Term, last.AppendedAt
	}
	return r, nil
}

// newestConfigurations returns up to two configurations from the log after an index, the
// newest first.
func (l *groupLog) newestConfigurations(behind uint64) (found []raft.Configuration, err error) {
	it, err := l.store.db.NewIter(&pebble.IterOptions{
		LowerBound: entryKey(l.group, behind+1),
		UpperBound: rowKey(l.group, rowEntry+1),
	})
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, it.Error(), it.Close()) }()
	for ok := it.Last(); ok && len(found) < 2; ok = it.Prev() {
		value, err := it.ValueAndErr()
		if err != nil {
			return nil, err
		}
		if len(value) < entryValueHeader || raft.LogType(value[1]) != raft.LogConfiguration {
			continue // GetLog checks the form of entries
		}
		var e raft.Log
		if err := viewEntryValue(binary.BigEndian.Uint64(it.Key()[5:]), value, &e); err != nil {
			return nil, err
		}
		c, err := decodeConfiguration(e.Data)
		if err != nil {
			return nil, err
		}
		found = append(found, c)
	}
	return found, nil
}

// Replicas returns the replicas of the node, ordered by group.
func (s *Stopped) Replicas() []Replica { return slices.Clone(s.replicas) }

// Close closes the stores and unlocks the directory.
func (s *Stopped) Close() error {
	err := s.host.closeStores()
	if failure := s.failure.Load(); failure != nil {
		err = errors.Join(*failure, err)
	}
	return err
}
