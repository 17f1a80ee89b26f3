package dispatch

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/reprise-run/reprise/cluster/internal/member/local"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/internal/peer"
	"github.com/reprise-run/reprise/partition/leader"
)

// Drains are the drained nodes, as far as the parts of this node know them. It is safe for concurrent use.
type Drains struct {
	updating sync.Mutex // keeps an older layout from replacing a newer one
	nodes    atomic.Pointer[[]peer.NodeID]
}

// All returns the drained nodes. Callers must not change the slice.
func (d *Drains) All() []peer.NodeID {
	if nodes := d.nodes.Load(); nodes != nil {
		return *nodes
	}
	return nil
}

// Has reports whether a node is drained.
func (d *Drains) Has(name peer.NodeID) bool { return slices.Contains(d.All(), name) }

// FollowDrains tells the parts which nodes the newest layout has drained.
func (h *Hosts) FollowDrains() {
	h.Drains.updating.Lock()
	defer h.Drains.updating.Unlock()
	l, was := h.layouts.Current(), h.Drains.Has(h.self)
	if slices.Equal(l.Drained, h.Drains.All()) {
		return
	}
	h.Dispatcher.SetDrained(l.Drained) // first: a node that says that it is drained takes no attempt
	h.Drains.nodes.Store(&l.Drained)
	h.Calls.Changed()
	h.refreshWorkerReleases()
	h.BindingsChanged()
	switch is := l.IsDrained(h.self); {
	case is == was:
		return
	case is:
		h.log.Info("this node was drained; it gets no new work")
	default:
		h.log.Info("the drain of this node has ended")
	}
	h.Pool.DrainChanged()
	h.cfg.Tasks.Go(func() { h.Gateway.SendAway(h.ctx) })
}

// UnfinishedWork says what this node still runs if it is drained, apart from leaderships.
func (h *Hosts) UnfinishedWork() (all []string) {
	if !h.Drains.Has(h.self) {
		return nil
	}
	running, results := h.Runner.Unfinished()
	for _, name := range slices.Sorted(maps.Keys(running)) {
		all = append(all, fmt.Sprintf("%s runs %s of the activity %q", h.self, countAttempts(running[name]), name))
	}
	all = limitLines(all)
	if results > 0 {
		all = append(all, fmt.Sprintf("%s has results of activities that are not recorded yet", h.self))
	}
	if h.GoCode.Serving()+h.Pool.CountSteps() > 0 {
		all = append(all, fmt.Sprintf("%s or its workers run orchestrators or entities for other nodes", h.self))
	}
	return all
}

// For the leaders on other nodes, a drained node binds no orchestrator and no entity. A drained node that has to
// lead still runs the code of its own partitions.

// nodesWithOrchestrator returns the other nodes that may run an orchestrator, and nodesWithEntity those for an entity.
func (h *Hosts) nodesWithOrchestrator(name string) []peer.NodeID {
	return slices.DeleteFunc(h.members.BindingOrchestration(name), h.Drains.Has)
}

func (h *Hosts) nodesWithEntity(name string) []peer.NodeID {
	return slices.DeleteFunc(h.members.BindingEntity(name), h.Drains.Has)
}

// drainedNodesWithOwnCode returns the drained nodes that bind the name of some work with code that no other node has.
func (h *Hosts) drainedNodesWithOwnCode(work history.Work) (nodes []string) {
	if len(h.Drains.All()) == 0 {
		return nil
	}
	bound, binding := h.code.Orchestrations(), h.members.BindingOrchestration
	if work.Kind == history.EntityWork {
		bound, binding = h.code.Entities(), h.members.BindingEntity
	}
	codes := make(map[peer.NodeID]string)
	for _, node := range binding(work.Name) {
		codes[node] = h.members.CodeOf(node)
	}
	if slices.Contains(bound, work.Name) {
		codes[h.self] = local.CodeID(h.code.Build, h.code.Hash())
	}
	available := make(map[string]bool)
	for node, code := range codes {
		available[code] = available[code] || !h.Drains.Has(node)
	}
	for _, node := range h.Drains.All() {
		if code, binds := codes[node]; binds && !available[code] {
			nodes = append(nodes, string(node))
		}
	}
	return nodes
}

// entityExecutor keeps an operation from failing for lack of code while a drained node may have that code.
type entityExecutor struct{ hosts *Hosts }

// EntityExecutor returns what runs the operations of entities for the leaders on this node.
func (h *Hosts) EntityExecutor() leader.EntityExecutor { return entityExecutor{h} }

// Operations implements [leader.EntityExecutor].
func (e entityExecutor) Operations(ctx context.Context, req contract.EntityRequest) (history.Batch, error) {
	batch, err := e.hosts.Executor.Operations(ctx, req)
	if unfit, ok := errors.AsType[*history.UnfitError](err); ok && unfit.Kind != history.UnfitState { // which never fails
		untried := slices.DeleteFunc(e.hosts.drainedNodesWithOwnCode(history.Work{Kind: history.EntityWork, Name: req.Name}),
			func(node string) bool { return node == string(e.hosts.self) })
		if len(untried) > 0 {
			return history.Batch{}, contract.ErrUnbound
		}
	}
	return batch, err
}
