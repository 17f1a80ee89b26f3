package leader

import (
	"errors"
	"hash/crc32"
	"slices"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/testing/dose"
	"github.com/reprise-run/reprise/partition"
)

// exactBug is a planted bug. The zero value is none.
type exactBug struct {
	noEpochCheck bool // entries of deposed leaders commit
	noReadCheck  bool
	gap          bool // a tail commits without its first entry
	leader       func(*world, *Config)
	read         func(w *world, key, value []byte) []byte // changes what a leader reads; nil hides the row
	loses        func(kind pebble.InternalKeyKind, key []byte) bool
	message      func(*world, *partition.OutboxMessage) // changes a message on its way
}

// TestExactPlantedBugs has the bugs of internal/testing/sim, except those of disks and replicas.
func TestExactPlantedBugs(t *testing.T) {
	dose.FullOnly(t, "needs many runs")
	const set, del = pebble.InternalKeyKindSet, pebble.InternalKeyKindDelete
	for _, c := range []struct {
		name string
		bug  exactBug
	}{
		{"ack before commit", showUncommitted(true)},
		{"a read of entries that are not committed", showUncommitted(false)},
		{"no epoch check", exactBug{noEpochCheck: true}},
		{"no read check", exactBug{noReadCheck: true}},
		{"one proposal refused in the middle", exactBug{gap: true}},
		{"answers to requests are forgotten", exactBug{read: hideAnswers}},
		{"a new leader goes by its own clock", exactBug{read: hideClock}},
		{"messages recorded as received before they are stored", exactBug{leader: receiveEarly}},
		{"messages deleted when they are sent", exactBug{leader: answerEarly}},
		{"locks kept on terminate", exactBug{message: keepLocks}},
		{"an entity's reply is lost", exactBug{message: loseReplies}},
		{"a row of the index is missing", loseWrites(set, partition.TableIndex, 5)},
		{"a row of a list is missing", loseWrites(set, partition.TableListed, 50)},
		{"a count of a list is not written", loseWrites(set, partition.TableTallies, 5)},
		{"a purge leaves an answer", loseWrites(del, partition.TableAnswers, 1)},
		{"a rewind that runs a successful activity again", loseWrites(set, partition.TableKept, 1)},
		{"a retraction is forgotten", exactBug{read: forgetRetractions}},
		{"a wake-up of a schedule is not recorded", exactBug{loses: isWakeUp}},
	} {
		t.Run(c.name, func(t *testing.T) {
			w := catchBug(t, c.bug)
			t.Logf("caught with seed %d: %s: %s", w.seed, w.failure.check, w.failure.detail)
		})
	}
}

// catchBug returns the first run that fails with a bug, and only with it.
func catchBug(t *testing.T, bug exactBug) *world {
	const seeds = 400
	for i := range uint64(seeds) {
		s := newScenario(i + 1)
		s.bug = bug
		if w := s.run(t); w.failure != nil && newScenario(s.seed).run(t).failure == nil {
			return w
		}
	}
	t.Fatalf("the simulation did not detect the bug with %d seeds", seeds)
	return nil
}

// uncommittedLog shows entries in the state as soon as they are proposed.
type uncommittedLog struct {
	Log
	state  *pebble.Batch
	early  bool // it also reports them as applied
	newest uint64
}

func showUncommitted(early bool) exactBug {
	return exactBug{leader: func(w *world, c *Config) {
		c.Log = &uncommittedLog{Log: c.Log, state: w.db.NewIndexedBatch(), early: early}
	}}
}

func (l *uncommittedLog) State() pebble.Reader { return l.state }

func (l *uncommittedLog) Propose(batch []byte) (_ uint64, err error) {
	var b pebble.Batch
	l.newest, err = l.Log.Propose(batch)
	return l.newest, errors.Join(err, b.SetRepr(slices.Clone(batch)), l.state.Apply(&b, nil))
}

func (l *uncommittedLog) Applied() uint64 {
	if l.early {
		return l.newest
	}
	return l.Log.Applied()
}

func hideAnswers(_ *world, key, value []byte) []byte {
	if tableOfKey(key) == partition.TableAnswers {
		return nil
	}
	return value
}

func hideClock(w *world, key, value []byte) []byte {
	if tableOfKey(key) != partition.TableMeta {
		return value
	}
	meta, err := partition.DecodeMeta(value)
	w.must(err)
	meta.Clock = time.Time{}
	return meta.Encode()
}

type sendFunc func(LaneRun, func(LaneAnswer, error))

func (f sendFunc) Send(run LaneRun, done func(LaneAnswer, error)) { f(run, done) }

func lastOfRun(run LaneRun) uint64 { return run.First + uint64(len(run.Messages)) - 1 }

func answerEarly(_ *world, c *Config) {
	inner := c.Transport
	c.Transport = sendFunc(func(run LaneRun, done func(LaneAnswer, error)) {
		inner.Send(run, func(LaneAnswer, error) {})
		done(LaneAnswer{Received: lastOfRun(run)}, nil)
	})
}

// receiveEarly lets the receiver's next entry say that it has the messages.
func receiveEarly(w *world, c *Config) {
	inner := c.Transport
	c.Transport = sendFunc(func(run LaneRun, done func(LaneAnswer, error)) {
		inner.Send(run, done)
		partition.SetInLane(&w.current[run.To].loop.state, run.To, run.From, partition.InLane{Received: max(lastOfRun(run), w.received(run))})
	})
}

func (b exactBug) changeMessages(w *world, run LaneRun) {
	if b.message == nil {
		return
	}
	for i, data := range run.Messages {
		m, err := partition.DecodeOutboxMessage(data)
		w.must(err)
		b.message(w, m)
		run.Messages[i] = m.Encode()
	}
}

func keepLocks(w *world, m *partition.OutboxMessage) {
	if unlock, ok := m.Event.Body.(*history.EntityUnlockSent); ok && w.record(exactAddress(m.From)).Status == history.Terminated {
		unlock.Holder = &history.ParentInstance{Instance: "lost"}
	}
}

func loseReplies(_ *world, m *partition.OutboxMessage) {
	if m.Event.Body.Kind() == history.KindEntityOperationCompleted && crc32.ChecksumIEEE(m.Encode())%200 == 0 {
		m.ToExecution = "lost"
	}
}

func loseWrites(lost pebble.InternalKeyKind, table partition.Table, oneIn uint32) exactBug {
	return exactBug{loses: func(kind pebble.InternalKeyKind, key []byte) bool {
		return kind == lost && tableOfKey(key) == table && crc32.ChecksumIEEE(key)%oneIn == 0
	}}
}

// isWakeUp finds the timers of operations for later, by which schedules wake up.
func isWakeUp(kind pebble.InternalKeyKind, key []byte) bool {
	return kind == pebble.InternalKeyKindSet && tableOfKey(key) == partition.TableTimers && namesAny(key, []string{exactCounter})
}
