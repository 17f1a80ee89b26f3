package control

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"

	"github.com/reprise-run/reprise/cluster/internal/member/local"
	"github.com/reprise-run/reprise/cluster/internal/member/rpc"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/clusterid"
	"github.com/reprise-run/reprise/internal/layout"
	"github.com/reprise-run/reprise/internal/peer"
	"github.com/reprise-run/reprise/raftlog"
)

// A new cluster is created in two steps, like a transaction. The node with the lowest name
// proposes a layout to all nodes. Each node accepts at most one proposal, durably, creates
// blank replicas and answers with their identities. When all have accepted, the proposer
// stores who the first voters are. From then on the cluster exists, and every node is told
// until it knows; nodes that know tell others, too. After a crash both sides continue where
// they were, because they have stored what they said.
//
// Disks may be lost meanwhile. A node that lost its disk accepts again. If the cluster exists
// by then, it joins as a new node: its replicas have new identities and no votes. A proposer
// that lost its disk proposes another cluster, and the nodes that accepted its first proposal
// give that one up; supersedes says why this cannot create two clusters.
var (
	methodCandidates = rpc.Declare[rpc.None, []layout.Node]("cluster/candidates", rpc.JSON)
	methodAccept     = rpc.Declare[*local.Proposal, map[uint32]raftlog.ServerID]("cluster/accept", rpc.JSON)
	methodDecided    = rpc.Declare[*local.Proposal, rpc.None]("cluster/founded", rpc.JSON)
	methodDecision   = rpc.Declare[rpc.None, *local.Proposal]("cluster/founding", rpc.JSON)
)

// Bootstrap creates a new cluster together with other nodes.
type Bootstrap struct {
	self       peer.NodeID
	log        *slog.Logger
	known      int // the newest format level that this program knows
	expect     int // how many nodes create the cluster; 0: this node only joins
	partitions int
	data       *local.DataDir
	rpc        *rpc.Endpoint
	host       *raftlog.Host
	members    *local.Members
	layouts    *local.Layouts
	replicas   *local.Replicas
	// These are [Config].Unanswered and [Config].PartlyAnswered.
	unanswered, partlyAnswered func() []string
	// announce tells the others that this node belongs to a cluster now.
	announce func()

	requested sync.Mutex // held while the node follows a request to create a cluster; lock it before accepting
	accepting sync.Mutex // held while the node accepts a proposal or begins to serve it
}

// candidates returns the nodes with which this node would create a cluster: those that expect
// the same. It needs to see enough of them, and none that belongs to a cluster.
func (b *Bootstrap) candidates() ([]layout.Node, error) {
	record := b.data.Record()
	switch {
	case record.Cluster != "":
		return nil, errors.New("it belongs to a cluster")
	case record.Bootstrap != nil && record.Bootstrap.Decided():
		return nil, errors.New("its cluster exists already")
	}
	var nodes []layout.Node
	for _, m := range b.members.Members() {
		if m.Cluster != "" {
			return nil, fmt.Errorf("it sees %s, which belongs to a cluster", m.Name)
		}
		if !m.Leaving && m.Expect == b.expect {
			nodes = append(nodes, local.LayoutNode(m))
		}
	}
	if len(nodes) < b.expect {
		return nil, fmt.Errorf("it sees %d of %d nodes with that bootstrap-expect", len(nodes), b.expect)
	}
	if b.expect == 1 && len(b.unanswered()) > 0 {
		return nil, errors.New("it creates a cluster alone only when all addresses to join have answered; remove wrong ones")
	}
	slices.SortFunc(nodes, func(a, b layout.Node) int {
		if a.Name < b.Name {
			return -1
		}
		return 1
	})
	return nodes[:b.expect], nil
}

// step does what this node can do now to create a cluster.
func (b *Bootstrap) step(ctx context.Context) error {
	p := b.data.Record().Bootstrap
	switch {
	case p == nil:
		proposed, err := b.propose(ctx)
		if !proposed || err != nil {
			return err
		}
	case p.Proposer != b.self && !p.Decided():
		return nil // its proposer tells when the cluster exists
	}
	return b.finish(ctx)
}

// propose makes a proposal if this node has the lowest name, and all candidates see the same
// nodes.
func (b *Bootstrap) propose(ctx context.Context) (bool, error) {
	if b.expect < 1 {
		return false, nil
	}
	nodes, err := b.candidates()
	if err != nil || nodes[0].Name != b.self {
		return false, nil // too early, or the task of another node
	}
	for _, other := range nodes[1:] {
		theirs, err := methodCandidates.Call(ctx, b.rpc.Briefly(), other.Name, nil)
		if err != nil {
			return false, err
		}
		if !slices.EqualFunc(theirs, nodes, func(a, b layout.Node) bool { return a.Name == b.Name }) {
			return false, nil // gossip has not settled
		}
	}
	return b.storeProposal(nodes)
}

// storeProposal makes a new cluster of the nodes the proposal of this node, unless it is too early.
func (b *Bootstrap) storeProposal(nodes []layout.Node) (bool, error) {
	level := b.formatLevel(nodes)
	if level == 0 {
		return false, nil // this node has just heard of another one
	}
	first := layout.New(clusterid.New(), nodes, cmp.Or(b.partitions, DefaultPartitions(len(nodes))))
	first.FormatLevel = level
	first.Secret = first.WithSecret().Secret
	first = withZones(first, b.members)
	first.OtherHubs = history.DefaultHubSettings()
	p := &local.Proposal{Proposer: b.self, Layout: first}
	return true, b.data.Update(func(r *local.Record) { r.Bootstrap = p })
}

