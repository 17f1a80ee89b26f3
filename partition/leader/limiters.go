package leader

import (
	"container/heap"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition"
)

// limiters owns the limiters whose rows are in this partition. It has the keys in memory that partitions ask for.
type limiters struct {
	*base
	loaded map[partition.Address]map[string]*limiterKey
	next   limiterKeyHeap // all loaded keys
	bytes  int            // about what they take
	sweep  limiterSweep
}

// limiterKey is a key of a limiter in memory.
type limiterKey struct {
	addr partition.Address
	key  string
	// row counts each permit from the moment at which its caller was answered. The stored row may count it from later on.
	row   partition.LimiterKey
	dirty bool // the stored row differs

	callers  []*permitCaller
	turns    map[permitLine]uint64 // of the lines with demands; the lowest is next
	lastTurn uint64
	batch    *permitBatch  // nil: no permits are on their way
	slowest  time.Duration // how long the last commit of a batch took

	at    time.Duration // when it is served next, by the loop's uptime
	index int           // in the heap; -1: it is no longer loaded
	bytes int
}

// maxLimiterBytes bounds the keys in memory. Above half of it, the owner forgets callers between their calls.
const maxLimiterBytes = 32 << 20

// AskPermits takes a call for a limiter that this partition owns. It behaves as [Permits].Ask says.
func (l *Leader) AskPermits(call PermitCall, done func(PermitAnswer, error)) {
	if err := call.validate(); err != nil {
		done(PermitAnswer{}, fmt.Errorf("%w: call for permits: %w", api.ErrInvalid, err))
		return
	}
	done = once(&l.callbacks, done)
	if err := l.loop.inputs.push(&permitAsk{call, done}, requestInputs); err != nil {
		done(PermitAnswer{}, err)
	}
}

func (c *PermitCall) validate() error {
	costs := 0
	lines := make(map[permitLine]bool, len(c.Demands))
	for _, d := range c.Demands {
		if len(d.Costs) == 0 || len(d.FairnessKey) > history.MaxFairnessKeyBytes || lines[d.line()] {
			return errors.New("a demand is empty, is there twice, or has too long a fairness key")
		}
		for _, cost := range d.Costs {
			if cost < 0 || cost > history.MaxQuotaAmount {
				return fmt.Errorf("a cost of %d units", cost)
			}
		}
		lines[d.line()], costs = true, costs+len(d.Costs)
	}
	switch {
	case len(c.Demands) > MaxPermitDemands || costs > MaxPermitCosts || len(c.Corrections) > MaxPermitCorrections:
		return fmt.Errorf("%d demands, %d costs and %d corrections are too many", len(c.Demands), costs, len(c.Corrections))
	case len(c.Settled) > maxSettledPermits:
		return fmt.Errorf("%d settled permits are too many", len(c.Settled))
	case len(c.Demands) > 0 && c.Declared.IsZero():
		return errors.New("it has demands, but declares no rates")
	}
	return errors.Join(validateLimiter(c.Hub, c.Limiter, &c.Key), c.Rates.Validate())
}

func validateLimiter(hub history.TaskHub, name string, key *string) error {
	err := errors.Join(history.ValidateTaskHub(hub), history.ValidateLimiterName(name))
	if err == nil && key != nil {
		err = history.ValidateKey(*key)
	}
	return err
}

// permitAsk is a [PermitCall] on its way to the loop.
type permitAsk struct {
	PermitCall
	done func(PermitAnswer, error)
}

func (q *permitAsk) fail() { q.done(PermitAnswer{}, api.ErrNotLeading) }

func (q *permitAsk) handle(l *loop) error {
	ls := &l.limiters
	err := ls.refuse(q.Hub)
	switch {
	case l.stillPaused():
		err = api.ErrPaused
	case ls.space.now == NoSpace:
		err = api.ErrNoSpace
	case ls.bytes >= maxLimiterBytes && len(q.Demands) > 0:
		err = api.ErrOverloaded
	}
	if err != nil {
		q.done(PermitAnswer{}, err)
		return nil
	}
	return ls.take(q)
}

