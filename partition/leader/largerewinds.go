package leader

import (
	"bytes"
	"context"
	"errors"
	"reflect"
	"slices"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition"
)

// largeRewinds prepares the rewinds of large runs, one at a time:
//
//  1. When all earlier writes are applied, a goroutine makes a [partition.StagedRewind].
//  2. The loop writes one page of it with each entry. If the record changes meanwhile, it abandons the rewind.
//  3. Whoever has asked tries again, and commits it: a request, or a lane with the message of a parent.
//
// So all rules of a rewind apply at the moment of its commit. Until then the run is as it was.
type largeRewinds struct {
	*base
	readers *readers
	lanes   *lanes

	queue []*largeRewind // the first one is being prepared
	woken []*request     // try again with the next step
}

type largeRewind struct {
	addr     partition.Address
	options  partition.RewindOptions
	requests []*request
	over     chan struct{} // closed when its goroutine may give its memory back; nil: it has not begun

	// The goroutine writes these before the loop sets planned. With neither rows nor a refusal, the run has not ended.
	record  []byte
	rows    *partition.StagedRewind
	refusal error
	planned bool

	wroteIn *entry        // has its last page
	expires time.Duration // by the loop's uptime; 0 until it can be committed
}

// errPreparing says that a rewind must be tried again when [largeRewinds] says so.
var errPreparing = errors.New("the rewind is being prepared")

const (
	// maxLargeRewinds bounds the runs whose requests wait, and the requests for one run.
	maxLargeRewinds = 64
	// commitPatience is how long a prepared rewind waits for the one who has asked.
	commitPatience = 5 * time.Second
)

// takes reports whether the rewind of a run is staged.
func (lr *largeRewinds) takes(r *partition.Record) bool {
	return partition.IsLarge(r) && lr.cfg.formatLevel() >= history.RerunLevel
}

func (lr *largeRewinds) index(a partition.Address) int {
	return slices.IndexFunc(lr.queue, func(p *largeRewind) bool { return p.addr == a })
}

// commit is [partition.Rewind] if the rewind is prepared. Otherwise it returns [errPreparing].
func (lr *largeRewinds) commit(in *loadedInstance, o partition.RewindOptions) (fx partition.Effects, err error) {
	if !in.record.Status.Ended() {
		return lr.commitOpen(in, o)
	}
	i := lr.index(in.addr)
	if i < 0 {
		if i = len(lr.queue); o.WithParent { // a whole lane waits for it
			i = min(i, 1)
		}
		lr.queue = slices.Insert(lr.queue, i, &largeRewind{addr: in.addr, options: o})
	}
	p := lr.queue[i]
	if p.expires == 0 || !reflect.DeepEqual(p.options, o) {
		return fx, errPreparing
	}
	if stale, err := lr.isStale(p); err != nil {
		return fx, err
	} else if stale {
		lr.abandon(p.addr)
		return lr.commit(in, o)
	}
	if p.refusal == nil {
		fx = p.rows.Commit(&lr.state, in.record)
	}
	lr.remove(i)
	return fx, p.refusal
}

// commitOpen does all at once for a run that has not ended, whose rows change at any time. The partition waits meanwhile.
func (lr *largeRewinds) commitOpen(in *loadedInstance, o partition.RewindOptions) (fx partition.Effects, err error) {
	if !lr.state.open.empty() { // it may delete a key that a page has, and would come after that
		if err := lr.propose(); err != nil {
			return fx, err
		}
	}
	counted := takeForRewind(&lr.cfg.Memory, &lr.state, rewindBytes(in.record))
	defer counted.give()
	rec, err := partition.DecodeRecord(in.record.Encode())
	if err != nil {
		return fx, err
	}
	rows, err := partition.StageRewind(counted, in.addr, rec, o, lr.now)
	if err != nil {
		return fx, err
	}
	usual := lr.state.maxAhead
	defer func() { lr.state.maxAhead = usual }()
	lr.state.maxAhead = max(usual, min(int(counted.held/maxInFlight), largeAhead))
	for wrote := true; wrote; {
		if wrote, err = rows.WritePage(&lr.state); err != nil {
			return fx, err
		}
	}
	return rows.Commit(&lr.state, in.record), nil
}

// wait lets a request wait that has got [errPreparing].
func (lr *largeRewinds) wait(q *request, a partition.Address) {
	i := lr.index(a)
	p := lr.queue[i]
	if i < maxLargeRewinds && len(p.requests) < maxLargeRewinds {
		p.requests = append(p.requests, q)
		return
	}
	if q.done <- (outcome{err: overloaded("too many rewinds of large runs wait", 0)}); len(p.requests) == 0 {
		lr.remove(i)
	}
}

