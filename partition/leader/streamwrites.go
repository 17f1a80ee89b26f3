package leader

import (
	"cmp"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/partition"
)

const (
	// maxWaitingWriteBytes bounds the writes that wait for the loop. The last call may exceed it.
	maxWaitingWriteBytes = 4 << 20
	// writesOverhead is the memory of [contract.Writes] without items.
	writesOverhead = 256
)

// WriteStreams takes what the attempts on one node have written to streams. It does not block.
//
// done is called once, from any goroutine, with one verdict for each of all. After an error, such as
// [api.ErrOverloaded], the node sends the writes again, to the leader of that time.
func (l *Leader) WriteStreams(all []contract.Writes, done func([]contract.WriteVerdict, error)) {
	l.pushWrites(&writeBatch{all: all}, done)
}

func (l *Leader) pushWrites(b *writeBatch, done func([]contract.WriteVerdict, error)) {
	b.done, b.verdicts = once(&l.callbacks, done), make([]contract.WriteVerdict, 0, len(b.all))
	for _, w := range b.all {
		b.bytes += int64(w.Written.Bytes() + writesOverhead)
	}
	waiting := &l.loop.streamWrites.bytes
	err := api.ErrOverloaded
	if waiting.Add(b.bytes)-b.bytes < maxWaitingWriteBytes {
		err = l.loop.inputs.push(b, resultInputs)
	}
	if err != nil {
		waiting.Add(-b.bytes)
		b.done(nil, err)
	}
}

// writeBatch is an input: one call of [Leader.WriteStreams].
type writeBatch struct {
	all      []contract.Writes
	bytes    int64
	verdicts []contract.WriteVerdict // of those that are handled
	done     func([]contract.WriteVerdict, error)
	byToken  bool  // it is of [Leader.WriteByToken], and has one write to one stream
	refusal  error // of such a batch; it goes with [contract.WriteFull]
}

func (b *writeBatch) fail() { b.done(nil, api.ErrNotLeading) }

func (b *writeBatch) handle(l *loop) error {
	l.streamWrites.queue = append(l.streamWrites.queue, b)
	return nil
}

// streamWrites stores the writes of running attempts. They wait in a queue of their own, and get only a share of each
// entry, so turns never wait behind many of them.
type streamWrites struct {
	*base
	activities *activities

	bytes atomic.Int64 // of the batches in the inputs and in queue; any goroutine changes it
	queue []*writeBatch
	// filled is the newest entry with writes, and used how many of its bytes they take.
	filled *entry
	used   int
}

func (sw *streamWrites) due() time.Duration {
	if len(sw.queue) == 0 {
		return never
	}
	e, most := sw.state.open, sw.cfg.Limits.EntryBytes
	return dueIf((e.empty() || e.size() < most) && (sw.filled != e || sw.used <= most/2))
}

// step fills the share of the open entry.
func (sw *streamWrites) step() error {
	for sw.due() == atOnce {
		b, e := sw.queue[0], sw.state.open
		if sw.filled != e {
			sw.filled, sw.used = e, 0
		}
		if len(b.verdicts) < len(b.all) {
			sw.activities.readers.attempts.noteSign(b.all[len(b.verdicts)].Attempt, sw.now)
			before := e.size()
			verdict, err := sw.write(b, b.all[len(b.verdicts)])
			if err != nil {
				return err
			}
			b.verdicts = append(b.verdicts, verdict)
			sw.used += e.size() - before
		}
		if len(b.verdicts) == len(b.all) {
			sw.queue[0] = nil
			sw.queue = sw.queue[1:]
			sw.answer(b)
		}
	}
	return nil
}

// itemsGone is why an attempt is given up after [partition.Gap].
const itemsGone = "a restore or a recovery has lost items that it wrote to a stream"

func (sw *streamWrites) write(b *writeBatch, w contract.Writes) (_ contract.WriteVerdict, err error) {
	ac, id := sw.activities, w.Attempt
	a := ac.runningAttempt(id)
	switch {
	case a == nil && (id.Fence.Epoch > sw.epoch || id.Fence.Epoch < sw.epoch && ac.recovery.surveys(id.Hub) || ac.hasUnwrittenOutcome(id)):
		return contract.WriteAgain, nil
	case a == nil:
		return contract.WriteUnwanted, nil
	case w.Written.IsZero() || sw.space.now == NoSpace:
		return contract.WriteAgain, nil
	}
	var outcome partition.WriteOutcome
	if b.byToken {
		outcome, err = sw.storeByToken(b, a, w.Written.Streams[0])
	} else {
		outcome, err = ac.storeWritten(a, w.Written, false)
	}
	switch outcome {
	case partition.AllStored:
		return contract.WriteStored, err
	case partition.Refused:
		return contract.WriteFull, err
	case partition.Gap:
		return contract.WriteUnwanted, ac.replace(a, a.node, itemsGone, noDeath, true)
	}
	return contract.WriteAgain, err
}

