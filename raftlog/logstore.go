package raftlog

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/cockroachdb/pebble/v2"
	"github.com/hashicorp/raft"

	"github.com/reprise-run/reprise/internal/valuefiles"
	"github.com/reprise-run/reprise/raftlog/internal/entryfiles"
)

// logStore is the Pebble with the logs, terms and votes of all groups. Concurrent writes of
// several groups share an fsync.
type logStore struct {
	db      *pebble.DB
	marks   *marks
	fatal   func(error)
	damaged func(path string, cause error)
	transit *transit
	// files have the data of large entries; see [Config.EntryFilesFrom].
	files     *entryfiles.Files
	filesFrom int
	values    *valuefiles.Files

	truncated truncations

	// closing guards closed, and is held for reading while an entry is read. hashicorp/raft reads entries
	// for its metrics on a goroutine that its shutdown does not wait for, and a closed Pebble panics.
	closing sync.RWMutex
	closed  bool
}

// newLogStore takes over db, also if it returns an error.
func (h *Host) newLogStore(db *pebble.DB) (*logStore, error) {
	files, err := entryfiles.Open(h.fs, h.fs.PathJoin(h.cfg.Dir, "log"))
	if err != nil {
		return nil, errors.Join(err, db.Close())
	}
	return &logStore{
		db: db, marks: h.marks, fatal: h.fatal, damaged: h.files.note, transit: newTransit(h.cfg.TransitBytes),
		files: files, filesFrom: h.cfg.EntryFilesFrom, values: h.values,
		truncated: truncations{lock: make(chan struct{}, 1), first: make(map[GroupID]uint64), oldest: make(map[GroupID]filedEntry)},
	}, nil
}

func (s *logStore) close() error {
	s.closing.Lock()
	s.closed = true
	s.closing.Unlock()
	return s.db.Close()
}

const rowVersion = 1

// commit writes a batch and syncs it. An error is fatal.
func (s *logStore) commit(b *pebble.Batch) error {
	if err := b.Commit(pebble.Sync); err != nil {
		err = fmt.Errorf("commit to the log store: %w", err)
		s.fatal(err)
		return err
	}
	return nil
}

// readEntries reads the entries from first to last. It stops at a gap, or before it has more than [maxAheadBytes],
// but the first may be larger. Some may be stubs. Unlike the other methods, it may be called after close.
func (s *logStore) readEntries(g GroupID, first, last uint64) (entries []raft.Log, err error) {
	s.closing.RLock()
	defer s.closing.RUnlock()
	if s.closed {
		return nil, ErrClosed
	}
	it, err := s.db.NewIter(&pebble.IterOptions{LowerBound: entryKey(g, first), UpperBound: entryKey(g, last+1)})
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, it.Close()) }() // Close returns the errors of the iterator
	size := 0
	for it.First(); it.Valid(); it.Next() {
		index := first + uint64(len(entries))
		if !bytes.Equal(it.Key(), entryKey(g, index)) {
			break
		}
		value, err := it.ValueAndErr()
		if err != nil {
			return nil, err
		}
		if size += len(value); size > maxAheadBytes && index > first {
			break
		}
		var e raft.Log
		if err := viewEntryValue(index, value, &e); err != nil {
			return nil, err
		}
		if len(e.Data) >= largeBytes {
			e = stubOf(&e)
		} else if !isStub(&e) {
			e.Data = append([]byte{}, e.Data...)
		}
		entries = append(entries, e)
		if size >= maxAheadBytes {
			break // Next would load a block in vain
		}
	}
	return entries, nil
}

// get returns the value of a row, or nil.
func (s *logStore) get(key []byte) ([]byte, error) {
	value, closer, err := s.db.Get(key)
	if errors.Is(err, pebble.ErrNotFound) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("read log store: %w", err)
	}
	defer closer.Close()
	return append([]byte{}, value...), nil
}

// groups returns the groups that have rows.
func (s *logStore) groups() ([]GroupID, error) {
	it, err := s.db.NewIter(nil)
	if err != nil {
		return nil, fmt.Errorf("read log store: %w", err)
	}
	groups, err := groupsOf(it)
	return groups, errors.Join(err, it.Close())
}

