package raftlog

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2"
	"github.com/hashicorp/raft"

	"github.com/reprise-run/reprise/internal/batchbuf"
	"github.com/reprise-run/reprise/internal/memory"
	"github.com/reprise-run/reprise/internal/peer"
	"github.com/reprise-run/reprise/raftlog/internal/entryfiles"
	"github.com/reprise-run/reprise/raftlog/internal/scrub"
)

// hashicorp/raft bounds its queues by the number of entries: it reads 16 for each message, and up to 2,048 wait to be
// applied. So it gets a stub, without the data, where the data would take much memory. The transport and the
// machine load the data when it is that entry's turn.

// transit bounds the bytes of the entries that all groups of a host hold; see [Config.TransitBytes]. It is safe
// for concurrent use.
type transit struct {
	bytes  int64
	groups atomic.Int64 // that run
	// writes and applies count the copies of large entries on their way into the log store and the state store.
	writes, applies *memory.Pool

	mu sync.Mutex // guards sends
	// sends counts the unanswered requests to each node. A node that does not answer holds up no other.
	sends map[peer.NodeID]*memory.Pool
}

func newTransit(bytes int64) *transit {
	return &transit{bytes: bytes, writes: memory.NewPool(bytes / 8), applies: memory.NewPool(bytes / 8), sends: make(map[peer.NodeID]*memory.Pool)}
}

// ofGroup returns how many bytes of entries each group may keep.
func (t *transit) ofGroup() int64 { return t.bytes / 2 / max(t.groups.Load(), 1) }

// ofMessage returns the approximate limit for the entries in one message.
func (t *transit) ofMessage() int { return int(min(t.bytes/16, maxFrameBytes)) }

func (t *transit) sendsTo(node peer.NodeID) *memory.Pool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.sends[node] == nil {
		t.sends[node] = memory.NewPool(t.bytes / 8)
	}
	return t.sends[node]
}

// holdLarge waits for room in a pool, if so many bytes are large. The holders wait only for the disk.
func holdLarge(p *memory.Pool, bytes int) (release func()) {
	if bytes < largeBytes {
		return func() {}
	}
	_ = p.Take(context.Background(), int64(bytes)) // fails only when its context ends
	return func() { p.Give(int64(bytes)) }
}

// stubOf returns an entry without its data. Its Extensions, which no real entry has, hold the size of the data, and
// that of its values.
func stubOf(e *raft.Log) raft.Log { return stubOfSize(e, uint32(len(e.Data)), uint32(valueBytes(e))) }

func stubOfSize(e *raft.Log, size, values uint32) raft.Log {
	stub := *e
	stub.Data, stub.Extensions = nil, binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint32(make([]byte, 0, 8), size), values)
	return stub
}

func isStub(e *raft.Log) bool { return len(e.Extensions) > 0 }

// dataBytes returns the size of the data of an entry, which may be a stub.
func dataBytes(e *raft.Log) int {
	if isStub(e) {
		return int(binary.BigEndian.Uint32(e.Extensions))
	}
	return len(e.Data)
}

// valueBytes returns how much the values of an entry take in files. The entry may be a stub.
func valueBytes(e *raft.Log) int {
	switch {
	case isStub(e):
		return int(binary.BigEndian.Uint32(e.Extensions[4:]))
	case e.Type == raft.LogCommand:
		return valueBytesIn(e.Data)
	}
	return 0
}

// sentBytes returns how much a follower needs for an entry.
func sentBytes(e *raft.Log) int { return dataBytes(e) + valueBytes(e) }

func sumSentBytes(entries []*raft.Log) (sum int) {
	for _, e := range entries {
		sum += sentBytes(e)
	}
	return sum
}

func sumDataBytes(entries []*raft.Log) (sum int) {
	for _, e := range entries {
		sum += dataBytes(e)
	}
	return sum
}

// stubbingLog is the log as Raft sees it.
type stubbingLog struct {
	*groupLog
	machine *machine
}

// GetLog implements raft.LogStore. The further an entry is from being applied, the smaller it must be to keep its
// data. So all entries that wait hold a few times the group's share at most.
func (l stubbingLog) GetLog(index uint64, e *raft.Log) error {
	if err := l.groupLog.GetLog(index, e); err != nil {
		if l.failed() && pebble.IsCorruptionError(err) { // Raft would panic. A mute host neither sends nor applies this.
			*e = raft.Log{Index: index, Type: raft.LogNoop}
			return nil
		}
		return err
	}
	distance := max(1, int64(index)-int64(l.machine.record().applied))
	if e.Type == raft.LogCommand && int64(len(e.Data))*distance > l.store.transit.ofGroup() {
		*e = stubOf(e)
	}
	return nil
}

