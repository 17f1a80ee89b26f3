package activities

import (
	"strings"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/cluster/internal/quota"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/chans"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/internal/peer"
)

// A limit holds for a scope: an activity, by its name, or all activities of a task hub.

// hubScope returns the scope of a task hub. Names of activities have no zero byte.
func hubScope(hub history.TaskHub) string { return "\x00" + string(hub) }

// hubOf returns the task hub of a scope; false: the scope is an activity.
func hubOf(scope string) (history.TaskHub, bool) {
	hub, ok := strings.CutPrefix(scope, "\x00")
	return history.TaskHub(hub), ok
}

// allowance is the limits of one scope on this node, and how much of them is used. The runner's mu
// guards it.
type allowance struct {
	scope       string
	limits      reprise.ActivityLimits
	used        time.Time   // when an attempt last wanted to begin
	inCluster   quota.Usage // by the functions here, of the limits of the cluster
	onNode      quota.Usage // of the limits of the node; Go workers have their own
	overdue     int         // functions whose attempt is over
	ofGoWorkers bool        // the node does not bind the activity, so Go workers state the limits; see golimits.go
	// share is the part of the cluster's limits that this node may use; see shares.go.
	share quota.Share
	view  uint64 // the hash of the view from which share was computed
	views uint64 // how often view has changed, or a part of share was lent
	loans
	// refused are the nodes that wait for room. waking is true while a timer runs that will
	// tell them.
	refused refusedNodes
	waking  bool
}

func (g *allowance) perNode() quota.Limit {
	return quota.Limit{AtOnce: g.limits.AtOnce, Count: g.limits.Rate.Count, Per: g.limits.Rate.Per}
}

func (g *allowance) perCluster() quota.Limit {
	return quota.Limit{AtOnce: g.limits.AtOncePerCluster, Count: g.limits.RatePerCluster.Count, Per: g.limits.RatePerCluster.Per}
}

// settleRate adds the tokens that this node has earned so far with its part of the cluster's rate. Call it before
// that part grows or is lent, so that no token is earned twice.
func (g *allowance) settleRate(now time.Time) {
	held := g.held()
	if g.inCluster.Refill(g.perCluster(), held, now); held.Count == 0 {
		g.inCluster.Tokens = 0
	}
}

// allowance returns the limits of a scope. Call with mu held.
func (w *Runner) allowance(scope string) *allowance {
	g := w.allowances[scope]
	hub, ofHub := hubOf(scope)
	if g == nil {
		g = &allowance{scope: scope}
		if !ofHub {
			g.limits, g.ofGoWorkers = w.cfg.Code.Limits(scope), scope != workersScope && !w.cfg.Code.Binds(scope)
		}
		w.allowances[scope] = g
	}
	if g.ofGoWorkers {
		w.followGoWorkers(g)
	}
	if ofHub && w.cfg.HubLimit != nil {
		g.limits.AtOncePerCluster = w.cfg.HubLimit(hub)
	}
	return g
}

// count counts a function that begins (1) or has returned (-1).
func (g *allowance) count(task *contract.ActivityTask, n int) {
	if g.inCluster.Running += n; !task.ForGoWorker {
		g.onNode.Running += n
	}
}

// limited reports whether a scope has limits.
func (g *allowance) limited() bool { return g.limits != reprise.ActivityLimits{} }

// sharedByCluster reports whether a limit is divided among nodes.
func (g *allowance) sharedByCluster() bool {
	return g.limits.AtOncePerCluster > 0 || g.limits.RatePerCluster.Count > 0
}

// admit decides whether another attempt may begin, and returns the limits in which it counts from now on.
// If it must not begin, refusal says why, and the node that asked is told when it may. Call with mu held.
func (w *Runner) admit(activity string, task *contract.ActivityTask, from peer.NodeID) (limits [2]*allowance, refusal verdict) {
	limits = [2]*allowance{w.allowance(activity), w.allowance(hubScope(task.Attempt.Hub))}
	switch {
	case !w.hasRoom(limits[0], task, from):
		return limits, verdictLimited
	case !w.hasRoom(limits[1], task, from):
		return limits, verdictHubFull
	case w.mustYield(from, task):
		if task.ForWorker {
			return limits, verdictNoWorker
		}
		return limits, verdictNoSlot
	}
	for _, g := range limits {
		if !task.ForGoWorker {
			g.onNode.Tokens--
		}
		g.inCluster.Tokens--
		g.count(task, 1)
	}
	return limits, 0
}