// refuse returns why no rows of limiters may be written for a task hub, or nil.
func (ls *limiters) refuse(hub history.TaskHub) error {
	if ls.cfg.Hub(hub).Deleted {
		return fmt.Errorf("%w: task hub %q is being deleted", api.ErrInvalid, hub)
	}
	return nil
}

// take records what a call says, and lets it wait.
func (ls *limiters) take(q *permitAsk) error {
	a := partition.LimiterAddress(ls.cfg.Partition, q.Hub, q.Limiter)
	lim, err := partition.ReadLimiter(&ls.state, a)
	if err != nil {
		return err
	}
	version := lim.Version
	// A call names no release, so new rates may be the canary's. Lower ones are safe for the service, and higher ones wait.
	mayBeCanary := lim.IsNewRaise(q.Rates) && ls.cfg.Hub(q.Hub).Canary.IsSet()
	if !mayBeCanary && lim.Declare(q.Rates, q.Declared, ls.now) {
		partition.WriteLimiter(&ls.state, a, lim)
	}
	if lim.Version == 0 {
		if q.Hold == nil {
			ls.whenCommitted(func() { q.done(PermitAnswer{}, nil) })
			return nil
		}
		lim.Change(nil, history.LimiterChange{}, ls.now) // the hold needs a limiter
		partition.WriteLimiter(&ls.state, a, lim)
	}
	if lim.Version != version {
		ls.changed(a)
	}
	k, stored, err := ls.load(a, q.Key)
	if err != nil {
		return err
	}
	ls.serveAt(k, atOnce)
	c := k.caller(q.From)
	newest := q.Epoch > c.epoch || q.Epoch == c.epoch && q.Number > c.number || c.number == 0 && c.epoch == 0
	writes := ls.record(&lim, k, q, newest) || !stored && len(q.Demands) > 0
	if writes {
		ls.write(&lim, k)
	}
	if !newest {
		ls.answerLater(q.done, ls.emptyAnswer(&lim, k))
		return nil
	}
	if c.call != nil {
		ls.answerLater(c.call.done, ls.emptyAnswer(&lim, k))
	}
	call := &openCall{done: q.done, until: ls.uptime + PermitCallWait, recorded: !writes}
	c.epoch, c.number, c.call, c.resting = q.Epoch, q.Number, call, false
	c.demands, c.waiting = q.Demands, max(q.Waiting, 0)
	ls.measure(k)
	if writes {
		ls.whenCommitted(func() {
			call.recorded = true
			ls.serveAt(k, atOnce)
		})
	}
	return nil
}

// record takes the corrections and the hold of a call, and reports whether there are any. A call that is not the newest
// may be a copy that the network has made, so it gives nothing back.
func (ls *limiters) record(lim *partition.Limiter, k *limiterKey, q *permitAsk, newest bool) (changed bool) {
	rates := lim.Rates(&k.row)
	if changed = newest && len(q.Settled) > 0; changed {
		for _, p := range q.Settled {
			k.settle(k.caller(q.From), rates, ls.now, p)
		}
	}
	for _, c := range q.Corrections {
		switch {
		case rates.Units.Amount == 0:
		case c.Units > 0:
			k.row.Count(rates, ls.now, ls.now, 0, c.Units)
			changed = true
		case c.Units < 0 && newest && !c.Granted.IsZero():
			k.row.GiveBack(rates, ls.now, c.Granted, -max(c.Units, -history.MaxQuotaAmount))
			changed = true
		}
	}
	if h := q.Hold; h != nil && h.For > 0 {
		reason := strings.ToValidUTF8(h.Reason[:min(len(h.Reason), MaxHoldReasonBytes)], "")
		lim.Close(&k.row, history.Hold{Until: ls.now.Add(min(h.For, MaxActivityHold)), Instance: h.Instance, Reason: reason})
		ls.whenCommitted(func() {
			ls.stats.LimiterHolds++
			if m := ls.cfg.HubMeter; m != nil {
				m.Held(q.Hub, q.Limiter)
			}
		})
		changed = true
	}
	return changed
}

