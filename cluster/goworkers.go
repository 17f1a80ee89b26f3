package cluster

import (
	"context"
	"fmt"

	"github.com/reprise-run/reprise/cluster/internal/gateway"
	"github.com/reprise-run/reprise/cluster/internal/local"
	"github.com/reprise-run/reprise/cluster/internal/nearby"
	"github.com/reprise-run/reprise/cluster/internal/rpc"
	"github.com/reprise-run/reprise/cluster/internal/workers"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/peer"
	"github.com/reprise-run/reprise/internal/tether"
	"github.com/reprise-run/reprise/partition/leader"
)

// WorkerCaller says where the call of a worker comes from.
type WorkerCaller = workers.Caller

// ConnectGoWorker is not for users. It serves a worker of package worker until that is gone, and returns the reason.
func (n *Node) ConnectGoWorker(ctx context.Context, from workers.Caller, stream tether.Stream) error {
	if n.layouts.Current() == nil {
		return fmt.Errorf("%w: %w", ErrUnavailable, rpc.ErrNotReady)
	}
	return n.gateway.Connect(ctx, from.Hub, from.Agent, stream)
}

func (n *Node) newGateway() *gateway.Gateway {
	return gateway.New(gateway.Config{
		Own: ownNames(), Dev: n.cfg.Dev, Self: n.self, RPC: n.rpc, Log: n.log, Ctx: n.ctx, Changed: func() { n.pool.GoWorkersChanged() },
		Adopt: n.adopt, Closed: n.takesNoWork, Refuses: n.refusesGoWorker, BoundAs: n.boundAs,
		Memory: n.memory, Withdrawn: n.isWithdrawn,
		StillConnected: func(ctx context.Context, w *history.Worker) bool { return n.pool.StillConnected(ctx, w) },
		Nodes:          func() int { return len(n.layouts.Current().Nodes) },
		Address: func() string {
			m, _ := n.members.Get(n.self)
			return m.APIAddr
		},
		Write: func(all []leader.Writes, done func([]leader.WriteVerdict)) { n.runner.WriteStreams(all, done) },
	})
}

// connectHosts lets the leaders run steps on Go workers, and leave executions with other nodes.
func (n *Node) connectHosts() {
	c := &n.goCode.Cluster
	c.Workers, c.Drained, c.Recovered, c.KeptBytes = n.directory.Workers, n.drains.has, n.bindingsChanged, n.memory.Executions/4
	c.Withheld, c.Guard, c.Dev = n.goIndex.Withheld, n.code.guard, n.cfg.Dev
	c.ReleaseName = n.releaseName
	c.ReleaseOf, c.Older, c.Route = n.releaseOf, n.goIndex.Releases.Older, n.goIndex.Route
	c.TookChild, c.Nearness, c.HasSide = n.calls.CheckChild, n.nearness, n.gateway.HasSide
	c.NewFields = n.calls.NewFields
	c.CallWorker = func(ctx context.Context, w *history.Worker, method string, body []byte) ([]byte, error) {
		return n.gateway.Call(ctx, w, tether.Method(method), body)
	}
}

func (n *Node) nearness(other peer.NodeID) nearby.Nearness {
	return nearby.Between(n.self, other, func(name peer.NodeID) string {
		m, _ := n.members.Get(name)
		return m.Zone
	})
}

// spreadGoWorkers runs until the node stops.
func (n *Node) spreadGoWorkers() {
	takers := func() map[peer.NodeID]nearby.Node {
		nodes := make(map[peer.NodeID]nearby.Node)
		for _, m := range n.members.Members() {
			if !m.Leaving && !n.drains.has(m.Name) {
				nodes[m.Name] = nearby.Node{Process: m.Process, Address: m.APIAddr}
			}
		}
		return nodes
	}
	s := nearby.Spreader{Self: n.self, Nodes: takers, Here: n.gateway.Workers, Workers: n.directory.Workers, Move: n.gateway.Move}
	s.Run(n.ctx)
}

// The methods below connect the parts that let the attempts of Go workers outlive their node.

// seeGoWorkers is called after the directory has changed.
func (n *Node) seeGoWorkers() {
	n.dispatcher.SeeGoWorkers(n.directory.WithGoActivities)
	n.gateway.SeeWorkers(n.directory.GoWorkers())
}

// adopt is there because the gateway is made before the runner.
func (n *Node) adopt(w *history.Worker, tasks []leader.ActivityTask, lease gateway.Leaser) bool {
	return n.runner.Adopt(w, tasks, lease)
}

func (n *Node) takesNoWork() bool { return n.hasBegunStop() || n.drains.has(n.self) }

// refusesGoWorker returns an error if the node takes no work. A drained node notes the task hub for "why".
func (n *Node) refusesGoWorker(hub history.TaskHub) error {
	if n.drains.has(n.self) {
		n.pool.NoteSentAway(hub)
	}
	if n.takesNoWork() {
		return gateway.ErrClosed
	}
	return nil
}

// goWorkersToIndex returns the Go workers that get attempts. The dispatcher has seen each of them by then.
func (n *Node) goWorkersToIndex() []history.Worker {
	all := n.directory.WithGoActivities()
	n.dispatcher.SeeGoWorkers(n.directory.WithGoActivities)
	return all
}

func (n *Node) storeSightings(workers []local.Sighting) error {
	return n.data.TryUpdate(func(r *local.Record) { r.GoWorkers = workers })
}

// storeLastSightings is for a planned stop. The next process waits only for workers that may have attempts, and only
// if no majority is left that could tell it.
func (n *Node) storeLastSightings(majorityStays bool) {
	n.dispatcher.StoreLastSightings(func(s local.Sighting) bool {
		return majorityStays || s.Node == n.self && s.NodeProcess == n.process && len(s.Sides) == 0 && !n.gateway.Awaits(s.Hub, s.Process)
	})
}
