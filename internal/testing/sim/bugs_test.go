//go:build long

package sim

import (
	"context"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/testing/valuewatch"
	"github.com/reprise-run/reprise/internal/testing/wholenode"
	"github.com/reprise-run/reprise/partition"
	"github.com/reprise-run/reprise/partition/leader"
)

// inLog plants a bug in the log that leaders write to.
func inLog(wrap func(leader.Log) leader.Log) Bug {
	return Bug{Leader: func(c *leader.Config) { c.Log = wrap(c.Log) }}
}

// uncheckedLog lets every read pass, whether this node still leads or not.
type uncheckedLog struct{ leader.Log }

func (uncheckedLog) Confirm(context.Context) error { return nil }

// dirtyLog shows entries in the state as soon as they are proposed.
type dirtyLog struct {
	leader.Log
	early    bool // also reports them as applied
	advanced chan struct{}

	mu       sync.Mutex // guards the fields below
	proposed []proposal // those that the log had not applied when the newest one was added
	state    *pebble.Batch
}

type proposal struct {
	sequence uint64
	batch    []byte
}

func newDirtyLog(log leader.Log, early bool) *dirtyLog {
	return &dirtyLog{Log: log, early: early, advanced: make(chan struct{}, 1), state: log.State().(*pebble.DB).NewIndexedBatch()}
}

func (l *dirtyLog) Propose(batch []byte) (uint64, error) {
	sequence, err := l.Log.Propose(batch)
	if err != nil {
		return 0, err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	for len(l.proposed) > 0 && l.proposed[0].sequence <= l.Log.Applied() {
		l.proposed = l.proposed[1:]
	}
	l.proposed = append(l.proposed, proposal{sequence, slices.Clone(batch)})
	// A new batch, because others may read the old one.
	l.state = l.Log.State().(*pebble.DB).NewIndexedBatch()
	for _, p := range l.proposed {
		var b pebble.Batch
		if err := errors.Join(b.SetRepr(p.batch), l.state.Apply(&b, nil)); err != nil {
			return 0, err
		}
	}
	if l.early {
		select {
		case l.advanced <- struct{}{}:
		default:
		}
	}
	return sequence, nil
}

func (l *dirtyLog) Applied() uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.early && len(l.proposed) > 0 {
		return l.proposed[len(l.proposed)-1].sequence
	}
	return l.Log.Applied()
}

func (l *dirtyLog) Advanced() <-chan struct{} {
	if l.early {
		return l.advanced
	}
	return l.Log.Advanced()
}

func (l *dirtyLog) State() pebble.Reader { return dirtyState{l.Log.State(), l} }

type dirtyState struct {
	pebble.Reader
	log *dirtyLog
}

func (s dirtyState) Get(key []byte) ([]byte, io.Closer, error) {
	s.log.mu.Lock()
	defer s.log.mu.Unlock()
	return s.log.state.Get(key)
}

func (s dirtyState) NewIter(o *pebble.IterOptions) (*pebble.Iterator, error) {
	s.log.mu.Lock()
	defer s.log.mu.Unlock()
	return s.log.state.NewIter(o)
}

// changedLog changes the rows that a leader reads one by one; nil hides a row.
type changedLog struct {
	leader.Log
	change func(key, value []byte) []byte
}

func (l changedLog) State() pebble.Reader { return changedState{l.Log.State(), l.change} }

type changedState struct {
	pebble.Reader
	change func(key, value []byte) []byte
}

func (s changedState) Get(key []byte) ([]byte, io.Closer, error) {
	value, closer, err := s.Reader.Get(key)
	if err != nil {
		return nil, nil, err
	}
	if value = s.change(key, value); value == nil {
		return nil, nil, errors.Join(pebble.ErrNotFound, closer.Close())
	}
	return value, closer, nil
}

// tableOf returns the table of a key of a partition.
func tableOf(key []byte) partition.Table { return partition.Table(key[4]) }

// withoutAnswers hides the answers to earlier requests.
func withoutAnswers(key, value []byte) []byte {
	if tableOf(key) == partition.TableAnswers {
		return nil
	}
	return value
}

// withoutClock hides the clock of the leaders before.
func withoutClock(key, value []byte) []byte {
	if tableOf(key) != partition.TableMeta {
		return value
	}
	meta, err := partition.DecodeMeta(value)
	if err != nil {
		panic(err)
	}
	meta.Clock = time.Time{}
	return meta.Encode()
}

// hastyTransport answers for the receiver, before the messages are there.
type hastyTransport struct{ leader.Transport }

func (t hastyTransport) Send(run leader.LaneRun, done func(leader.LaneAnswer, error)) {
	if len(run.Messages) == 0 {
		t.Transport.Send(run, done)
		return
	}
	t.Transport.Send(run, func(leader.LaneAnswer, error) {})
	done(leader.LaneAnswer{Received: run.First + uint64(len(run.Messages)) - 1}, nil)
}

// lane goes from one partition to another one.
type lane struct{ from, to uint32 }

// hastyLanes records messages from other partitions as received when they are sent.
type hastyLanes struct {
	mu   sync.Mutex // guards sent
	sent map[lane]uint64
}

func (h *hastyLanes) plant(c *leader.Config) {
	c.Transport = notingTransport{c.Transport, h}
	c.Log = hastyLog{c.Log, c.Partition, h}
}

type notingTransport struct {
	leader.Transport
	lanes *hastyLanes
}

