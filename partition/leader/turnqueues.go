package leader

import (
	"maps"
	"slices"
	"time"

	"github.com/reprise-run/reprise/history"
)

// turnQueues decides which runnable instance is next. Task hubs take turns, and within a task hub the
// names of orchestrators and entities do. The task hub of jobs goes first.
type turnQueues struct {
	*base
	pace pace

	queues  map[queueName]*turnQueue
	hubs    map[history.TaskHub]*hubTurns
	sweepAt int         // the number of queues at which the idle ones are dropped
	waiting []*hubTurns // have instances in a line; the next one first
	length  int         // of all lines
	parked  int         // of those; see [turnQueues.parkedRoom]
	short   bool        // the node is short of memory for loaded instances
}

// jobsHub is the task hub in which the cluster runs its own jobs.
const jobsHub history.TaskHub = "reprise.jobs"

// hubTurns are the queues of a task hub.
type hubTurns struct {
	urgent  bool
	waiting []*turnQueue // have instances in a line; the next one first
	running int          // jobs
	usage   usage
}

// queueName is a task hub with the name of an orchestrator or an entity.
type queueName struct {
	hub  history.TaskHub
	name string
}

// turnQueue has all that waits under one [queueName].
type turnQueue struct {
	queueName queueName
	hub       *hubTurns
	// Orchestrations that have not begun wait in starts, and those that have in turns. Under overload, nothing
	// would end if they shared the processors equally.
	turns, starts turnLine
	// Children that have not begun wait in firsts, unless they wait for a worker. So those that have begun end soon. Else
	// all children of a large family would be in memory together, and their results would wait in inboxes.
	firsts        turnLine
	aheadOfFirsts int // have left turns since the first of firsts could have had its turn

	overtakers int // have left turns since the first of starts could have had its turn
	running    int // jobs
	usage      usage
	outputs    outputs
	goWorkerHints
	debts map[string]int64 // how many invitations each activity forgoes; see early.go

	late     lateTimers
	refilled uint64 // the value of [timers].refills when it last read late timers
	woken    int    // instances that are queued because a timer has fired
	// children is a queue in which many children of this orchestrator have waited. Nil: there is none.
	children *turnQueue

	workerQueue // set if it belongs to a [workerLine]
}

// maxOvertakers is how many turns may go before a start that waits.
const maxOvertakers = 32

// maxAheadOfFirsts is how many turns may go before a child that waits for its first one.
const maxAheadOfFirsts = 8

// turnLine holds instances in the order of their arrival.
type turnLine struct {
	queue    *turnQueue
	kind     workKind
	waiting  []linedUp
	parked   int // of those
	served   int // instances so far
	overflow overflow
}

// linedUp is an instance in a line.
type linedUp struct {
	instance *loadedInstance
	since    time.Duration // by the loop's uptime
	served   int           // of the line, at that time
	parked   bool          // it came into a [workerLine] as a parked instance
}

func newTurnQueues(b *base) turnQueues {
	return turnQueues{base: b, pace: newPace(), queues: make(map[queueName]*turnQueue), hubs: make(map[history.TaskHub]*hubTurns)}
}

// queueOf returns the queue with a name. If it stays idle, it is only valid until the next [turnQueues.sweep].
func (tq *turnQueues) queueOf(hub history.TaskHub, name string) *turnQueue {
	key := queueName{hub, name}
	if q := tq.queues[key]; q != nil {
		return q
	}
	if tq.hubs[hub] == nil {
		tq.hubs[hub] = &hubTurns{urgent: hub == jobsHub}
	}
	q := &turnQueue{queueName: key, hub: tq.hubs[hub]}
	q.turns, q.starts = turnLine{queue: q, kind: turnWork}, turnLine{queue: q, kind: startWork}
	q.firsts = turnLine{queue: q, kind: turnWork}
	tq.queues[key] = q
	return q
}

// lineOf returns the line for an instance.
func (tq *turnQueues) lineOf(in *loadedInstance) *turnLine {
	r := in.record
	if r == nil {
		return &tq.queueOf(in.ref.Hub, "").turns
	}
	return tq.queueOf(in.ref.Hub, r.Name).lineOf(in)
}

// lineOf: a child continues the work of its parent, and timers have paced a scheduled start already.
func (q *turnQueue) lineOf(in *loadedInstance) *turnLine {
	switch r := in.record; {
	case r.Episodes > 0 || in.entity != nil || r.FirstExecution != "" || r.StartArmed || r.IsParked():
		return &q.turns
	case r.Parent == nil:
		return &q.starts
	case q.workers != nil:
		return &q.turns
	}
	return &q.firsts
}

func (q *turnQueue) lines() [3]*turnLine { return [...]*turnLine{&q.starts, &q.turns, &q.firsts} }