// formatLevel returns the newest format level that all nodes know; 0 if that of a node is not known yet.
func (b *Bootstrap) formatLevel(nodes []layout.Node) int {
	level := b.known
	for _, n := range nodes {
		level = min(level, b.members.FormatLevel(n.Name))
	}
	return level
}

// finish completes a proposal of this node, or one that is decided. The error names the nodes
// that have not accepted, or do not know yet.
func (b *Bootstrap) finish(ctx context.Context) error {
	p := b.data.Record().Bootstrap
	if !p.Decided() {
		decided := &local.Proposal{Proposer: p.Proposer, Layout: p.Layout, Servers: make(map[uint32][]raftlog.ServerID)}
		for _, node := range p.Layout.Nodes {
			servers, err := b.proposeTo(ctx, node.Name, p)
			if err != nil {
				return fmt.Errorf("propose a cluster to %s: %w", node.Name, err)
			}
			for g, id := range servers {
				decided.Servers[g] = append(decided.Servers[g], id)
			}
		}
		if err := b.data.Update(func(r *local.Record) { r.Bootstrap = decided }); err != nil {
			return err
		}
		p = decided
	}
	return errors.Join(b.begin(p), b.tell(ctx, p))
}

// tellRest tells the nodes that may not know yet that the cluster exists, if that is the task
// of this node.
func (b *Bootstrap) tellRest(ctx context.Context) error {
	if b.Telling() {
		return b.tell(ctx, b.data.Record().Bootstrap)
	}
	return nil
}

// Telling reports whether this node has proposed the cluster, and some nodes may not know yet that
// it exists. These have no replicas.
func (b *Bootstrap) Telling() bool {
	r := b.data.Record()
	return r.Bootstrap != nil && r.Bootstrap.Proposer == b.self && !r.Told
}

// tell tells every node of a decided proposal that the cluster exists.
func (b *Bootstrap) tell(ctx context.Context, p *local.Proposal) error {
	var missing []error
	for _, node := range p.Layout.Nodes {
		if l := b.layouts.Newest(); node.Name == b.self || l != nil && l.HasRemoved(node.Name) {
			continue
		}
		err := rpc.ErrNotHere
		if _, alive := b.members.Get(node.Name); alive {
			_, err = methodDecided.Call(ctx, b.rpc.Briefly(), node.Name, p)
		}
		switch {
		case errors.Is(err, layout.ErrOtherCluster):
			// It lost its disk and joined another cluster. The groups work without it.
			b.log.Warn("a node that accepted this cluster belongs to another one now", "peer", node.Name, "error", err)
		case err != nil:
			missing = append(missing, fmt.Errorf("tell %s of the new cluster: %w", node.Name, err))
		}
	}
	if len(missing) > 0 {
		return errors.Join(missing...)
	}
	return b.data.Update(func(r *local.Record) { r.Told = true })
}

// catchUp does what is left of a proposal that this node accepted, after other nodes have
// begun to serve the cluster.
func (b *Bootstrap) catchUp(ctx context.Context, p *local.Proposal) error {
	if p.Decided() {
		return b.finish(ctx)
	}
	var errs []error
	for _, m := range b.members.Others() {
		if m.Cluster != p.Layout.Cluster {
			continue
		}
		err := b.askDecision(ctx, m.Name, p)
		if err == nil {
			return nil
		}
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}

// askDecision asks a node of the cluster for the first voters. The proposer may be gone.
func (b *Bootstrap) askDecision(ctx context.Context, from peer.NodeID, accepted *local.Proposal) error {
	p, err := methodDecision.Call(ctx, b.rpc.Briefly(), from, nil)
	if err != nil {
		return fmt.Errorf("ask %s for the first voters: %w", from, err)
	}
	if err := b.checkProposal(p); err != nil {
		return err
	}
	if p.Layout.Cluster != accepted.Layout.Cluster || !p.Decided() {
		return fmt.Errorf("ask %s for the first voters: it belongs to cluster %s", from, p.Layout.Cluster)
	}
	return b.begin(p)
}

func (b *Bootstrap) proposeTo(ctx context.Context, node peer.NodeID, p *local.Proposal) (map[uint32]raftlog.ServerID, error) {
	if node == b.self {
		return b.accept(p)
	}
	return methodAccept.Call(ctx, b.rpc.Briefly(), node, p)
}

func (b *Bootstrap) handleCandidates(context.Context, peer.NodeID, rpc.None) ([]layout.Node, error) {
	nodes, err := b.candidates()
	if err != nil {
		return nil, fmt.Errorf("node %s creates no cluster: %w", b.self, err)
	}
	return nodes, nil
}

// WaitsFor says why this node has not created a cluster yet.
func (b *Bootstrap) WaitsFor() error {
	nodes, err := b.candidates()
	switch {
	case b.expect < 1:
		return errors.New(`it sees no node of a cluster, and with bootstrap-expect 0 it creates none; if there has never been a cluster, run "reprise cluster create"`)
	case err == nil:
		return fmt.Errorf("%s has not proposed the cluster yet", nodes[0].Name)
	}
	return err
}
