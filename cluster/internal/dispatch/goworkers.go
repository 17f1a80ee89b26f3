package dispatch

import (
	"context"
	"fmt"
	"slices"

	"github.com/reprise-run/reprise/cluster/internal/hosts/gateway"
	"github.com/reprise-run/reprise/cluster/internal/hosts/nearby"
	"github.com/reprise-run/reprise/cluster/internal/hosts/workers"
	"github.com/reprise-run/reprise/cluster/internal/member/local"
	"github.com/reprise-run/reprise/cluster/internal/member/rpc"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/internal/peer"
	"github.com/reprise-run/reprise/internal/workerconn"
)

// ConnectGoWorker is not for users. It serves a worker of package worker until that is gone, and returns the reason.
func (h *Hosts) ConnectGoWorker(ctx context.Context, from workers.Caller, stream workerconn.Stream) error {
	if h.layouts.Current() == nil {
		return fmt.Errorf("%w: %w", rpc.ErrUnavailable, rpc.ErrNotReady)
	}
	return h.Gateway.Connect(ctx, from.Hub, from.Agent, stream)
}

// newGateway returns what serves the Go workers of this node. It uses the other parts only later.
func (h *Hosts) newGateway() *gateway.Gateway {
	return gateway.New(gateway.Config{
		Own: builtInNames(), Dev: h.cfg.Dev, Self: h.self, RPC: h.rpc, Log: h.log, Ctx: h.ctx, Changed: func() { h.Pool.GoWorkersChanged() },
		Adopt: h.adopt, Closed: h.takesNoWork, Refuses: h.refusesGoWorker, BoundAs: h.BoundAs,
		Memory: h.memory, Withdrawn: h.IsWithdrawn, FormatLevel: h.layouts.FormatLevel,
		StillConnected: func(ctx context.Context, w *history.Worker) bool { return h.Pool.Inspector.StillConnected(ctx, w) },
		Nodes:          func() int { return len(h.layouts.Current().Nodes) },
		Address: func() string {
			m, _ := h.members.Get(h.self)
			return m.APIAddr
		},
		Write: func(all []contract.Writes, done func([]contract.WriteVerdict)) { h.Runner.WriteStreams(all, done) },
	})
}

// connectGoCode lets the leaders run steps on Go workers, and leave executions with other nodes.
func (h *Hosts) connectGoCode() {
	c := &h.GoCode.Cluster
	c.Workers, c.Drained, c.Recovered, c.KeptBytes = h.Directory.Workers, h.Drains.Has, h.BindingsChanged, h.memory.Executions/4
	c.Withheld, c.Warden, c.Dev = h.GoIndex.Withheld, h.code.Warden, h.cfg.Dev
	c.ReleaseName = h.ReleaseName
	c.ReleaseOf, c.Older, c.Route = h.releaseID, h.GoIndex.Releases.Older, h.GoIndex.Route
	c.TookChild, c.Nearness, c.HasSide = h.Calls.CheckChild, h.Nearness, h.Gateway.HasSide
	c.NewFields = h.Calls.NewFields
	c.CallWorker = func(ctx context.Context, w *history.Worker, method string, body []byte) ([]byte, error) {
		return h.Gateway.Call(ctx, w, workerconn.Method(method), body)
	}
}

// Nearness says how near another node is, by the zones of both.
func (h *Hosts) Nearness(other peer.NodeID) nearby.Nearness {
	return nearby.Between(h.self, other, func(name peer.NodeID) string {
		m, _ := h.members.Get(name)
		return m.Zone
	})
}

// SpreadGoWorkers runs until the node stops.
func (h *Hosts) SpreadGoWorkers() {
	takers := func() map[peer.NodeID]nearby.Node {
		nodes := make(map[peer.NodeID]nearby.Node)
		for _, m := range h.members.Members() {
			if !m.Leaving && !h.Drains.Has(m.Name) {
				nodes[m.Name] = nearby.Node{Process: m.Process, Address: m.APIAddr}
			}
		}
		return nodes
	}
	s := nearby.Spreader{Self: h.self, Nodes: takers, Here: h.Gateway.Workers, Workers: h.Directory.Workers, Move: h.Gateway.Move}
	s.Run(h.ctx)
}

// The methods below connect the parts that let the attempts of Go workers outlive their node.

// noteGoWorkers is called after the directory has changed.
func (h *Hosts) noteGoWorkers() {
	h.Dispatcher.Whereabouts.SeeGoWorkers(h.Directory.WithGoActivities)
	h.Gateway.SeeWorkers(h.Directory.GoWorkers())
}

// adopt is there because the gateway is made before the runner.
func (h *Hosts) adopt(w *history.Worker, tasks []contract.ActivityTask, lease gateway.Leaser) bool {
	return h.Runner.Adopt(w, tasks, lease)
}

// takesNoWork reports whether this node stops or is drained.
func (h *Hosts) takesNoWork() bool { return h.cfg.HasBegunStop() || h.Drains.Has(h.self) }

// refusesGoWorker returns an error if the node takes no work. A drained node notes the task hub for "why".
func (h *Hosts) refusesGoWorker(hub history.TaskHub) error {
	if h.Drains.Has(h.self) {
		h.Pool.NoteSentAway(hub)
	}
	if h.takesNoWork() {
		return gateway.ErrClosed
	}
	return nil
}

// GoWorkersToIndex returns the Go workers that get attempts. The dispatcher has seen each of them by then.
func (h *Hosts) GoWorkersToIndex() []history.Worker {
	all := h.Directory.WithGoActivities()
	h.Dispatcher.Whereabouts.SeeGoWorkers(h.Directory.WithGoActivities)
	return all
}

// StoreSightings stores where Go workers were last seen, for the next process of this node.
func (h *Hosts) StoreSightings(workers []local.Sighting) error {
	return h.data.TryUpdate(func(r *local.Record) { r.GoWorkers = workers })
}

// StoreLastSightings is for a planned stop. The next process waits only for workers that may have attempts, and only
// if no majority is left that could tell it.
func (h *Hosts) StoreLastSightings(majorityStays bool) {
	h.Dispatcher.Whereabouts.StoreLastSightings(func(s local.Sighting) bool {
		return majorityStays || s.Node == h.self && s.NodeProcess == h.process && len(s.Sides) == 0 && !h.Gateway.Awaits(s.Hub, s.Process)
	})
}

// GoWorkersOf returns the connected Go workers that bind the name of some work.
func (h *Hosts) GoWorkersOf(work history.Work) []history.Worker {
	return slices.DeleteFunc(h.Directory.Workers(work.Hub), func(w history.Worker) bool { return !w.BindsInGo(work.Kind, work.Name) })
}
