package cluster

import (
	"context"
	"errors"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/reprise-run/reprise/cluster/internal/crashes"
	"github.com/reprise-run/reprise/cluster/internal/local"
	"github.com/reprise-run/reprise/cluster/internal/manage"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/layout"
	"github.com/reprise-run/reprise/internal/peer"
	"github.com/reprise-run/reprise/partition/leader"
)

// This file connects the guard against code that ends the process; see package crashes.

// openGuard must be called before any code is withheld, because that changes the hash.
func (n *Node) openGuard() {
	n.code.Program = local.CodeID(programOf(n.cfg), n.code.Hash())
	n.code.Guard = crashes.Open(crashes.Config{
		Node: n.cfg.Name, Process: n.process, Program: n.code.Program, FS: n.cfg.FS, Dir: n.cfg.DataDir, Log: n.log, Dev: n.cfg.Dev,
		Reserve: func(wasHeld bool) (func(), bool) { return n.warden.Reserve(wasHeld) }, // which is made later
		Connected: func(s crashes.Subject) bool {
			return n.hosts.GoIndex.Connected(history.WorkOf(s.Hub, s.Name, ""), s.WorkerCode())
		},
	})
}

// startGuard must be called before the replicas start. known is the layout from the disk, or nil.
func (n *Node) startGuard(ctx context.Context, known *layout.Layout) {
	c := crashes.Cluster{Call: n.rpc.Call, Processes: n.members.Processes, Released: n.hosts.BindingsChanged, Gone: n.isGone}
	if known != nil {
		var nodes []peer.NodeID
		for _, node := range known.Nodes {
			nodes = append(nodes, node.Name)
		}
		n.code.Guard.Introduce(ctx, c, nodes)
	}
	n.tasks.Go(func() { n.code.Guard.Run(n.ctx, c) })
}

// peerEnded is called when the process of another node is gone, before the leaders hear that attempts are lost.
func (n *Node) peerEnded(name peer.NodeID) {
	if died := n.warden.Gone(name); died {
		n.code.Guard.PeerDied()
	}
}

// isGone reports whether a held instance has nothing left to run.
func (n *Node) isGone(ctx context.Context, s crashes.Subject) bool {
	ctx, cancel := context.WithTimeout(ctx, manage.AskTimeout)
	defer cancel()
	ref := leader.InstanceRef{Hub: s.Hub, ID: s.Instance}
	if ref.ID.IsEntity() {
		e, err := n.rooms.Runs.Entity(ctx, leader.EntityStatusRequest{Entity: ref})
		return errors.Is(err, leader.ErrNotFound) || err == nil && e.Backlog == 0
	}
	in, err := n.rooms.Runs.Status(ctx, leader.StatusRequest{Instance: ref})
	return errors.Is(err, leader.ErrNotFound) || err == nil && in.Status.Ended()
}

// guardedCall has another node run code, and sees if that ends its process. Otherwise this node would give the code
// to one node after the other.
func (n *Node) guardedCall(ctx context.Context, to peer.NodeID, run crashes.Run, call func() crashes.Result) error {
	guard := n.code.Guard
	run.Program, run.Elsewhere = n.members.CodeOf(to), true
	ticket, err := guard.Begin(ctx, run)
	if err != nil {
		return err
	}
	m, _ := n.members.Get(to)
	wasThere := !n.members.Gone(to)
	r := call()
	if wasThere && errors.Is(r.Err, peer.ErrUnreachable) && ctx.Err() == nil && !n.members.SaidLeaving(to) {
		guard.Lost(run, crashes.ProcessID(m.Process), "node "+string(to))
	}
	ticket.End(r.Outcome)
	if run.Kind == crashes.Turn && errors.Is(r.Err, leader.ErrEndsProcess) {
		// The guards differ for a moment. Only this one wakes the instance after a pause, so only it may have it parked.
		return leader.ErrSuspect
	}
	return r.Err
}

var heldCodeMetric = prometheus.NewDesc("reprise_code_held",
	"1 for code that is quarantined because it ends the process; at most 20 series. Without instance_id, all instances of the code are quarantined.",
	[]string{"code", "taskhub", "instance_id"}, nil)

func (n *Node) collectHeldCode(to chan<- prometheus.Metric) {
	series := heldSeries{to: to, metric: heldCodeMetric}
	for _, s := range n.code.Guard.Held(maxHeldSeries) {
		series.add(maxHeldSeries, s.Code(), s.Hub, s.Instance)
	}
}
