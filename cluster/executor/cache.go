package executor

import (
	"math/rand/v2"

	"github.com/reprise-run/reprise/engine"
	"github.com/reprise-run/reprise/partition/leader"
)

// keptExecution is an execution between two episodes.
type keptExecution struct {
	key      leader.ExecutionKey
	name     string
	label    string // in profiles, of its goroutines
	code     *engine.Execution
	episodes int64 // number of episodes that it has run or replayed
	bytes    int64 // of the payloads in its history
	counted  int64 // its size as the cache counts it
	at       int   // its place in the cache

	knowsRewind bool // it has the decisions that a rewind has kept
}

// Approximate memory of a kept execution with its coroutine, whose stack has 8 KiB, and of each
// thing that its code waits for.
const (
	executionBytes = 13 << 10
	pendingBytes   = 600
)

// share limits the counted size of one execution to a part of the cache. An execution with
// a long history must not evict all others: it needs much less memory than its history, and
// is the most expensive to replay.
const share = 8

// cache holds executions up to a number and a size. Beyond that it evicts one at random. Executions
// often take turns in a circle. If the oldest one were evicted, and there were one too many, the
// cache would always lose the next one, and be of no use. It is not safe for concurrent use.
type cache struct {
	maxExecutions int
	maxBytes      int64
	byKey         map[leader.ExecutionKey]*keptExecution
	all           []*keptExecution // in no order
	bytes         int64
	random        *rand.Rand
}

func newCache(maxExecutions int, maxBytes int64) *cache {
	return &cache{maxExecutions: maxExecutions, maxBytes: maxBytes, byKey: make(map[leader.ExecutionKey]*keptExecution), random: rand.New(rand.NewPCG(1, 1))}
}

// put adds an execution and returns the evicted ones, perhaps including the new one.
func (c *cache) put(k *keptExecution) (out []*keptExecution) {
	if before := c.take(k.key); before != nil {
		out = append(out, before)
	}
	k.at = len(c.all)
	c.all = append(c.all, k)
	c.byKey[k.key] = k
	k.counted = min(executionBytes+k.bytes+pendingBytes*int64(k.code.Pending()), c.maxBytes/share)
	c.bytes += k.counted
	for len(c.all) > 0 && (len(c.all) > c.maxExecutions || c.bytes > c.maxBytes) {
		out = append(out, c.remove(c.all[c.random.IntN(len(c.all))]))
	}
	return out
}

// take removes and returns the execution, or nil.
func (c *cache) take(key leader.ExecutionKey) *keptExecution {
	if k := c.byKey[key]; k != nil {
		return c.remove(k)
	}
	return nil
}

// takeEpoch removes and returns all executions of a leadership.
func (c *cache) takeEpoch(partition uint32, epoch uint64) []*keptExecution {
	return c.takeIf(func(key leader.ExecutionKey) bool { return key.Partition == partition && key.Epoch == epoch })
}

func (c *cache) takeAll() []*keptExecution {
	return c.takeIf(func(leader.ExecutionKey) bool { return true })
}

func (c *cache) takeIf(taken func(leader.ExecutionKey) bool) (out []*keptExecution) {
	for i := len(c.all) - 1; i >= 0; i-- { // backwards, because remove fills the gap from the end
		if taken(c.all[i].key) {
			out = append(out, c.remove(c.all[i]))
		}
	}
	return out
}

func (c *cache) remove(k *keptExecution) *keptExecution {
	last := len(c.all) - 1
	c.all[k.at] = c.all[last]
	c.all[k.at].at = k.at
	c.all[last] = nil
	c.all = c.all[:last]
	delete(c.byKey, k.key)
	c.bytes -= k.counted
	return k
}
