package activities

import (
	"strings"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/cluster/internal/hosts/slots"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/internal/peer"
)

// The gateway keeps to the limits of each Go worker. A limit per cluster is divided among the nodes that have such
// workers. It holds for their task hub alone, so that the workers of one cannot hold back another. But if nodes bind
// the activity, too, the workers share the limit of these.

// goScope is a limit per cluster that Go workers state, and their nodes.
type goScope struct {
	limit history.ActivityLimit // the lowest, if they differ
	nodes map[peer.NodeID]bool
}

// goScopePrefix begins the scope of an activity in one task hub.
const goScopePrefix = "\x02"

func scopeInHub(u slots.User) string { return goScopePrefix + string(u.Hub) + "\x00" + u.Activity }

// activityIn returns the activity of a scope from scopeInHub. For any other scope, it returns that and false.
func activityIn(scope string) (string, bool) {
	if !strings.HasPrefix(scope, goScopePrefix) {
		return scope, false
	}
	_, activity, _ := strings.Cut(scope, "\x00")
	return activity, true
}

// addLimit adds the limit per cluster of a worker.
func (x *goIndex) addLimit(u slots.User, node peer.NodeID, l history.ActivityLimit) {
	if l == (history.ActivityLimit{}) {
		return
	}
	for _, scope := range []string{scopeInHub(u), u.Activity} {
		s := x.scopes[scope]
		if s == nil {
			s = &goScope{nodes: make(map[peer.NodeID]bool)}
			x.scopes[scope] = s
		}
		s.nodes[node] = true
		if l.AtOnce > 0 && (s.limit.AtOnce == 0 || l.AtOnce < s.limit.AtOnce) {
			s.limit.AtOnce = l.AtOnce
		}
		if l.Count > 0 && (s.limit.Count == 0 || isSlower(l, s.limit)) {
			s.limit.Count, s.limit.Per = l.Count, l.Per
		}
	}
}

// isSlower orders rates. All nodes must choose the same one, so of two equal rates the smaller burst counts.
func isSlower(a, b history.ActivityLimit) bool {
	x, y := a.Per/time.Duration(a.Count), b.Per/time.Duration(b.Count)
	return x > y || x == y && (a.Count < b.Count || a.Count == b.Count && a.Per > b.Per)
}

// goScopeOf returns the scope in whose limits an attempt of a Go worker counts. Call with mu held.
func (w *Runner) goScopeOf(task *contract.ActivityTask) string {
	scopes := w.dispatcher.inGo.Load().scopes
	if scopes[task.Name] == nil || scopes[scopeInHub(userOf(task))] == nil {
		return workersScope
	}
	return w.limitedScopeOf(task)
}

// limitedScopeOf is goScopeOf if workers state a limit per cluster. Call with mu held.
func (w *Runner) limitedScopeOf(task *contract.ActivityTask) string {
	d := w.dispatcher
	m := d.demandOf(userOf(task), nil)
	d.mu.Lock()
	byNodes := d.boundInGo(&m)
	d.mu.Unlock()
	if byNodes && w.allowance(task.Name).sharedByCluster() {
		return task.Name
	}
	return scopeInHub(userOf(task))
}

// followGoWorkers sets the limits of a scope to those that its workers state, and reports whether any does. Otherwise
// the last ones stay, for the attempts that still run. Call with mu held.
func (w *Runner) followGoWorkers(g *allowance) bool {
	s := w.dispatcher.inGo.Load().scopes[g.scope]
	if s != nil {
		g.limits = reprise.ActivityLimits{AtOncePerCluster: s.limit.AtOnce, RatePerCluster: reprise.Rate{Count: s.limit.Count, Per: s.limit.Per}}
	}
	return s != nil
}

// hasGoWorkers reports whether a node has Go workers that keep to the limits of a scope.
func (d *Dispatcher) hasGoWorkers(node peer.NodeID, scope string) bool {
	s := d.inGo.Load().scopes[scope]
	return s != nil && s.nodes[node]
}

// confirmers returns the nodes that must confirm a larger share. For the scope of workers, these are all: a node
// whose workers have left is in no view, but their attempts may still run.
func (d *Dispatcher) confirmers(scope string, view sharersView) (nodes []peer.NodeID) {
	some, _ := d.goWorkersIn(scope)
	if _, inHub := activityIn(scope); !inHub && !some {
		return view.nodes
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	for name := range d.targets {
		nodes = append(nodes, name)
	}
	return nodes
}
