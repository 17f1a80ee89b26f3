package leader

import (
	"cmp"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/internal/background"
	"github.com/reprise-run/reprise/partition"
)

// purger does the reads of many purges outside the loop, one batch at a time:
//
//  1. It notes the instances in [view.untouched], and waits until all earlier writes are applied.
//  2. Goroutines read the records, and make a [partition.PurgePlan] for each.
//  3. The loop decides on each instance. If nothing has touched it since step 1, it uses the record and the plan.
//     Otherwise it reads them itself, as for a single purge.
type purger struct {
	*base
	instances *instances
	reader    *stateReader

	queue   []*pendingPurge
	reading bool
}

// pendingPurge is an instance that is probably to be purged.
type pendingPurge struct {
	addr partition.Address
	// decide runs on the loop, in any state of the leader. It may call [instances.purge].
	decide func() error

	read   bool
	record *partition.Record
	plan   *partition.PurgePlan
}

const (
	// purgedAtOnce is how many instances a step of the loop purges.
	purgedAtOnce = 64
	// A batch ends after maxPurgeBatch instances, or when its plans have maxPlannedBytes, or as much as the
	// leader's three small caches.
	maxPurgeBatch   = background.MaxCredit
	maxPlannedBytes = 4 << 20
	// purgeReaders is how many goroutines read for a batch, at most.
	purgeReaders = 16
)

func (p *purger) add(a partition.Address, decide func() error) {
	p.queue = append(p.queue, &pendingPurge{addr: a, decide: decide})
}

func (p *purger) due() time.Duration { return dueIf(len(p.queue) > 0 && !p.reading) }

// step decides on some instances that are read, or begins the next batch.
func (p *purger) step() error {
	if !p.queue[0].read {
		p.beginBatch()
		return nil
	}
	for n := 0; n < purgedAtOnce && len(p.queue) > 0 && p.queue[0].read && !p.logBusy(); n++ {
		next := p.queue[0]
		p.queue[0], p.queue = nil, p.queue[1:]
		if key := string(next.addr.RecordKey()); p.state.untouched[key] && p.atRest(next.addr) && !next.mayHaveStepped() {
			delete(p.state.untouched, key)
			p.instances.prepared = next
		}
		err := next.decide()
		p.instances.prepared = nil
		if err != nil {
			return err
		}
		if err := p.proposeIfFull(); err != nil {
			return err
		}
	}
	return nil
}

// mayHaveStepped reports whether the record is that of an open run, whose turns do not always write it.
func (p *pendingPurge) mayHaveStepped() bool {
	return p.record != nil && p.record.Entity == nil && !p.record.Status.Ended()
}

// atRest reports whether the loop has nothing of an instance that is not written.
func (p *purger) atRest(a partition.Address) bool {
	in := p.instances.loaded[api.InstanceRef{Hub: a.Hub, ID: a.ID}]
	return in == nil || in.idle != nil
}

func (p *purger) beginBatch() {
	batch, forgotten := slices.Clone(p.queue[:min(len(p.queue), maxPurgeBatch)]), p.instances.answers.updates.ended
	p.reading, p.state.untouched = true, make(map[string]bool)
	for _, next := range batch {
		next.read, next.plan = false, nil // the last batch may have read beyond its end
		if p.atRest(next.addr) {
			p.state.untouched[string(next.addr.RecordKey())] = true
		}
	}
	var bytes atomic.Int64
	room := min(cmp.Or(3*p.cfg.Memory.LeaderCache, maxPlannedBytes), maxPlannedBytes)
	plans := partition.PurgeBatch{Memo: new(sync.Map)}
	plan := func(s partition.Reader, i int) (err error) {
		if i > 0 && bytes.Load() >= room {
			return nil
		}
		next := batch[i]
		next.read = true
		if next.record, err = partition.ReadRecord(s, next.addr); next.record == nil {
			return err
		}
		bytes.Add(int64(len(next.record.Encode())))
		if next.plan, err = plans.Plan(s, next.addr, next.record, forgotten.rememberedSince(next.record)); next.plan != nil {
			bytes.Add(int64(next.plan.Bytes()))
		}
		return err
	}
	p.whenCommitted(func() {
		p.outside(func() error {
			if err := p.readEach(1, plan); err != nil { // alone, because the others use what it reads
				return err
			}
			return p.readEach(len(batch)-1, func(s partition.Reader, i int) error { return plan(s, i+1) })
		}, func() { p.reading = false })
	})
}

// outside calls read on a goroutine, and afterwards then on the loop. read must use a [stateReader], for which the end
// of the leadership waits. Its error ends the leadership.
func (b *base) outside(read func() error, then func()) {
	go func() { _ = b.inputs.push(readDone{read(), then}, internalInputs) }() // or the leadership is over
}

type readDone struct {
	err  error
	then func()
}

func (r readDone) handle(*loop) error {
	if r.err == nil {
		r.then()
	}
	return r.err
}

func (readDone) fail() {}

// readEach calls fn for 0 ≤ i < n in parallel, each time with a snapshot. It runs outside the loop.
//
// Readers that find their blocks in memory never wait, so all other goroutines would queue behind them. On a busy node,
// only a page that has grown gets more than one.
func (p *purger) readEach(n int, fn func(s partition.Reader, i int) error) error {
	var next atomic.Int64
	each := max(4, int(p.cfg.Background.Load()*purgedAtOnce))
	return inParallel(min((n+each-1)/each, purgeReaders), func(int) error {
		for i := int(next.Add(1)); i <= n; i = int(next.Add(1)) {
			if err := p.reader.readSnapshot(func(s partition.Reader) error { return fn(s, i-1) }); err != nil {
				return err
			}
		}
		return nil
	})
}

// inParallel calls fn on n goroutines, waits for them, and returns the first error.
func inParallel(n int, fn func(i int) error) error {
	var all sync.WaitGroup
	errs := make([]error, n)
	for i := range n {
		all.Go(func() { errs[i] = fn(i) })
	}
	all.Wait()
	return cmp.Or(errs...)
}
