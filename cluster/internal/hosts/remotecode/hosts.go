package remotecode

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/reprise-run/reprise/cluster/internal/hosts/nearby"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/internal/peer"
	"github.com/reprise-run/reprise/internal/workerwire"
)

// hosts is what the leaders on this node know about the other processes that run their code. It is only a hint. It
// is safe for concurrent use.
type hosts struct {
	cluster *cluster
	wake    chan struct{} // capacity 1: tended has a host again
	placed  atomic.Int64  // len(positions), so that code on this node needs no lock

	mu        sync.Mutex // guards the fields below, and each host
	byID      map[hostID]*host
	byWork    map[history.Work][]*host // a cache for [hosts.workersFor]
	positions map[contract.ExecutionKey]position
	tended    map[*host]struct{} // have visits or something to forget, or are silent
}

// hostID names a node, or the process of a worker.
type hostID struct {
	node    peer.NodeID
	hub     history.TaskHub
	process string
}

// host is a node or a Go worker.
type host struct {
	id       hostID
	worker   *history.Worker // its newest connection; nil for a node, and while it has none
	near     nearby.Nearness // of its nearest connection
	nodeNear nearby.Nearness // of the node of its main one
	visits   map[*visit]struct{}
	kept     int       // positions
	failed   time.Time // when it was last lost or overloaded
	moved    time.Time // when an execution last left it for a worker with fewer
	pulse    pulse
	trash    trash
}

// maxCachedWork bounds byWork, because callers choose names and versions.
const maxCachedWork = 4096

func newHosts(c *cluster) *hosts {
	return &hosts{
		cluster: c, wake: make(chan struct{}, 1), byID: make(map[hostID]*host), byWork: make(map[history.Work][]*host),
		positions: make(map[contract.ExecutionKey]position), tended: make(map[*host]struct{}),
	}
}

// runs reports whether a Go worker is offered some work. Its answer says whether its code fits.
func (hs *hosts) runs(w *history.Worker, work history.Work) bool {
	if workerwire.CheckRelease(w.Go.Release) != nil { // a node of the previous release may have taken it
		return false
	}
	return w.BindsInGo(work.Kind, work.Name) && !w.Go.Stopping && !hs.cluster.Drained(peer.NodeID(w.Node))
}

// codeOf is the same for workers that would give the same answer.
func codeOf(w *history.Worker) string { return w.Go.Code }

// workersFor lists the Go workers for some work. Call with mu held, and do not change the list.
func (hs *hosts) workersFor(work history.Work) []*host {
	all, ok := hs.byWork[work]
	if ok || hs.cluster.Workers == nil {
		return all
	}
	for _, h := range hs.readHub(work.Hub) {
		if hs.runs(h.worker, work) {
			all = append(all, h)
		}
	}
	if len(hs.byWork) >= maxCachedWork {
		clear(hs.byWork)
	}
	hs.byWork[work] = all
	return all
}

// readHub brings the connected workers of a task hub up to date, and returns them. A process may be listed twice
// after it has connected again. Call with mu held.
func (hs *hosts) readHub(hub history.TaskHub) (all []*host) {
	newest := make(map[*host]*history.Worker)
	workers := hs.cluster.Workers(hub)
	for i := range workers {
		w := &workers[i]
		if w.Go == nil {
			continue
		}
		h := hs.get(hostID{hub: hub, process: w.Go.Process})
		if newest[h] == nil {
			all = append(all, h)
		}
		if newest[h] == nil || newest[h].Go.Revision < w.Go.Revision {
			newest[h] = w
		}
	}
	for _, h := range all {
		if h.worker == nil || h.worker.ID != newest[h].ID {
			h.failed, h.nodeNear = time.Time{}, hs.cluster.Nearness(peer.NodeID(newest[h].Node))
			h.pulse.reset()
		}
		if h.worker, h.near = newest[h], h.nodeNear; hs.cluster.HasSide(h.worker) {
			h.near = nearby.SameNode
		}
	}
	return all
}

// changed is called after workers have come, gone or changed, and after a node was drained.
func (hs *hosts) changed() {
	hs.mu.Lock()
	defer hs.mu.Unlock()
	clear(hs.byWork)
	hubs, connected := make(map[history.TaskHub]bool), make(map[*host]bool)
	for id := range hs.byID {
		if id.isWorker() {
			hubs[id.hub] = true
		}
	}
	for hub := range hubs {
		for _, h := range hs.readHub(hub) {
			connected[h] = true
		}
	}
	for _, h := range hs.byID {
		if !connected[h] {
			h.worker = nil
			hs.dropIfUnused(h)
		}
	}
}

// get returns a host, which may be new. Call with mu held.
func (hs *hosts) get(id hostID) *host {
	h := hs.byID[id]
	if h == nil {
		h = &host{id: id, visits: make(map[*visit]struct{})}
		hs.byID[id] = h
	}
	return h
}

// dropIfUnused drops a host without a connection, unless something is to be remembered. A worker that connects
// again still has its executions. Call with mu held.
func (hs *hosts) dropIfUnused(h *host) {
	if _, tended := hs.tended[h]; !tended && h.worker == nil && h.kept == 0 && !h.hasFailed(time.Now()) {
		delete(hs.byID, h.id)
	}
}

func (id hostID) isWorker() bool { return id.node == "" }

// isGone reports whether the host is a worker without a connection.
func (h *host) isGone() bool { return h.id.isWorker() && h.worker == nil }
