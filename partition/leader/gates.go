package leader

import (
	"container/heap"
	"errors"
	"slices"
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition"
)

// An attempt with a limiter needs a slot and a permit. Its queue has only attempts with the same limiter and key. The
// queue waits for a slot like any other. When a node has room, it leaves the heap and stands at the gate of its key,
// where it holds up nobody. The gate asks the limiter's owner for permits, and dispatches an attempt for each. If there is
// no room, the queue waits for both; see gatestandby.go.
//
// If too many queues stand at gates, some fall asleep on the disk, and sweeps bring them back in turns.

// gates has the gates of a partition.
type gates struct {
	byKey  map[gateKey]*gate
	byDue  gateHeap
	queues int    // that stand at them
	calls  uint64 // so far
	// standby has the queues on standby, by [queueKey.slots].
	standby map[queueKey][]*activityQueue
	// versions has the newest [PermitAnswer].Version of each limiter. Its keys have no limiter key.
	versions map[gateKey]int64

	// held has the limiters with queues that sleep until the end of a hold, or until a probe shows a change.
	held map[gateKey]bool

	// Times of the loop's uptime. 0: nothing is planned.
	probeAt time.Duration
	sweepAt time.Duration
	warnAt  time.Duration // no earlier
}

const (
	// maxGatedQueues bounds the queues that stand at gates.
	maxGatedQueues = 4096
	// gatePause is the least time between two calls of a gate, unless the first has brought permits.
	gatePause = 20 * time.Millisecond
	// maxGateRetryPause bounds the pause after a call that has failed.
	maxGateRetryPause = 500 * time.Millisecond
	// gateProbePause is how often a gate asks in spite of [PermitAnswer].Wait, for all gates of its limiter.
	gateProbePause = 2 * time.Second
	// gateSweepPause is how long queues sleep at least for which the gates had no room.
	gateSweepPause = time.Second
	// maxGateCalls bounds the open calls of a gate: the newest, and the one that it replaces.
	maxGateCalls = 2
)

// gateKey names a key of a limiter.
type gateKey struct {
	hub          history.TaskHub
	limiter, key string
}

func (k gateKey) wholeLimiter() gateKey { return gateKey{hub: k.hub, limiter: k.limiter} }

func (k queueKey) gateKey() gateKey { return gateKey{k.hub, k.limiter, k.limiterKey} }

// limiterUseOf returns nil if an activity uses no limiter.
func limiterUseOf(row *partition.Activity) *history.LimiterUse {
	if row.Options == nil {
		return nil
	}
	return row.Options.Limiter
}

// gate is what a partition wants from one key of a limiter, and has to tell it. It exists while there is any of that.
type gate struct {
	key     gateKey
	queues  []*activityQueue
	permits []gatePermit // that have found no slot yet
	reports gateReports
	// rates are those of the newest activity that the gate has seen, which was scheduled at declared.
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
	// committing counts the batches of permits whose attempts wait for a commit. The gate asks for no more
	// meanwhile, or a slow commit would let them all begin at once.
	committing int

	due   time.Duration
	index int // in the heap
}

// gateOf returns a gate. The caller must call [activities.planGate].
func (ac *activities) gateOf(key gateKey) *gate {
	gs := &ac.gates
	g := gs.byKey[key]
	if g == nil {
		if gs.byKey == nil {
			gs.byKey, gs.versions = make(map[gateKey]*gate), make(map[gateKey]int64)
			gs.standby = make(map[queueKey][]*activityQueue)
		}
		g = &gate{key: key, due: never}
		gs.byKey[key] = g
		heap.Push(&gs.byDue, g)
	}
	return g
}

// noteDeclared keeps the rates of the newest activity. It reports whether they have changed.
func (g *gate) noteDeclared(row *partition.Activity) (changed bool) {
	if at := row.DeclaredAt(); at.After(g.declared) {
		rates := limiterUseOf(row).Rates
		changed, g.rates, g.declared = rates != g.rates, rates, at
		g.reports.rates = g.reports.rates || changed
	}
	return changed
}

