package raftlog

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/cespare/xxhash/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/reprise-run/reprise/internal/chans"
)

// mark says what the log store must have of one replica. If it has less, it was damaged.
// Pebble cannot detect that the end of its WAL is missing.
type mark struct {
	server    ServerID
	term      uint64 // exact
	voteTerm  uint64 // exact
	candidate string // exact
	last      uint64 // newest index of log or snapshot; the log may have more
	// onlyVoter: no other replica has the data. So Open refuses a damaged log.
	onlyVoter bool
	// stale says why the replica must not vote again, although nothing seems to be missing.
	// Empty: it may vote.
	stale string
	// removed: the replica is being deleted. Open finishes that.
	removed bool

	// age is the number of the slot in which the fields above changed last. The other
	// replicas remember it: see [ages].
	age     uint64
	changed bool // since the newest slot; not stored
	// others are the newest ages that the other replicas of the group have told.
	others []replicaAge
}

// replicaAge is the age of a replica's mark.
type replicaAge struct {
	server ServerID
	age    uint64
}

// ageOf returns the newest age that another replica has told, or 0.
func (k mark) ageOf(server ServerID) uint64 {
	for _, o := range k.others {
		if o.server == server {
			return o.age
		}
	}
	return 0
}

// marks is a file with a mark for each replica. It has two slots that are written in turns,
// so an interrupted write damages only one of them.
//
// A term or vote is written here after the log store has it, and before it leaves the node.
// A higher last index is written within 100 ms. A lower one is written before the end of a
// log is deleted.
type marks struct {
	file  vfs.File
	dirty chan struct{} // capacity 1: has a value when a last index was raised
	wrote chan struct{} // capacity 1: has a value after a write

	mu         sync.Mutex // guards the fields below
	table      map[GroupID]mark
	generation uint64 // of table

	writing chan struct{} // capacity 1: held while writing; guards the fields below
	written uint64        // generation in the file
	slot    uint64        // number of the newest slot written
}

const (
	marksMagic1    = 0x5250524d41524b31 // "RPRMARK1": without stale, removed, age and others
	marksMagic     = 0x5250524d41524b32 // "RPRMARK2"
	markSlotBytes  = 64 << 10
	marksEvery     = 100 * time.Millisecond
	maxServerBytes = 512
	// maxOthers bounds the other replicas that a mark remembers. A group has fewer.
	maxOthers = 8
)

// openMarks reads the file of marks. fresh says that there is no log store yet; then it
// creates the file. Otherwise it is an error if neither slot can be read.
func openMarks(fs vfs.FS, dir, path string, fresh bool) (*marks, error) {
	m := &marks{
		dirty:   make(chan struct{}, 1),
		wrote:   make(chan struct{}, 1),
		table:   make(map[GroupID]mark),
		writing: make(chan struct{}, 1),
	}
	f, err := fs.OpenReadWrite(path, vfs.WriteCategoryUnspecified)
	if err != nil {
		return nil, fmt.Errorf("open marks: %w", err)
	}
	m.file = f
	err = m.load()
	if err != nil && fresh {
		m.generation = 1
		err = errors.Join(m.flush(), syncDir(fs, dir))
	}
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return m, nil
}

func syncDir(fs vfs.FS, dir string) error {
	d, err := fs.OpenDir(dir)
	if err != nil {
		return fmt.Errorf("open directory %s: %w", dir, err)
	}
	return errors.Join(d.Sync(), d.Close())
}

// load reads the newer of the two slots.
func (m *marks) load() error {
	buf := make([]byte, 2*markSlotBytes)
	n, err := m.file.ReadAt(buf, 0)
	if err != nil && !errors.Is(err, io.EOF) {
		return fmt.Errorf("read marks: %w", err)
	}
	buf = buf[:n]
	var problems error
	for i := range 2 {
		if len(buf) <= i*markSlotBytes {
			break
		}
		slot, table, err := decodeMarks(buf[i*markSlotBytes : min(len(buf), (i+1)*markSlotBytes)])
		if err != nil {
			problems = errors.Join(problems, fmt.Errorf("slot %d: %w", i, err))
			continue
		}
		if slot >= m.slot {
			m.slot, m.table = slot, table
		}
	}
	if m.slot == 0 {
		return fmt.Errorf("no readable slot in %d bytes: %w", n, problems)
	}
	return nil
}

