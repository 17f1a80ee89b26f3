package leader

import (
	"container/list"
	"context"
	"sync"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition"
)

// loop is the leader's loop with everything that it has in memory. The parts share [base], and
// [newLoop] gives them pointers to each other. They form one cycle: a part also reaches others through
// those that it points to, and inputs get the whole loop.
type loop struct {
	*base
	taken  []input // taken from the queue, and not handled yet
	chores []chore

	instances    instances
	entities     entities
	entityWaits  entityWaits
	episodes     episodes
	parking      parking
	trials       trials
	revivals     revivals
	workerScan   workerScan
	workerLines  workerLines
	memoryLines  memoryLines
	activities   activities
	timers       timers
	lanes        lanes
	delivery     delivery
	backpressure backpressure
	answers      answers
	heldEvents   heldEvents
	tracer       tracer
	cuts         cuts
	lister       lister
	indexer      indexer
	purger       purger
	bulkPurges   bulkPurges
	retention    retention
	expiry       expiry
	hubDeletion  hubDeletion

	failedSignals failedSignals
	limiters      limiters
	queueOwners   queueOwners
	streamWrites  streamWrites

	// Other goroutines use these, too.
	readers    readers
	flags      flags
	publishing sync.Mutex // protects published
	published  Stats
}

// newLoop creates the parts and connects them. cfg has its defaults.
func newLoop(cfg Config) *loop {
	b := newBase(cfg)
	l := &loop{base: b, readers: newReaders(cfg, b.inputs, b.state.Applied)}
	l.instances = instances{
		base: b, entities: &l.entities, activities: &l.activities, lanes: &l.lanes, delivery: &l.delivery,
		answers: &l.answers, tracer: &l.tracer, runnable: newTurnQueues(b), workerLines: &l.workerLines,
		loaded: make(map[api.InstanceRef]*loadedInstance), idle: list.New(),
	}
	l.entities = entities{
		base: b, instances: &l.instances, episodes: &l.episodes, parking: &l.parking, timers: &l.timers, lanes: &l.lanes,
		delivery: &l.delivery, backpressure: &l.backpressure, tracer: &l.tracer, waits: &l.entityWaits, failedSignals: &l.failedSignals,
		expiry: &l.expiry,
	}
	l.entityWaits = entityWaits{base: b, instances: &l.instances, parking: &l.parking, trials: &l.trials, mixed: make(map[string]bool)}
	l.episodes = episodes{
		base: b, instances: &l.instances, entities: &l.entities, parking: &l.parking, activities: &l.activities,
		timers: &l.timers, lanes: &l.lanes, delivery: &l.delivery, answers: &l.answers, tracer: &l.tracer,
		readers: &l.readers, backpressure: &l.backpressure, workerLines: &l.workerLines,
		memoryLines: &l.memoryLines, slowNames: make(map[string]*slowJobs),
	}
	l.parking = parking{
		flags: &l.flags,
		base:  b, instances: &l.instances, episodes: &l.episodes, backpressure: &l.backpressure, trials: &l.trials,
		workerScan: &l.workerScan, oversized: oversizedByInstance(cfg.Oversized),
	}
	l.workerScan = workerScan{base: b, instances: &l.instances, lines: &l.workerLines}
	l.workerLines = workerLines{base: b, instances: &l.instances, episodes: &l.episodes}
	l.memoryLines = memoryLines{base: b, instances: &l.instances, parking: &l.parking, readers: &l.readers}
	l.trials = trials{base: b, instances: &l.instances, episodes: &l.episodes, parking: &l.parking, stuck: make(map[string]stuckTrials)}
	l.activities = activities{
		base: b, instances: &l.instances, timers: &l.timers, tracer: &l.tracer, readers: &l.readers,
	}
	l.activities.connectParts()
	b.state.activityDeleted = l.activities.waiting.activityDeleted
	l.timers = timers{base: b, instances: &l.instances, entities: &l.entities, activities: &l.activities, limit: cfg.Limits.Timers}
	l.lanes = lanes{base: b, instances: &l.instances, delivery: &l.delivery}
	l.delivery = delivery{base: b, instances: &l.instances, entities: &l.entities, episodes: &l.episodes, lanes: &l.lanes, answers: &l.answers, failedSignals: &l.failedSignals}
	l.queueOwners, l.delivery.queueOwners = queueOwners{base: b, lanes: &l.lanes}, &l.queueOwners
	l.backpressure = backpressure{base: b, instances: &l.instances, lanes: &l.lanes, parking: &l.parking, full: make(map[api.InstanceRef]*fullEntity)}
	l.answers = answers{base: b, replies: &l.readers.replies, pending: make(map[requestKey]bool)}
	l.heldEvents.base, l.episodes.heldEvents = b, &l.heldEvents
	l.tracer = tracer{base: b, activities: &l.activities}
	l.failedSignals = failedSignals{base: b}
	l.limiters = limiters{base: b}
	l.streamWrites.base, l.streamWrites.activities = b, &l.activities
	l.cuts = cuts{base: b}
	l.indexer = indexer{base: b}
	l.lister = lister{base: b, instances: &l.instances}
	l.revivals = revivals{base: b, instances: &l.instances, lister: &l.lister}
	l.purger = purger{base: b, instances: &l.instances, reader: &l.readers.state}
	l.expiry = expiry{sweeper: sweeper{base: b, purger: &l.purger}, sweptAt: make(map[history.TaskHub]time.Duration)}
	l.retention = retention{sweeper: sweeper{base: b, purger: &l.purger}, archives: archives{base: b, known: make(map[string]archive)}, done: make(map[endedKey]partition.Ended)}
	l.hubDeletion = hubDeletion{base: b, instances: &l.instances, entities: &l.entities, episodes: &l.episodes, retention: &l.retention, purger: &l.purger, limiters: &l.limiters, known: true,
		freedUntil: map[history.TaskHub][]byte{}}
	b.beforeProposal, b.beforeSizeCheck = l.lanes.finishEntry, l.lanes.closeLargeGaps
	l.chooseChores()
	return l
}