// joinedQueue is called for each attempt that begins to wait in a queue.
func (ac *activities) joinedQueue(q *activityQueue, row *partition.Activity, wasEmpty bool) {
	g, r := q.gate, rankOf(row)
	if g == nil {
		ac.serving.wanted = ac.serving.wanted || wasEmpty && q.key.limiter != "" // no node was asked
		return
	}
	if g.noteDeclared(row) || r.priority > g.highest || !g.waits && g.asked[r] < minGateDepth {
		g.outdated = true
		ac.planGate(g)
	}
}

// enterGate moves a queue to its gate, because a node has room for its attempts.
func (ac *activities) enterGate(q *activityQueue) error {
	gs := &ac.gates
	if g := gs.byKey[q.key.gateKey()]; gs.queues >= maxGatedQueues || gs.queues >= maxGatedQueues/2 && g != nil && g.waits {
		return ac.sleepAtGate(q)
	}
	g := ac.addToGate(q)
	ac.waiting.setAside(q)
	defer ac.planGate(g)
	return ac.usePermits(g)
}

// addToGate returns the gate of a queue. The caller must call [activities.planGate].
func (ac *activities) addToGate(q *activityQueue) *gate {
	g := ac.gateOf(q.key.gateKey())
	g.queues, g.outdated = append(g.queues, q), true
	q.gate, q.asleep = g, false
	ac.gates.queues++
	return g
}

// leaveGate takes a queue from its gate, if it stands at one. The caller gives it another place.
func (ac *activities) leaveGate(q *activityQueue) {
	if g := q.gate; g != nil {
		ac.endStandby(q)
		g.queues = slices.DeleteFunc(g.queues, func(other *activityQueue) bool { return other == q })
		q.gate = nil
		ac.gates.queues--
	}
}

// awaitSlot brings a queue at a gate back to the heap, on standby if it can.
func (ac *activities) awaitSlot(q *activityQueue) error {
	if !ac.standBy(q) {
		ac.leaveGate(q)
	}
	ac.serving.wanted = ac.serving.wanted || ac.serving.admitted > 0 // they may need other room
	return ac.grown(q, !q.empty())
}

// sleepAtGate leaves a queue to a later sweep.
func (ac *activities) sleepAtGate(q *activityQueue) error {
	gs, until := &ac.gates, ac.uptime+gateSweepPause
	if g := gs.byKey[q.key.gateKey()]; g != nil && g.waits && g.held {
		if gs.held == nil {
			gs.held = make(map[gateKey]bool)
		}
		gs.held[g.key.wholeLimiter()], until = true, max(until, g.nextAt)
	}
	gs.planSweep(until)
	return ac.putToSleep(q)
}

// planSweep makes sure that there is a sweep at that time or earlier.
func (gs *gates) planSweep(at time.Duration) {
	if gs.sweepAt == 0 || at < gs.sweepAt {
		gs.sweepAt = at
	}
}

// haveRoom reports whether the queues that a step of a sweep wakes could enter the gates.
func (gs *gates) haveRoom() bool { return gs.queues+sweepQueues <= maxGatedQueues }

