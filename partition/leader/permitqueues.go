package leader

import (
	"container/heap"
	"errors"
	"slices"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition"
)

// An attempt with a limiter needs a slot and a permit. Its queue has only attempts with the same limiter and key. The
// queue waits for a slot like any other. When a node has room, it leaves the heap and stands in the permit queue of its key,
// where it holds up nobody. The permit queue asks the limiter's owner for permits, and dispatches an attempt for each. If there is
// no room, the queue waits for both; see permitstandby.go.
//
// If too many queues stand in permit queues, some fall asleep on the disk, and sweeps bring them back in turns.

// permitWaits gets permits from the owners of limiters for the attempts that need one, and dispatches an attempt for
// each permit. It is the side that asks; [limiters] is the side that grants.
type permitWaits struct {
	*base
	activities *activities
	readers    *readers
	waiting    *waitingAttempts
	recovery   *activityRecovery

	queues permitQueues
}

// permitQueues has the permit queues of a partition.
type permitQueues struct {
	byKey  map[permitKey]*permitQueue
	byDue  permitQueueHeap
	queues int    // that stand in them
	calls  uint64 // so far
	// standby has the queues on standby, by [queueKey.slots].
	standby map[queueKey][]*activityQueue
	// versions has the newest [PermitAnswer].Version of each limiter. Its keys have no limiter key.
	versions map[permitKey]int64

	// held has the limiters with queues that sleep until the end of a hold, or until a probe shows a change.
	held map[permitKey]bool

	// Times of the loop's uptime. 0: nothing is planned.
	probeAt time.Duration
	sweepAt time.Duration
	warnAt  time.Duration // no earlier
}

const (
	// maxLimitedQueues bounds the queues that stand in permit queues.
	maxLimitedQueues = 4096
	// permitCallPause is the least time between two calls of a permit queue, unless the first has brought permits.
	permitCallPause = 20 * time.Millisecond
	// maxPermitRetryPause bounds the pause after a call that has failed.
	maxPermitRetryPause = 500 * time.Millisecond
	// permitProbePause is how often a permit queue asks in spite of [PermitAnswer].Wait, for all permit queues of its limiter.
	permitProbePause = 2 * time.Second
	// permitSweepPause is how long queues sleep at least for which the permit queues had no room.
	permitSweepPause = time.Second
	// maxPermitCalls bounds the open calls of a permit queue: the newest, and the one that it replaces.
	maxPermitCalls = 2
)

// permitKey names a key of a limiter.
type permitKey struct {
	hub          history.TaskHub
	limiter, key string
}

func (k permitKey) wholeLimiter() permitKey { return permitKey{hub: k.hub, limiter: k.limiter} }

func (k queueKey) permitKey() permitKey { return permitKey{k.hub, k.limiter, k.limiterKey} }

// limiterUseOf returns nil if an activity uses no limiter.
func limiterUseOf(row *partition.Activity) *history.LimiterUse {
	if row.Options == nil {
		return nil
	}
	return row.Options.Limiter
}

// permitQueue holds the attempts of this partition that wait for permits of one key of a limiter. It asks the limiter's
// owner for them, and reports back what the attempts have cost. It exists while it has something to ask or to report.
type permitQueue struct {
	key     permitKey
	queues  []*activityQueue
	permits []grantedPermit // that have found no slot yet
	reports permitReports
	// rates are those of the newest activity that the permit queue has seen, which was scheduled at declared.
	rates    history.Rates
	declared time.Time

	// The newest call.
	number    uint64
	asked     map[rank]int // how many attempts it has listed
	highest   int32        // of their priorities
	unheard   bool         // it has no answer yet
	outdated  bool         // another one should follow soon
	askedAt   time.Duration
	nextAt    time.Duration // of the next call, unless this one is outdated
	waits     bool          // nextAt comes from [PermitAnswer].Wait
	held      bool          // its answer had a hold
	failures  int           // in a row
	unmet     bool          // the owner keeps the turn of some of its demands
	openCalls int
	holdCall  uint64 // the permits of earlier calls are from before a hold

	depth   int  // how many attempts of a rank the next call lists
	wasLate bool // the loop has got to the last permits too late, so the next call asks for standby permits
	yields  bool // standby permits have expired; the next call leaves them to other partitions
	// committing counts the batches of permits whose attempts wait for a commit. The permit queue asks for no more
	// meanwhile, or a slow commit would let them all begin at once.
	committing int

	due   time.Duration
	index int // in the heap
}

