package gateway

import (
	"math/rand/v2"
	"slices"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/cluster/internal/hosts/slots"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/internal/peer"
	"github.com/reprise-run/reprise/internal/workerwire"
)

// A worker takes each attempt that it is sent. So the node counts its slots, its memory and the limits of its
// activities, and chooses among its workers.

const (
	// compared is how many workers with room are compared for an attempt. More would hardly spread the load better.
	compared = 8
	// smallBytes is the size up to which an attempt never waits for memory. The slots bound these.
	smallBytes = 16 << 10
	// maxAttemptBytes bounds the memory for attempts that a worker states.
	maxAttemptBytes = 1 << 30
	// maxWaiters bounds the waiters of a task hub. Others are not told; they try again by themselves.
	maxWaiters = 256
)

// Refusal says why no worker takes an attempt.
type Refusal uint8

// The refusals, from the least to the most telling.
const (
	Full    Refusal = iota + 1 // no worker that runs it has room, or there is none
	Crowded                    // the rest of the slots or of the memory is kept for other activities
	Limited                    // the limits of the activity allow no more on the workers that have room
)

// rooms has the workers that are connected, for choosing among them. The gateway's mu guards it.
type rooms struct {
	hubs    map[history.TaskHub]*hubRoom // of those that have workers
	overdue map[string]int               // functions that run on after their attempt, by activity
}

// hubRoom has the workers of a task hub, and the nodes that wait for them.
type hubRoom struct {
	links   []*link
	waiters map[waiterKey]*waiter
}

type waiterKey struct {
	node             peer.NodeID
	activity, labels string
}

// waiter is a node whose attempt was refused.
type waiter struct {
	need
	tell  func()
	timer *time.Timer // not nil if a rate held it back
}

// need is what an attempt needs of a worker.
type need struct {
	activity string
	function string // see [Config].BoundAs
	options  *history.TaskOptions
	bytes    int
	unread   bool // see [contract.ActivityTask]
	from     peer.NodeID
	invites  string // the process that is invited to an early episode
}

// linkRoom is what a worker's attempts use. The gateway's mu guards it.
type linkRoom struct {
	attempts int
	slots    slots.Table
	limits   map[string]*activityLimit // of the activities that have any; a function that runs on counts

	maxBytes   int
	largeBytes int
	large      map[string]int // bytes by activity
}

func newLinkRoom(o workerwire.Offer) linkRoom {
	limits := make(map[string]*activityLimit)
	for name, l := range o.About.ActivityLimits {
		limits[name] = newActivityLimit(l)
	}
	return linkRoom{limits: limits, large: make(map[string]int), maxBytes: int(min(max(o.AttemptBytes, 1), maxAttemptBytes))}
}

// openRoom lets a worker get attempts, after its first offer. Call with mu held.
func (g *Gateway) openRoom(l *link) {
	if g.rooms.hubs == nil {
		g.rooms = rooms{hubs: make(map[history.TaskHub]*hubRoom), overdue: make(map[string]int)}
	}
	hub := g.rooms.hubs[l.worker.Hub]
	if hub == nil {
		hub = &hubRoom{waiters: make(map[waiterKey]*waiter)}
		g.rooms.hubs[l.worker.Hub] = hub
	}
	hub.links = append(hub.links, l)
}

// closeRoom gives a worker no more attempts. Call with mu held.
func (g *Gateway) closeRoom(l *link) {
	if hub := g.rooms.hubs[l.worker.Hub]; hub != nil {
		if hub.links = slices.DeleteFunc(hub.links, func(other *link) bool { return other == l }); len(hub.links) == 0 {
			delete(g.rooms.hubs, l.worker.Hub)
		}
	}
}