// answer answers a batch when all that its verdicts rest on is committed.
func (sw *streamWrites) answer(b *writeBatch) {
	sw.bytes.Add(-b.bytes)
	b.all = nil
	needsCommit := false
	for _, v := range b.verdicts {
		needsCommit = needsCommit || v != contract.WriteAgain
	}
	if !needsCommit {
		b.done(b.verdicts, nil)
		return
	}
	e := sw.state.open
	e.needed = true
	e.recorded = append(e.recorded, resultNotice{func(err error) {
		if err != nil {
			b.verdicts = nil
		}
		b.done(b.verdicts, err)
	}, nil})
}

// end answers the batches that still wait, because the leadership has ended.
func (sw *streamWrites) end() {
	for _, b := range sw.queue {
		b.fail()
	}
}

// hasUnwrittenOutcome reports whether an attempt has ended only in memory. The next leader may still want it.
func (ac *activities) hasUnwrittenOutcome(id contract.AttemptID) bool {
	in := ac.instances.loaded[api.InstanceRef{Hub: id.Hub, ID: id.Instance}]
	if in == nil {
		return false
	}
	a := in.attempts[id.TaskID]
	return a != nil && a.state == attemptFinished
}

// streamBytes is [Config].StreamBytes with its default.
func (c *Config) streamBytes() int64 { return cmp.Or(c.StreamBytes, history.MaxStreamBytes) }

func (ac *activities) storeWritten(a *attempt, w history.Written, closing bool) (partition.WriteOutcome, error) {
	a.row.Resumes = a.row.Resumes || w.Progress != nil
	return partition.WriteStreams(&ac.state, a.instance.addr, a.instance.record, partition.StreamWrites{
		TaskID: a.id.TaskID, Activity: a.row, Fence: a.id.Fence, Written: w, Limit: ac.cfg.streamBytes(), Closing: closing,
	})
}

// takeWritten stores the last items of an attempt. They are open until its outcome is recorded. If the attempt has
// exceeded a limit, its result becomes that failure. If handled is set, the result is answered and must not count.
func (ac *activities) takeWritten(a *attempt, r *result) (handled bool, err error) {
	if !r.Written.IsZero() {
		switch outcome, err := ac.storeWritten(a, r.Written, !r.Pending); {
		case err != nil:
			r.fail()
			return true, err
		case outcome == partition.TooManyWriters:
			r.recorded(fmt.Errorf("%w: too many attempts of the instance write to streams", api.ErrOverloaded))
			return true, nil
		case outcome == partition.Gap:
			r.recorded(nil) // if the node forgets the attempt, the next leader finds it lost
			ac.permits.tellLimiter(a, r.Spent, r.Failure)
			return true, ac.replace(a, r.Node, itemsGone, noDeath, r.OnWorker)
		}
	}
	if f := a.row.StreamRefusal(a.id.Fence); f != nil && !r.Lost {
		r.Failure, r.Result, r.Pending = f, nil, false
	}
	return false, nil
}

// retract takes back the open items of an attempt that is given up while its activity stays pending. If the activity
// ends instead, the entry that records its outcome does that.
func (ac *activities) retract(a *attempt) error {
	return partition.RetractWrites(&ac.state, a.instance.addr, a.instance.record, a.id.TaskID, a.row)
}

// retractOther is [activities.retract] if the attempt that has written is not the one that runs.
func (ac *activities) retractOther(a *attempt) error {
	if !a.row.HasWriter() || a.row.Writing.Fence == a.id.Fence {
		return nil
	}
	return ac.retract(a)
}

// retractLost is [activities.retract] for an activity that is only in the state, and that no node runs.
func (ac *activities) retractLost(ref api.InstanceRef, taskID int32, row *partition.Activity) error {
	if !row.HasWriter() || !row.Outside.IsZero() {
		return nil
	}
	in, err := ac.instances.load(ref)
	if err != nil {
		return err
	}
	if in.record == nil {
		return withoutRecord(ref, taskID)
	}
	return ac.retract(ac.newAttempt(in, taskID, row))
}
