package leader

import (
	"container/list"
	"slices"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/partition"
)

// instances keeps instances in memory while they have something to do, and gives them turns:
// this file loads them and drops them again, inbox.go takes their messages, and runnable.go
// queues them.
type instances struct {
	*base
	entities   *entities
	activities *activities
	lanes      *lanes
	delivery   *delivery
	answers    *answers
	tracer     *tracer

	loaded      map[api.InstanceRef]*loadedInstance
	idle        *list.List        // of *loadedInstance; the one that is idle for longest comes first
	idleBytes   int               // their memory
	maybeIdle   []*loadedInstance // may have nothing left to do since this step
	runnable    turnQueues        // wait for a turn, or for answers to queries
	overflows   overflows
	workerLines *workerLines
	tentative   tentativeStarts
	declared    declaredQueues
	retried     int               // of those in runnable: parked instances that are tried again
	unstored    []waitingInstance // have messages that are only in memory, oldest first
	resting     []restingInstance // wait after an episode that failed, the next one first
	nextReady   []byte            // where the next page of the ready list begins; nil: at the end
	leftReady   bool              // some instances in the ready list have to be read again

	bytes, reported int64 // the memory of all loaded instances, and what the pool knows of it

	prepared   *pendingPurge   // while the purger has the loop decide on it, if what it has read still holds
	lastLoaded api.InstanceRef // for the report of a panic
}

// waitingInstance is an instance that waits until some time has passed.
type waitingInstance struct {
	instance *loadedInstance
	since    time.Duration // by the loop's uptime
}

// loadedInstance is an instance in memory. Only the loop uses it. Its record is that of the
// newest turn, which may not be committed yet, so nothing of it may leave the loop except
// through the effects of an entry.
type loadedInstance struct {
	ref    api.InstanceRef
	addr   partition.Address
	record *partition.Record // nil: there is no such instance
	// fresh is set until the record is written for the first time. The message that starts the
	// instance is then in messages, or in those of the job.
	fresh bool
	// replaced is the ended execution that a fresh one replaces.
	replaced *partition.Record
	// previous is the record of an orchestration that was purged, if the entry that purges it is not
	// applied yet.
	previous *partition.Record

	// messages wait for a turn, oldest first. Stored ones are among them if inboxLoaded is set.
	messages    []*message
	inboxLoaded bool
	job         *job // the episode or the queries that run; nil: none
	queued      bool // stands in runnable, or in a [workerLine]
	inLine      bool // the latter
	wantsTurn   bool // is to get a turn when it comes first in runnable
	extraTurn   bool // is to get one even without a message; see [revivals]
	awaited     bool // as in [goWorkerHints], for its own last episode
	// queries wait for an answer. If queriesFirst is set, they get it before the next turn.
	queries      []*query
	queriesFirst bool
	// hasUnstored is set while messages wait that are neither stored nor recorded. The oldest
	// waits since unstoredSince, by the loop's uptime.
	hasUnstored   bool
	unstoredSince time.Duration
	// unstoredBytes is the payload that has come since messages were last stored or recorded.
	unstoredBytes int
	// scanned spares [instances.inboxExceeds] a read.
	scanned inboxScan
	// counted is its part of the memory of all loaded instances.
	counted int
	// maxMessages limits the next turn, because one with more messages was too large for an
	// entry. 0: no limit.
	maxMessages int
	// tooLarge is why the last turn could not be recorded although it had a single message; ""
	// if it was. The next turn tells the code.
	tooLarge string
	// newOverrun is the [partition.Record].Overrun that is written with the next turn.
	newOverrun *history.Failure
	// suspendsSoon makes it rest before its next local attempt, because a suspension waits for that gap.
	suspendsSoon bool
	// timingOut are the events that the code waited for when a timer fired, until it waits again.
	timingOut []string
	// noTimerBefore spares [timers.catchUp] a search: no unfired timer is due before it. Zero: that is not known.
	noTimerBefore time.Time
	// emptyLooks counts the looks since the last one that has found an event.
	emptyLooks int
	// justPaused is set if no episode has started since a turn of this leader has paused.
	justPaused bool
	losesNote  bool // rests only until that is committed; see untried.go
	resting    bool // waits after an episode that failed
	retried    bool // is in runnable because it is tried again
	// wokenIn is the queue that counts it, while it is in runnable because a timer has fired.
	wokenIn *turnQueue
	// probe is set if the instance is tried for all instances that wait for the same name.
	probe bool
	// suspect is set after an [contract.ErrSuspect].
	suspect suspectPace

	// entity holds what only entities have, such as their messages. Nil: an orchestration.
	entity *entityInbox

	// attempts are the activities that were dispatched or wait for that, by ID.
	attempts map[int32]*attempt

	// tail is the end of the history; unapplied counts its rows in entries that are not applied.
	// All of these are in tail.
	tail      []tailRow
	unapplied int
	payloads  partition.PayloadCache // see payloadcache.go

	idle *list.Element // the place among the idle instances; nil: none
}

