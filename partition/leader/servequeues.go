package leader

import (
	"slices"
	"time"

	"github.com/reprise-run/reprise/api"
)

// serving decides which queues are tried when a node may have room.
//
// The dispatcher does not say for which queue there is room: it may refuse one activity or task hub, and take
// another. So a pass tries the queues in the order of their heap. A short pass gives up after [fewQueues] refusals,
// and then tries only those that were busy recently. A full pass tries all, and is the rarer the more there are.
type serving struct {
	wanted  bool          // a pass is due at once
	laterAt time.Duration // by the loop's uptime; 0: no later pass is planned
	fullAt  time.Duration // from when on a pass is a full one
	// heldUntil is set while a new leader reads the pending activities. They come in no order, so none
	// begins until all are in their queues, or until that time.
	heldUntil time.Duration
	// admitted counts attempts that have had their turn and wait for a commit. The next pass waits for them, or it
	// would give their room away.
	admitted int
	served   uint64           // how often a queue was served
	recent   []*activityQueue // that were served or have begun to wait, at most fewQueues

	// An attempt that loses its note counts as begun after a crash, and a node may still refuse it. So a pass removes only
	// about as many notes as nodes have recently taken attempts.
	notesRemoved bool          // by this pass
	begun        int           // admitted attempts; halves each second
	begunAt      time.Duration // by the loop's uptime
}

const (
	// fullPassPause is the time between two full passes, for each queue that was refused.
	fullPassPause = 100 * time.Microsecond
	// longestHold bounds [serving].heldUntil.
	longestHold = 2 * time.Second
)

func (s *serving) noteRecent(q *activityQueue) {
	if q.recent {
		return
	}
	if len(s.recent) == fewQueues {
		s.recent[0].recent = false
		s.recent = slices.Delete(s.recent, 0, 1)
	}
	q.recent, s.recent = true, append(s.recent, q)
}

// countBegun adds to [serving].begun, and returns it.
func (s *serving) countBegun(now time.Duration, n int) int {
	s.begun, s.begunAt = s.begun>>(now/time.Second-s.begunAt/time.Second)+n, now
	return s.begun
}

// planPass makes sure that there is a pass at that time or earlier.
func (s *serving) planPass(at time.Duration) {
	if s.laterAt == 0 || at < s.laterAt {
		s.laterAt = at
	}
}

// roomFreed serves the queues, unless that has to wait.
func (wa *waitingAttempts) roomFreed() error {
	if wa.serving.wanted = true; wa.passDue() > wa.uptime {
		return nil
	}
	return wa.pass()
}

func (wa *waitingAttempts) passDue() time.Duration {
	s := &wa.serving
	switch {
	case s.admitted > 0 || !s.wanted && s.laterAt == 0:
		return never
	case wa.recovery.nextPending == nil && wa.recovery.recovering == 0 && s.wanted:
		return atOnce
	case s.wanted:
		return s.heldUntil
	}
	return max(s.laterAt, s.heldUntil)
}

// pass gives waiting attempts to nodes as long as these have room.
func (wa *waitingAttempts) pass() error {
	s, w := &wa.serving, &wa.queues
	s.wanted, s.laterAt, s.heldUntil, s.notesRemoved = false, 0, 0, false
	w.sweepAgain = w.sweepAgain || w.crowded
	full, budget := wa.uptime >= s.fullAt, rowsPerPage
	var refused []*activityQueue
	for len(w.awake) > 0 && budget > 0 && (full || len(refused) < fewQueues) {
		q := w.awake[0]
		served, err := wa.serve(q, &budget)
		switch {
		case err != nil:
		case served && w.crowded && len(w.awake)+len(refused) > maxAwakeQueues/2:
			err = wa.putToSleep(q) // a sleeping one gets its place
		case served:
		case len(w.awake)+len(refused) > alwaysAwake && wa.nobodyRuns(q):
			err = wa.putToSleep(q)
		default:
			w.setAside(q)
			refused = append(refused, q)
		}
		if err != nil {
			return err
		}
	}
	if full && len(refused) >= fewQueues {
		s.fullAt = wa.uptime + time.Duration(len(refused))*fullPassPause
	}
	if len(w.awake) > 0 && budget > 0 {
		s.planPass(s.fullAt)
		if err := wa.serveRecent(&budget); err != nil {
			return err
		}
	}
	s.wanted = s.wanted || budget == 0
	for _, q := range refused {
		if err := wa.reorder(q); err != nil {
			return err
		}
	}
	return nil
}

// serveRecent lets the recent queues take turns that are still in the heap.
func (wa *waitingAttempts) serveRecent(budget *int) error {
	for next := slices.Clone(wa.serving.recent); len(next) > 0 && *budget > 0; next = next[1:] {
		q := next[0]
		if q.index < 0 {
			continue
		}
		served, err := wa.serve(q, budget)
		if err != nil {
			return err
		}
		if served {
			next = append(next, q)
		}
	}
	return nil
}