// Take gives an attempt to a worker of this node, and does not block. After a refusal it calls tell when a worker
// may have room for the attempts of node from. It does not call it for a new worker: all nodes hear of that.
func (g *Gateway) Take(task *contract.ActivityTask, hooks Hooks, from peer.NodeID, tell func()) (*Lease, Refusal) {
	work := task.Work()
	if g.cfg.BoundAs != nil {
		work = g.cfg.BoundAs(work)
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	hub := g.rooms.hubs[task.Attempt.Hub]
	if hub == nil {
		return nil, Full
	}
	n, now := need{task.Name, work.Name, task.Options, len(task.Input) + len(task.Progress), task.Unread, from, task.Invited()}, time.Now()
	l, refusal, wait := hub.choose(n, now)
	if l == nil {
		g.await(hub, &waiter{need: n, tell: tell}, wait)
		return nil, refusal
	}
	named, err := l.sendTask(*task)
	if err != nil { // the connection is busy, or ends
		g.await(hub, &waiter{need: n, tell: tell}, 0)
		return nil, Full
	}
	if a := l.room.limits[task.Name]; a != nil {
		a.Tokens--
	}
	le := g.lease(l, task, hooks)
	if le.invited = n.invites == l.worker.Go.Process; named {
		le.holdTask(new(*task))
	}
	return le, 0
}

// choose returns a worker that uses a small part of its slots; among equals, any. After an unread input, all with room
// have the same chance, because one that cannot read inputs is always idle. If none has room, wait is the shortest time
// until the rate of one allows the attempt, or 0.
func (h *hubRoom) choose(n need, now time.Time) (best *link, refusal Refusal, wait time.Duration) {
	least, found, first := 0.0, 0, rand.IntN(len(h.links))
	for i := 0; i < len(h.links) && found < compared; i++ {
		l := h.links[(first+i)%len(h.links)]
		if why, after := l.refuses(n, now); why != 0 {
			if refusal = max(refusal, why); after > 0 && (wait == 0 || after < wait) {
				wait = after
			}
			continue
		}
		found++
		used := rand.Float64()
		if !n.unread {
			used = (float64(l.room.attempts) + used) / float64(l.fairSlots())
			if l.isDetourFrom(n.from) {
				used += detourLoad
			}
		}
		if best == nil || used < least {
			best, least = l, used
		}
	}
	if best != nil && n.invites != "" && best.worker.Go.Process != n.invites {
		for _, l := range h.links {
			if l.worker.Go.Process != n.invites || !Prefers(l.room.attempts, l.fairSlots(), best.room.attempts, best.fairSlots()) {
				continue
			}
			if why, _ := l.refuses(n, now); why == 0 {
				return l, 0, 0
			}
		}
	}
	return best, refusal, wait
}

// Prefers reports whether an attempt should go to the worker that keeps its execution, rather than to the best other
// one. That saves a trip, but must not heap up work: it may have twice the load, and one attempt more.
func Prefers(attempts, slots, otherAttempts, otherSlots int) bool {
	return (attempts-1)*otherSlots <= 2*otherAttempts*slots
}

// refuses says why a worker takes no such attempt now; 0: it does. If only its rate forbids that, wait is for how long.
func (l *link) refuses(n need, now time.Time) (_ Refusal, wait time.Duration) {
	w, capacity := &l.worker, l.slots()
	if w.Go.Stopping || l.withdrawn || l.lapsed || l.moving || l.room.attempts >= capacity || !w.BindsInGo(history.ActivityWork, n.function) || !w.MeetsLabels(n.options) {
		return Full, 0
	}
	if KeepsReserve(w) && !l.room.slots.Admits(slots.User{Activity: n.activity}, capacity) || !l.fits(n) {
		return Crowded, 0
	}
	if a := l.room.limits[n.activity]; a != nil {
		if refusal, wait := l.limitRefuses(a, now); refusal != 0 {
			return refusal, wait
		}
	}
	if !l.conn.HasRoom(n.bytes) {
		return Full, 0
	}
	return 0, 0
}

// KeepsReserve reports whether a worker keeps its last slots for activities that have few. One that binds a single
// activity does not.
func KeepsReserve(w *history.Worker) bool {
	return len(w.Names[history.ActivityWork]) > 1 || w.BindsInGo(history.ActivityWork, reprise.OtherActivities)
}

// fits reports whether a worker has the memory for an attempt. The last quarter is for activities that have no other
// large attempt. These may exceed it, so that any size can run. Its connections divide the memory like the slots,
// and only the main one may exceed its part.
func (l *link) fits(n need) bool {
	if n.bytes <= smallBytes {
		return true
	}
	r := &l.room
	maxBytes := max(int(int64(r.maxBytes)*int64(l.slots())/int64(l.worker.Limits[history.ActivityWork])), 1)
	first := r.large[n.activity] == 0 && r.largeBytes < maxBytes && (!l.isSide || r.largeBytes+n.bytes <= maxBytes)
	return first || r.largeBytes+n.bytes <= maxBytes-maxBytes/4
}

func (r *linkRoom) begin(activity string, capacity int) slots.Slot {
	r.attempts++
	r.countFunction(activity, 1)
	return r.slots.Take(slots.User{Activity: activity}, capacity)
}

// countFunction counts a function that begins (1) or has returned (-1).
func (r *linkRoom) countFunction(activity string, n int) {
	if a := r.limits[activity]; a != nil {
		a.Running += n
	}
}

// hold notes that the bytes of an attempt have changed.
func (r *linkRoom) hold(activity string, before, after int) {
	if before > smallBytes {
		r.largeBytes -= before
		slots.Add(r.large, activity, -before)
	}
	if after > smallBytes {
		r.largeBytes += after
		slots.Add(r.large, activity, after)
	}
}

// await remembers a node that was refused. If wait is set, it is told after that time at the latest. Call with mu held.
func (g *Gateway) await(hub *hubRoom, w *waiter, wait time.Duration) {
	key := waiterKey{node: w.from, activity: w.activity}
	if w.options != nil {
		key.labels = history.DescribeLabels(w.options.Nodes)
	}
	if hub.drop(key); len(hub.waiters) >= maxWaiters {
		return
	}
	if hub.waiters[key] = w; wait == 0 {
		return
	}
	w.timer = time.AfterFunc(wait, func() {
		g.mu.Lock()
		waits := hub.waiters[key] == w
		if waits {
			delete(hub.waiters, key)
		}
		g.mu.Unlock()
		if waits && g.cfg.Ctx.Err() == nil {
			w.tell()
		}
	})
}

func (h *hubRoom) drop(key waiterKey) {
	if w := h.waiters[key]; w != nil && w.timer != nil {
		w.timer.Stop()
	}
	delete(h.waiters, key)
}

// roomAt returns what to call, without mu, for the waiters whose attempts a worker has room for now. One that only a
// rate holds back is told, too, unless it has a timer: its next try gives it one. Call with mu held.
func (g *Gateway) roomAt(l *link) (tell []func()) {
	hub := g.rooms.hubs[l.worker.Hub]
	if hub == nil || len(hub.waiters) == 0 {
		return nil
	}
	now := time.Now()
	for key, w := range hub.waiters {
		if refusal, wait := l.refuses(w.need, now); refusal == 0 || wait > 0 && w.timer == nil {
			hub.drop(key)
			tell = append(tell, w.tell)
		}
	}
	return tell
}

// tellRoomAt tells the waiters whose attempts a worker has room for now.
func (g *Gateway) tellRoomAt(l *link) {
	var waiters []func()
	g.mu.Lock()
	if g.links[l.worker.ID] == l {
		waiters = g.roomAt(l)
	}
	g.mu.Unlock()
	callAll(waiters)
}

// countOverdue counts a function that runs on, if its activity has limits. Call with mu held.
func (g *Gateway) countOverdue(le *Lease, n int) {
	if le.link.room.limits[le.activity] != nil {
		slots.Add(g.rooms.overdue, le.activity, n)
	}
}

// Overdue returns how many functions of an activity with limits run on in workers after their attempt.
func (g *Gateway) Overdue(activity string) int {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.rooms.overdue[activity]
}