// load returns a key in memory, and whether it has a row.
func (ls *limiters) load(a partition.Address, key string) (k *limiterKey, stored bool, err error) {
	row, stored, err := partition.ReadLimiterKey(&ls.state, a, key)
	if k = ls.loaded[a][key]; k != nil || err != nil {
		return k, stored, err
	}
	if ls.loaded == nil {
		ls.loaded = make(map[partition.Address]map[string]*limiterKey)
	}
	if ls.loaded[a] == nil {
		ls.loaded[a] = make(map[string]*limiterKey)
	}
	k = &limiterKey{addr: a, key: key, row: row}
	ls.loaded[a][key] = k
	heap.Push(&ls.next, k)
	ls.measure(k)
	return k, stored, nil
}

// write writes the row of a key. Permits that are on their way count from the last moment at which they may leave, because
// the next owner cannot know when they did.
func (ls *limiters) write(lim *partition.Limiter, k *limiterKey) {
	row := k.row
	if k.dirty = k.batch != nil; k.dirty {
		for _, c := range k.callers {
			countPermits(&row, lim.Rates(&row), ls.now, k.batch.until, c.promised)
		}
	}
	partition.WriteLimiterKey(&ls.state, k.addr, k.key, row)
}

// unload drops a key from memory.
func (ls *limiters) unload(k *limiterKey) {
	heap.Remove(&ls.next, k.index)
	ls.bytes -= k.bytes
	if delete(ls.loaded[k.addr], k.key); len(ls.loaded[k.addr]) == 0 {
		delete(ls.loaded, k.addr)
	}
}

// measure brings the size of a key up to date.
func (ls *limiters) measure(k *limiterKey) {
	const keyBytes, callerBytes, demandBytes = 3 << 10, 256, 160 // a key with full windows
	bytes := keyBytes
	for _, c := range k.callers {
		bytes += callerBytes
		for _, d := range c.demands {
			bytes += demandBytes + len(d.FairnessKey) + 8*len(d.Costs)
		}
	}
	ls.bytes, k.bytes = ls.bytes+bytes-k.bytes, bytes
}

// changed looks at the keys of a limiter again, because it has a new version.
func (ls *limiters) changed(a partition.Address) {
	if len(ls.loaded[a]) > 0 {
		for _, k := range ls.next {
			if k.addr == a {
				k.at = atOnce
			}
		}
		heap.Init(&ls.next)
	}
	ls.sweep.note(ls.now)
}

func (ls *limiters) serveAt(k *limiterKey, at time.Duration) {
	if k.index >= 0 {
		k.at = at
		heap.Fix(&ls.next, k.index)
	}
}

func (ls *limiters) due() time.Duration {
	if len(ls.next) == 0 {
		return never
	}
	return ls.next[0].at
}

// serveDue serves some of the keys that are due.
func (ls *limiters) serveDue() error {
	for n := 0; n < rowsPerPage && ls.due() <= ls.uptime && !ls.logBusy(); n++ {
		if err := ls.serve(ls.next[0]); err != nil {
			return err
		}
		if err := ls.proposeIfFull(); err != nil {
			return err
		}
	}
	return nil
}

// limiterKeyHeap has the key first that is served next.
type limiterKeyHeap []*limiterKey

func (h limiterKeyHeap) Len() int           { return len(h) }
func (h limiterKeyHeap) Less(i, j int) bool { return h[i].at < h[j].at }

func (h limiterKeyHeap) Swap(i, j int) {
	h[i], h[j] = h[j], h[i]
	h[i].index, h[j].index = i, j
}

func (h *limiterKeyHeap) Push(x any) {
	k := x.(*limiterKey)
	k.index, *h = len(*h), append(*h, k)
}

func (h *limiterKeyHeap) Pop() any {
	last := len(*h) - 1
	k := (*h)[last]
	k.index, (*h)[last], *h = -1, nil, (*h)[:last]
	return k
}
