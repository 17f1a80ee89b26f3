package executor

import (
	"math/rand/v2"
	"sync/atomic"
	"time"

	"github.com/reprise-run/reprise/engine"
	"github.com/reprise-run/reprise/internal/contract"
)

// keptExecution is an execution between two episodes.
type keptExecution struct {
	key      contract.ExecutionKey
	name     string
	label    string // in profiles, of its goroutines
	code     *engine.Execution
	episodes int64  // number of episodes that it has run or replayed
	mark     uint64 // see [contract.Marks]

	received, largestSent, held int64 // bytes of payload; see [keptExecution.mayHold]

	ran time.Duration // all its episodes without local activities, which is about what a replay would take

	paused bool       // it has run its last episode itself, and that was [history.Episode.Paused]
	local  *localCall // waits for its key; nil: none does

	knowsRewind bool  // it has the decisions that a rewind has kept
	rewindBytes int64 // their memory

	// As the cache counts it.
	certain  int64 // bytes that it holds in any case
	payloads int64 // bytes that it holds if its code has kept them
	at       int   // its place among the small or the large ones
}

// isAsExpected reports whether a request may continue the execution.
func (k *keptExecution) isAsExpected(req *contract.EpisodeRequest) bool {
	return k.episodes == req.Episodes && k.mark == req.Marks.Expected
}

// longestRiskedReplay bounds what an early episode may cost if it is discarded.
const longestRiskedReplay = 2 * time.Second

// mayRunAhead reports whether the execution takes a request that is Tentative.
func (k *keptExecution) mayRunAhead(req *contract.EpisodeRequest) bool {
	return k.isAsExpected(req) && !k.paused && k.ran < longestRiskedReplay
}

// Approximate memory of a kept execution with its coroutine, whose stack has 8 KiB, and of each
// thing that its code waits for.
const (
	executionBytes = 13 << 10
	pendingBytes   = 600
)

// largeBytes is the size from which on an execution is large.
const largeBytes = 256 << 10

// cache holds executions up to a number and a size. Beyond that it evicts one at random. Executions
// often take turns in a circle. If the oldest one were evicted, and there were one too many, the
// cache would always lose the next one, and be of no use. Large executions evict each other while they
// have more than half of the size, so that one of them cannot evict thousands of small ones.
//
// It is not safe for concurrent use, except for reading payloads.
type cache struct {
	maxExecutions int
	maxBytes      int64
	byKey         map[contract.ExecutionKey]*keptExecution
	small, large  shelf
	payloads      atomic.Int64 // of all executions
	weight        int64        // of payloads; see [memory.Heap.Weight]
	random        *rand.Rand
}

// shelf has the small or the large executions.
type shelf struct {
	all               []*keptExecution // in no order
	certain, payloads int64
}

func (s *shelf) bytes(weight int64) int64 { return s.certain + weight*s.payloads }

func newCache(maxExecutions int, maxBytes int64) *cache {
	return &cache{maxExecutions: maxExecutions, maxBytes: maxBytes, byKey: make(map[contract.ExecutionKey]*keptExecution), random: rand.New(rand.NewPCG(1, 1))}
}

func (c *cache) bytes() int64 { return c.small.bytes(c.weight) + c.large.bytes(c.weight) }

func (c *cache) shelfOf(k *keptExecution) *shelf {
	if k.certain+k.payloads >= largeBytes {
		return &c.large
	}
	return &c.small
}

// put adds an execution and returns the evicted ones, perhaps including the new one.
func (c *cache) put(k *keptExecution, weight int64) (out []*keptExecution) {
	if before := c.take(k.key); before != nil {
		out = append(out, before)
	}
	c.weight = weight
	buffered := k.code.BufferedBytes()
	// The leader has admitted the rewind, and each turn would read its decisions anew. So they alone evict only others.
	k.certain = executionBytes + pendingBytes*int64(k.code.Pending()) + min(k.rewindBytes, c.maxBytes/2) + buffered
	k.payloads = max(k.mayHold()-buffered, 0)
	if k.certain+weight*k.payloads > c.maxBytes {
		out = append(out, k)
	} else {
		c.add(k)
	}
	for len(c.byKey) > 0 && (len(c.byKey) > c.maxExecutions || c.bytes() > c.maxBytes) {
		from := c.small.all
		if len(from) == 0 || c.bytes() > c.maxBytes && c.large.bytes(weight) > c.maxBytes/2 ||
			len(c.byKey) > c.maxExecutions && len(c.large.all) > len(from) {
			from = c.large.all
		}
		out = append(out, c.remove(from[c.random.IntN(len(from))]))
	}
	return out
}

func (c *cache) add(k *keptExecution) {
	s := c.shelfOf(k)
	k.at, s.all = len(s.all), append(s.all, k)
	s.certain, s.payloads = s.certain+k.certain, s.payloads+k.payloads
	c.payloads.Add(k.payloads)
	c.byKey[k.key] = k
}

// take removes and returns the execution, or nil.
func (c *cache) take(key contract.ExecutionKey) *keptExecution {
	if k := c.byKey[key]; k != nil {
		return c.remove(k)
	}
	return nil
}

// takeEpoch removes and returns all executions of a leadership.
func (c *cache) takeEpoch(partition uint32, epoch uint64) []*keptExecution {
	return c.takeIf(func(key contract.ExecutionKey) bool { return key.Partition == partition && key.Epoch == epoch })
}

func (c *cache) takeAll() []*keptExecution {
	return c.takeIf(func(contract.ExecutionKey) bool { return true })
}

func (c *cache) takeIf(taken func(contract.ExecutionKey) bool) (out []*keptExecution) {
	for _, s := range []*shelf{&c.small, &c.large} {
		for i := len(s.all) - 1; i >= 0; i-- { // backwards, because remove fills the gap from the end
			if taken(s.all[i].key) {
				out = append(out, c.remove(s.all[i]))
			}
		}
	}
	return out
}

func (c *cache) remove(k *keptExecution) *keptExecution {
	s := c.shelfOf(k)
	last := len(s.all) - 1
	s.all[k.at] = s.all[last]
	s.all[k.at].at = k.at
	s.all[last] = nil
	s.all = s.all[:last]
	s.certain, s.payloads = s.certain-k.certain, s.payloads-k.payloads
	c.payloads.Add(-k.payloads)
	delete(c.byKey, k.key)
	return k
}
