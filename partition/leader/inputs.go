package leader

import (
	"sync"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/internal/chans"
)

// input is something for the loop to handle: a request, a result, the end of an episode.
type input interface {
	// handle runs on the loop. An error ends the leadership.
	handle(l *loop) error
	// fail is called instead if the leadership has ended.
	fail()
}

// inputKind decides how many inputs may wait.
type inputKind int

const (
	requestInputs    inputKind = iota
	managementInputs           // requests that may end an overload; push tells them from the others
	resultInputs
	laneInputs
	internalInputs // no limit: the loop itself has asked for them
	inputKinds
)

// inputQueue brings inputs to the loop. It is safe for concurrent use.
type inputQueue struct {
	signal chan struct{} // capacity 1; wakes the loop

	mu      sync.Mutex // protects the fields below
	closed  bool
	items   []input
	counts  [inputKinds]int // since the loop took the items last
	limits  [inputKinds]int // 0: none
	missing missingAnswers
}

func newInputQueue(l Limits) *inputQueue {
	q := &inputQueue{signal: make(chan struct{}, 1)}
	q.limits[requestInputs], q.limits[resultInputs], q.limits[laneInputs] = l.Requests, l.Results, l.Lanes
	q.limits[managementInputs] = l.Requests
	return q
}

// push hands an input to the loop. It fails with [api.ErrOverloaded] if too many of its kind wait,
// and with [api.ErrNotLeading] if the loop has ended. Then the caller keeps the input.
func (q *inputQueue) push(i input, kind inputKind) error {
	if kind == requestInputs && isManagement(i) {
		kind = managementInputs
	}
	q.mu.Lock()
	if q.closed {
		q.mu.Unlock()
		return api.ErrNotLeading
	}
	if limit := q.limits[kind]; limit > 0 && q.counts[kind] >= limit {
		q.mu.Unlock()
		if _, ok := i.(*request); ok && kind == requestInputs {
			return overloaded("too many requests wait for the leader", 0)
		}
		return api.ErrOverloaded // a caller may have done a part of its work, such as the root of a tree
	}
	q.counts[kind]++
	q.items = append(q.items, i)
	quiet := q.missing.arrived(i)
	q.mu.Unlock()
	if !quiet {
		q.wake()
	}
	return nil
}

// isManagement reports whether a request is one of an operator. These have room of their own, so that
// an overload does not keep out what would end it.
func isManagement(i input) bool {
	switch q := i.(type) {
	case *query, *tellQuestion:
		return false
	case *request:
		switch command := q.command.(type) {
		case *startCommand:
			return command.Instance.Hub == jobsHub
		case *forkCommand, *raiseCommand, *updateCommand, *signalCommand, *callCommand, *completeCommand, *heartbeatCommand:
			return false
		}
	}
	return true
}

// collect lets answers of workers wake the loop only when the missing ones are complete. That holds until the loop
// takes inputs. The loop must also wake up by itself, because the answers may never come.
func (q *inputQueue) collect(missing missingAnswers) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.missing = missing
}

// wake lets the loop take a step.
func (q *inputQueue) wake() {
	chans.Signal(q.signal)
}

// take returns all inputs. The queue uses the memory of spare for the next ones.
func (q *inputQueue) take(spare []input) []input {
	q.mu.Lock()
	defer q.mu.Unlock()
	items := q.items
	q.items = spare[:0]
	q.counts, q.missing = [inputKinds]int{}, missingAnswers{}
	return items
}

// close refuses further inputs and returns those that wait.
func (q *inputQueue) close() []input {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.closed = true
	items := q.items
	q.items = nil
	return items
}