// withData calls use with the data of an entry, which may be a stub. The data is only valid during the call.
// It returns raft.ErrLogNotFound if the entry was deleted or replaced after the stub was made, and
// [entryfiles.ErrLost] if its file is damaged. Other errors of a read are fatal.
func (l *groupLog) withData(e *raft.Log, use func(data []byte) error) error {
	if !isStub(e) {
		return use(e.Data)
	}
	l.mu.RLock()
	cached := cmp.Or(l.cache.get(e.Index), l.ahead.get(e.Index))
	l.mu.RUnlock()
	if cached != nil && cached.Term == e.Term && !isStub(cached) {
		return use(cached.Data)
	}
	return l.store.withEntry(l.group, e.Index, e.Term, use)
}

// withEntry calls use with the data of the entry with this index and term, without a copy.
func (s *logStore) withEntry(g GroupID, index, term uint64, use func(data []byte) error) error {
	value, closer, err := s.db.Get(entryKey(g, index))
	if errors.Is(err, pebble.ErrNotFound) {
		return raft.ErrLogNotFound
	}
	var e raft.Log
	if err == nil {
		defer closer.Close()
		err = viewEntryValue(index, value, &e)
	}
	if err != nil {
		err = fmt.Errorf("read entry %d of group %d: %w", index, g, err)
		s.fatal(err)
		return err
	}
	if e.Term != term {
		return raft.ErrLogNotFound
	}
	if !isStub(&e) {
		return use(e.Data)
	}
	readErr := s.readFiled(g, index, value, func(data []byte) { err = use(data) })
	if readErr != nil && !errors.Is(readErr, raft.ErrLogNotFound) && !errors.Is(readErr, entryfiles.ErrLost) {
		s.fatal(readErr)
	}
	return cmp.Or(readErr, err)
}

// readFiled calls use with the data to which the row of an entry refers, or notes that its file is damaged.
func (s *logStore) readFiled(g GroupID, index uint64, row []byte, use func(data []byte)) error {
	p, _, _ := placeIn(row) // the caller has checked it
	err := s.files.Read(uint32(g), p, use)
	if err == nil {
		return nil
	}
	if now, err := s.get(entryKey(g, index)); err != nil {
		return err
	} else if !bytes.Equal(now, row) {
		return raft.ErrLogNotFound // deleted meanwhile, with its file
	}
	if errors.Is(err, entryfiles.ErrLost) || scrub.IsDamage(err) {
		s.damaged(s.files.Path(uint32(g), p), err)
	}
	return fmt.Errorf("read entry %d of group %d: %w", index, g, err)
}

// newBatchFor returns a batch with room for so many bytes of rows. Close it with [batchbuf.Close].
func newBatchFor(db *pebble.DB, bytes int) *pebble.Batch {
	b := db.NewBatch()
	batchbuf.Reserve(b, bytes)
	return b
}

// encodeEntries returns the message for a request whose entries may be stubs. It sends their values ahead, and waits
// until the node has answered enough earlier messages. Call answered once, with the error of the network.
//
// The buffer of the message is used again only after an answer, which shows that all of it was sent. After an error,
// the network may still read it.
func (t *transport) encodeEntries(ctx context.Context, to raft.ServerID, a *raft.AppendEntriesRequest, class peer.Class) (body []byte, answered func(error), err error) {
	g := t.run.group
	if err := t.sendValuesOf(ctx, ServerID(to), a.Entries, class); err != nil {
		return nil, nil, err
	}
	sends, bytes := g.log.store.transit.sendsTo(ServerID(to).Node()), int64(sumDataBytes(a.Entries))
	if err := sends.Take(ctx, bytes); err != nil {
		return nil, nil, err
	}
	f := t.frame(to)
	var lent *[]byte
	if room := appendRoom(f, a); room < memory.MinBufferBytes {
		body = make([]byte, 0, room)
	} else {
		lent = memory.Buffers{}.Get(room)
		body = (*lent)[:0]
	}
	body = beginAppend(body, f, a)
	for _, e := range a.Entries {
		err := g.log.withData(e, func(data []byte) error {
			body = encodeEntry(body, e, data)
			return nil
		})
		if errors.Is(err, entryfiles.ErrLost) {
			g.noteDamaged(e.Index, err)
		}
		if err != nil {
			sends.Give(bytes)
			return nil, nil, err
		}
	}
	return seal(body), func(err error) {
		if err == nil && lent != nil {
			memory.Buffers{}.Put(lent)
		}
		sends.Give(bytes)
	}, nil
}