// permitQueueOf returns a permit queue. The caller must call [permitWaits.planPermitQueue].
func (pm *permitWaits) permitQueueOf(key permitKey) *permitQueue {
	gs := &pm.queues
	g := gs.byKey[key]
	if g == nil {
		if gs.byKey == nil {
			gs.byKey, gs.versions = make(map[permitKey]*permitQueue), make(map[permitKey]int64)
			gs.standby = make(map[queueKey][]*activityQueue)
		}
		g = &permitQueue{key: key, due: never}
		gs.byKey[key] = g
		heap.Push(&gs.byDue, g)
	}
	return g
}

// noteDeclared keeps the rates of the newest activity. It reports whether they have changed.
func (g *permitQueue) noteDeclared(row *partition.Activity) (changed bool) {
	if at := row.DeclaredAt(); at.After(g.declared) {
		rates := limiterUseOf(row).Rates
		changed, g.rates, g.declared = rates != g.rates, rates, at
		g.reports.rates = g.reports.rates || changed
	}
	return changed
}

// joinedQueue is called for each attempt that begins to wait in a queue.
func (pm *permitWaits) joinedQueue(q *activityQueue, row *partition.Activity, wasEmpty bool) {
	g, r := q.permitQueue, rankOf(row)
	if g == nil {
		pm.waiting.serving.wanted = pm.waiting.serving.wanted || wasEmpty && q.key.limiter != "" // no node was asked
		return
	}
	if g.noteDeclared(row) || r.priority > g.highest || !g.waits && g.asked[r] < minDemandDepth {
		g.outdated = true
		pm.planPermitQueue(g)
	}
}

// enterPermitQueue moves a queue to its permit queue, because a node has room for its attempts.
func (pm *permitWaits) enterPermitQueue(q *activityQueue) error {
	gs := &pm.queues
	if g := gs.byKey[q.key.permitKey()]; gs.queues >= maxLimitedQueues || gs.queues >= maxLimitedQueues/2 && g != nil && g.waits {
		return pm.sleepUntilSweep(q)
	}
	g := pm.addToPermitQueue(q)
	pm.waiting.queues.setAside(q)
	defer pm.planPermitQueue(g)
	return pm.usePermits(g)
}

// addToPermitQueue returns the permit queue of a queue. The caller must call [permitWaits.planPermitQueue].
func (pm *permitWaits) addToPermitQueue(q *activityQueue) *permitQueue {
	g := pm.permitQueueOf(q.key.permitKey())
	g.queues, g.outdated = append(g.queues, q), true
	q.permitQueue, q.asleep = g, false
	pm.queues.queues++
	return g
}

// leavePermitQueue takes a queue from its permit queue, if it stands in one. The caller gives it another place.
func (pm *permitWaits) leavePermitQueue(q *activityQueue) {
	if g := q.permitQueue; g != nil {
		pm.endStandby(q)
		g.queues = slices.DeleteFunc(g.queues, func(other *activityQueue) bool { return other == q })
		q.permitQueue = nil
		pm.queues.queues--
	}
}

// awaitSlot brings a queue in a permit queue back to the heap, on standby if it can.
func (pm *permitWaits) awaitSlot(q *activityQueue) error {
	if !pm.standBy(q) {
		pm.leavePermitQueue(q)
	}
	pm.waiting.serving.wanted = pm.waiting.serving.wanted || pm.waiting.serving.admitted > 0 // they may need other room
	return pm.waiting.grown(q, !q.empty())
}

