package leader

import (
	"sync"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
)

// replies are the callers that wait for replies to updates. It is safe for concurrent use.
type replies struct {
	mu      sync.Mutex // protects the fields below
	waiters map[api.InstanceRef][]*replyWaiter
	count   int
	limit   int
}

// replyWaiter is a caller that waits for the reply to one update.
type replyWaiter struct {
	ref     api.InstanceRef
	request string
	name    string // of the update
	// firstExecution names the instance that got the update. It is empty until the loop has seen
	// the request.
	firstExecution history.ExecutionID
	told           chan api.UpdateReply // capacity 1
}

// add lets w wait. The caller must send its request only afterwards, or it may miss the reply.
func (rs *replies) add(w *replyWaiter) error {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	if rs.count >= rs.limit {
		return api.ErrOverloaded
	}
	rs.count++
	rs.waiters[w.ref] = append(rs.waiters[w.ref], w)
	return nil
}

// remove lets w wait no longer.
func (rs *replies) remove(w *replyWaiter) {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	rs.keep(w.ref, func(other *replyWaiter) bool { return other != w })
}

// keep removes the waiters of an instance for which kept returns false. Call it with mu held.
func (rs *replies) keep(ref api.InstanceRef, kept func(*replyWaiter) bool) {
	all := rs.waiters[ref]
	left := all[:0]
	for _, w := range all {
		if kept(w) {
			left = append(left, w)
		}
	}
	clear(all[len(left):])
	rs.count -= len(all) - len(left)
	if len(left) == 0 {
		delete(rs.waiters, ref)
	} else {
		rs.waiters[ref] = left
	}
}

// tell gives a reply to all callers that wait for it.
func (rs *replies) tell(r updateReply) {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	rs.keep(r.ref, func(w *replyWaiter) bool {
		if w.request != r.request {
			return true
		}
		w.told <- r.reply
		return false
	})
}

// setRun notes which of the instances that use the ID, one after the other, gets the update. w may be nil.
func (rs *replies) setRun(w *replyWaiter, first history.ExecutionID) {
	if w == nil {
		return
	}
	rs.mu.Lock()
	defer rs.mu.Unlock()
	w.firstExecution = first
}

// end tells all callers that wait for an instance that it has ended without a reply.
func (rs *replies) end(ref api.InstanceRef, firstExecution history.ExecutionID) {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	rs.keep(ref, func(w *replyWaiter) bool {
		if w.firstExecution != firstExecution {
			return true // its update went to a later instance with the same ID
		}
		w.told <- *endedReply(w.name)
		return false
	})
}
