package leader

import (
	"cmp"
	"slices"
	"time"
)

// A slot that comes free is taken at once, by any partition, so a queue that asked for its permit only then would never
// get one. Instead, a queue without room goes on standby: it stays in the heap, and its permit queue asks for permits that can wait
// for a slot. With one of these, it takes its turn in a pass like any other queue.

// maxStandbyQueues bounds the queues on standby that wait for the same slots. Each costs a call for each [StandbyLife].
const maxStandbyQueues = 16

func (q *activityQueue) onStandby() bool { return !q.standbySince.IsZero() }

// slots is the same for queues that differ only in their limiter.
func (k queueKey) slots() queueKey {
	k.limiter, k.limiterKey = "", ""
	return k
}

// standBy puts a queue on standby and reports true, unless enough others come before it. It leaves the heap alone.
func (pm *permitWaits) standBy(q *activityQueue) bool {
	if q.asleep || q.empty() || pm.waiting.nobodyRuns(q) {
		return false
	}
	if q.onStandby() {
		return true
	}
	gs, slots := &pm.queues, q.key.slots()
	if others := gs.standby[slots]; len(others) == maxStandbyQueues {
		order := func(a, b *activityQueue) int {
			return cmp.Or(cmp.Compare(b.priority, a.priority), cmp.Compare(a.served, b.served))
		}
		last := slices.MaxFunc(others, order)
		if order(q, last) >= 0 {
			return false
		}
		g := last.permitQueue
		pm.leavePermitQueue(last)
		pm.planPermitQueue(g)
	}
	if q.permitQueue == nil {
		pm.addToPermitQueue(q)
	}
	q.standbySince, q.permitQueue.outdated = pm.now, true
	gs.standby[slots] = append(gs.standby[slots], q)
	pm.waiting.serving.noteRecent(q)
	pm.planPermitQueue(q.permitQueue)
	return true
}

// endStandby does nothing unless a queue is on standby. It leaves the heap alone.
func (pm *permitWaits) endStandby(q *activityQueue) {
	if !q.onStandby() {
		return
	}
	gs, slots := &pm.queues, q.key.slots()
	others := gs.standby[slots]
	pm.waiting.serving.wanted = pm.waiting.serving.wanted || len(others) == maxStandbyQueues // another one may follow
	if gs.standby[slots] = slices.DeleteFunc(others, func(o *activityQueue) bool { return o == q }); len(others) == 1 {
		delete(gs.standby, slots)
	}
	q.standbySince = time.Time{}
}

// awaitPermit lets a queue in a permit queue wait for its permit alone, outside the heap.
func (pm *permitWaits) awaitPermit(q *activityQueue) {
	pm.endStandby(q)
	pm.waiting.queues.setAside(q)
}

func (g *permitQueue) hasStandbyPermits() bool {
	return slices.ContainsFunc(g.permits, func(p grantedPermit) bool { return p.standby })
}

// serveStandby is [waitingAttempts.serve] for a queue on standby for which a node has room.
func (pm *permitWaits) serveStandby(q *activityQueue) (served bool, err error) {
	g := q.permitQueue
	defer pm.planPermitQueue(g)
	pm.expirePermits(g)
	i, r, err := pm.permitFor(q)
	if i < 0 {
		g.outdated = true // if the room stays free, an ordinary permit will do
		return false, err
	}
	p := g.permits[i]
	if served, err = pm.serveWithPermit(q, r, &p); p.user != nil {
		if p.user.admitted && p.user.recordingIntent { // it keeps its slot while its note is removed
			pm.recovery.countUntilCommitted(&pm.waiting.serving.admitted)
		}
		g.permits = slices.Delete(g.permits, i, i+1)
		if pm.permitUsed(g, p) {
			pm.pauseUntilCommitted(g)
		}
	}
	if q.empty() {
		pm.leavePermitQueue(q)
	}
	return served, err
}

// permitFor returns the index of a permit that a queue can use, or -1, and the rank that gets it. A standby permit goes
// to another rank if its own is not next, or a queue that never gets a slot could keep all of them.
func (pm *permitWaits) permitFor(q *activityQueue) (int, rank, error) {
	permits := q.permitQueue.permits
	for i, p := range permits {
		first, err := pm.firstOfRank(q, p.rank)
		if err != nil {
			return -1, rank{}, err
		}
		if first != (ticket{}) && (!p.standby || p.rank.priority == q.priority) {
			return i, p.rank, nil
		}
	}
	i := slices.IndexFunc(permits, func(p grantedPermit) bool { return p.standby })
	if q.disk != nil {
		return i, q.disk.turns[0].rank, nil
	}
	return i, q.memory.keys[0].rank, nil
}
