package leader

import (
	"cmp"
	"container/heap"
	"errors"
	"fmt"
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/memory"
	"github.com/reprise-run/reprise/partition"
)

// waitingAttempts keeps the attempts for which no node has room, and offers them again in their order. It holds a
// bounded part of them in memory, and the rest on the disk.
type waitingAttempts struct {
	*base
	activities *activities
	instances  *instances
	permits    *permitWaits
	recovery   *activityRecovery
	notes      *waitNotes

	queues     waitingQueues
	serving    serving
	lastTicket uint64
	bytes      int64 // what the attempts have taken from the node's pool
}

// waitingQueues has the queues of attempts. There may be one for each task hub, activity and set of labels, so
// neither time nor memory may grow with their number.
//
// A queue that is awake stands in a heap, and is served when a node has room; see servequeues.go. A queue falls
// asleep if no node runs its activity, or if too many are awake. Then it is only on the disk, and costs nothing
// until a sweep over the disk finds it again. A queue that waits for a limiter is outside the heap; see permitqueues.go.
type waitingQueues struct {
	// byKey has all queues that are awake. Empty and sleeping ones stay until it has dropAt queues.
	byKey  map[queueKey]*activityQueue
	dropAt int
	awake  queueHeap
	// inMemory counts the attempts of all queues in memory, including those that are no longer needed.
	inMemory int
	disk     diskQueues

	bindings   uint64 // how often the bindings have changed
	someAsleep bool
	crowded    bool          // some are asleep because too many are awake
	sweepAgain bool          // a sweep must begin, after the present one
	sweepFrom  []byte        // where the present sweep goes on; nil: there is none
	sweepAt    time.Duration // by the loop's uptime
}

const (
	// fewQueues is how many queues are cheap to try whenever a node has room.
	fewQueues = 32
	// Up to alwaysAwake queues stay awake although no node runs them, as happens during a deployment.
	alwaysAwake = 3
	// maxAwakeQueues bounds the heap.
	maxAwakeQueues = 1024
	// A sweep looks at sweepQueues queues, and then leaves the loop alone for sweepPause.
	sweepQueues = 64
	sweepPause  = 10 * time.Millisecond
	// attemptBytes is about how much memory a waiting attempt takes with its row and its instance.
	attemptBytes = 1536
	// mostInMemory bounds the default of [Limits].Attempts, because a queue moves to the disk in one step of the loop.
	mostInMemory = 32 << 10
)

// attemptsFor returns the default of [Limits].Attempts: as many as the node's pool may hold. It is 0 without a pool.
func attemptsFor(pool *memory.Pool) int {
	if pool == nil {
		return 0
	}
	return int(min(pool.Size()/waitingShare/attemptBytes+1, mostInMemory))
}

// queued returns how many attempts wait.
func (w *waitingQueues) queued() int { return w.inMemory + w.disk.attempts }

// queueOf returns the queue for an activity.
func (wa *waitingAttempts) queueOf(hub history.TaskHub, row *partition.Activity) *activityQueue {
	w, key := &wa.queues, queueKeyOf(hub, row)
	if q := w.byKey[key]; q != nil {
		if q.disk != nil && len(q.disk.turns) == 0 { // it may be empty now
			wa.activities.endIfFailed(wa.reorder(q))
		}
		return q
	}
	if len(w.byKey) >= w.dropAt {
		w.dropUnused()
	}
	q := &activityQueue{key: key, work: activityWork(hub, row), index: -1}
	if key.labels != "" || key.caller != 0 || key.home != "" {
		q.options = &history.TaskOptions{Nodes: row.Options.Nodes, Caller: key.caller, Home: key.home}
	}
	w.byKey[key] = q
	if w.someAsleep = w.someAsleep && w.disk.attempts > 0; w.someAsleep {
		q.disk, q.asleep = w.disk.openQueue(key.id(), false), true
		wa.activities.endIfFailed(wa.reorder(q))
	}
	return q
}

// endIfFailed ends the leadership after an error that cannot be returned.
func (ac *activities) endIfFailed(err error) {
	if err != nil {
		ac.broken = err
	}
}

// dropUnused forgets the queues that are empty or asleep.
func (w *waitingQueues) dropUnused() {
	used := make(map[queueKey]*activityQueue)
	for key, q := range w.byKey {
		if !q.asleep && !q.empty() || q.recordingIntent > 0 {
			used[key] = q
			continue
		}
		if w.setAside(q); q.disk != nil {
			w.closeDisk(q)
		}
	}
	w.byKey, w.dropAt = used, 2*len(used)+256
}

