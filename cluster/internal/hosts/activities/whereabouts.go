package activities

import (
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/reprise-run/reprise/cluster/internal/member/local"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/chans"
	"github.com/reprise-run/reprise/internal/peer"
	"github.com/reprise-run/reprise/internal/workerwire"
)

// A Go worker claims its attempts before it appears in the roster of a node. So the nodes at which it was last seen
// know them. If one of these does not answer, the worker is missing: it may have attempts of which no node knows.

const (
	// forgetWorkerAfter is when a worker is forgotten that has left a healthy node. By then its attempts have ended.
	forgetWorkerAfter = 2 * workerwire.ReconnectGrace
	// maxSightings bounds the workers that are remembered after they have gone.
	maxSightings = 10_000
)

// Whereabouts knows where each Go worker was last seen. It is safe for concurrent use.
type Whereabouts struct {
	cfg     *Config
	healthy func(node peer.NodeID, process uint64) bool // reports whether that process of a node takes work
	changed chan struct{}                               // gets a signal after each new list of workers

	mu  sync.Mutex // guards the fields below; it comes before the dispatcher's
	all map[workerProcess]*sighting
	// missed says when the last worker of a task hub has gone that did not reach another node in time.
	missed map[history.TaskHub]time.Time

	storing sync.Mutex // guards the fields below; it comes before mu
	stored  map[workerProcess]bool
	final   bool // the node stops, and has stored its last word
}

type workerProcess struct {
	hub     history.TaskHub
	process string
}

// sighting is the newest known connection of a worker.
type sighting struct {
	local.Sighting
	until time.Time // when it is forgotten; zero while the worker is connected
}

// goneWorker tells another node of a worker that has left its node.
type goneWorker struct {
	Seen local.Sighting
	Left time.Duration // until it is forgotten
}

func processOf(s local.Sighting) workerProcess { return workerProcess{s.Hub, s.Process} }

func sightingOf(w *history.Worker, nodes map[peer.NodeID]uint64) local.Sighting {
	node := peer.NodeID(w.Node)
	seen := local.Sighting{Hub: w.Hub, Process: w.Go.Process, Revision: w.Go.Revision, Node: node, NodeProcess: nodes[node]}
	for _, side := range w.Go.Sides {
		if seen.Sides == nil {
			seen.Sides = make(map[peer.NodeID]uint64)
		}
		seen.Sides[peer.NodeID(side.Node)] = nodes[peer.NodeID(side.Node)]
	}
	return seen
}

// current returns the sightings after it has dropped the old ones. Call with mu held.
func (ws *Whereabouts) current() map[workerProcess]*sighting {
	if ws.all == nil {
		ws.all, ws.missed = make(map[workerProcess]*sighting), make(map[history.TaskHub]time.Time)
	}
	now := time.Now()
	for key, s := range ws.all {
		if s.until.IsZero() || s.until.After(now) {
			continue
		}
		delete(ws.all, key)
		if left := s.until.Add(-workerwire.ClaimGrace); left.After(ws.missed[s.Hub]) {
			ws.missed[s.Hub] = left
		}
	}
	return ws.all
}

func (ws *Whereabouts) lastMissed() map[history.TaskHub]time.Time {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	ws.current()
	return maps.Clone(ws.missed)
}

// SeeGoWorkers notes which Go workers are connected now. It calls list with a mutex held, so an older list cannot
// replace a newer one.
func (ws *Whereabouts) SeeGoWorkers(list func() []history.Worker) {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	all, nodes, connected := ws.current(), ws.cfg.Peers.Processes(), make(map[workerProcess]bool)
	for _, w := range list() {
		seen := sightingOf(&w, nodes)
		old := all[processOf(seen)]
		if old == nil || old.Revision < seen.Revision || old.Revision == seen.Revision && !old.until.IsZero() {
			all[processOf(seen)] = &sighting{Sighting: seen}
		} else if old.Revision > seen.Revision {
			continue // an earlier connection, of whose end its node has not heard
		}
		connected[processOf(seen)] = true
	}
	for key, s := range all {
		switch {
		case connected[key] || !s.until.IsZero():
		case len(all) > maxSightings+len(connected):
			delete(all, key)
		default:
			s.until = time.Now().Add(workerwire.ClaimGrace)
			time.AfterFunc(forgetWorkerAfter, func() { ws.forgetAtHealthyNode(s) })
		}
	}
	chans.Signal(ws.changed)
}