// sleepUntilSweep leaves a queue to a later sweep.
func (pm *permitWaits) sleepUntilSweep(q *activityQueue) error {
	gs, until := &pm.queues, pm.uptime+permitSweepPause
	if g := gs.byKey[q.key.permitKey()]; g != nil && g.waits && g.held {
		if gs.held == nil {
			gs.held = make(map[permitKey]bool)
		}
		gs.held[g.key.wholeLimiter()], until = true, max(until, g.nextAt)
	}
	gs.planSweep(until)
	return pm.waiting.putToSleep(q)
}

// planSweep makes sure that there is a sweep at that time or earlier.
func (gs *permitQueues) planSweep(at time.Duration) {
	if gs.sweepAt == 0 || at < gs.sweepAt {
		gs.sweepAt = at
	}
}

// haveRoom reports whether the queues that a step of a sweep wakes could enter the permit queues.
func (gs *permitQueues) haveRoom() bool { return gs.queues+sweepQueues <= maxLimitedQueues }

// planPermitQueue notes when a permit queue has something to do next, or drops it.
func (pm *permitWaits) planPermitQueue(g *permitQueue) {
	gs := &pm.queues
	if gs.byKey[g.key] != g {
		return
	}
	if len(g.queues)+len(g.permits)+g.openCalls+g.committing == 0 && g.reports.empty() && !g.unmet {
		delete(gs.byKey, g.key)
		heap.Remove(&gs.byDue, g.index)
		pm.readers.permitQueues.Delete(g.key)
		if len(gs.byKey) == 0 {
			if len(gs.held) > 0 { // no permit queue is left to probe for them
				gs.planSweep(pm.uptime + permitSweepPause)
			}
			gs.byKey, gs.versions, gs.standby, gs.byDue, gs.probeAt = nil, nil, nil, nil, 0 // a map never shrinks
		}
		return
	}
	g.due = g.callDue()
	for _, p := range g.permits {
		g.due = min(g.due, p.expires)
	}
	heap.Fix(&gs.byDue, g.index)
}

// callDue returns when the permit queue sends its next call.
func (g *permitQueue) callDue() time.Duration {
	news := g.outdated || !g.reports.empty()
	switch {
	case g.openCalls >= maxPermitCalls:
		return never
	case g.failures > 0 && !g.unheard:
		return g.nextAt
	case g.reports.hold != nil:
		return atOnce
	case g.committing > 0 || !news && (g.unheard || len(g.queues) == 0 && !g.unmet):
		return never
	case g.unheard:
		return g.askedAt + permitCallPause
	case news:
		return min(g.nextAt, g.askedAt+permitCallPause)
	}
	return g.nextAt
}

func (pm *permitWaits) permitQueuesDue() time.Duration {
	gs, due := &pm.queues, never
	if len(gs.byDue) > 0 {
		due = gs.byDue[0].due
	}
	for _, at := range [...]time.Duration{gs.probeAt, gs.sweepAt} {
		if at > 0 {
			due = min(due, at)
		}
	}
	return due
}

// workPermitQueues does what is due in the permit queues.
func (pm *permitWaits) workPermitQueues() error {
	gs := &pm.queues
	if gs.sweepAt > 0 && gs.sweepAt <= pm.uptime {
		gs.sweepAt, gs.held, pm.waiting.queues.sweepAgain = 0, nil, true
	}
	if gs.probeAt > 0 && gs.probeAt <= pm.uptime {
		pm.probePermitQueues()
	}
	for n := 0; n < fewQueues && len(gs.byDue) > 0 && gs.byDue[0].due <= pm.uptime; n++ {
		g := gs.byDue[0]
		err := pm.usePermits(g)
		if err == nil && g.callDue() <= pm.uptime {
			err = pm.callOwner(g)
		}
		if err != nil {
			return err
		}
		pm.planPermitQueue(g)
	}
	return nil
}