// groupsOf returns the groups of an iterator's keys.
func groupsOf(it *pebble.Iterator) ([]GroupID, error) {
	var groups []GroupID
	for ok := it.First(); ok; {
		if len(it.Key()) < 4 {
			return nil, fmt.Errorf("foreign key %x", it.Key())
		}
		g := GroupID(binary.BigEndian.Uint32(it.Key()))
		groups = append(groups, g)
		ok = it.SeekGE(groupEnd(g))
	}
	return groups, it.Error()
}

// identity returns the ID of a group's replica, or "" if there is none.
func (s *logStore) identity(g GroupID) (ServerID, error) {
	value, err := s.get(rowKey(g, rowIdentity))
	if err != nil || value == nil {
		return "", err
	}
	if value[0] > rowVersion {
		return "", fmt.Errorf("identity of group %d has version %d: %w", g, value[0], ErrNewerFormat)
	}
	return ServerID(value[1:]), nil
}

// create replaces all rows of a group by an empty replica, durably. The mark is written
// after that. A mark with another server ID is ignored.
func (s *logStore) create(g GroupID, id ServerID) error {
	s.truncated.forget(g)
	b := s.db.NewBatch()
	defer b.Close()
	err := errors.Join(
		b.DeleteRange(groupStart(g), groupEnd(g), nil),
		b.Set(rowKey(g, rowIdentity), append([]byte{rowVersion}, id...), nil),
	)
	if err == nil {
		err = s.commit(b)
	}
	if err == nil {
		err = s.marks.update(g, func(k *mark) { *k = mark{server: id} })
	}
	if err != nil {
		return fmt.Errorf("create replica of group %d: %w", g, err)
	}
	return nil
}

// remove deletes all rows of a group, durably.
func (s *logStore) remove(g GroupID) error {
	b := s.db.NewBatch()
	defer b.Close()
	server, err := s.identity(g)
	if k, _ := s.marks.get(g); server == "" {
		server = k.server
	}
	if err == nil {
		err = b.DeleteRange(groupStart(g), groupEnd(g), nil)
	}
	if err == nil {
		err = s.commit(b)
	}
	if err == nil {
		err = s.marks.remove(g, server)
	}
	if err != nil {
		return fmt.Errorf("remove replica of group %d: %w", g, err)
	}
	return nil
}

// The value of an entry is version (1), type (1), term (8), time of the append in
// nanoseconds (8), and the data. With filedVersion, an [entryfiles.Place] stands for the data.
const (
	entryValueHeader = 1 + 1 + 8 + 8
	filedVersion     = 2
)

func putEntryValue(v []byte, l *raft.Log) {
	v[0], v[1] = rowVersion, byte(l.Type)
	binary.BigEndian.PutUint64(v[2:], l.Term)
	binary.BigEndian.PutUint64(v[10:], unixNanos(l.AppendedAt))
	copy(v[entryValueHeader:], l.Data)
}

// filedEntryValue returns the value of an entry whose data is in a file.
func filedEntryValue(l raft.Log, p entryfiles.Place) []byte {
	v := make([]byte, entryValueHeader+entryfiles.PlaceBytes)
	l.Data = p.Encode()
	putEntryValue(v, &l)
	v[0] = filedVersion
	return v
}

// placeIn returns the place in the value of an entry, if it has one.
func placeIn(v []byte) (p entryfiles.Place, filed bool, err error) {
	if len(v) < entryValueHeader || v[0] != filedVersion {
		return p, false, nil
	}
	p, err = entryfiles.DecodePlace(v[entryValueHeader:])
	return p, true, err
}

// viewEntryValue decodes an entry. Its data aliases v. If the data is in a file, the entry is a stub.
func viewEntryValue(index uint64, v []byte, l *raft.Log) error {
	if len(v) < entryValueHeader {
		return fmt.Errorf("entry %d has %d bytes", index, len(v))
	}
	if v[0] != rowVersion && v[0] != filedVersion {
		return fmt.Errorf("entry %d has version %d: %w", index, v[0], ErrNewerFormat)
	}
	*l = raft.Log{
		Index:      index,
		Type:       raft.LogType(v[1]),
		Term:       binary.BigEndian.Uint64(v[2:]),
		AppendedAt: fromUnixNanos(binary.BigEndian.Uint64(v[10:])),
		Data:       v[entryValueHeader:],
	}
	p, filed, err := placeIn(v)
	if filed {
		*l = stubOfSize(l, p.Size, 0)
	}
	return err
}

