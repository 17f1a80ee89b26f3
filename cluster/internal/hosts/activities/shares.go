package activities

import (
	"context"
	"encoding/binary"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/reprise-run/reprise/cluster/internal/member/rpc"
	"github.com/reprise-run/reprise/cluster/internal/quota"
	"github.com/reprise-run/reprise/internal/idle"
	"github.com/reprise-run/reprise/internal/peer"
)

// A limit of the cluster is divided among the nodes that bind the activity. That of a task hub is divided
// among all nodes that bind activities, or have workers of it. Each node computes the shares from the nodes that it
// sees: its view. It begins to use a smaller share at once. It uses a larger one only after all others in its view
// have confirmed that they see the same nodes and keep to their own shares. So the shares in use never
// exceed the limit together, as long as nodes that are alive see each other. A node that the others
// believe to be dead, but that still runs, is not counted. Nodes lend each other their shares; see loans.go.

var methodShares = rpc.Declare[sharesRequest, bool]("activity/shares", rpc.Msgpack)

const (
	sharesEvery  = 500 * time.Millisecond
	sharesAnswer = time.Second
	// shareTurn is for how long a node keeps its share if there is not one for each.
	shareTurn = 30 * time.Second
)

// sharesRequest asks whether a node sees the same nodes and keeps to its share.
type sharesRequest struct {
	Activity string // or the scope of a task hub
	View     uint64
}

// sharersView is the nodes that share the limits of a scope, as one node sees them.
type sharersView struct {
	nodes []peer.NodeID // the first ones get the remainder of a division
	hash  uint64
}

// view returns the nodes that share the limits of a scope. Nodes that know different limits of a task hub
// have different views. Call with mu held.
//
// If the limit of a task hub is lower than the number of nodes, they take turns. Otherwise an activity
// that only nodes without a share bind would never run.
func (w *Runner) view(g *allowance) sharersView {
	view := w.dispatcher.sharers(g.scope)
	if _, inHub := activityIn(g.scope); inHub {
		view.hash = xxhash.Sum64String(fmt.Sprint(view.hash, g.limits)) // all releases must print the same
	}
	if _, ofHub := hubOf(g.scope); !ofHub {
		return view
	}
	turn := int64(0)
	if n := len(view.nodes); g.limits.AtOncePerCluster < n {
		turn = w.cfg.Clock().Unix() / int64(shareTurn/time.Second)
		first := int(turn % int64(n))
		view.nodes = slices.Concat(view.nodes[first:], view.nodes[:first])
	}
	view.hash = xxhash.Sum64String(fmt.Sprint(view.hash, g.limits.AtOncePerCluster, turn))
	return view
}

// shares reports whether a node gets a share of the limits of a scope.
func (d *Dispatcher) shares(t *target, scope string) bool {
	hub, ofHub := hubOf(scope)
	if !ofHub {
		return t.binds(scope) || d.hasGoWorkers(t.name, scope)
	}
	bindsAny := slices.ContainsFunc(t.names, func(name string) bool { return !slices.Contains(d.cfg.Own, name) })
	return bindsAny || d.cfg.HasWorkers != nil && d.cfg.HasWorkers(t.name, hub)
}

// sharers returns the nodes that share the limits of a scope. Each scope has its own order, so that
// small limits do not all go to the same node.
func (d *Dispatcher) sharers(scope string) sharersView {
	d.mu.Lock()
	defer d.mu.Unlock()
	type sharer struct {
		name    peer.NodeID
		order   uint64
		process uint64
	}
	var all []sharer
	for name, t := range d.targets {
		if d.shares(t, scope) {
			all = append(all, sharer{name, xxhash.Sum64String(scope + "\x00" + string(name)), t.process})
		}
	}
	slices.SortFunc(all, func(a, b sharer) int {
		if a.order != b.order {
			if a.order < b.order {
				return -1
			}
			return 1
		}
		return slices.Compare([]byte(a.name), []byte(b.name))
	})
	view := sharersView{}
	h := xxhash.New()
	for _, s := range all {
		view.nodes = append(view.nodes, s.name)
		var process [8]byte
		binary.BigEndian.PutUint64(process[:], s.process)
		_, _ = h.WriteString(string(s.name) + "\x00") // a hash does not fail
		_, _ = h.Write(process[:])                    // likewise
	}
	view.hash = h.Sum64()
	return view
}

// sees reports whether this node knows another one that runs activities.
func (d *Dispatcher) sees(node peer.NodeID) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.targets[node] != nil
}

// entitled returns the share of a node in a view. Call with the runner's mu held.
func (g *allowance) entitled(view sharersView, node peer.NodeID) quota.Share {
	place := slices.Index(view.nodes, node)
	if place < 0 {
		return quota.Share{}
	}
	return g.perCluster().Nth(place, len(view.nodes))
}

// keepShares updates the shares of this node until ctx ends.
func (w *Runner) keepShares(ctx context.Context) {
	w.mu.Lock()
	for _, activity := range w.cfg.Code.Activities() {
		w.allowance(activity) // so that its share is there when the first attempt comes
	}
	w.mu.Unlock()
	tick := idle.Of(ctx).Tick(sharesEvery)
	for {
		for _, g := range w.sharedLimits() {
			w.keepShare(ctx, g)
			w.borrow(ctx, g)
		}
		select {
		case <-ctx.Done():
			return
		case <-tick():
		case <-w.moreShares:
		}
	}
}

