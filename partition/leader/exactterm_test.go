package leader

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/cespare/xxhash/v2"
	"github.com/cockroachdb/pebble/v2"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition"
)

// term is one leadership in the exact simulation. It does what [Leader.Run] does, and is the leader's transport.
type term struct {
	*Leader
	w         *world
	name      string
	partition uint32
	log       *idealLog
	alarm     time.Duration // when the next step is due
	ended     bool
	calls     []exactCall // without an answer
}

type exactCall struct {
	request  *request
	answered func(error)
}

// exactTimeout is how long a caller waits before the outcome is unknown.
const exactTimeout = 100 * time.Millisecond

var errNoAnswer = errors.New("no answer")

func (w *world) elect(p uint32, epoch uint64, skew time.Duration) {
	tm := &term{w: w, name: fmt.Sprintf("leader %d.%d", p, epoch), partition: p, alarm: never}
	tm.log = &idealLog{fakeLog: newFakeLog(w.db, epoch), Reader: w.db, w: w, term: tm}
	cfg := Config{
		Partition: p, Log: tm.log, Executor: newFakeExecutor(), Entities: newFakeEntities(), Dispatcher: &w.nodes,
		Transport: tm, PartitionOf: exactPartitionOf, Limits: w.limits, TraceFunctions: w.nodes.traceFunctions,
		Scratch: func() (*pebble.DB, []byte) { return w.scratch, fmt.Appendf(nil, "%d.%d ", p, epoch) },
		Clock:   func() time.Time { return exactBegin.Add(w.now + skew) },
		// Each leader has another setting, so it also falls.
		Hub: func(history.TaskHub) history.HubSettings {
			return history.HubSettings{KeepExecutions: int(epoch+uint64(p)) % 3}
		},
	}
	if w.bug.leader != nil {
		w.bug.leader(w, &cfg)
	}
	tm.Leader = New(cfg)
	l, began := tm.loop, w.now
	l.ctx = context.Background()
	l.readers.begin(l.ctx)
	l.elapsed = func() time.Duration { return w.now - began }
	l.episodes.spawn = func(j *job) { w.after(w.delay(tm.name+" job"), func() { l.episodes.execute(j) }) }
	w.current[p], w.terms = tm, append(w.terms, tm)
	w.must(l.recover())
	tm.wake(0)
	w.after(5*w.delay(tm.name), func() { w.nodes.surveyFor(tm) })
}

// failOver commits some of the entries that wait, loses the others, and elects a leader. The old one hears
// nothing of all that, and runs on for a while.
func (w *world) failOver(p uint32, keep int, linger, skew time.Duration) {
	old := w.current[p]
	old.log.Reader = w.db.NewSnapshot()
	for i, batch := range old.log.entries {
		if i >= keep || i == 0 && w.bug.gap {
			w.note("tail lost", "%s", old.name)
			continue
		}
		w.note("tail committed", "%s", old.name)
		w.commit(old, batch)
	}
	old.log.entries = nil
	w.checkState(p)
	w.after(linger, old.stop)
	w.elect(p, old.log.epoch+1, skew)
}

func (tm *term) stop() {
	tm.ended = true
	tm.end()
	tm.answerCalls()
	tm.w.terms = slices.DeleteFunc(tm.w.terms, func(other *term) bool { return other == tm })
	tm.w.must(tm.log.close())
}

func (tm *term) wakeIfSignaled() {
	select {
	case <-tm.loop.inputs.signal:
		tm.wake(tm.w.delay(tm.name) / 4)
	default:
	}
}

func (tm *term) wake(d time.Duration) {
	if at := tm.w.now + d; at < tm.alarm {
		tm.alarm = at
		tm.w.after(d, func() {
			if tm.alarm == at && !tm.ended {
				tm.step()
			}
		})
	}
}

func (tm *term) step() {
	l := tm.loop
	l.taken = append(l.taken, l.inputs.take(nil)...)
	wait, err := l.step()
	tm.w.must(err)
	tm.answerCalls()
	tm.alarm = never
	tm.wake(max(wait, time.Microsecond))
}

func (tm *term) ask(q request, answered func(error)) {
	q.done = make(chan outcome, 1)
	if err := tm.loop.inputs.push(&q, requestInputs); err != nil {
		answered(err)
		return
	}
	tm.calls = append(tm.calls, exactCall{&q, answered})
}