// run takes one step after the other until the leadership ends, and returns why it ended.
func (l *loop) run() error {
	if err := l.recover(); err != nil {
		return err
	}
	alarm := time.NewTimer(0)
	defer alarm.Stop()
	var spare []input
	for {
		select {
		case <-l.ctx.Done():
			return context.Cause(l.ctx)
		case <-l.inputs.signal:
		case <-l.cfg.Log.Advanced():
		case <-alarm.C:
		}
		wasBusy := len(l.taken) > 0
		if !wasBusy {
			spare = l.inputs.take(spare)
			l.taken = spare
		}
		wait, err := l.step()
		if err != nil {
			return err
		}
		if wasBusy && len(l.taken) == 0 {
			l.inputs.wake() // for the inputs that came meanwhile: their signal is used up
		}
		alarm.Reset(wait)
		l.stats.Busy += l.elapsed() - l.uptime
		l.publishStats()
	}
}

// step releases the effects of applied entries, handles the inputs in l.taken, does the chores
// that are due, and proposes what all of this has written. It returns how long the loop may
// wait if nothing else happens. Inputs stay in l.taken while the log is busy.
func (l *loop) step() (wait time.Duration, err error) {
	l.tick()
	if err := l.advance(); err != nil {
		return 0, err
	}
	for len(l.taken) > 0 && !l.logBusy() {
		next := l.taken[0]
		l.taken[0] = nil
		l.taken = l.taken[1:]
		if err := next.handle(l); err != nil {
			return 0, err
		}
		l.takeBack()
		if err := l.proposeIfFull(); err != nil {
			return 0, err
		}
	}
	if !l.logBusy() {
		if err := l.handleFlags(); err != nil {
			return 0, err
		}
		for _, chore := range l.chores {
			if chore.due() > l.uptime {
				continue
			}
			if err := chore.do(); err != nil {
				return 0, err
			}
		}
	}
	switch {
	case l.nextCut > 0:
		err = l.cuts.proceed()
	case l.mayPropose():
		err = l.propose()
	}
	if err != nil {
		return 0, err
	}
	l.takeBack()
	l.instances.unloadIdle()
	l.noteForeground()
	wait = l.wait()
	if missing, patience := l.gathering.workers.missing(l.state.open, l.uptime); patience > 0 {
		l.inputs.collect(missing)
		wait = min(wait, patience)
	}
	return wait, l.failure()
}

// wait returns how long the loop may wait until a chore is due or an entry may leave. While the
// log is busy, no chore wakes the loop.
func (l *loop) wait() time.Duration {
	longest := l.sleeper.Stretch(time.Hour)
	if l.nextCut > 0 {
		return longest
	}
	if l.logBusy() {
		if at := l.roomAt(); at > l.uptime { // otherwise it has too many entries
			return min(longest, at-l.uptime)
		}
		return longest
	}
	if len(l.taken) > 0 {
		return 0
	}
	at := never
	for _, chore := range l.chores {
		at = min(at, chore.due())
	}
	if at <= l.uptime {
		return 0
	}
	return min(longest, max(at-l.uptime, time.Millisecond), l.leavesAt()-l.uptime)
}

