package activities

import (
	"fmt"

	"github.com/reprise-run/reprise/cluster/internal/hosts/slots"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/internal/memory"
	"github.com/reprise-run/reprise/internal/peer"
)

// smallBytes is the size up to which an attempt or a result never waits for memory. The number of slots bounds these.
const smallBytes = 16 << 10

// attemptMemory counts the inputs of the attempts that run on a node, and the results that wait there to be
// recorded. The runner's mu guards it.
//
// Large attempts share three quarters of the pool. Beyond that, an activity gets at most half of what is free. One
// attempt at a time may exceed the pool, if its activity has no other large one: so any size can run.
type attemptMemory struct {
	pool   *memory.Pool
	large  map[slots.User]int // bytes
	beyond *charge            // the one that exceeds the pool; nil: none
	// results has the recent size of the results of an activity, if that is large.
	results map[string]int
}

// charge is the memory of one attempt.
type charge struct {
	user slots.User
	// input lasts until the function returns. It stands for the decoded value, too.
	input int
	// result is an estimate while the attempt runs.
	result int
}

func (c *charge) bytes() int { return c.input + c.result }

func newAttemptMemory(pool *memory.Pool) attemptMemory {
	return attemptMemory{pool: pool, large: make(map[slots.User]int), results: make(map[string]int)}
}

func taskBytes(task *contract.ActivityTask) int { return len(task.Input) + len(task.Progress) }

func resultBytes(r *contract.ActivityResult) int {
	return len(r.Result) + r.Failure.Bytes() + len(r.Progress) + r.Written.Bytes() + r.Early.Bytes()
}

// need returns the most that an attempt is expected to hold. Its result takes the place of its input.
func (m *attemptMemory) need(task *contract.ActivityTask) int {
	return max(taskBytes(task), m.results[task.Name])
}

// admits reports whether another attempt may begin.
func (m *attemptMemory) admits(u slots.User, bytes int) bool {
	return m.fits(u, bytes) || m.beyond == nil && m.large[u] == 0
}

// fits reports whether the pool has room for another attempt.
func (m *attemptMemory) fits(u slots.User, bytes int) bool {
	if bytes <= smallBytes {
		return true
	}
	free := m.pool.Size() - m.pool.Used()
	if m.beyond != nil && m.beyond.user != u {
		free += int64(m.beyond.bytes())
	}
	return free-int64(bytes) >= m.pool.Size()/4 || 2*int64(m.large[u]+bytes) <= free
}

// begin counts an attempt that was admitted.
func (m *attemptMemory) begin(c *charge, task *contract.ActivityTask) {
	c.user = userOf(task)
	need, input := m.need(task), taskBytes(task)
	if m.beyond == nil && !m.fits(c.user, need) {
		m.beyond = c
	}
	m.set(c, input, need-input)
}

// ended counts the result of an attempt. overdue says that its function still runs.
func (m *attemptMemory) ended(c *charge, result int, overdue bool) {
	// After a single large result, the estimate falls quickly.
	if expected := max(result, m.results[c.user.Activity]/2); expected > smallBytes {
		if len(m.results) >= maxDurations {
			clear(m.results)
		}
		m.results[c.user.Activity] = expected
	} else {
		delete(m.results, c.user.Activity)
	}
	if overdue {
		m.set(c, c.input, result)
	} else {
		m.set(c, 0, result)
	}
}

// set changes what an attempt holds.
func (m *attemptMemory) set(c *charge, input, result int) {
	before := c.bytes()
	c.input, c.result = input, result
	after := c.bytes()
	m.pool.Add(int64(after))
	m.pool.Give(int64(before))
	if before > smallBytes {
		slots.Add(m.large, c.user, -before)
	}
	if after > smallBytes {
		slots.Add(m.large, c.user, after)
	} else if m.beyond == c {
		m.beyond = nil
	}
}

// describe says who has the memory.
func (m *attemptMemory) describe(node peer.NodeID, only history.TaskHub) string {
	mib := func(bytes int) string { return fmt.Sprintf("%.1f MiB", float64(bytes)/(1<<20)) }
	text := fmt.Sprintf("node %s has too little of its %s of memory for attempts left", node, mib(int(m.pool.Size())))
	if len(m.large) == 0 {
		return text
	}
	return text + "; " + slots.DescribeFor(only, m.large, mib)
}