// serve gives the first attempt of a queue to a node, or drops it if it is no longer needed. It returns false if no
// node has room, or if the queue lacks a permit. Each attempt from the disk takes one from the budget, which keeps
// a step of the loop short.
func (wa *waitingAttempts) serve(q *activityQueue, budget *int) (served bool, err error) {
	s := &wa.serving
	if before := q.priority; q.disk != nil { // activities may have been deleted
		if err := wa.reorder(q); err != nil || q.empty() || q.priority != before {
			return true, err
		}
	}
	if wa.uptime < q.pausedUntil {
		s.planPass(q.pausedUntil)
		return false, nil
	}
	usesLimiter := q.key.limiter != ""
	if (q.disk != nil || s.admitted > 0 || usesLimiter) && !wa.activities.hasRoom(q.work, q.options, s.admitted+1) {
		s.wanted = s.wanted || s.admitted > 0 // they may need other room
		if usesLimiter && !q.onStandby() {
			wa.permits.standBy(q)
		}
		return false, nil
	}
	if usesLimiter {
		if q.onStandby() {
			return wa.permits.serveStandby(q)
		}
		return false, wa.permits.enterPermitQueue(q)
	}
	if q.disk == nil {
		served = wa.serveFromMemory(q, q.memory.keys[0], nil)
	} else if served, err = wa.serveFromDisk(q, q.disk.turns[0].rank, nil); served {
		*budget--
	}
	if err != nil || !served {
		return false, err
	}
	if s.notesRemoved && s.admitted > s.countBegun(wa.uptime, 0) {
		*budget = 0
	}
	s.served++
	q.served = s.served
	s.noteRecent(q)
	return true, wa.reorder(q)
}

// serveFromMemory serves the oldest attempt of a fairness key. p is nil unless the queue has a limiter.
func (wa *waitingAttempts) serveFromMemory(q *activityQueue, k *keyQueue, p *grantedPermit) bool {
	var next ticket
	if a := k.waiting[0]; a.state == attemptQueued {
		if s := &wa.serving; p == nil && (hasNote(a.row, wa.epoch) || s.notesRemoved && s.admitted > 0) {
			if !wa.activities.hasRoom(q.work, q.options, s.admitted+1) {
				return false
			}
			wa.notes.removeNote(a)
			wa.activities.setState(a, attemptCommitting)
			a.admitted, wa.state.open.needed = true, true // a refusal must not come before it has left the queue
			wa.activities.dispatchWhenCommitted(a)
			wa.recovery.countUntilCommitted(&s.admitted)
		} else if !wa.permits.tryWithPermit(a, p) {
			return false
		}
		next = wa.newTicket(wa.now)
	}
	q.memory.pop(k, next)
	wa.queues.inMemory--
	return true
}

// serveFromDisk is like [waitingAttempts.serveFromMemory].
func (wa *waitingAttempts) serveFromDisk(q *activityQueue, r rank, p *grantedPermit) (bool, error) {
	disk, id := &wa.queues.disk, q.disk.id
	first, err := disk.front(id, r)
	if err != nil {
		return false, err
	}
	addr, taskID, row, err := wa.readWaiting(first.activity)
	if err != nil {
		return false, err
	}
	in, err := wa.instances.load(api.InstanceRef{Hub: addr.Hub, ID: addr.ID})
	if err != nil {
		return false, err
	}
	if in.record == nil {
		return false, withoutRecord(in.ref, taskID)
	}
	if in.attempts[taskID] != nil || row.Canceled || in.record.IsStopped() { // it has ended, or is read again at the resumption
		return true, disk.remove(id, first, ticket{})
	}
	a := wa.activities.newAttempt(in, taskID, row)
	a.ticket, a.turn = first.ticket, first.turn
	if !first.unchecked && wa.serving.admitted == 0 && (p != nil || !hasNote(row, wa.epoch)) {
		if in.attach(a); !wa.permits.tryWithPermit(a, p) {
			wa.activities.detach(a)
			return false, nil
		}
		return true, disk.remove(id, first, wa.newTicket(wa.now))
	}
	if err := disk.remove(id, first, wa.newTicket(wa.now)); err != nil {
		return false, err
	}
	wa.permits.takePermit(a, p)
	wa.notes.removeNote(a)
	if a.admitted = true; first.unchecked {
		err = wa.recovery.begin(a)
	} else { // it must not overtake those that were admitted before it
		in.attach(a)
		wa.activities.dispatchWhenCommitted(a)
	}
	wa.recovery.countUntilCommitted(&wa.serving.admitted)
	return true, err
}