// forgetAtHealthyNode forgets a worker that has gone, unless its node has ended or sends workers away. Otherwise
// the end of a node would make leaders wait for workers that had stopped before.
func (ws *Whereabouts) forgetAtHealthyNode(s *sighting) {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	if s.OnEveryNode(ws.healthy) && ws.all[processOf(s.Sighting)] == s {
		delete(ws.all, processOf(s.Sighting))
	}
}

// gone returns the workers that have left their node lately.
func (ws *Whereabouts) gone() (all []goneWorker) {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	for _, s := range ws.current() {
		if !s.until.IsZero() {
			all = append(all, goneWorker{s.Sighting, time.Until(s.until)})
		}
	}
	return all
}

// learn takes what another node knows, unless this one knows more.
func (ws *Whereabouts) learn(gone []goneWorker) {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	all := ws.current()
	for _, g := range gone {
		if old := all[processOf(g.Seen)]; (old == nil || old.Revision < g.Seen.Revision) && len(all) < maxSightings {
			all[processOf(g.Seen)] = &sighting{g.Seen, time.Now().Add(g.Left)}
		}
	}
}

// Sightings returns where the Go workers are, or were until lately.
func (ws *Whereabouts) Sightings() (all []local.Sighting) {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	for _, s := range ws.current() {
		all = append(all, s.Sighting)
	}
	return all
}

// Expect makes leaders wait for workers that an earlier process of this node has seen.
func (ws *Whereabouts) Expect(workers []local.Sighting) {
	var gone []goneWorker
	for _, seen := range workers {
		gone = append(gone, goneWorker{seen, workerwire.ClaimGrace})
	}
	ws.learn(gone)
	ws.storing.Lock()
	defer ws.storing.Unlock()
	ws.stored = processesOf(workers)
}

// StoreSightings stores the workers if others are known than before, so that a killed node finds them. Where they
// were does not matter then: each one that is back says so. Call it now and then, because workers are forgotten by time.
func (ws *Whereabouts) StoreSightings() {
	if ws.cfg.StoreSightings != nil {
		ws.storeSightings(false, func(local.Sighting) bool { return false })
	}
}

// StoreLastSightings is for a node that stops. It stores the workers except some, and no others afterwards.
func (ws *Whereabouts) StoreLastSightings(except func(local.Sighting) bool) {
	ws.storeSightings(true, except)
}

func (ws *Whereabouts) storeSightings(final bool, except func(local.Sighting) bool) {
	ws.storing.Lock()
	defer ws.storing.Unlock()
	workers := slices.DeleteFunc(ws.Sightings(), except)
	processes := processesOf(workers)
	unchanged := ws.final || maps.Equal(processes, ws.stored)
	if ws.final = ws.final || final; unchanged {
		return
	}
	ws.stored = processes // also after an error: the next change tries again
	if err := ws.cfg.StoreSightings(workers); err != nil {
		ws.cfg.Log.Warn("could not store which workers have activities; these may run again after a restart", "error", err)
	}
}

func processesOf(workers []local.Sighting) map[workerProcess]bool {
	all := make(map[workerProcess]bool, len(workers))
	for _, s := range workers {
		all[processOf(s)] = true
	}
	return all
}

// missingIn returns the task hubs of the workers that were last seen at other processes of nodes than these.
func missingIn(workers []local.Sighting, nodes map[peer.NodeID]uint64) (hubs []history.TaskHub) {
	among := func(node peer.NodeID, process uint64) bool {
		now, there := nodes[node]
		return there && now == process
	}
	for _, s := range workers {
		if !s.OnEveryNode(among) && !slices.Contains(hubs, s.Hub) {
			hubs = append(hubs, s.Hub)
		}
	}
	return hubs
}