// add puts an instance at the end of a line.
func (tq *turnQueues) add(line *turnLine, in *loadedInstance) {
	q := line.queue
	if q.length() == 0 {
		if h := q.hub; len(h.waiting) == 0 && h.urgent {
			tq.waiting = slices.Insert(tq.waiting, 0, h)
		} else if len(h.waiting) == 0 {
			tq.waiting = append(tq.waiting, h)
		}
		q.hub.waiting = append(q.hub.waiting, q)
	}
	parked := q.workers != nil && in.record != nil && in.record.IsParked()
	if parked {
		line.parked++
		tq.parked++
	}
	line.waiting = append(line.waiting, linedUp{in, tq.uptime, line.served, parked})
	tq.length++
	if len(line.waiting) > leastServed && in.record != nil && in.record.Parent != nil {
		tq.queueOf(in.ref.Hub, in.record.Parent.Name).children = q
	}
}

// next returns the line whose first instance may have its turn now, or nil. occupied is how many jobs
// take a place.
func (tq *turnQueues) next(occupied int) *turnLine {
	for _, h := range tq.waiting {
		for _, q := range h.waiting {
			if occupied >= tq.placesFor(q) || tq.spaceFor(q.queueName.hub).now == NoSpace {
				continue
			}
			if q.startsNext() && tq.pace.allows(q, startWork) {
				return &q.starts
			}
			if line := q.begunLine(); len(line.waiting) > 0 && tq.pace.allows(q, turnWork) {
				return line
			}
		}
	}
	return nil
}

func (q *turnQueue) startsNext() bool {
	return len(q.starts.waiting) > 0 && (len(q.begunLine().waiting) == 0 || q.overtakers >= maxOvertakers)
}

// begunLine returns which of turns and firsts is next.
func (q *turnQueue) begunLine() *turnLine {
	if len(q.firsts.waiting) > 0 && (len(q.turns.waiting) == 0 || q.aheadOfFirsts >= maxAheadOfFirsts) {
		return &q.firsts
	}
	return &q.turns
}

// placesFor returns how many jobs may run before a queue has to wait. Those that run few get spare places,
// so that they do not wait for the slow episodes of others.
func (tq *turnQueues) placesFor(q *turnQueue) int {
	places := tq.cfg.Limits.Episodes
	switch few := places / 16; {
	case q.hub.running < few || q.hub.urgent:
		return 2 * places
	case q.running < few:
		return places + places/2
	}
	return places
}

// take removes the first instance of a line. Its queue and its task hub go to the end.
func (tq *turnQueues) take(line *turnLine) *loadedInstance {
	in, q := line.waiting[0].instance, line.queue
	if line.waiting[0].parked {
		line.parked--
		tq.parked--
	}
	line.waiting[0] = linedUp{}
	line.waiting = line.waiting[1:]
	line.served++
	tq.length--
	tq.pace.spend(q, line.kind)
	if q.overtakers++; line == &q.starts || len(q.starts.waiting) == 0 {
		q.overtakers = 0
	}
	if q.aheadOfFirsts++; line == &q.firsts || len(q.firsts.waiting) == 0 {
		q.aheadOfFirsts = 0
	}
	h := q.hub
	h.waiting = requeue(h.waiting, q, q.length() > 0)
	if !h.urgent || len(h.waiting) == 0 {
		tq.waiting = requeue(tq.waiting, h, len(h.waiting) > 0)
	}
	return in
}

// requeue removes an element, and appends it again if it has more to do.
func requeue[T comparable](all []T, one T, more bool) []T {
	i := slices.Index(all, one)
	if all = slices.Delete(all, i, i+1); more {
		return append(all, one)
	}
	return all
}

func (q *turnQueue) length() int {
	return len(q.turns.waiting) + len(q.starts.waiting) + len(q.firsts.waiting)
}

// countJobs adds to the jobs that run.
func (q *turnQueue) countJobs(n int) {
	q.running += n
	q.hub.running += n
}

func (q *turnQueue) idle() bool {
	return q.length() == 0 && q.running == 0 && q.woken == 0 && !q.late.exist() && !q.turns.overflow.exists && !q.starts.overflow.exists &&
		!q.firsts.overflow.exists && q.scan == nil
}

// keptQueues is how many idle queues stay in any case. Most of them are soon needed again.
const keptQueues = 256

func (tq *turnQueues) sweepDue() time.Duration { return dueIf(len(tq.queues) > tq.sweepAt+keptQueues) }

// sweep drops the idle queues. There may be any number of names and task hubs.
func (tq *turnQueues) sweep() error {
	maps.DeleteFunc(tq.queues, func(_ queueName, q *turnQueue) bool {
		return q.idle() && (q.children == nil || q.children.idle())
	})
	clear(tq.hubs)
	for name, q := range tq.queues {
		tq.hubs[name.hub] = q.hub
	}
	tq.sweepAt = 2 * len(tq.queues)
	return nil
}