// planGate notes when a gate has something to do next, or drops it.
func (ac *activities) planGate(g *gate) {
	gs := &ac.gates
	if gs.byKey[g.key] != g {
		return
	}
	if len(g.queues)+len(g.permits)+g.openCalls+g.committing == 0 && g.reports.empty() && !g.unmet {
		delete(gs.byKey, g.key)
		heap.Remove(&gs.byDue, g.index)
		ac.readers.gates.Delete(g.key)
		if len(gs.byKey) == 0 {
			if len(gs.held) > 0 { // no gate is left to probe for them
				gs.planSweep(ac.uptime + gateSweepPause)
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

// callDue returns when the gate sends its next call.
func (g *gate) callDue() time.Duration {
	news := g.outdated || !g.reports.empty()
	switch {
	case g.openCalls >= maxGateCalls:
		return never
	case g.failures > 0 && !g.unheard:
		return g.nextAt
	case g.reports.hold != nil:
		return atOnce
	case g.committing > 0 || !news && (g.unheard || len(g.queues) == 0 && !g.unmet):
		return never
	case g.unheard:
		return g.askedAt + gatePause
	case news:
		return min(g.nextAt, g.askedAt+gatePause)
	}
	return g.nextAt
}

func (ac *activities) gatesDue() time.Duration {
	gs, due := &ac.gates, never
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

// workGates does what is due at the gates.
func (ac *activities) workGates() error {
	gs := &ac.gates
	if gs.sweepAt > 0 && gs.sweepAt <= ac.uptime {
		gs.sweepAt, gs.held, ac.waiting.sweepAgain = 0, nil, true
	}
	if gs.probeAt > 0 && gs.probeAt <= ac.uptime {
		ac.probeGates()
	}
	for n := 0; n < fewQueues && len(gs.byDue) > 0 && gs.byDue[0].due <= ac.uptime; n++ {
		g := gs.byDue[0]
		err := ac.usePermits(g)
		if err == nil && g.callDue() <= ac.uptime {
			err = ac.callOwner(g)
		}
		if err != nil {
			return err
		}
		ac.planGate(g)
	}
	return nil
}

// probeGates ends the wait of one gate of each limiter: the one that has asked longest ago. Its answer shows whether
// the limiter has changed.
func (ac *activities) probeGates() {
	gs := &ac.gates
	versions, oldest := make(map[gateKey]int64), make(map[gateKey]*gate)
	for _, g := range gs.byDue {
		if l := g.key.wholeLimiter(); g.waits && (oldest[l] == nil || g.number < oldest[l].number) {
			versions[l], oldest[l] = gs.versions[l], g
		}
	}
	for l := range gs.held {
		if oldest[l] == nil {
			gs.planSweep(ac.uptime)
		}
	}
	if gs.versions, gs.probeAt = versions, 0; len(oldest) > 0 {
		gs.probeAt = ac.uptime + gateProbePause
	}
	ac.endGateWaits(func(g *gate) bool { return oldest[g.key.wholeLimiter()] == g })
}

func (ac *activities) endGateWaits(of func(*gate) bool) {
	for _, g := range slices.Clone(ac.gates.byDue) {
		if g.waits && of(g) {
			g.waits, g.nextAt = false, 0
			ac.planGate(g)
		}
	}
}

// errNoPermits is the answer to all calls of a leader without [Config].Permits.
var errNoPermits = errors.New("this node cannot call the owners of limiters")

// callOwner tells the owner of the limiter all that a gate wants and has to report.
func (ac *activities) callOwner(g *gate) error {
	call := PermitCall{Hub: g.key.hub, Limiter: g.key.limiter, Key: g.key.key, From: ac.cfg.Partition, Epoch: ac.epoch}
	if err := ac.addDemands(g, &call); err != nil {
		return err
	}
	reports, replaces := g.reports, g.unheard || g.unmet
	g.reports, g.outdated, g.waits, g.unmet, g.yields = gateReports{}, false, false, false, false
	if reports.addTo(&call, ac.uptime); len(call.Demands)+len(call.Settled)+len(call.Corrections) == 0 && call.Hold == nil && !replaces && !reports.rates {
		if g.failures, g.nextAt = 0, ac.uptime+gatePause; g.hasStandbyPermits() {
			g.nextAt = ac.uptime + StandbyLife // or when they are gone
		}
		return nil
	}
	demanded := 0
	for _, d := range call.Demands {
		demanded += len(d.Costs)
	}
	ac.gates.calls++
	call.Number, call.Rates, call.Declared = ac.gates.calls, g.rates, g.declared
	g.number, g.unheard, g.askedAt = call.Number, true, ac.uptime
	g.openCalls++
	done := func(a PermitAnswer, err error) {
		heard := &gateAnswer{PermitAnswer: a, err: err, gate: g, number: call.Number, demanded: demanded, reports: reports, arrived: ac.elapsed()}
		_ = ac.inputs.push(heard, internalInputs) // after the end, the permits are lost, which is harmless
	}
	if ac.cfg.Permits == nil {
		done(PermitAnswer{}, errNoPermits)
	} else {
		ac.cfg.Permits.Ask(call, done)
	}
	return nil
}

// gateAnswer is an input: the answer to a call of a gate.
type gateAnswer struct {
	PermitAnswer
	err      error
	gate     *gate
	number   uint64
	demanded int           // permits
	reports  gateReports   // that the call has carried
	arrived  time.Duration // by the loop's uptime
}

func (a *gateAnswer) fail() {}

func (a *gateAnswer) handle(l *loop) error {
	ac, g := &l.activities, a.gate
	defer ac.planGate(g)
	g.openCalls--
	newest := a.number == g.number
	g.unheard = g.unheard && !newest
	if a.err != nil {
		ac.gateCallFailed(g, a)
	} else {
		if newest {
			ac.noteGateAnswer(g, a)
		}
		g.outdated = g.outdated || !newest && len(a.Permits) > 0
		ac.keepPermits(g, a)
		if err := ac.usePermits(g); err != nil {
			return err
		}
	}
	// Keys that get nothing make room first.
	if n := ac.gates.queues; newest && (n >= maxGatedQueues*3/4 || n >= maxGatedQueues/2 && len(a.Permits) == 0) {
		for _, q := range slices.DeleteFunc(slices.Clone(g.queues), (*activityQueue).onStandby) {
			if err := ac.sleepAtGate(q); err != nil {
				return err
			}
		}
	}
	return nil
}

// noteGateAnswer plans the next call after the answer to the newest one.
func (ac *activities) noteGateAnswer(g *gate, a *gateAnswer) {
	gs, limiter := &ac.gates, g.key.wholeLimiter()
	if known, ok := gs.versions[limiter]; ok && known != a.Version {
		ac.endGateWaits(func(other *gate) bool { return other.key.wholeLimiter() == limiter })
		if gs.held[limiter] {
			gs.planSweep(ac.uptime)
		}
	}
	gs.versions[limiter] = a.Version
	g.failures, g.waits, g.held, g.nextAt = 0, a.Wait > 0, a.Hold != nil, 0
	granted, _ := sizeOfPermits(a.Permits)
	g.unmet = !g.waits && granted < int64(a.demanded)
	switch {
	case g.waits:
		g.nextAt = ac.uptime + a.Wait
		for _, q := range g.queues {
			ac.awaitPermit(q)
		}
	case len(a.Permits) == 0:
		g.nextAt = g.askedAt + gatePause
	}
	if gs.probeAt == 0 { // it also forgets the versions of limiters that are no longer used
		gs.probeAt = ac.uptime + gateProbePause
	}
	ac.readers.gates.Store(g.key, gateView{rates: new(a.Rates), hold: a.Hold})
}

// gateCallFailed plans another call.
func (ac *activities) gateCallFailed(g *gate, a *gateAnswer) {
	if !errors.Is(a.err, ErrInvalid) && !slices.Contains(ac.cfg.DeletedHubs(), g.key.hub) {
		g.reports.repeat(a.reports)
	}
	if a.number != g.number {
		return
	}
	g.nextAt = ac.uptime + min(gatePause<<min(g.failures, 8), maxGateRetryPause)
	g.failures++
	ac.readers.gates.Store(g.key, gateView{problem: "the owner of the limiter does not answer: " + a.err.Error()})
	const longerThanFailover = 20
	if gs := &ac.gates; g.failures >= longerThanFailover && gs.warnAt <= ac.uptime {
		gs.warnAt = ac.uptime + time.Minute
		ac.logger.Warn("could not reach the owner of a limiter; its activities wait", "hub", g.key.hub, "limiter", g.key.limiter, "error", a.err)
	}
}

// gateHeap has the gate first that is due first.
type gateHeap []*gate

func (h gateHeap) Len() int { return len(h) }

func (h gateHeap) Less(i, j int) bool {
	return h[i].due < h[j].due || h[i].due == h[j].due && h[i].number < h[j].number
}

func (h gateHeap) Swap(i, j int) {
	h[i], h[j] = h[j], h[i]
	h[i].index, h[j].index = i, j
}

func (h *gateHeap) Push(x any) {
	g := x.(*gate)
	g.index = len(*h)
	*h = append(*h, g)
}

func (h *gateHeap) Pop() any {
	last := len(*h) - 1
	g := (*h)[last]
	(*h)[last] = nil
	*h = (*h)[:last]
	return g
}