func (w *waitingQueues) closeDisk(q *activityQueue) {
	delete(w.disk.open, q.disk.id)
	q.disk = nil
}

// enqueue makes an attempt wait in its queue.
func (wa *waitingAttempts) enqueue(q *activityQueue, a *attempt) error {
	w, wasEmpty := &wa.queues, q.empty()
	wa.activities.setState(a, attemptQueued)
	size := int64(attemptBytes + len(a.row.LastFailure) + a.row.Panic.Bytes())
	for _, failed := range a.row.Attempts {
		size += int64(failed.Bytes())
	}
	if q.disk == nil && w.inMemory < wa.cfg.Limits.Attempts && wa.takeBytes(a, size) {
		wa.keepInput(a)
		q.memory.push(a)
		w.inMemory++
	} else if err := errors.Join(wa.moveToDisk(q), wa.leaveOnDisk(q, a, a.claim())); err != nil {
		return err
	}
	wa.permits.joinedQueue(q, a.row, wasEmpty)
	return wa.grown(q, wasEmpty)
}

// enqueueUnchecked puts a pending activity into its queue on the disk, without loading its instance.
func (wa *waitingAttempts) enqueueUnchecked(q *activityQueue, activity []byte, row *partition.Activity) error {
	wasEmpty := q.empty()
	if err := wa.moveToDisk(q); err != nil {
		return err
	}
	t := wa.ticketFor(row)
	a := diskAttempt{activity: activity, rank: rankOf(row), ticket: t, turn: t, unchecked: true}
	if err := wa.queues.disk.push(q, a, false); err != nil {
		return err
	}
	if wasEmpty {
		wa.serving.wanted = true // no node was asked
	}
	wa.permits.joinedQueue(q, row, wasEmpty)
	return wa.grown(q, wasEmpty)
}

// grown gives a queue its place after it has got an attempt.
func (wa *waitingAttempts) grown(q *activityQueue, wasEmpty bool) error {
	if w := &wa.queues; wasEmpty && q.permitQueue == nil {
		q.asleep = false
		switch {
		case len(w.awake) >= alwaysAwake && wa.nobodyRuns(q):
			return wa.putToSleep(q)
		case len(w.awake) >= maxAwakeQueues:
			w.crowded = true
			return wa.putToSleep(q)
		}
		wa.serving.noteRecent(q)
	}
	return wa.reorder(q)
}

// moveToDisk moves a queue to the disk, where it stays until it is empty.
func (wa *waitingAttempts) moveToDisk(q *activityQueue) error {
	w := &wa.queues
	if q.disk != nil {
		return nil
	}
	q.disk = w.disk.openQueue(q.key.id(), true)
	keys := q.memory.keys
	w.inMemory -= q.memory.length
	q.memory = memoryQueue{}
	for _, k := range keys {
		var all []diskAttempt
		for _, a := range k.waiting {
			if a.state == attemptQueued {
				all = append(all, wa.detachForDisk(a, k.turn))
			}
		}
		if err := w.disk.pushKey(q, all); err != nil {
			return err
		}
	}
	return nil
}

// leaveOnDisk adds an attempt to a queue on the disk, and removes it from memory.
func (wa *waitingAttempts) leaveOnDisk(q *activityQueue, a *attempt, turn ticket) error {
	return wa.queues.disk.push(q, wa.detachForDisk(a, turn), a.refused)
}

func (wa *waitingAttempts) detachForDisk(a *attempt, turn ticket) diskAttempt {
	wa.activities.detach(a)
	return diskAttempt{activity: a.instance.addr.ActivityKey(a.id.TaskID), rank: rankOf(a.row), ticket: a.ticket, turn: turn}
}

// activityDeleted is called with the key of each pending activity that the loop deletes. So nothing of a
// canceled activity, a purged instance or a deleted task hub stays in a queue on the disk.
func (wa *waitingAttempts) activityDeleted(key []byte) {
	wa.activities.endIfFailed(wa.queues.disk.forget(key))
}

// reorder moves a queue to its place in the heap. It takes it out if it is empty, asleep, or waits only for a permit.
func (wa *waitingAttempts) reorder(q *activityQueue) error {
	w := &wa.queues
	if q.disk != nil {
		next, found, err := w.disk.nextRank(q.disk)
		if err != nil {
			return err
		}
		if q.priority = next.priority; !found {
			w.closeDisk(q)
			q.asleep = false
		}
	} else if q.memory.length > 0 {
		q.priority = q.memory.keys[0].rank.priority
	}
	switch {
	case q.asleep || q.empty() || q.permitQueue != nil && !q.onStandby():
		w.setAside(q)
	case q.index < 0:
		heap.Push(&w.awake, q)
	default:
		heap.Fix(&w.awake, q.index)
	}
	return nil
}

