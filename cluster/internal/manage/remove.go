package manage

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster/internal/member/control"
	"github.com/reprise-run/reprise/cluster/internal/member/local"
	"github.com/reprise-run/reprise/cluster/internal/member/route"
	"github.com/reprise-run/reprise/cluster/internal/member/rpc"
	"github.com/reprise-run/reprise/internal/certs"
	"github.com/reprise-run/reprise/internal/peer"
)

// RemoveNode removes a node from the cluster for good. It returns when the removal is
// committed; the replicas move afterwards. A node that is alive is removed only with force.
// Errors: ErrNoNode, ErrRemovalRefused, ErrUnavailable.
func (ad *Admin) RemoveNode(ctx context.Context, name string, force bool) error {
	d, err := ad.describeSettled(ctx, peer.NodeID(name))
	if err != nil {
		return err
	}
	l := ad.layouts.Current()
	if l.HasRemoved(peer.NodeID(name)) {
		return nil // an earlier attempt of this request may have done it
	}
	if err := checkRemoval(d, name, force); err != nil {
		return err
	}
	to := peer.NodeID(d.Partitions[0].Leader)
	if err := ad.control.AskToRemove(ctx, to, l.Cluster, peer.NodeID(name)); err != nil {
		if rpc.Retryable(err) {
			err = fmt.Errorf("%w: %w", rpc.ErrUnavailable, err)
		}
		return fmt.Errorf("remove node %s by way of %s: %w", name, to, err)
	}
	return nil
}

// RevokeNode is [Admin.RemoveNode], and makes all nodes refuse the certificates of that name, except the untold nodes,
// which could not be reached. If the node runs and still has replicas or activities, it is only removed, and pending
// is true: call again. Without TLS, there is nothing to revoke. Further errors: ErrRevocationRefused.
func (ad *Admin) RevokeNode(ctx context.Context, name string, force bool) (untold []string, pending bool, err error) {
	if ad.secrets.TLS == nil {
		return nil, false, ad.RemoveNode(ctx, name, force)
	}
	if err := ad.prepareRevocation(ctx); err != nil {
		return nil, false, err
	}
	if _, err := ad.revocations().WithNode(name, ad.clock()); err != nil { // before the removal
		return nil, false, fmt.Errorf("%w: %w", control.ErrRevocationRefused, err)
	}
	if name == string(ad.self) && force {
		return nil, false, fmt.Errorf("%w: %s cannot revoke itself; ask another node", rpc.ErrUnavailable, name)
	}
	if err := ad.RemoveNode(ctx, name, force); err != nil {
		return nil, false, err
	}
	if pending, err := ad.isStillNeeded(ctx, peer.NodeID(name)); pending || err != nil {
		return nil, pending, err
	}
	untold, err = ad.revoke(ctx, control.Revocation{Node: name})
	return untold, false, err
}

// isStillNeeded reports whether it would do harm to cut off a removed node.
func (ad *Admin) isStillNeeded(ctx context.Context, name peer.NodeID) (bool, error) {
	if _, alive := ad.members.Get(name); !alive {
		return false, nil
	}
	needed, err := ad.groupsOn(ctx, name)
	if info := ad.askAll(ctx)[name]; err != nil || len(needed) > 0 || info != nil && info.Running > 0 {
		return true, err
	}
	select { // the node ends when it has seen the same, and needs its connections for that
	case <-time.After(time.Second):
	case <-ctx.Done():
	}
	return false, ctx.Err()
}

// RevokeCertificate makes all nodes refuse the key of a certificate, except the untold ones, which could not be reached.
// With undo, they accept the certificate. It is for the server; programs use the client.
// Errors: ErrRevocationRefused, ErrUnavailable.
func (ad *Admin) RevokeCertificate(ctx context.Context, t certs.Target, undo bool) (untold []string, err error) {
	return ad.revoke(ctx, control.Revocation{Certificate: t, Undo: undo})
}

// Revocations returns what the cluster refuses. It is for the server; programs use the client. Error: ErrUnavailable.
func (ad *Admin) Revocations(ctx context.Context) (certs.Revoked, error) {
	if err := ad.prepareRevocation(ctx); err != nil {
		return certs.Revoked{}, err
	}
	return ad.layouts.Current().Revoked, nil
}

// revoke has the leader of the system group commit a revocation. It returns the nodes that could not be told.
func (ad *Admin) revoke(ctx context.Context, r control.Revocation) (untold []string, err error) {
	if err := ad.prepareRevocation(ctx); err != nil {
		return nil, err
	}
	err = ad.atSystemLeader(ctx, func(to peer.NodeID, _ api.Cluster) (err error) {
		untold, err = ad.control.Revoke(ctx, to, r)
		return err
	})
	return untold, err
}