// probePermitQueues ends the wait of one permit queue of each limiter: the one that has asked longest ago. Its answer shows whether
// the limiter has changed.
func (pm *permitWaits) probePermitQueues() {
	gs := &pm.queues
	versions, oldest := make(map[permitKey]int64), make(map[permitKey]*permitQueue)
	for _, g := range gs.byDue {
		if l := g.key.wholeLimiter(); g.waits && (oldest[l] == nil || g.number < oldest[l].number) {
			versions[l], oldest[l] = gs.versions[l], g
		}
	}
	for l := range gs.held {
		if oldest[l] == nil {
			gs.planSweep(pm.uptime)
		}
	}
	if gs.versions, gs.probeAt = versions, 0; len(oldest) > 0 {
		gs.probeAt = pm.uptime + permitProbePause
	}
	pm.endPermitWaits(func(g *permitQueue) bool { return oldest[g.key.wholeLimiter()] == g })
}

func (pm *permitWaits) endPermitWaits(of func(*permitQueue) bool) {
	for _, g := range slices.Clone(pm.queues.byDue) {
		if g.waits && of(g) {
			g.waits, g.nextAt = false, 0
			pm.planPermitQueue(g)
		}
	}
}

// errNoPermits is the answer to all calls of a leader without [Config].Permits.
var errNoPermits = errors.New("this node cannot call the owners of limiters")

// callOwner tells the owner of the limiter all that a permit queue wants and has to report.
func (pm *permitWaits) callOwner(g *permitQueue) error {
	call := PermitCall{Hub: g.key.hub, Limiter: g.key.limiter, Key: g.key.key, From: pm.cfg.Partition, Epoch: pm.epoch}
	if err := pm.addDemands(g, &call); err != nil {
		return err
	}
	reports, replaces := g.reports, g.unheard || g.unmet
	g.reports, g.outdated, g.waits, g.unmet, g.yields = permitReports{}, false, false, false, false
	if reports.addTo(&call, pm.uptime); len(call.Demands)+len(call.Settled)+len(call.Corrections) == 0 && call.Hold == nil && !replaces && !reports.rates {
		if g.failures, g.nextAt = 0, pm.uptime+permitCallPause; g.hasStandbyPermits() {
			g.nextAt = pm.uptime + StandbyLife // or when they are gone
		}
		return nil
	}
	demanded := 0
	for _, d := range call.Demands {
		demanded += len(d.Costs)
	}
	pm.queues.calls++
	call.Number, call.Rates, call.Declared = pm.queues.calls, g.rates, g.declared
	g.number, g.unheard, g.askedAt = call.Number, true, pm.uptime
	g.openCalls++
	done := func(a PermitAnswer, err error) {
		heard := &permitCallResult{PermitAnswer: a, err: err, permitQueue: g, number: call.Number, demanded: demanded, reports: reports, arrived: pm.elapsed()}
		_ = pm.inputs.push(heard, internalInputs) // after the end, the permits are lost, which is harmless
	}
	if pm.cfg.Permits == nil {
		done(PermitAnswer{}, errNoPermits)
	} else {
		pm.cfg.Permits.Ask(call, done)
	}
	return nil
}

// permitCallResult is an input: the answer to a call of a permit queue.
type permitCallResult struct {
	PermitAnswer
	err         error
	permitQueue *permitQueue
	number      uint64
	demanded    int           // permits
	reports     permitReports // that the call has carried
	arrived     time.Duration // by the loop's uptime
}

func (a *permitCallResult) fail() {}

