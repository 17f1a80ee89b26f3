package leader

import (
	"bytes"
	"cmp"
	"container/heap"
	"slices"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition"
)

// activityQueue holds the attempts that wait for the same nodes and limits. The highest priority
// comes first. Within a priority, the fairness keys take turns, and the oldest attempt of a key comes
// first.
type activityQueue struct {
	key     queueKey
	bands   []*band // the highest priority first; none is empty
	length  int     // of all bands, including attempts that are no longer needed
	blocked bool    // the dispatcher had no room; until [Leader.CapacityFreed]
	served  uint64  // the value of activities.served when the queue was last served

	recovering      int // attempts that were read from the state and wait for a commit
	recordingIntent int // attempts whose intent is recorded and not committed yet

	// overflow is the key of the first pending row that is only in the state, because the
	// queue was full; nil: none. refilling is set while the queue takes them back.
	overflow  []byte
	refilling bool
}

// queueKey is the same for activities that wait for the same nodes and limits. A task hub whose limit is
// reached holds up no other one.
type queueKey struct {
	kind queueKind
	hub  history.TaskHub
}

// queueKind is an activity that needs certain nodes.
type queueKind struct{ name, version, labels string }

// compare orders queues.
func (k queueKey) compare(other queueKey) int {
	return cmp.Or(cmp.Compare(k.kind.name, other.kind.name), cmp.Compare(k.kind.version, other.kind.version),
		cmp.Compare(k.kind.labels, other.kind.labels), cmp.Compare(k.hub, other.hub))
}

// band holds the attempts of one priority.
type band struct {
	priority int32
	keys     []*keyQueue // the next one first; none is empty
	byKey    map[string]*keyQueue
}

// keyQueue holds the attempts of one fairness key, the oldest first.
type keyQueue struct {
	key     string
	waiting []*attempt
}

// push adds an attempt behind the others with its priority and fairness key. If a node has refused it, it
// comes before them again.
func (q *activityQueue) push(a *attempt) {
	priority, key := rank(a.row)
	i, found := slices.BinarySearchFunc(q.bands, priority, func(b *band, p int32) int {
		switch { // descending
		case b.priority > p:
			return -1
		case b.priority < p:
			return 1
		}
		return 0
	})
	if !found {
		q.bands = slices.Insert(q.bands, i, &band{priority: priority, byKey: make(map[string]*keyQueue)})
	}
	b := q.bands[i]
	k := b.byKey[key]
	if k == nil {
		k = &keyQueue{key: key}
		b.byKey[key] = k
		b.keys = append(b.keys, k)
	}
	place := len(k.waiting)
	if a.refused {
		place = 0
		for place < len(k.waiting) && k.waiting[place].refused {
			place++
		}
	}
	k.waiting = slices.Insert(k.waiting, place, a)
	q.length++
}

// rank returns what decides the place of an attempt in its queue.
func rank(row *partition.Activity) (priority int32, fairnessKey string) {
	if row.Options == nil {
		return 0, ""
	}
	return row.Options.Priority, row.Options.FairnessKey
}

// front returns the next attempt. The queue must not be empty.
func (q *activityQueue) front() *attempt { return q.bands[0].keys[0].waiting[0] }

// pop removes the front. The next fairness key has its turn.
func (q *activityQueue) pop() {
	b := q.bands[0]
	k := b.keys[0]
	k.waiting[0] = nil
	k.waiting = k.waiting[1:]
	b.keys[0] = nil
	b.keys = b.keys[1:]
	if len(k.waiting) > 0 {
		b.keys = append(b.keys, k)
	} else {
		delete(b.byKey, k.key)
	}
	if len(b.keys) == 0 {
		q.bands = q.bands[1:]
	}
	q.length--
}

// evict removes an attempt that would be among the last: the newest of the last fairness key
// with the lowest priority.
func (q *activityQueue) evict() *attempt {
	b := q.bands[len(q.bands)-1]
	k := b.keys[len(b.keys)-1]
	last := len(k.waiting) - 1
	evicted := k.waiting[last]
	k.waiting[last] = nil
	k.waiting = k.waiting[:last]
	if last == 0 {
		delete(b.byKey, k.key)
		b.keys = b.keys[:len(b.keys)-1]
	}
	if len(b.keys) == 0 {
		q.bands = q.bands[:len(q.bands)-1]
	}
	q.length--
	return evicted
}

// noteOverflow notes that a pending row is only in the state.
func (q *activityQueue) noteOverflow(key []byte) {
	if q.overflow == nil || bytes.Compare(key, q.overflow) < 0 {
		q.overflow = key
	}
}