// goToFiles reports whether the data of a write is worth a second fsync, and a system call for each entry.
func (s *logStore) goToFiles(logs []*raft.Log, bytes int) bool {
	least := s.filesFrom
	hasValues := slices.ContainsFunc(logs, func(log *raft.Log) bool { return valueBytes(log) > 0 }) // their rows must show that
	return least > 0 && bytes >= max(least, len(logs)*least/2) && onlyCommands(logs) && !hasValues
}

// putInFiles writes the data of entries to a file, and adds their rows to a batch. Unless there is an error, call wait
// after the batch is committed. An error is fatal.
func (s *logStore) putInFiles(b *pebble.Batch, g GroupID, logs []*raft.Log) (wait func() error, err error) {
	data := make([][]byte, len(logs))
	for i, log := range logs {
		data[i] = log.Data
	}
	places, wait, err := s.files.Append(uint32(g), data)
	if err != nil {
		err = fmt.Errorf("write entries of group %d: %w", g, err)
		s.fatal(err)
		return nil, err
	}
	for i, log := range logs {
		_ = b.Set(entryKey(g, log.Index), filedEntryValue(*log, places[i]), nil) // into memory; cannot fail
	}
	return wait, nil
}

// firstTorn returns the first entry from which a log lacks data, or 0. It checks the last write, and each write with
// entries after applied, which the replica could not run without.
//
// The file and the rows of a write are synced at the same time, so a power cut may keep only the rows of the last
// write, which was not acknowledged then. If the disk has lost more, the marks show that the log is too short.
//
// Damage to an applied entry does not end the log, because the entries behind it may be intact; see [Group.dropDamaged].
func (s *logStore) firstTorn(g GroupID, applied uint64) (torn uint64, err error) {
	it, err := s.db.NewIter(&pebble.IterOptions{LowerBound: rowKey(g, rowEntry), UpperBound: rowKey(g, rowEntry+1)})
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, it.Close()) }() // Close returns the errors of the iterator
	for it.Last(); it.Valid(); it.Prev() {
		value, err := it.ValueAndErr()
		if err != nil {
			return 0, err
		}
		p, filed, err := placeIn(value)
		if err == nil && filed {
			if err = s.files.Read(uint32(g), p, func([]byte) {}); pebble.IsCorruptionError(err) { // a bad sector
				s.damaged(s.files.Path(uint32(g), p), err)
			}
		}
		index := indexIn(it.Key())
		switch lost := errors.Is(err, entryfiles.ErrLost); {
		case lost && !s.files.Has(uint32(g), p):
			// A sweep that sees this row deletes all files before it, so no new one may get a lower number.
			s.files.ContinueAfter(uint32(g), p)
			torn = index
		case lost && index > applied:
			torn = index
		case !lost && err != nil:
			return 0, err
		}
		if p.Earlier == 0 && index-1 <= applied {
			break
		}
	}
	return torn, nil
}

func indexIn(entryKey []byte) uint64 { return binary.BigEndian.Uint64(entryKey[5:]) }

// The row of a snapshot is version (1), index, term, index of the configuration (8 each),
// and the configuration as Raft encodes it.
func encodeSnapshotRow(m *raft.SnapshotMeta) []byte {
	b := []byte{rowVersion}
	b = binary.BigEndian.AppendUint64(b, m.Index)
	b = binary.BigEndian.AppendUint64(b, m.Term)
	b = binary.BigEndian.AppendUint64(b, m.ConfigurationIndex)
	return append(b, raft.EncodeConfiguration(m.Configuration)...)
}

func decodeSnapshotRow(b []byte) (*raft.SnapshotMeta, error) {
	if len(b) < 25 || b[0] != rowVersion {
		return nil, fmt.Errorf("snapshot row has %d bytes or an unknown version", len(b))
	}
	configuration, err := decodeConfiguration(b[25:])
	if err != nil {
		return nil, fmt.Errorf("snapshot row: %w", err)
	}
	m := &raft.SnapshotMeta{
		Version:            raft.SnapshotVersionMax,
		Index:              binary.BigEndian.Uint64(b[1:]),
		Term:               binary.BigEndian.Uint64(b[9:]),
		ConfigurationIndex: binary.BigEndian.Uint64(b[17:]),
		Configuration:      configuration,
	}
	m.ID = fmt.Sprintf("%d-%d", m.Term, m.Index)
	return m, nil
}
