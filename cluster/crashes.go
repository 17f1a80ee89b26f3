package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/reprise-run/reprise/cluster/internal/crashes"
	"github.com/reprise-run/reprise/cluster/internal/local"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/layout"
	"github.com/reprise-run/reprise/internal/peer"
	"github.com/reprise-run/reprise/partition/leader"
)

// This file connects the guard against code that ends the process; see package crashes.

// openGuard must be called before any code is withheld, because that changes the hash.
func (n *Node) openGuard() {
	n.code.program = local.CodeID(programOf(n.cfg), n.code.hash())
	n.code.guard = crashes.Open(crashes.Config{
		Node: n.cfg.Name, Process: n.process, Program: n.code.program, FS: n.cfg.FS, Dir: n.cfg.DataDir, Log: n.log, Dev: n.cfg.Dev,
		Reserve: func(wasHeld bool) (func(), bool) { return n.warden.Reserve(wasHeld) }, // which is made later
		Connected: func(s crashes.Subject) bool {
			return n.goIndex.Connected(history.WorkOf(s.Hub, s.Name, ""), s.WorkerCode())
		},
	})
}

// startGuard must be called before the replicas start. known is the layout from the disk, or nil.
func (n *Node) startGuard(ctx context.Context, known *layout.Layout) {
	c := crashes.Cluster{Call: n.rpc.Call, Processes: n.members.Processes, Released: n.bindingsChanged, Gone: n.isGone}
	if known != nil {
		var nodes []peer.NodeID
		for _, node := range known.Nodes {
			nodes = append(nodes, node.Name)
		}
		n.code.guard.Introduce(ctx, c, nodes)
	}
	n.tasks.Go(func() { n.code.guard.Run(n.ctx, c) })
}

// peerEnded is called when the process of another node is gone, before the leaders hear that attempts are lost.
func (n *Node) peerEnded(name peer.NodeID) {
	if died := n.warden.Gone(name); died {
		n.code.guard.PeerDied()
	}
}

// isGone reports whether a held instance has nothing left to run.
func (n *Node) isGone(ctx context.Context, s crashes.Subject) bool {
	ctx, cancel := context.WithTimeout(ctx, describePatience)
	defer cancel()
	ref := leader.InstanceRef{Hub: s.Hub, ID: s.Instance}
	if ref.ID.IsEntity() {
		e, err := n.Entity(ctx, leader.EntityStatusRequest{Entity: ref})
		return errors.Is(err, leader.ErrNotFound) || err == nil && e.Backlog == 0
	}
	in, err := n.Status(ctx, leader.StatusRequest{Instance: ref})
	return errors.Is(err, leader.ErrNotFound) || err == nil && in.Status.Ended()
}

// guardedEpisode runs an episode on this node, if the guard allows it.
func (c *code) guardedEpisode(ctx context.Context, req leader.EpisodeRequest) (history.Episode, error) {
	if !c.bindsOrchestrator(req) {
		return c.Orchestrators.Episode(ctx, req)
	}
	ticket, err := c.guard.Begin(ctx, crashes.OfEpisode(c.program, &req))
	if err != nil {
		return history.Episode{}, err
	}
	episode, err := c.Orchestrators.Episode(ctx, req)
	ticket.End(crashes.OutcomeOfEpisode(episode, err))
	return episode, err
}

func (c *code) bindsOrchestrator(req leader.EpisodeRequest) bool {
	_, err := c.registry.OrchestratorOf(req.Name, req.Version)
	return err == nil
}

// guardedQuery is like guardedEpisode.
func (c *code) guardedQuery(ctx context.Context, q leader.Inquiry) (leader.QueryAnswer, error) {
	if !c.guard.Watches() || !c.bindsOrchestrator(q.Execution) {
		return c.Orchestrators.Query(ctx, q)
	}
	ticket, err := c.guard.Begin(ctx, crashes.OfQuery(c.program, &q))
	if err != nil {
		return leader.QueryAnswer{}, err
	}
	answer, err := c.Orchestrators.Query(ctx, q)
	ticket.End(crashes.OutcomeOf(err))
	return answer, err
}

// guardedOperations is like guardedEpisode.
func (c *code) guardedOperations(ctx context.Context, req leader.EntityRequest) (history.Batch, error) {
	if !c.guard.Watches() {
		return c.entities.Operations(ctx, req)
	}
	if _, bound := c.registry.Entity(req.Name); !bound {
		return history.Batch{}, leader.ErrUnbound
	}
	return c.guard.Operations(ctx, crashes.OfOperations(c.program, &req), req, c.entities.Operations)
}

// guardedCall has another node run code, and sees if that ends its process. Otherwise this node would give the code
// to one node after the other.
func (n *Node) guardedCall(ctx context.Context, to peer.NodeID, run crashes.Run, call func() crashes.Result) error {
	guard := n.code.guard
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

// heldCode returns the code of an instance that is held, or whose query is. The error is [leader.ErrStale] for
// any other instance.
func (n *Node) heldCode(ctx context.Context, ref leader.InstanceRef, run leader.Run) (crashes.Subject, error) {
	s := crashes.Subject{Hub: ref.Hub, Instance: ref.ID}
	var causes []history.Cause
	if entity, _ := ref.ID.Entity(); ref.ID.IsEntity() {
		e, err := n.Entity(ctx, leader.EntityStatusRequest{Entity: ref})
		if err != nil {
			return s, err
		}
		s.Name, causes = "@"+entity, e.Causes
	} else {
		in, err := n.Status(ctx, leader.StatusRequest{Instance: ref, Run: run})
		if err != nil {
			return s, err
		}
		s.Name, s.Version, causes = in.Name, in.Version, in.Causes
	}
	if !slices.ContainsFunc(causes, func(c history.Cause) bool { return c.State == history.CodeEndsProcess }) && !n.code.guard.HoldsQuery(s) {
		return s, errNotHeld
	}
	return s, nil
}

var errNotHeld error = notHeldError{}

type notHeldError struct{}

func (notHeldError) Error() string { return "its code is not quarantined" }
func (notHeldError) Unwrap() error { return leader.ErrStale }

// retryHeld gives a held instance a try. The nodes learn of it in a moment.
func (n *Node) retryHeld(ctx context.Context, of leader.PendingActivity) error {
	s, err := n.heldCode(ctx, of.Instance, of.Run)
	if err == nil {
		n.code.guard.Retry(s)
	}
	return err
}

// previewRetryHeld says what retryHeld would do.
func (n *Node) previewRetryHeld(ctx context.Context, ref leader.InstanceRef) (history.Preview, error) {
	s, err := n.heldCode(ctx, ref, "")
	switch {
	case errors.Is(err, errNotHeld):
		return history.Preview{Refusal: "Its code is not quarantined."}, nil
	case err != nil:
		return history.Preview{}, err
	}
	return history.Preview{Consequences: []string{
		fmt.Sprintf("The code of %s runs again in a few seconds.", s.Code()),
		"If the cause is still there, it ends one or two more processes, and is quarantined again.",
	}}, nil
}

var heldCodeMetric = prometheus.NewDesc("reprise_code_held",
	"1 for code that is quarantined because it ends the process; at most 20 series. Without instance_id, all instances of the code are quarantined.",
	[]string{"code", "taskhub", "instance_id"}, nil)

func (n *Node) collectHeldCode(to chan<- prometheus.Metric) {
	series := heldSeries{to: to, metric: heldCodeMetric}
	for _, s := range n.code.guard.Held(maxHeldSeries) {
		series.add(maxHeldSeries, s.Code(), s.Hub, s.Instance)
	}
}