func (tm *term) answerCalls() {
	tm.calls = slices.DeleteFunc(tm.calls, func(c exactCall) bool {
		select {
		case o := <-c.request.done:
			tm.w.note("answer", "%s to %s: %v %v", tm.name, c.request.identity.ID, o.answer, o.err)
			c.answered(o.err)
			return true
		default:
			return false
		}
	})
}

// Send implements Transport.
func (tm *term) Send(run LaneRun, done func(LaneAnswer, error)) {
	w, lane := tm.w, fmt.Sprintf("lane %d to %d", run.From, run.To)
	w.note("send", "%s, %d messages from number %d, hash %x, asks %v", lane, len(run.Messages), run.First, xxhash.Sum64(slices.Concat(run.Messages...)), run.Asked)
	w.checkSent(run)
	w.bug.changeMessages(w, run)
	answered := false
	answer := func(a LaneAnswer, err error) {
		if !answered {
			answered = true
			done(a, err)
		}
	}
	w.after(exactTimeout, func() { answer(LaneAnswer{}, errNoAnswer) })
	w.transmit(lane, func() {
		w.route(lane, run.To).Deliver(run, func(a LaneAnswer, err error) {
			w.note("received", "%s: %v %v", lane, a, err)
			w.checkReceived(run, a)
			w.transmit(lane, func() { answer(a, err) })
		})
	})
}

// idealLog commits entries in order, each after a delay, until its leader is deposed.
type idealLog struct {
	*fakeLog
	pebble.Reader // the committed state; a snapshot once the leader is deposed
	w             *world
	term          *term
	busyUntil     time.Duration
}

func (l *idealLog) deposed() bool { return l.w.current[l.term.partition] != l.term }

func (l *idealLog) State() pebble.Reader { return l }

func (l *idealLog) Get(key []byte) ([]byte, io.Closer, error) {
	value, closer, err := l.Reader.Get(key)
	if err == nil && l.w.bug.read != nil {
		if value = l.w.bug.read(l.w, key, value); value == nil {
			return nil, nil, errors.Join(pebble.ErrNotFound, closer.Close())
		}
	}
	return value, closer, err
}

func (l *idealLog) Confirm(context.Context) error {
	if l.deposed() && !l.w.bug.noReadCheck {
		return errNoAnswer
	}
	return nil
}

func (l *idealLog) Propose(batch []byte) (uint64, error) {
	w := l.w
	l.proposed++
	l.entries = append(l.entries, slices.Clone(batch))
	w.note("propose", "%s, entry %d, hash %x", l.term.name, l.proposed, xxhash.Sum64(batch))
	l.busyUntil = max(l.busyUntil, w.now+w.delay(l.term.name+" log"))
	w.after(l.busyUntil-w.now, func() {
		if len(l.entries) == 0 || l.deposed() && !w.bug.noEpochCheck {
			return
		}
		w.commit(l.term, l.entries[0])
		l.entries = l.entries[1:]
		if !l.deposed() {
			l.applied++
			l.term.loop.inputs.wake()
		}
	})
	return l.proposed, nil
}

func (l *idealLog) close() error {
	if snapshot, ok := l.Reader.(*pebble.Snapshot); ok {
		return snapshot.Close()
	}
	return nil
}

// commit applies an entry to the committed state.
func (w *world) commit(by *term, batch []byte) {
	w.note("commit", "%s, hash %x", by.name, xxhash.Sum64(batch))
	var proposed pebble.Batch
	w.must(proposed.SetRepr(batch))
	b := w.db.NewBatch()
	var stepped [][]byte
	for r := proposed.Reader(); ; {
		kind, key, value, ok, err := r.Next()
		w.must(err)
		if !ok {
			break
		}
		w.traceRow(kind, key, value)
		switch {
		case w.bug.loses != nil && w.bug.loses(kind, key):
		case kind == pebble.InternalKeyKindSet:
			w.checkRow(by.partition, key, value)
			if tableOfKey(key) == partition.TableHistory {
				stepped = append(stepped, key)
			}
			w.must(b.Set(key, value, nil))
		case kind == pebble.InternalKeyKindDelete:
			w.must(b.Delete(key, nil))
		case kind == pebble.InternalKeyKindRangeDelete:
			w.must(b.DeleteRange(key, value, nil))
		default:
			w.must(fmt.Errorf("unknown kind of write %v", kind))
		}
	}
	w.must(errors.Join(b.Commit(pebble.NoSync), b.Close()))
	for _, key := range stepped {
		w.noteActivities(key)
	}
}