// recover builds the memory from the applied state. It reads only the beginnings of tables, so
// that a new leader serves requests soon; chores read the rest.
func (l *loop) recover() error {
	l.pauseIfAsked()
	value, err := l.state.Get(partition.MetaKey(l.cfg.Partition))
	if err != nil {
		return err
	}
	meta, err := partition.DecodeMeta(value)
	if err != nil {
		return err
	}
	if l.elapsed == nil {
		started := time.Now()
		l.elapsed = func() time.Duration { return time.Since(started) }
	}
	if l.restored, err = partition.ReadRestoration(&l.state, l.cfg.Partition); err != nil {
		return err
	}
	if err := l.answers.recover(); err != nil {
		return err
	}
	l.clock = partition.NewClock(meta.Clock)
	l.cut = meta.Cut
	l.listed = meta.Listed || value == nil
	l.indexer.recover(meta, value == nil)
	switch {
	case meta.Counts != nil:
		l.state.Counts.Counts = *meta.Counts
	case value != nil:
		l.state.Counts.Left = partition.CountedRanges(l.cfg.Partition)
	}
	l.tick()
	l.recoverFreeze(meta)
	l.revivals.plan()
	l.state.unbound.recover(l.cfg.Partition, &l.now)
	if err := partition.DeleteOrphans(&l.state, l.cfg.Partition); err != nil {
		return err
	}
	if !l.state.open.empty() {
		if err := l.propose(); err != nil {
			return err
		}
	}
	if err := l.lanes.recover(); err != nil {
		return err
	}
	l.state.Moving, l.state.Ended = true, true
	l.instances.recover()
	if err := l.entityWaits.recover(); err != nil {
		return err
	}
	return l.parking.recover()
}

// flags are inputs of which the loop needs only one, however many come. They need no place in
// the queue.
type flags struct {
	mu       sync.Mutex // protects the fields below
	bindings bool       // the nodes bind other names, or run other programs
	workers  bool       // workers may take parked instances
	capacity bool       // a node may have room for activities
	hubs     bool       // the settings of task hubs have changed
}

// hasBindings reports whether the loop has yet to handle a change of the bindings.
func (f *flags) hasBindings() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.bindings
}

// setFlags sets flags and wakes the loop. Any goroutine may call it.
func (l *loop) setFlags(set func(*flags)) {
	l.flags.mu.Lock()
	set(&l.flags)
	l.flags.mu.Unlock()
	l.inputs.wake()
}

// handleFlags does what the flags ask for, and clears them.
func (l *loop) handleFlags() error {
	l.flags.mu.Lock()
	bindings, workers, capacity, hubs := l.flags.bindings, l.flags.workers, l.flags.capacity, l.flags.hubs
	l.flags.bindings, l.flags.workers, l.flags.capacity, l.flags.hubs = false, false, false, false
	l.flags.mu.Unlock()
	if hubs {
		l.stillPaused()
		l.followNodeFreeze()
		l.retention.settingsChanged()
		l.expiry.settingsChanged()
		l.hubDeletion.settingsChanged()
	}
	if bindings {
		l.activities.waiting.bindingsChanged()
	}
	if capacity || bindings {
		l.activities.suspectsMayBegin()
		if err := l.activities.waiting.roomFreed(); err != nil {
			return err
		}
	}
	if bindings || hubs {
		l.revivals.plan()
	}
	if workers {
		l.parking.retryOnWorkers()
	}
	if bindings {
		return l.parking.bindingsChanged()
	}
	return nil
}

// publishStats makes the numbers of this step visible to [Leader.Stats].
func (l *loop) publishStats() {
	s := l.stats
	s.InFlight = len(l.inFlight)
	s.Inputs = len(l.taken)
	s.Instances = len(l.instances.loaded)
	s.Runnable = l.instances.runnable.length + l.instances.overflows.count
	s.WaitingForMemory, s.ParkedForMemory = len(l.memoryLines.light)+len(l.memoryLines.heavy), l.memoryLines.parked
	s.Episodes = l.episodes.running
	s.Attempts = l.activities.running
	s.QueuedAttempts = l.activities.waiting.queues.queued()
	s.RetentionLag = max(l.retention.lag(), l.expiry.lagSince(l.expiry.behind))
	s.Timers = len(l.timers.heap)
	s.Counted, s.Counts = len(l.state.Counts.Left) == 0, l.state.Counts.Counts
	for _, lane := range l.lanes.outLanes {
		if lane.to != l.cfg.Partition {
			s.Outbox += lane.next - 1 - lane.acked
		}
	}
	l.publishing.Lock()
	l.published = s
	l.publishing.Unlock()
}
