package activities

import (
	"maps"
	"slices"
	"time"

	"github.com/reprise-run/reprise/cluster/internal/hosts/slots"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/internal/peer"
)

// When an attempt ends, the node that asks first gets its room. The runner's own node is always the fastest. So
// its backlog would keep the partitions of other nodes waiting for as long as it lasts. Therefore the runner calls a
// node that has been starved for a while, and refuses the activity to the others until that node has asked.

const (
	// starvedAfter is how long a node waits before it is called, and between two calls. It bounds how often room
	// stays unused for a round trip.
	starvedAfter = 100 * time.Millisecond
	// callTimeout is how long room is kept for a node that was called. It may have no attempts left.
	callTimeout = 250 * time.Millisecond
	// waiterLife is when a node is forgotten that has not asked again. A dispatcher with waiting attempts asks sooner.
	waiterLife = memoryPause + 3*time.Second
)

// nodeLines has the nodes that wait for room, by activity and task hub. The runner's mu guards it.
type nodeLines map[slots.User]*nodeLine

// nodeLine has the nodes that wait for the same room, the next one first.
type nodeLine struct {
	waiters []*nodeWaiter
	call    *nodeCall // nil: no node is called
}

// nodeWaiter is a node that was refused.
type nodeWaiter struct {
	node        peer.NodeID
	since, last time.Time // when it began to wait, and when it last asked
	overtaken   bool      // another node has got room meanwhile
	starved     bool      // it was refused again after that
}

// nodeCall keeps room for a node.
type nodeCall struct {
	node     peer.NodeID
	yielded  []peer.NodeID // were refused for its sake
	answered chan struct{}
}

// mustYield reports whether a node has to leave the room for an attempt to another one. Call with mu held.
func (w *Runner) mustYield(from peer.NodeID, task *contract.ActivityTask) bool {
	line := w.lines[userOf(task)]
	if line == nil {
		return false
	}
	if line.call == nil {
		next := line.starvedBefore(from, time.Now())
		if next == nil {
			return false
		}
		call, scope := &nodeCall{node: next.node, answered: make(chan struct{})}, task.Name
		if task.ForWorker && !task.ForGoWorker {
			scope = workersScope
		}
		line.call = call
		w.cfg.Tasks.Go(func() { w.callNode(line, call, scope) })
	}
	if line.call.node == from {
		return false
	}
	if !slices.Contains(line.call.yielded, from) {
		line.call.yielded = append(line.call.yielded, from)
	}
	return true
}

// starvedBefore returns the node that has its turn before the given one, or nil.
func (l *nodeLine) starvedBefore(node peer.NodeID, now time.Time) *nodeWaiter {
	for _, waiter := range l.waiters {
		if waiter.node == node {
			break
		}
		if waiter.starved && now.Sub(waiter.since) >= starvedAfter && now.Sub(waiter.last) < waiterLife {
			return waiter
		}
	}
	return nil
}

// callNode tells a node that there is room, and the others when it has had its chance.
func (w *Runner) callNode(line *nodeLine, call *nodeCall, scope string) {
	w.tellRoom(call.node, scope)
	select {
	case <-call.answered:
	case <-time.After(callTimeout):
	case <-w.cfg.Ctx.Done():
		return
	}
	w.mu.Lock()
	if line.call == call {
		line.call = nil
		line.remove(call.node)
	}
	w.mu.Unlock()
	for _, node := range call.yielded {
		w.tellRoom(node, scope)
	}
}

// taken notes that a node has got room. One that needed a call stays in the line, because it would lose the next
// race, too.
func (ls nodeLines) taken(node peer.NodeID, u slots.User) {
	line := ls[u]
	if line == nil {
		return
	}
	now := time.Now()
	line.remove(node)
	line.dropSilent(now)
	for _, other := range line.waiters {
		other.overtaken = true
	}
	if line.endCall(node) {
		line.waiters = append(line.waiters, &nodeWaiter{node: node, since: now, last: now, starved: true})
	}
	if line.unused() {
		delete(ls, u)
	}
}

// refused notes that a node has got no room.
func (ls nodeLines) refused(node peer.NodeID, u slots.User, now time.Time) {
	line := ls.lineOf(u, now)
	if line == nil {
		return
	}
	called := line.endCall(node)
	i := slices.IndexFunc(line.waiters, func(waiter *nodeWaiter) bool { return waiter.node == node })
	if i < 0 {
		line.waiters = append(line.waiters, &nodeWaiter{node: node, since: now, last: now})
		return
	}
	waiter := line.waiters[i]
	waiter.last = now
	if called { // it could not use the room, and must not keep it from the others
		waiter.overtaken, waiter.starved = false, false
	} else if waiter.overtaken && now.Sub(waiter.since) >= starvedAfter {
		waiter.starved = true
	}
}

// lineOf returns the line of an activity; nil if there are too many.
func (ls nodeLines) lineOf(u slots.User, now time.Time) *nodeLine {
	if line := ls[u]; line != nil {
		return line
	}
	if len(ls) >= maxCrowdedOut {
		maps.DeleteFunc(ls, func(_ slots.User, line *nodeLine) bool {
			line.dropSilent(now)
			return line.unused()
		})
	}
	if len(ls) < maxCrowdedOut {
		ls[u] = &nodeLine{}
	}
	return ls[u]
}

// endCall ends the call of a node, and reports whether there was one.
func (l *nodeLine) endCall(node peer.NodeID) bool {
	if l.call == nil || l.call.node != node {
		return false
	}
	close(l.call.answered)
	l.call = nil
	return true
}

func (l *nodeLine) remove(node peer.NodeID) {
	l.waiters = slices.DeleteFunc(l.waiters, func(waiter *nodeWaiter) bool { return waiter.node == node })
}

func (l *nodeLine) dropSilent(now time.Time) {
	l.waiters = slices.DeleteFunc(l.waiters, func(waiter *nodeWaiter) bool { return now.Sub(waiter.last) >= waiterLife })
}

func (l *nodeLine) unused() bool { return len(l.waiters) == 0 && l.call == nil }