// get returns the mark of a group.
func (m *marks) get(g GroupID) (mark, bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	k, ok := m.table[g]
	return k, ok
}

// groups returns all groups that have a mark.
func (m *marks) groups() []GroupID {
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.Sorted(maps.Keys(m.table))
}

// update changes the mark of a group and returns when it is on disk.
func (m *marks) update(g GroupID, change func(*mark)) error {
	return m.updateAll([]GroupID{g}, change)
}

// updateAll changes the marks of several groups in one write, and returns when it is on disk.
func (m *marks) updateAll(groups []GroupID, change func(*mark)) error {
	m.mu.Lock()
	for _, g := range groups {
		k := m.table[g]
		change(&k)
		k.changed = true
		m.table[g] = k
	}
	m.generation++
	m.mu.Unlock()
	return m.flush()
}

// remember notes the age of another replica, which is written soon. It does not change the age
// of this replica, or nodes would make each other write for ever.
func (m *marks) remember(g GroupID, other replicaAge) {
	m.mu.Lock()
	if k, ok := m.table[g]; ok && k.ageOf(other.server) != other.age {
		others := slices.DeleteFunc(slices.Clone(k.others), func(o replicaAge) bool { return o.server == other.server })
		if len(others) == maxOthers {
			others = others[1:]
		}
		k.others = append(others, other)
		m.table[g] = k
		m.generation++
	}
	m.mu.Unlock()
	chans.Signal(m.dirty)
}

// forget deletes the ages of replicas that are no longer in the group.
func (m *marks) forget(g GroupID, gone func(ServerID) bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if k, ok := m.table[g]; ok {
		k.others = slices.DeleteFunc(slices.Clone(k.others), func(o replicaAge) bool { return gone(o.server) })
		m.table[g] = k
	}
}

// durable returns the marks that are on disk now.
func (m *marks) durable() map[GroupID]mark {
	m.writing <- struct{}{} // between two writes, all ages are on disk
	defer func() { <-m.writing }()
	m.mu.Lock()
	defer m.mu.Unlock()
	return maps.Clone(m.table)
}

// remove deletes the mark of a replica and returns when that is on disk. If the group has a
// newer replica, its mark stays.
func (m *marks) remove(g GroupID, server ServerID) error {
	m.mu.Lock()
	if m.table[g].server == server {
		delete(m.table, g)
	}
	m.generation++
	m.mu.Unlock()
	return m.flush()
}

// raise sets a higher last index, which is written soon. The log store must already have it.
func (m *marks) raise(g GroupID, last uint64) {
	m.mu.Lock()
	k, ok := m.table[g]
	if ok && last > k.last {
		k.last, k.changed = last, true
		m.table[g] = k
		m.generation++
	}
	m.mu.Unlock()
	chans.Signal(m.dirty)
}

// run writes raised last indexes until stop is closed.
func (m *marks) run(stop <-chan struct{}, fatal func(error)) {
	for {
		select {
		case <-stop:
			return
		case <-m.dirty:
		}
		select {
		case <-stop:
			return
		case <-time.After(marksEvery):
		}
		if err := m.flush(); err != nil {
			fatal(err)
			return
		}
	}
}