// hasRoom reports whether the limits of a scope allow another attempt. If not, the node that asked is told
// when they do. Call with mu held.
func (w *Runner) hasRoom(g *allowance, task *contract.ActivityTask, from peer.NodeID) bool {
	own, now := g.perNode(), time.Now()
	if g.used = now; task.ForGoWorker {
		own = quota.Limit{} // each worker has its own
	}
	var usable quota.Share
	if g.sharedByCluster() {
		if want := g.lower(w.view(g), w.cfg.Self); !want.Within(g.share) {
			chans.Signal(w.moreShares)
		}
		if !w.dispatcher.sees(from) {
			g.refused.add(from)
			return false
		}
		usable = g.usable(now)
	}
	onNode, nodeWait := g.onNode.Admits(own, own.Whole(), now)
	inCluster, clusterWait := g.inCluster.Admits(g.perCluster(), usable, now)
	if onNode && inCluster {
		return true
	}
	if !inCluster && (onNode || nodeWait > 0) { // a full node has no use for a larger share
		w.noteShortage(g, task, now)
	}
	g.refused.add(from)
	if wait := max(nodeWait, clusterWait); wait > 0 && !g.waking {
		g.waking = true
		w.cfg.Tasks.Go(func() { w.wake(g, wait) })
	}
	return false
}

// awaitReturn waits for a function that runs on although its attempt is over. Until it returns, it
// counts towards the limits of its activity and task hub: they protect something that it may still use.
func (w *Runner) awaitReturn(a *attempt, returned <-chan struct{}) {
	w.mu.Lock()
	counts := a.limits[0].limited() || a.limits[1].limited()
	w.mu.Unlock()
	if counts {
		w.cfg.Log.Warn("activity runs on after its attempt, and counts towards its limits", "activity", a.task.Name, "instance", string(a.task.Attempt.Instance), "attempt", a.task.Number)
	}
	select {
	case <-returned:
	case <-w.cfg.Ctx.Done():
		return
	}
	w.mu.Lock()
	for _, g := range a.limits {
		g.count(&a.task, -1)
		g.overdue--
	}
	w.memory.set(&a.charge, 0, a.charge.result)
	delete(w.runningOn, a)
	w.mu.Unlock()
	w.tellCrowdedOut()
	w.tellLimited(a.limits[:]...)
}

// overdue returns how many functions of an activity with limits run on after their attempt.
func (w *Runner) overdue(activity string) (n int) {
	if w.cfg.Gateway != nil {
		n = w.cfg.Gateway.Overdue(activity)
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if g := w.allowances[activity]; g != nil && g.limited() {
		return max(g.overdue, n) // it may count those of workers, too
	}
	return n
}

// wake tells the refused nodes, after a while, that there may be room.
func (w *Runner) wake(g *allowance, after time.Duration) {
	if !chans.Sleep(w.cfg.Ctx, after) {
		return
	}
	w.mu.Lock()
	g.waking = false
	w.mu.Unlock()
	w.tellLimited(g)
}

// refusedNodes are the nodes that wait for the same room: that of the node, of its workers, or of a limit. The runner's mu
// guards the set.
type refusedNodes map[peer.NodeID]bool

func (r *refusedNodes) add(node peer.NodeID) {
	if *r == nil {
		*r = make(refusedNodes)
	}
	(*r)[node] = true
}

// tell empties the set, and tells its nodes that there may be room in a scope. Call without mu.
func (r *refusedNodes) tell(w *Runner, scope string) {
	w.mu.Lock()
	nodes := *r
	*r = nil
	w.mu.Unlock()
	for node := range nodes {
		w.tellRoom(node, scope)
	}
}

// tellLimited tells the nodes that were refused because of limits that there may be room.
func (w *Runner) tellLimited(limits ...*allowance) {
	for _, g := range limits {
		g.refused.tell(w, g.scope)
	}
}
