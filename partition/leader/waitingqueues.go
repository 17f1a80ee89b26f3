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
func (ac *activities) queueOf(hub history.TaskHub, row *partition.Activity) *activityQueue {
	w, key := &ac.waiting, queueKeyOf(hub, row)
	if q := w.byKey[key]; q != nil {
		if q.disk != nil && len(q.disk.turns) == 0 { // it may be empty now
			ac.endIfFailed(ac.reorder(q))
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
		ac.endIfFailed(ac.reorder(q))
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
func (ac *activities) enqueue(q *activityQueue, a *attempt) error {
	w, wasEmpty := &ac.waiting, q.empty()
	ac.setState(a, attemptQueued)
	size := int64(attemptBytes + len(a.row.LastFailure) + a.row.Panic.Bytes())
	for _, failed := range a.row.Attempts {
		size += int64(failed.Bytes())
	}
	if q.disk == nil && w.inMemory < ac.cfg.Limits.Attempts && ac.takeBytes(a, size) {
		ac.keepInput(a)
		q.memory.push(a)
		w.inMemory++
	} else if err := errors.Join(ac.moveToDisk(q), ac.leaveOnDisk(q, a, a.claim())); err != nil {
		return err
	}
	ac.joinedQueue(q, a.row, wasEmpty)
	return ac.grown(q, wasEmpty)
}

// enqueueUnchecked puts a pending activity into its queue on the disk, without loading its instance.
func (ac *activities) enqueueUnchecked(q *activityQueue, activity []byte, row *partition.Activity) error {
	wasEmpty := q.empty()
	if err := ac.moveToDisk(q); err != nil {
		return err
	}
	t := ac.ticketFor(row)
	a := diskAttempt{activity: activity, rank: rankOf(row), ticket: t, turn: t, unchecked: true}
	if err := ac.waiting.disk.push(q, a, false); err != nil {
		return err
	}
	if wasEmpty {
		ac.serving.wanted = true // no node was asked
	}
	ac.joinedQueue(q, row, wasEmpty)
	return ac.grown(q, wasEmpty)
}

// grown gives a queue its place after it has got an attempt.
func (ac *activities) grown(q *activityQueue, wasEmpty bool) error {
	if w := &ac.waiting; wasEmpty && q.permitQueue == nil {
		q.asleep = false
		switch {
		case len(w.awake) >= alwaysAwake && ac.nobodyRuns(q):
			return ac.putToSleep(q)
		case len(w.awake) >= maxAwakeQueues:
			w.crowded = true
			return ac.putToSleep(q)
		}
		ac.serving.noteRecent(q)
	}
	return ac.reorder(q)
}

// moveToDisk moves a queue to the disk, where it stays until it is empty.
func (ac *activities) moveToDisk(q *activityQueue) error {
	w := &ac.waiting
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
				all = append(all, ac.detachForDisk(a, k.turn))
			}
		}
		if err := w.disk.pushKey(q, all); err != nil {
			return err
		}
	}
	return nil
}

// leaveOnDisk adds an attempt to a queue on the disk, and removes it from memory.
func (ac *activities) leaveOnDisk(q *activityQueue, a *attempt, turn ticket) error {
	return ac.waiting.disk.push(q, ac.detachForDisk(a, turn), a.refused)
}

func (ac *activities) detachForDisk(a *attempt, turn ticket) diskAttempt {
	ac.detach(a)
	return diskAttempt{activity: a.instance.addr.ActivityKey(a.id.TaskID), rank: rankOf(a.row), ticket: a.ticket, turn: turn}
}

// activityDeleted is called with the key of each pending activity that the loop deletes. So nothing of a
// canceled activity, a purged instance or a deleted task hub stays in a queue on the disk.
func (ac *activities) activityDeleted(key []byte) { ac.endIfFailed(ac.waiting.disk.forget(key)) }

// reorder moves a queue to its place in the heap. It takes it out if it is empty, asleep, or waits only for a permit.
func (ac *activities) reorder(q *activityQueue) error {
	w := &ac.waiting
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
func (ac *activities) nobodyRuns(q *activityQueue) bool {
	if q.runsUntil > ac.waiting.bindings {
		return false
	}
	if errors.Is(ac.cfg.Dispatcher.Obstacle(q.work, q.options), ErrNoNode) {
		return true
	}
	q.runsUntil = ac.waiting.bindings + 1
	return false
}

func (ac *activities) putToSleep(q *activityQueue) error {
	if g := q.permitQueue; g != nil {
		ac.leavePermitQueue(q)
		ac.planPermitQueue(g)
	}
	q.asleep, ac.waiting.someAsleep = true, true
	if err := ac.moveToDisk(q); err != nil {
		return err
	}
	return ac.reorder(q)
}

// bindingsChanged looks for sleeping queues that a node runs now.
func (ac *activities) bindingsChanged() {
	ac.planRepairs()
	ac.waiting.bindings++
	ac.waiting.sweepAgain = ac.waiting.someAsleep
}

func (ac *activities) sweepDue() time.Duration {
	if w := &ac.waiting; (w.sweepAgain || w.sweepFrom != nil) && ac.permitQueues.haveRoom() {
		return w.sweepAt
	}
	return never
}

// sweep looks at the next queues on the disk, and wakes those that a node runs.
func (ac *activities) sweep() error {
	w := &ac.waiting
	if w.sweepFrom == nil {
		w.sweepAgain, w.crowded = false, false
	}
	w.sweepAt = ac.uptime + sweepPause
	budget := rowsPerPage
	for range sweepQueues {
		activity, next, err := w.disk.nextQueue(w.sweepFrom)
		if w.sweepFrom = next; err != nil || next == nil {
			return err
		}
		addr, _, row, err := ac.readWaiting(activity)
		if err != nil {
			return err
		}
		q := ac.queueOf(addr.Hub, row)
		switch {
		case !q.asleep || ac.nobodyRuns(q):
		case len(w.awake) < maxAwakeQueues:
			q.asleep, ac.serving.wanted = false, true
			ac.serving.noteRecent(q)
			err = ac.reorder(q)
		default: // the awake ones may wait for ever, and must not hold this one up
			w.crowded = true
			for served := true; served && err == nil && budget > 0 && !q.empty(); {
				served, err = ac.serve(q, &budget)
			}
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// readWaiting reads the row of an activity that waits on the disk.
func (ac *activities) readWaiting(key []byte) (addr partition.Address, taskID int32, row *partition.Activity, err error) {
	if addr, taskID, err = partition.ParseActivityKey(key); err != nil {
		return addr, taskID, nil, err
	}
	value, err := ac.state.Get(key)
	if err == nil {
		row, err = partition.DecodeActivity(value)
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