// flush writes the table, unless another call has written it in the meantime.
func (m *marks) flush() error {
	m.mu.Lock()
	need := m.generation
	m.mu.Unlock()
	m.writing <- struct{}{}
	defer func() { <-m.writing }()
	if m.written >= need {
		return nil
	}
	m.mu.Lock()
	generation := m.generation
	for g, k := range m.table {
		if k.changed {
			k.age, k.changed = m.slot+1, false
			m.table[g] = k
		}
	}
	body := encodeMarks(m.slot+1, m.table)
	m.mu.Unlock()
	if len(body) > markSlotBytes {
		return fmt.Errorf("write marks: %d bytes for all groups; at most %d are possible", len(body), markSlotBytes)
	}
	if _, err := m.file.WriteAt(body, int64((m.slot+1)%2)*markSlotBytes); err != nil {
		return fmt.Errorf("write marks: %w", err)
	}
	if err := m.file.Sync(); err != nil {
		return fmt.Errorf("sync marks: %w", err)
	}
	m.slot++
	m.written = generation
	chans.Signal(m.wrote)
	return nil
}

func (m *marks) close() error {
	return errors.Join(m.flush(), m.file.Close())
}

// A slot is magic (8), slot number (8), length (4), number of groups (4), the groups, and an
// xxhash64 of everything before it.
func encodeMarks(slot uint64, table map[GroupID]mark) []byte {
	b := binary.BigEndian.AppendUint64(nil, marksMagic)
	b = binary.BigEndian.AppendUint64(b, slot)
	b = binary.BigEndian.AppendUint32(b, 0) // length, below
	b = binary.BigEndian.AppendUint32(b, uint32(len(table)))
	for _, g := range slices.Sorted(maps.Keys(table)) {
		k := table[g]
		b = binary.BigEndian.AppendUint32(b, uint32(g))
		b = appendString(b, string(k.server))
		b = binary.BigEndian.AppendUint64(b, k.term)
		b = binary.BigEndian.AppendUint64(b, k.voteTerm)
		b = appendString(b, k.candidate)
		b = binary.BigEndian.AppendUint64(b, k.last)
		b = appendBool(b, k.onlyVoter)
		b = appendString(b, k.stale)
		b = appendBool(b, k.removed)
		b = binary.BigEndian.AppendUint64(b, k.age)
		b = append(b, byte(len(k.others)))
		for _, o := range k.others {
			b = binary.BigEndian.AppendUint64(appendString(b, string(o.server)), o.age)
		}
	}
	binary.BigEndian.PutUint32(b[16:], uint32(len(b)))
	return binary.BigEndian.AppendUint64(b, xxhash.Sum64(b))
}

func decodeMarks(b []byte) (slot uint64, table map[GroupID]mark, err error) {
	if len(b) < 32 {
		return 0, nil, errors.New("there is no slot")
	}
	magic := binary.BigEndian.Uint64(b)
	if magic != marksMagic && magic != marksMagic1 {
		return 0, nil, errors.New("there is no slot")
	}
	length := binary.BigEndian.Uint32(b[16:])
	if length < 24 || int64(length)+8 > int64(len(b)) {
		return 0, nil, fmt.Errorf("length %d is impossible", length)
	}
	if sum := binary.BigEndian.Uint64(b[length:]); sum != xxhash.Sum64(b[:length]) {
		return 0, nil, errors.New("checksum is wrong")
	}
	d := decoder{b: b[8:length]}
	slot = d.uint64()
	_ = d.uint32()
	n := d.uint32()
	table = make(map[GroupID]mark)
	for range n {
		g := GroupID(d.uint32())
		k := mark{
			server:    ServerID(d.string(maxServerBytes)),
			term:      d.uint64(),
			voteTerm:  d.uint64(),
			candidate: d.string(maxServerBytes),
			last:      d.uint64(),
			onlyVoter: d.bool(),
		}
		if magic != marksMagic1 {
			k.stale, k.removed, k.age = d.string(maxServerBytes), d.bool(), d.uint64()
			for range d.uint8() {
				k.others = append(k.others, replicaAge{ServerID(d.string(maxServerBytes)), d.uint64()})
			}
		} else {
			k.age = slot // the mark is from this slot or an earlier one
		}
		table[g] = k
		if d.err != nil {
			break
		}
	}
	return slot, table, d.end()
}