// setAside takes a queue out of the heap.
func (w *waitingQueues) setAside(q *activityQueue) {
	if q.index >= 0 {
		heap.Remove(&w.awake, q.index)
	}
}

// nobodyRuns reports whether a queue must wait until [Leader.BindingsChanged].
func (wa *waitingAttempts) nobodyRuns(q *activityQueue) bool {
	if q.runsUntil > wa.queues.bindings {
		return false
	}
	if errors.Is(wa.cfg.Dispatcher.Obstacle(q.work, q.options), ErrNoNode) {
		return true
	}
	q.runsUntil = wa.queues.bindings + 1
	return false
}

func (wa *waitingAttempts) putToSleep(q *activityQueue) error {
	if g := q.permitQueue; g != nil {
		wa.permits.leavePermitQueue(q)
		wa.permits.planPermitQueue(g)
	}
	q.asleep, wa.queues.someAsleep = true, true
	if err := wa.moveToDisk(q); err != nil {
		return err
	}
	return wa.reorder(q)
}

// bindingsChanged looks for sleeping queues that a node runs now.
func (wa *waitingAttempts) bindingsChanged() {
	wa.activities.planRepairs()
	wa.queues.bindings++
	wa.queues.sweepAgain = wa.queues.someAsleep
}

func (wa *waitingAttempts) sweepDue() time.Duration {
	if w := &wa.queues; (w.sweepAgain || w.sweepFrom != nil) && wa.permits.queues.haveRoom() {
		return w.sweepAt
	}
	return never
}

// sweep looks at the next queues on the disk, and wakes those that a node runs.
func (wa *waitingAttempts) sweep() error {
	w := &wa.queues
	if w.sweepFrom == nil {
		w.sweepAgain, w.crowded = false, false
	}
	w.sweepAt = wa.uptime + sweepPause
	budget := rowsPerPage
	for range sweepQueues {
		activity, next, err := w.disk.nextQueue(w.sweepFrom)
		if w.sweepFrom = next; err != nil || next == nil {
			return err
		}
		addr, _, row, err := wa.readWaiting(activity)
		if err != nil {
			return err
		}
		q := wa.queueOf(addr.Hub, row)
		switch {
		case !q.asleep || wa.nobodyRuns(q):
		case len(w.awake) < maxAwakeQueues:
			q.asleep, wa.serving.wanted = false, true
			wa.serving.noteRecent(q)
			err = wa.reorder(q)
		default: // the awake ones may wait for ever, and must not hold this one up
			w.crowded = true
			for served := true; served && err == nil && budget > 0 && !q.empty(); {
				served, err = wa.serve(q, &budget)
			}
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// readWaiting reads the row of an activity that waits on the disk.
func (wa *waitingAttempts) readWaiting(key []byte) (addr partition.Address, taskID int32, row *partition.Activity, err error) {
	if addr, taskID, err = partition.ParseActivityKey(key); err != nil {
		return addr, taskID, nil, err
	}
	if row, err = partition.ReadActivity(&wa.state, addr, taskID); err == nil && row == nil {
		err = errors.New("it is not pending")
	}
	if err != nil {
		err = fmt.Errorf("read waiting activity %d of %s: %w", taskID, addr, err)
	}
	return addr, taskID, row, err
}

// queueHeap has the next queue to serve first: that with the highest priority, and among equals the one that was
// served longest ago.
type queueHeap []*activityQueue

func (h queueHeap) Len() int { return len(h) }

func (h queueHeap) Less(i, j int) bool {
	if c := cmp.Or(cmp.Compare(h[j].priority, h[i].priority), cmp.Compare(h[i].served, h[j].served)); c != 0 {
		return c < 0
	}
	return h[i].key.compare(h[j].key) < 0
}

func (h queueHeap) Swap(i, j int) {
	h[i], h[j] = h[j], h[i]
	h[i].index, h[j].index = i, j
}

func (h *queueHeap) Push(x any) {
	q := x.(*activityQueue)
	q.index = len(*h)
	*h = append(*h, q)
}

func (h *queueHeap) Pop() any {
	last := len(*h) - 1
	q := (*h)[last]
	(*h)[last], q.index = nil, -1
	*h = (*h)[:last]
	return q
}