func (a *permitCallResult) handle(l *loop) error {
	ac, g := &l.activities, a.permitQueue
	defer ac.permits.planPermitQueue(g)
	g.openCalls--
	newest := a.number == g.number
	g.unheard = g.unheard && !newest
	if a.err != nil {
		ac.permits.permitCallFailed(g, a)
	} else {
		if newest {
			ac.permits.notePermitAnswer(g, a)
		}
		g.outdated = g.outdated || !newest && len(a.Permits) > 0
		ac.permits.keepPermits(g, a)
		if err := ac.permits.usePermits(g); err != nil {
			return err
		}
	}
	// Keys that get nothing make room first.
	if n := ac.permits.queues.queues; newest && (n >= maxLimitedQueues*3/4 || n >= maxLimitedQueues/2 && len(a.Permits) == 0) {
		for _, q := range slices.DeleteFunc(slices.Clone(g.queues), (*activityQueue).onStandby) {
			if err := ac.permits.sleepUntilSweep(q); err != nil {
				return err
			}
		}
	}
	return nil
}

// notePermitAnswer plans the next call after the answer to the newest one.
func (pm *permitWaits) notePermitAnswer(g *permitQueue, a *permitCallResult) {
	gs, limiter := &pm.queues, g.key.wholeLimiter()
	if known, ok := gs.versions[limiter]; ok && known != a.Version {
		pm.endPermitWaits(func(other *permitQueue) bool { return other.key.wholeLimiter() == limiter })
		if gs.held[limiter] {
			gs.planSweep(pm.uptime)
		}
	}
	gs.versions[limiter] = a.Version
	g.failures, g.waits, g.held, g.nextAt = 0, a.Wait > 0, a.Hold != nil, 0
	granted, _ := sizeOfPermits(a.Permits)
	g.unmet = !g.waits && granted < int64(a.demanded)
	switch {
	case g.waits:
		g.nextAt = pm.uptime + a.Wait
		for _, q := range g.queues {
			pm.awaitPermit(q)
		}
	case len(a.Permits) == 0:
		g.nextAt = g.askedAt + permitCallPause
	}
	if gs.probeAt == 0 { // it also forgets the versions of limiters that are no longer used
		gs.probeAt = pm.uptime + permitProbePause
	}
	pm.readers.permitQueues.Store(g.key, permitQueueView{rates: new(a.Rates), hold: a.Hold})
}

// permitCallFailed plans another call.
func (pm *permitWaits) permitCallFailed(g *permitQueue, a *permitCallResult) {
	if !errors.Is(a.err, api.ErrInvalid) && !slices.Contains(pm.cfg.DeletedHubs(), g.key.hub) {
		g.reports.repeat(a.reports)
	}
	if a.number != g.number {
		return
	}
	g.nextAt = pm.uptime + min(permitCallPause<<min(g.failures, 8), maxPermitRetryPause)
	g.failures++
	pm.readers.permitQueues.Store(g.key, permitQueueView{problem: "the owner of the limiter does not answer: " + a.err.Error()})
	const longerThanFailover = 20
	if gs := &pm.queues; g.failures >= longerThanFailover && gs.warnAt <= pm.uptime {
		gs.warnAt = pm.uptime + time.Minute
		pm.logger.Warn("could not reach the owner of a limiter; its activities wait", "hub", g.key.hub, "limiter", g.key.limiter, "error", a.err)
	}
}

// permitQueueHeap has the permit queue first that is due first.
type permitQueueHeap []*permitQueue

func (h permitQueueHeap) Len() int { return len(h) }

func (h permitQueueHeap) Less(i, j int) bool {
	return h[i].due < h[j].due || h[i].due == h[j].due && h[i].number < h[j].number
}

func (h permitQueueHeap) Swap(i, j int) {
	h[i], h[j] = h[j], h[i]
	h[i].index, h[j].index = i, j
}

func (h *permitQueueHeap) Push(x any) {
	g := x.(*permitQueue)
	g.index = len(*h)
	*h = append(*h, g)
}

func (h *permitQueueHeap) Pop() any {
	last := len(*h) - 1
	g := (*h)[last]
	(*h)[last] = nil
	*h = (*h)[:last]
	return g
}