// tailRow is a row of history: the events of one episode.
type tailRow struct {
	episode  int64
	data     []byte
	payloads []history.PayloadRow // that its entry writes
}

// trimTail drops the rows of history that are applied. Episodes that run may still read them, so
// it must not change the old slice.
func (in *loadedInstance) trimTail() {
	switch n := len(in.tail) - in.unapplied; {
	case in.unapplied == 0:
		in.tail = nil
	case n > 0:
		in.tail = slices.Clone(in.tail[n:])
	}
}

// recover begins to read the ready list.
func (is *instances) recover() {
	is.nextReady, _ = partition.TableRange(is.cfg.Partition, partition.TableReady)
}

// load returns an instance, and reads its record if it is not in memory. The record is nil if
// there is no such instance.
func (is *instances) load(ref api.InstanceRef) (*loadedInstance, error) {
	is.lastLoaded = ref
	if in := is.loaded[ref]; in != nil {
		if in.idle != nil {
			is.wake(in)
			is.checkIdle(in)
		}
		return in, nil
	}
	in := &loadedInstance{ref: ref, addr: partition.NewAddress(is.cfg.Partition, ref.Hub, ref.ID)}
	if ref.ID.IsEntity() {
		in.entity = &entityInbox{}
	}
	var err error
	if p := is.prepared; p != nil && p.addr == in.addr {
		in.record = p.record
	} else if in.record, err = partition.ReadRecord(&is.state, in.addr); err != nil {
		return nil, err
	}
	in.inboxLoaded = in.record == nil || in.record.Stored == 0
	is.loaded[ref] = in
	is.checkIdle(in)
	return in, nil
}

// loadInbox reads the stored messages of an instance, without their payloads.
func (is *instances) loadInbox(in *loadedInstance) error {
	if in.inboxLoaded {
		return nil
	}
	all := make([]*message, 0, int(in.record.Stored)+len(in.messages))
	err := partition.ScanInbox(&is.state, in.addr, func(m *partition.InboxMessage) bool {
		m.OmitPayload()
		all = append(all, &message{InboxMessage: *m})
		return true
	})
	if err != nil {
		return err
	}
	is.checkIdle(in)
	if in.entity != nil {
		in.entity.load(in.record, all)
		in.inboxLoaded = true
		return nil
	}
	for _, m := range in.messages {
		if m.Number == 0 {
			all = append(all, m)
		}
	}
	in.messages = all
	in.inboxLoaded = true
	return nil
}

// checkIdle has unloadIdle look at an instance that may have nothing left to do.
func (is *instances) checkIdle(in *loadedInstance) { is.maybeIdle = append(is.maybeIdle, in) }

// unloadIdle calls unloadIfIdle for the instances that may have nothing left to do since this
// step.
func (is *instances) unloadIdle() {
	all := is.maybeIdle
	is.maybeIdle = is.maybeIdle[:0]
	for i, in := range all {
		all[i] = nil
		is.unloadIfIdle(in)
	}
	is.report()
}

// unloadIfIdle moves an instance to the idle ones if it has nothing to do. If there are too many,
// it unloads those that are idle for longest. A held instance first drops its stored messages.
func (is *instances) unloadIfIdle(in *loadedInstance) {
	if in.idle != nil || is.loaded[in.ref] != in {
		return
	}
	if in.record != nil && in.record.IsHeld() && in.job == nil && !in.queued && !in.hasUnstored {
		in.messages, in.inboxLoaded = nil, in.record.Stored == 0
		in.entity.unload()
	}
	is.recount(in)
	if in.job != nil || in.queued || in.resting || in.fresh || in.unapplied > 0 ||
		in.needsMessages() || len(in.queries) > 0 || len(in.attempts) > 0 || in.entity.busy(in.record) {
		return
	}
	if in.record == nil || in.entity == nil && in.record.Status.Ended() { // hardly anybody asks for it again
		is.unload(in)
		return
	}
	if in.payloads.Bytes() > 0 { // it may wait for days
		in.payloads.Trim(0)
		is.recount(in)
	}
	in.idle = is.idle.PushBack(in)
	is.idleBytes += in.counted
	for is.idle.Len() > is.cfg.Limits.Instances {
		is.unload(is.idle.Front().Value.(*loadedInstance))
	}
}

// key names the present execution of an instance for executors.
func (is *instances) key(in *loadedInstance) contract.ExecutionKey {
	return contract.ExecutionKey{
		Partition: is.cfg.Partition, Epoch: is.epoch,
		Hub: in.ref.Hub, Instance: in.ref.ID, Execution: in.record.Execution,
	}
}
