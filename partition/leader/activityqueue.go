package leader

import (
	"bytes"
	"cmp"
	"container/heap"
	"encoding/binary"
	"slices"
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition"
)

// activityQueue holds the attempts that wait for the same nodes and limits. The highest priority
// comes first. Within a priority, the fairness keys take turns, and the oldest attempt of a key comes
// first. All its attempts are either in memory or on the disk.
type activityQueue struct {
	key     queueKey
	work    history.Work
	options *history.TaskOptions // only the labels and the caller; nil: none

	memory memoryQueue
	disk   *diskQueue // nil: the attempts are in memory

	recordingIntent int // attempts whose intent is recorded and not committed yet

	// Its place among the queues; see [waitingQueues].
	index       int   // in the heap; -1: it is not there
	priority    int32 // of its first attempt
	served      uint64
	asleep      bool
	permitQueue *permitQueue // in which it stands; nil: none
	runsUntil   uint64       // a node runs it, at least until the bindings have changed so often
	recent      bool
	pausedUntil time.Duration // by the loop's uptime
	// standbySince is set while it is both in its permit queue and in the heap; see permitstandby.go.
	standbySince time.Time
}

// queueKey is the same for activities that wait for the same nodes and limits. A task hub whose limit is
// reached holds up no other one.
type queueKey struct {
	name, version, labels string
	hub                   history.TaskHub
	limiter, limiterKey   string
	caller                uint64
	home                  string
}

func queueKeyOf(hub history.TaskHub, row *partition.Activity) queueKey {
	key := queueKey{name: row.Name, version: row.Version, hub: hub, caller: row.Caller(), home: row.Home()}
	if row.Options != nil && len(row.Options.Nodes) > 0 {
		key.labels = history.DescribeLabels(row.Options.Nodes)
	}
	if use := limiterUseOf(row); use != nil {
		key.limiter, key.limiterKey = use.Limiter, use.Key
	}
	return key
}

// compare orders queues.
func (k queueKey) compare(other queueKey) int {
	return cmp.Or(cmp.Compare(k.name, other.name), cmp.Compare(k.version, other.version),
		cmp.Compare(k.labels, other.labels), cmp.Compare(k.hub, other.hub),
		cmp.Compare(k.limiter, other.limiter), cmp.Compare(k.limiterKey, other.limiterKey), cmp.Compare(k.caller, other.caller),
		cmp.Compare(k.home, other.home))
}

// empty reports whether the queue is known to have no attempt.
func (q *activityQueue) empty() bool {
	return q.memory.length == 0 && (q.disk == nil || q.disk.empty())
}

// rank is what the orchestrator has said about the order of an activity.
type rank struct {
	priority    int32
	fairnessKey string
}

func rankOf(row *partition.Activity) rank {
	if row.Options == nil {
		return rank{}
	}
	return rank{row.Options.Priority, row.Options.FairnessKey}
}

// ticket is a time, and a number that orders equal times. Its bytes sort by both. An attempt has one
// for the time since which it may begin. A fairness key has one for its next turn: first that of its
// oldest attempt, and after a turn a new one.
type ticket [16]byte

func (t ticket) compare(other ticket) int { return bytes.Compare(t[:], other[:]) }

func (t ticket) time() time.Time { return time.Unix(0, int64(binary.BigEndian.Uint64(t[:])^1<<63)) }

// newTicket returns a ticket that comes after all others for the same time.
func (wa *waitingAttempts) newTicket(at time.Time) (t ticket) {
	wa.lastTicket++
	binary.BigEndian.PutUint64(t[:], uint64(at.UnixNano())^1<<63)
	binary.BigEndian.PutUint64(t[8:], wa.lastTicket)
	return t
}

