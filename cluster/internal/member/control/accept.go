package control

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/reprise-run/reprise/cluster/internal/member/local"
	"github.com/reprise-run/reprise/cluster/internal/member/route"
	"github.com/reprise-run/reprise/cluster/internal/member/rpc"
	"github.com/reprise-run/reprise/internal/layout"
	"github.com/reprise-run/reprise/internal/peer"
	"github.com/reprise-run/reprise/raftlog"
)

// accept accepts a proposal and returns the identities of this node's replicas.
func (b *Bootstrap) accept(p *local.Proposal) (map[uint32]raftlog.ServerID, error) {
	b.accepting.Lock()
	defer b.accepting.Unlock()
	record := b.data.Record()
	switch {
	case record.Cluster != "":
		return nil, fmt.Errorf("node %s belongs to cluster %s: %w", b.self, record.Cluster, layout.ErrOtherCluster)
	case record.Bootstrap == nil:
		if err := b.data.Update(func(r *local.Record) { r.Bootstrap = p }); err != nil {
			return nil, err
		}
	case record.Bootstrap.Layout.Cluster == p.Layout.Cluster:
		// The node accepted it before, and the answer was lost.
	case supersedes(p, record):
		if err := b.giveUp(record.Bootstrap, p); err != nil {
			return nil, err
		}
	default:
		return nil, fmt.Errorf("node %s has accepted another new cluster, proposed by %s: %w; if that cluster does not exist, delete the data directories of these nodes", b.self, record.Bootstrap.Proposer, layout.ErrOtherCluster)
	}
	mine := slices.DeleteFunc(p.Layout.Groups(), func(g uint32) bool {
		placement, _ := p.Layout.Group(g)
		return !slices.Contains(placement.Voters(), b.self) // the leader adds followers later
	})
	ids := make([]raftlog.ServerID, len(mine))
	err := route.InParallel(len(mine), func(i int) (err error) {
		if ids[i], err = b.host.Create(raftlog.GroupID(mine[i])); err != nil {
			err = fmt.Errorf("create replica of group %d: %w", mine[i], err)
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	servers := make(map[uint32]raftlog.ServerID)
	for i, g := range mine {
		servers[g] = ids[i]
	}
	return servers, nil
}

// supersedes reports whether a proposal replaces the one that a node has accepted. A node
// stores its proposal and makes no other one, so a second proposal of the same node means
// that the disk with the first one is lost. The second one must have the same nodes. Right
// before it was made, each of them said that it belongs to no cluster: none knew that the
// first one was decided, and without the lost disk no node can decide it any more. A proposal
// that was given up never comes back, however late its messages arrive.
func supersedes(p *local.Proposal, record local.Record) bool {
	old := record.Bootstrap
	return p.Proposer == old.Proposer && !old.Decided() &&
		slices.Equal(p.Layout.Names(), old.Layout.Names()) &&
		!slices.Contains(record.GivenUp, p.Layout.Cluster)
}

// giveUp replaces an accepted proposal by another one. It removes the replicas first: no
// identity may be in the first configurations of two clusters.
func (b *Bootstrap) giveUp(old, p *local.Proposal) error {
	b.log.Warn("the proposer of this cluster lost its disk and proposes another one", "proposer", p.Proposer, "old", old.Layout.Cluster, "new", p.Layout.Cluster)
	for _, g := range b.host.Groups() {
		if err := b.host.Remove(g); err != nil {
			return fmt.Errorf("remove replica of group %d: %w", g, err)
		}
	}
	return b.data.Update(func(r *local.Record) {
		r.Bootstrap, r.GivenUp = p, append(slices.Clip(r.GivenUp), old.Layout.Cluster)
	})
}

// begin begins to serve the new cluster.
func (b *Bootstrap) begin(p *local.Proposal) error {
	b.accepting.Lock()
	defer b.accepting.Unlock()
	record := b.data.Record()
	switch {
	case record.Cluster == p.Layout.Cluster:
		return nil // it knew
	case record.Cluster != "":
		return fmt.Errorf("node %s belongs to cluster %s: %w", b.self, record.Cluster, layout.ErrOtherCluster)
	case record.Bootstrap == nil || record.Bootstrap.Layout.Cluster != p.Layout.Cluster:
		// Its disk was lost after it had accepted. Its replicas have new identities, so it
		// joins as a new node.
		return nil
	}
	// From now on the node must not give the proposal up.
	if err := b.data.Update(func(r *local.Record) { r.Bootstrap = p }); err != nil {
		return err
	}
	groups := slices.Sorted(maps.Keys(p.Servers))
	err := route.InParallel(len(groups), func(i int) error {
		return b.bootstrapReplica(raftlog.GroupID(groups[i]), p.Servers[groups[i]])
	})
	if err != nil {
		return err
	}
	err = b.data.Update(func(r *local.Record) { r.Cluster, r.Layout = p.Layout.Cluster, p.Layout })
	if err != nil {
		return err
	}
	b.log.Info("created cluster", "cluster", p.Layout.Cluster, "nodes", len(p.Layout.Nodes), "partitions", len(p.Layout.Partitions))
	b.layouts.Learn(p.Layout)
	b.announce()
	return b.replicas.StartAll()
}

// bootstrapReplica gives this node's replica of a group its first configuration, if the
// replica is part of it. If the logs were lost meanwhile, the replica has a new identity, and
// the leader of the group adds it later.
func (b *Bootstrap) bootstrapReplica(g raftlog.GroupID, servers []raftlog.ServerID) error {
	if !slices.ContainsFunc(servers, func(id raftlog.ServerID) bool { return id.Node() == b.self }) {
		return nil
	}
	if b.host.Damaged()[g] != "" {
		return nil // the leader of the group asks for another one
	}
	id, err := b.host.Create(g)
	if err != nil {
		return fmt.Errorf("create replica of group %d: %w", g, err)
	}
	if !slices.Contains(servers, id) {
		b.log.Warn("the logs of this node were lost while the cluster was created; the replica joins its group as a new one", "group", g, "server", id)
		return nil
	}
	err = b.host.Bootstrap(g, servers)
	if err != nil && !errors.Is(err, raftlog.ErrNotEmpty) { // if it is not empty, this was done before a crash
		return fmt.Errorf("bootstrap group %d: %w", g, err)
	}
	return nil
}

func (b *Bootstrap) handleAccept(_ context.Context, _ peer.NodeID, p *local.Proposal) (map[uint32]raftlog.ServerID, error) {
	if err := b.checkProposal(p); err != nil {
		return nil, err
	}
	return b.accept(p)
}

func (b *Bootstrap) handleDecided(_ context.Context, _ peer.NodeID, p *local.Proposal) (rpc.None, error) {
	if err := b.checkProposal(p); err != nil {
		return nil, err
	}
	return nil, b.begin(p)
}

func (b *Bootstrap) handleDecision(context.Context, peer.NodeID, rpc.None) (*local.Proposal, error) {
	p := b.data.Record().Bootstrap
	if p == nil || !p.Decided() {
		return nil, rpc.ErrNotReady
	}
	return p, nil
}

// checkProposal checks a proposal that another node has sent.
func (b *Bootstrap) checkProposal(p *local.Proposal) error {
	if p == nil || p.Layout == nil {
		return errors.New("the proposal has no layout")
	}
	if err := p.Layout.CheckLevel(b.known); err != nil {
		return err
	}
	return p.Layout.Check()
}