// hubIdle is after how long a node forgets a task hub for which it runs nothing.
const hubIdle = time.Minute

// sharedLimits returns the limits that are divided among nodes. It forgets idle task hubs, because there
// may be many.
func (w *Runner) sharedLimits() (shared []*allowance) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for scope := range w.dispatcher.inGo.Load().scopes {
		w.allowance(scope) // so that its share is there when the first attempt comes
	}
	for scope, g := range w.allowances {
		if g.ofGoWorkers && !w.followGoWorkers(g) && g.inCluster.Running == 0 && time.Since(g.used)-hubIdle > g.limits.RatePerCluster.Per {
			delete(w.allowances, scope)
			continue
		}
		if _, ofHub := hubOf(scope); ofHub {
			if g.inCluster.Running == 0 && time.Since(g.used) > hubIdle && time.Since(g.asked) > hubIdle {
				delete(w.allowances, scope)
				continue
			}
			w.allowance(scope) // its limit may have changed
		}
		if g.sharedByCluster() {
			shared = append(shared, g)
		}
	}
	return shared
}

// keepShare lowers the share of a scope's limits, or raises it if all others agree.
func (w *Runner) keepShare(ctx context.Context, g *allowance) {
	complete := w.knowsAllPeers() // before the view is taken, which may be newer
	view, want, views := w.lowerShare(g.scope)
	if !w.lacks(g, want) || !complete || w.missesWorkers(g.scope) || !w.agreed(ctx, g.scope, view) {
		return
	}
	w.mu.Lock()
	if g.views != views { // the others agreed to an older view
		w.mu.Unlock()
		return
	}
	if g.moved = time.Now(); !g.inCluster.IsNew() { // otherwise it begins with all tokens
		g.settleRate(g.moved)
	}
	g.share = want
	w.mu.Unlock()
	w.tellLimited(g)
}

// knowsAllPeers reports whether this node sees the whole cluster and knows what each of its
// processes binds.
func (w *Runner) knowsAllPeers() bool {
	if w.cfg.Peers.Isolated() {
		return false
	}
	processes := w.cfg.Peers.Processes()
	w.dispatcher.mu.Lock()
	defer w.dispatcher.mu.Unlock()
	for node, process := range processes {
		if t := w.dispatcher.targets[node]; t == nil || t.process != process {
			return false
		}
	}
	return true
}

// lowerShare computes the share of a scope's limits from the present view, and lowers the one in use if it
// is larger. It returns the view, the computed share, and how often the view has changed.
func (w *Runner) lowerShare(scope string) (view sharersView, want quota.Share, views uint64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	g := w.allowance(scope)
	view = w.view(g) // with the lock held, so that an older view cannot replace a newer one
	want = g.lower(view, w.cfg.Self)
	return view, want, g.views
}

// lacks reports whether the share in use is smaller than it may be, and the rest is not lent on purpose.
func (w *Runner) lacks(g *allowance, want quota.Share) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return !g.keepsLending(time.Now()) && !want.Within(g.share)
}

// lower lowers the share to the one in a view, which it returns. Call with the runner's mu
// held.
func (g *allowance) lower(view sharersView, self peer.NodeID) (want quota.Share) {
	if g.view != view.hash {
		g.view = view.hash
		g.views++
		g.endLoans()
	}
	want = g.entitled(view, self)
	g.share = g.share.Min(want)
	return want
}

// agreed asks all others in a view whether they have the same view and keep to their shares.
func (w *Runner) agreed(ctx context.Context, scope string, view sharersView) bool {
	ctx, cancel := context.WithTimeout(ctx, sharesAnswer)
	defer cancel()
	var against atomic.Int32
	nodes := w.dispatcher.confirmers(scope, view)
	answered := make(chan struct{}, len(nodes))
	for _, other := range nodes {
		if other == w.cfg.Self {
			answered <- struct{}{}
			continue
		}
		w.cfg.Tasks.Go(func() {
			defer func() { answered <- struct{}{} }()
			if agrees, err := methodShares.Call(ctx, w.cfg.RPC, other, sharesRequest{scope, view.hash}); err != nil || !agrees {
				against.Add(1)
			}
		})
	}
	for range nodes {
		<-answered
	}
	return against.Load() == 0
}

func (w *Runner) handleShares(_ context.Context, from peer.NodeID, req sharesRequest) (bool, error) {
	view, _, _ := w.lowerShare(req.Activity)
	return view.hash == req.View && w.keepsToShare(req.Activity, view, from), nil
}

// keepsToShare ends the loan of the node that asks. It reports whether this node runs no more of a scope than its
// share in a view, and its other loans.
func (w *Runner) keepsToShare(scope string, view sharersView, asker peer.NodeID) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	g := w.allowance(scope)
	delete(g.borrowed, asker)
	g.recalls++
	return g.limits.AtOncePerCluster == 0 || g.inCluster.Running <= g.entitled(view, w.cfg.Self).Plus(g.allBorrowed()).AtOnce
}