func (lr *largeRewinds) due() time.Duration {
	if len(lr.woken) > 0 || len(lr.queue) == 0 {
		return dueIf(len(lr.woken) > 0)
	}
	p := lr.queue[0]
	if p.expires > 0 {
		return p.expires
	}
	return dueIf(p.over == nil || p.planned && p.wroteIn != lr.state.open)
}

func (lr *largeRewinds) step(l *loop) error {
	if len(lr.woken) > 0 {
		q := lr.woken[0]
		lr.woken = slices.Delete(lr.woken, 0, 1)
		if err := q.handle(l); err != nil {
			return err
		}
		return l.proposeIfFull()
	}
	p := lr.queue[0]
	if p.over == nil {
		p.over = make(chan struct{})
		now := lr.now
		lr.whenCommitted(func() { go lr.prepare(lr.ctx, p, now) })
		return nil
	}
	if stale, err := lr.isStale(p); err != nil || stale || p.expires > 0 {
		lr.abandon(p.addr)
		return err
	}
	if p.refusal == nil {
		if wrote, err := p.rows.WritePage(&lr.state); wrote || err != nil {
			p.wroteIn, lr.state.open.needed = lr.state.open, true
			return err
		}
	}
	p.expires = lr.uptime + commitPatience
	lr.wake(p)
	return nil
}

func (lr *largeRewinds) isStale(p *largeRewind) (bool, error) {
	record, err := lr.state.Get(p.addr.RecordKey())
	return !bytes.Equal(record, p.record) || p.rows == nil && p.refusal == nil, err
}

// abandon deletes the pages that a rewind of an instance has written, if there are any. An error ends the leadership.
func (lr *largeRewinds) abandon(a partition.Address) {
	if len(lr.queue) == 0 || lr.queue[0].addr != a || !lr.queue[0].planned {
		return
	}
	if p := lr.queue[0]; p.wroteIn != nil {
		if err := p.rows.Abandon(&lr.state); err != nil {
			lr.broken = err
		}
	}
	lr.remove(0)
}

func (lr *largeRewinds) remove(i int) {
	p := lr.queue[i]
	lr.queue = slices.Delete(lr.queue, i, i+1)
	if lr.wake(p); p.over != nil {
		lr.whenCommitted(func() { close(p.over) })
	}
}

// wake lets those try again that wait for a rewind.
func (lr *largeRewinds) wake(p *largeRewind) {
	lr.woken, p.requests = append(lr.woken, p.requests...), nil
	lr.lanes.local.awaitsRewind = false
	for _, lane := range lr.lanes.inLanes {
		lane.awaitsRewind = false
	}
}

// prepare runs outside the loop. It keeps forecasts waiting until the rewind is over, because they would read its pages.
func (lr *largeRewinds) prepare(ctx context.Context, p *largeRewind, now time.Time) {
	rd := lr.readers
	select {
	case rd.wholeHistory <- struct{}{}:
		defer func() { <-rd.wholeHistory }()
	case <-ctx.Done():
		return
	}
	var taken need
	counted := takeForRewind(&rd.cfg.Memory, nil, 0)
	defer func() { taken.give(); counted.give() }()
	err := rd.state.readSnapshot(func(s partition.Reader) (err error) {
		if p.record, err = s.Get(p.addr.RecordKey()); p.record == nil {
			return err
		}
		rec, err := partition.DecodeRecord(p.record)
		if err != nil || !rec.Status.Ended() {
			return err
		}
		if taken, err = rd.takeForRead(ctx, rewindBytes(rec)/replayCopies); err != nil {
			return err
		}
		counted.Reader = untilDone{s, ctx}
		p.rows, err = partition.StageRewind(counted, p.addr, rec, p.options, now)
		return err
	})
	if errors.Is(err, api.ErrNotRewindable) {
		p.rows, p.refusal, err = nil, err, nil
	}
	if lr.inputs.push(readDone{err, func() { p.planned = true }}, internalInputs) != nil {
		return // the leadership is over
	}
	select {
	case <-p.over:
	case <-ctx.Done():
	}
}

// untilDone is a reader that fails when a context is done. The end of a leadership waits for its reads.
type untilDone struct {
	partition.Reader
	ctx context.Context
}

// Get implements partition.Reader.
func (r untilDone) Get(key []byte) ([]byte, error) {
	if r.ctx.Err() != nil {
		return nil, api.ErrNotLeading
	}
	return r.Reader.Get(key)
}

// Scan implements partition.Reader.
func (r untilDone) Scan(from, to []byte, fn func(key, value []byte) bool) error {
	return partition.Scan(r.Reader, from, to, func(key, value []byte) (bool, error) {
		if r.ctx.Err() != nil {
			return false, api.ErrNotLeading
		}
		return fn(key, value), nil
	})
}