// prepareRevocation learns the newest layout.
func (ad *Admin) prepareRevocation(ctx context.Context) error {
	return ad.atSystemLeader(ctx, func(to peer.NodeID, _ api.Cluster) error {
		if err := ad.control.Joiner.FetchLayout(ctx, to); err != nil {
			return fmt.Errorf("%w: read the layout from %s: %w", rpc.ErrUnavailable, to, err)
		}
		return nil
	})
}

// failureDetectionTime is how long it takes at most until the others have noticed that a node has stopped,
// and its groups have new leaders.
const failureDetectionTime = 5 * time.Second

// describeSettled describes the cluster. People stop a node and remove it right after, so it first
// waits until the cluster has adapted to that.
func (ad *Admin) describeSettled(ctx context.Context, name peer.NodeID) (api.Cluster, error) {
	began := time.Now()
	for deadline := began.Add(failureDetectionTime); ; {
		changed, stops := ad.changed.Wait(), ad.isGoingDown(ctx, name)
		d, err := ad.Describe(ctx)
		if err != nil || ad.layouts.Current().HasRemoved(name) { // a repeated request has nothing to wait for
			return d, err
		}
		unled := slices.ContainsFunc(d.Partitions, func(p api.Partition) bool { return p.Leader == "" })
		if m, alive := ad.members.Get(name); alive && m.Leaving && time.Since(began) < ad.stopGrace {
			deadline = time.Now().Add(failureDetectionTime) // it waits for its activities
		}
		if !unled && !stops || time.Now().After(deadline) {
			return d, nil
		}
		select {
		case <-changed:
		case <-time.After(route.LastRetry):
		case <-ctx.Done():
			return d, ctx.Err()
		}
	}
}

// isGoingDown reports whether a node counts as alive, but is stopping or does not answer.
func (ad *Admin) isGoingDown(ctx context.Context, name peer.NodeID) bool {
	m, alive := ad.members.Get(name)
	if !alive || m.Leaving {
		return alive
	}
	ctx, cancel := context.WithTimeout(ctx, AskTimeout)
	defer cancel()
	_, err := ad.askInfo(ctx, name)
	return err != nil
}

// checkRemoval says why a node cannot be removed.
func checkRemoval(d api.Cluster, name string, force bool) error {
	var names []string
	others := 0 // that are alive
	for _, node := range d.Nodes {
		names = append(names, node.Name)
		if node.Name != name && node.State == api.NodeAlive {
			others++
		}
	}
	i := slices.Index(names, name)
	switch {
	case i < 0:
		return fmt.Errorf("%w: %q; the nodes are %s", ErrNoNode, name, strings.Join(names, ", "))
	case others == 0:
		return fmt.Errorf("%w: no node except %s is alive and can take over its replicas", ErrRemovalRefused, name)
	case !slices.ContainsFunc(d.Nodes, func(node api.Node) bool { return node.Name != name && !node.Drained }):
		return fmt.Errorf("%w: all nodes except %s are drained; undo the drain of one first", ErrRemovalRefused, name)
	case d.Nodes[i].State == api.NodeLeaving && !force:
		return fmt.Errorf("%w: %s is still stopping; try again when its process has ended", ErrRemovalRefused, name)
	case d.Nodes[i].State != api.NodeDead && !force:
		return fmt.Errorf("%w: %s is alive; stop it first. Or force the removal: the node then ends by itself when other nodes have its replicas", ErrRemovalRefused, name)
	}
	// Without a leader, a group cannot move its replica away, and that may be the last good one.
	var down []uint32
	for _, p := range d.Partitions {
		if p.Leader == "" {
			down = append(down, p.ID)
		}
	}
	if len(down) > 0 {
		return fmt.Errorf("%[1]w: %[2]s without a leader may need the data of %[3]s; start the missing nodes, or recover the groups, and try again. If %[3]s is missing, start it and remove it with force", ErrRemovalRefused, local.GroupNames(down), name)
	}
	return nil
}

// GroupsNeedingSelf returns the groups that still need this node.
func (ad *Admin) GroupsNeedingSelf(ctx context.Context) ([]uint32, error) {
	return ad.groupsOn(ctx, ad.self)
}

// groupsOn returns the groups that have a replica on a node, or may have one.
func (ad *Admin) groupsOn(ctx context.Context, name peer.NodeID) ([]uint32, error) {
	d, err := ad.Describe(ctx)
	if err != nil {
		return nil, err
	}
	var needed []uint32
	for _, p := range d.Partitions {
		switch {
		case p.Leader == "" && (name != ad.self || ad.replicas.Get(p.ID) != nil), // it may be the last good one
			slices.ContainsFunc(p.Replicas, func(r api.Replica) bool { return r.Node == string(name) }):
			needed = append(needed, p.ID)
		}
	}
	return needed, nil
}
