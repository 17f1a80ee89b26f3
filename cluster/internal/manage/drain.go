package manage

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster/internal/member/local"
	"github.com/reprise-run/reprise/cluster/internal/member/rpc"
	"github.com/reprise-run/reprise/internal/layout"
	"github.com/reprise-run/reprise/internal/peer"
)

// ErrDrainRefused is an error of [Admin.DrainNode]: no other node could take over the work.
var ErrDrainRefused = api.Errorf(api.CodeRefused, "drain refused")

// DrainNode gives a node no new work, until [Admin.UndoDrain] or its removal. The node hands its leaderships over,
// and keeps its replicas. DrainNode returns when the mark is committed, with the version of a layout that has it.
// [api.Node].DrainWaitsFor says what the node still does.
// Errors: [ErrNoNode], [ErrDrainRefused], [rpc.ErrUnavailable].
func (ad *Admin) DrainNode(ctx context.Context, name string) (version uint64, err error) {
	return ad.setDrain(ctx, name, false)
}

// UndoDrain gives a drained node work again. It returns like [Admin.DrainNode].
func (ad *Admin) UndoDrain(ctx context.Context, name string) (version uint64, err error) {
	return ad.setDrain(ctx, name, true)
}

// setDrain marks a node as drained, or removes the mark.
func (ad *Admin) setDrain(ctx context.Context, name string, undo bool) (version uint64, err error) {
	err = ad.atSystemLeader(ctx, func(to peer.NodeID, d api.Cluster) error {
		return ad.setDrainAt(ctx, to, d.ID, peer.NodeID(name), undo)
	})
	if err != nil {
		return 0, err
	}
	return ad.layouts.Current().Version, nil
}

// setDrainAt is one try of setDrain, with the node to as the leader of the system group.
func (ad *Admin) setDrainAt(ctx context.Context, to peer.NodeID, cluster string, name peer.NodeID, undo bool) error {
	learn := func() error {
		if err := ad.control.Joiner.FetchLayout(ctx, to); err != nil {
			return fmt.Errorf("%w: read the layout from %s: %w", rpc.ErrUnavailable, to, err)
		}
		return nil
	}
	if err := learn(); err != nil { // or an undo through another node could cause a refusal
		return err
	}
	if err := ad.checkDrain(name, undo); err != nil {
		return err
	}
	if err := ad.control.AskToDrain(ctx, to, cluster, name, undo); err != nil {
		is := ErrDrainRefused
		if isTransient(err) {
			is = rpc.ErrUnavailable
		}
		return fmt.Errorf("%w: by way of %s: %w", is, to, err)
	}
	return learn()
}

// checkDrain says why a node cannot be drained, or why that cannot be undone.
func (ad *Admin) checkDrain(name peer.NodeID, undo bool) error {
	l := ad.layouts.Current()
	if _, known := l.Node(name); !known {
		return fmt.Errorf("%w: %q; the cluster has %v", ErrNoNode, name, l.Names())
	}
	takesOver := func(other peer.NodeID) bool {
		m, alive := ad.members.Get(other)
		return other != name && alive && !m.Leaving && !l.IsDrained(other)
	}
	if !undo && !l.IsDrained(name) && !slices.ContainsFunc(l.Names(), takesOver) {
		return fmt.Errorf("%w: %s is the last node that takes work; start another node, or undo the drain of one", ErrDrainRefused, name)
	}
	return nil
}

// findDrains notes which nodes are drained, and what they still do. Only with named set does it name activities.
func findDrains(d *api.Cluster, l *layout.Layout, told map[peer.NodeID]*local.NodeInfo, named bool) {
	for i := range d.Nodes {
		node := &d.Nodes[i]
		switch node.Drained = l.IsDrained(peer.NodeID(node.Name)); {
		case !node.Drained:
		case node.State != api.NodeDead:
			node.DrainWaitsFor = drainWaitsFor(peer.NodeID(node.Name), l, told, named)
		case !anyLeadsSystem(told):
			node.DrainWaitsFor = []string{fmt.Sprintf("%s cannot tell whether %s is down, because it reaches no leader of the system group", d.Self, node.Name)}
		}
	}
}

// anyLeadsSystem reports whether one of the nodes leads the system group. Otherwise they may be cut off from the rest.
func anyLeadsSystem(told map[peer.NodeID]*local.NodeInfo) bool {
	for _, info := range told {
		if slices.ContainsFunc(info.Replicas, func(r local.ReplicaInfo) bool { return r.Group == layout.SystemGroup && r.Leads }) {
			return true
		}
	}
	return false
}

// drainWaitsFor says why the drain of a node that is alive is not complete.
func drainWaitsFor(name peer.NodeID, l *layout.Layout, told map[peer.NodeID]*local.NodeInfo, named bool) (all []string) {
	info := told[name]
	if info == nil {
		return []string{fmt.Sprintf("%s does not answer", name)}
	}
	for _, other := range slices.Sorted(maps.Keys(told)) {
		if _, member := l.Node(other); member && !slices.Contains(told[other].Drained, name) {
			all = append(all, fmt.Sprintf("%s does not know of the drain yet", other))
		}
	}
	var moving, staying []uint32
	for _, r := range info.Replicas {
		want, _ := l.Group(r.Group)
		switch {
		case !r.Leads:
		case slices.ContainsFunc(want.Replicas, func(other peer.NodeID) bool { return told[other] != nil && !l.IsDrained(other) }):
			moving = append(moving, r.Group)
		default:
			staying = append(staying, r.Group)
		}
	}
	if len(moving) > 0 {
		all = append(all, fmt.Sprintf("%s leads %s", name, local.GroupNames(moving)))
	}
	if len(staying) > 0 {
		all = append(all, fmt.Sprintf("%s leads %s, whose other replicas are on nodes that are drained or down", name, local.GroupNames(staying)))
	}
	if !named && len(info.Unfinished) > 0 {
		return append(all, fmt.Sprintf("%s has work to finish", name))
	}
	return append(all, info.Unfinished...)
}

// isTransient reports whether a request to another node may succeed later, or has ended without an answer.
func isTransient(err error) bool {
	return rpc.Retryable(err) || errors.Is(err, context.DeadlineExceeded) || errors.Is(err, context.Canceled)
}