// queueOf returns the queue for an activity.
func (ac *activities) queueOf(hub history.TaskHub, row *partition.Activity) *activityQueue {
	key := queueKeyOf(hub, row)
	q := ac.queues[key]
	if q == nil {
		q = &activityQueue{key: key}
		ac.queues[key] = q
		ac.hubsOf[key.kind]++
	}
	return q
}

func queueKeyOf(hub history.TaskHub, row *partition.Activity) queueKey {
	key := queueKey{queueKind{name: row.Name, version: row.Version}, hub}
	if row.Options != nil && len(row.Options.Nodes) > 0 {
		key.kind.labels = history.DescribeLabels(row.Options.Nodes)
	}
	return key
}

// dropQueue forgets an empty queue. There may be many task hubs and sets of labels.
func (ac *activities) dropQueue(q *activityQueue) {
	delete(ac.queues, q.key)
	if ac.hubsOf[q.key.kind]--; ac.hubsOf[q.key.kind] == 0 {
		delete(ac.hubsOf, q.key.kind)
	}
}

// minQueued is how many attempts a queue holds at least, however many task hubs there are.
const minQueued = 64

// mostQueued returns how many attempts a queue holds. Task hubs share the room for an activity.
func (ac *activities) mostQueued(q *activityQueue) int {
	all := ac.cfg.Limits.Attempts
	return min(max(all/ac.hubsOf[q.key.kind], minQueued), all)
}

// makeRoom reports whether a full queue has room for an attempt now: if an attempt with a
// lower priority waits, that one is left in the state.
func (ac *activities) makeRoom(q *activityQueue, a *attempt) bool {
	priority, _ := rank(a.row)
	if q.bands[len(q.bands)-1].priority >= priority {
		return false
	}
	evicted := q.evict()
	ac.queued--
	if evicted.state == attemptQueued {
		ac.leaveInState(q, evicted)
	}
	return true
}

// leaveInState forgets an attempt for which the queue has no room. It is read again later.
func (ac *activities) leaveInState(q *activityQueue, a *attempt) {
	q.noteOverflow(a.instance.addr.ActivityKey(a.id.TaskID))
	ac.detach(a)
}

// refill plans to read again what was left in the state, if the queue is half empty.
func (ac *activities) refill(q *activityQueue) {
	if q.overflow != nil && !q.refilling && q.length+q.recovering <= ac.mostQueued(q)/2 {
		q.refilling = true
		ac.refilling = append(ac.refilling, q)
	}
}

// dispatchQueued gives waiting attempts to nodes as long as these have room. See [waitingQueues]
// for the order of the queues.
func (ac *activities) dispatchQueued() {
	var waiting waitingQueues
	planned := len(ac.refilling)
	for _, q := range ac.queues {
		q.blocked = false
		switch {
		case q.length > 0:
			waiting = append(waiting, q)
		case q.recovering == 0 && q.recordingIntent == 0 && q.overflow == nil && !q.refilling:
			ac.dropQueue(q)
		default:
			ac.refill(q)
		}
	}
	slices.SortFunc(ac.refilling[planned:], func(a, b *activityQueue) int { return a.key.compare(b.key) }) // not in map order
	heap.Init(&waiting)
	for len(waiting) > 0 {
		q := waiting[0]
		if a := q.front(); a.state == attemptQueued && !ac.tryDispatch(a) {
			q.blocked = true
			ac.refill(q)
			heap.Pop(&waiting)
			continue
		}
		q.pop()
		ac.queued--
		ac.served++
		q.served = ac.served
		if q.length == 0 {
			ac.refill(q)
			heap.Pop(&waiting)
		} else {
			heap.Fix(&waiting, 0)
		}
	}
}

// waitingQueues is a heap: there may be a queue for each task hub. The first queue is the next one to serve:
// that with the highest priority, and among equals the one that was served longest ago.
type waitingQueues []*activityQueue

func (w waitingQueues) Len() int      { return len(w) }
func (w waitingQueues) Swap(i, j int) { w[i], w[j] = w[j], w[i] }
func (w *waitingQueues) Push(x any)   { *w = append(*w, x.(*activityQueue)) }

func (w waitingQueues) Less(i, j int) bool {
	return cmp.Or(cmp.Compare(w[j].bands[0].priority, w[i].bands[0].priority), cmp.Compare(w[i].served, w[j].served), w[i].key.compare(w[j].key)) < 0
}

func (w *waitingQueues) Pop() any {
	last := (*w)[len(*w)-1]
	*w = (*w)[:len(*w)-1]
	return last
}