// ticketFor returns the ticket of an activity's present attempt. The time comes from the row, so every
// leader finds the same order. A retry waits from the end of its back-off.
func (wa *waitingAttempts) ticketFor(row *partition.Activity) ticket {
	if row.NextAttempt.After(row.First) {
		return wa.newTicket(row.NextAttempt)
	}
	return wa.newTicket(row.First)
}

// claim returns the turn for an attempt's fairness key, if the attempt is its only one. A refused attempt
// brings back the turn that it has used up. Leaders offer many attempts at a time, and a node may take only one.
func (a *attempt) claim() ticket {
	if a.refused && a.turn != (ticket{}) {
		return a.turn
	}
	return a.ticket
}

// turnWith returns the turn of a fairness key that gets another attempt with a claim. first is the ticket of
// its oldest attempt so far.
func turnWith(turn, first, claim ticket, refused bool) ticket {
	if (refused || turn == first) && claim.compare(turn) < 0 {
		return claim
	}
	return turn
}

// memoryQueue is a queue in memory.
type memoryQueue struct {
	keys   keyHeap
	byRank map[rank]*keyQueue
	length int // including attempts that are no longer needed
}

// keyQueue holds the attempts of one priority and fairness key, the oldest first. It is not empty.
type keyQueue struct {
	rank    rank
	turn    ticket
	waiting []*attempt
	index   int // in the heap
}

// push adds an attempt.
func (m *memoryQueue) push(a *attempt) {
	m.length++
	r := rankOf(a.row)
	k := m.byRank[r]
	if k == nil {
		if m.byRank == nil {
			m.byRank = make(map[rank]*keyQueue)
		}
		k = &keyQueue{rank: r, turn: a.claim(), waiting: []*attempt{a}}
		m.byRank[r] = k
		heap.Push(&m.keys, k)
		return
	}
	k.turn = turnWith(k.turn, k.waiting[0].ticket, a.claim(), a.refused)
	i, _ := slices.BinarySearchFunc(k.waiting, a.ticket, func(b *attempt, t ticket) int { return b.ticket.compare(t) })
	k.waiting = slices.Insert(k.waiting, i, a)
	heap.Fix(&m.keys, k.index)
}

// takeFirstKey takes the fairness key whose turn it is out of the order, so that the next one shows. It must be put back.
func (m *memoryQueue) takeFirstKey() *keyQueue { return heap.Pop(&m.keys).(*keyQueue) }

func (m *memoryQueue) putKeysBack(keys []*keyQueue) {
	for _, k := range keys {
		heap.Push(&m.keys, k)
	}
}

// pop removes the oldest attempt of a fairness key, and gives that the next turn. With the zero ticket, it keeps its turn.
func (m *memoryQueue) pop(k *keyQueue, next ticket) {
	k.waiting[0].turn = k.turn
	k.waiting[0] = nil
	k.waiting = k.waiting[1:]
	switch m.length--; {
	case m.length == 0:
		*m = memoryQueue{} // a map never shrinks
	case len(k.waiting) == 0:
		delete(m.byRank, k.rank)
		heap.Remove(&m.keys, k.index)
	case next != ticket{}:
		k.turn = next
		heap.Fix(&m.keys, k.index)
	}
}

// keyHeap has the fairness key first whose turn it is.
type keyHeap []*keyQueue

func (h keyHeap) Len() int { return len(h) }

func (h keyHeap) Less(i, j int) bool {
	return cmp.Or(cmp.Compare(h[j].rank.priority, h[i].rank.priority), h[i].turn.compare(h[j].turn)) < 0
}

func (h keyHeap) Swap(i, j int) {
	h[i], h[j] = h[j], h[i]
	h[i].index, h[j].index = i, j
}

func (h *keyHeap) Push(x any) {
	k := x.(*keyQueue)
	k.index = len(*h)
	*h = append(*h, k)
}

func (h *keyHeap) Pop() any {
	last := len(*h) - 1
	k := (*h)[last]
	(*h)[last] = nil
	*h = (*h)[:last]
	return k
}