func (t notingTransport) Send(run leader.LaneRun, done func(leader.LaneAnswer, error)) {
	if n := len(run.Messages); n > 0 {
		t.lanes.mu.Lock()
		l := lane{run.From, run.To}
		t.lanes.sent[l] = max(t.lanes.sent[l], run.First+uint64(n)-1)
		t.lanes.mu.Unlock()
	}
	t.Transport.Send(run, done)
}

type hastyLog struct {
	leader.Log
	partition uint32
	lanes     *hastyLanes
}

func (l hastyLog) Propose(batch []byte) (uint64, error) {
	var b pebble.Batch
	if err := b.SetRepr(batch); err != nil {
		return 0, err
	}
	l.lanes.mu.Lock()
	for from := uint32(1); from <= simPartitions; from++ {
		if n := l.lanes.sent[lane{from, l.partition}]; n > 0 {
			partition.SetInLane(batchStore{batch: &b}, l.partition, from, partition.InLane{Received: n})
		}
	}
	l.lanes.mu.Unlock()
	return l.Log.Propose(b.Repr())
}

// batchStore is a store that can only be written to.
type batchStore struct {
	partition.Store
	batch *pebble.Batch
}

func (s batchStore) Set(key, value []byte) { _ = s.batch.Set(key, value, nil) }

// lossyTransport loses single messages; the receiver gets them in a form that it ignores.
type lossyTransport struct {
	leader.Transport
	state reader
	loses func(state reader, from uint32, m *partition.OutboxMessage) bool
}

func (t lossyTransport) Send(run leader.LaneRun, done func(leader.LaneAnswer, error)) {
	for i, data := range run.Messages {
		m, err := partition.DecodeOutboxMessage(data)
		if err != nil {
			panic(err)
		}
		if t.loses(t.state, run.From, m) {
			m.ToExecution = "lost"
			if unlock, ok := m.Event.Body.(*history.EntityUnlockSent); ok {
				unlock.Holder = &history.ParentInstance{Instance: "lost"}
			}
			run.Messages[i] = m.Encode()
		}
	}
	t.Transport.Send(run, done)
}

// losing plants a lossyTransport.
func losing(loses func(reader, uint32, *partition.OutboxMessage) bool) Bug {
	return Bug{Leader: func(c *leader.Config) {
		c.Transport = lossyTransport{c.Transport, reader{c.Log.State(), c.Values}, loses}
	}}
}

// unlockOfTerminated finds the messages that free the entities of a terminated orchestration.
func unlockOfTerminated(state reader, from uint32, m *partition.OutboxMessage) bool {
	if m.Event.Body.Kind() != history.KindEntityUnlockSent {
		return false
	}
	rec, err := partition.ReadRecord(state, partition.NewAddress(from, m.Hub, m.From))
	return err == nil && rec != nil && rec.Status == history.Terminated
}

// someReplies finds one in 200 replies of entities, and the same ones when they are sent again.
func someReplies(_ reader, _ uint32, m *partition.OutboxMessage) bool {
	return m.Event.Body.Kind() == history.KindEntityOperationCompleted && crc32.ChecksumIEEE(m.Encode())%200 == 0
}

// lazyDisk does not sync the write-ahead log of raftlog's log store.
type lazyDisk struct{ vfs.FS }

func (d lazyDisk) Create(name string, c vfs.DiskWriteCategory) (vfs.File, error) {
	return lazy(name)(d.FS.Create(name, c))
}

func (d lazyDisk) ReuseForWrite(old, name string, c vfs.DiskWriteCategory) (vfs.File, error) {
	return lazy(name)(d.FS.ReuseForWrite(old, name, c))
}

func lazy(name string) func(vfs.File, error) (vfs.File, error) {
	return func(f vfs.File, err error) (vfs.File, error) {
		if err == nil && strings.HasSuffix(name, ".log") {
			f = lazyFile{f}
		}
		return f, err
	}
}

type lazyFile struct{ vfs.File }

func (lazyFile) Sync() error                { return nil }
func (lazyFile) SyncData() error            { return nil }
func (lazyFile) SyncTo(int64) (bool, error) { return false, nil }

// lazyValues does not sync the files of values, so nodes acknowledge values too early.
type lazyValues struct{ vfs.FS }

func (d lazyValues) OpenReadWrite(name string, c vfs.DiskWriteCategory, opts ...vfs.OpenOption) (vfs.File, error) {
	f, err := d.FS.OpenReadWrite(name, c, opts...)
	if err == nil && valuewatch.IsFile(name) {
		f = lazyFile{f}
	}
	return f, err
}

// keepApplied writes the newest applied record of each replica beside an older state, as if
// the two were not written together.
func keepApplied(process *wholenode.Node, disk vfs.FS) error {
	const dir = "/data/raft/state"
	found, err := pebble.Peek(dir, disk)
	if err != nil || !found.Exists {
		return err
	}
	db, err := pebble.Open(dir, &pebble.Options{FS: disk, FormatMajorVersion: found.FormatMajorVersion, DisableWAL: true, Logger: silent{}})
	if err != nil {
		return err
	}
	for p := uint32(1); p <= simPartitions; p++ {
		key := append(binary.BigEndian.AppendUint32(nil, p), 0) // of the applied record
		if value, err := (reader{process.State(), process.Values()}).Get(key); err == nil && value != nil {
			_ = db.Set(key, value, pebble.NoSync)
		}
	}
	return errors.Join(db.Flush(), db.Close())
}

// silent is a logger of Pebble that prints nothing.
type silent struct{}

func (silent) Infof(string, ...any)           {}
func (silent) Errorf(string, ...any)          {}
func (silent) Fatalf(format string, _ ...any) { panic(format) }
