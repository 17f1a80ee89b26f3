package client

import (
	"context"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/api/reprisev1"
	"github.com/reprise-run/reprise/internal/wire"
)

// The description of a cluster and its parts, and what else the calls about it return.
type (
	Cluster    = api.Cluster
	Node       = api.Node
	Partition  = api.Partition
	SlotRange  = api.SlotRange
	Replica    = api.Replica
	CatchUp    = api.CatchUp
	Loss       = api.Loss
	StopCost   = api.StopCost
	Creation   = api.Creation
	Compacted  = api.Compacted
	Revocation = api.Revocation
	TaskHub    = api.TaskHub
)

// SafeToStop returns what the cluster would lose if a node stopped now. The answer is true for one
// node and for this moment: ask again before you stop the next one. Error: [ErrNoNode].
func (c *Client) SafeToStop(ctx context.Context, node string) (StopCost, error) {
	return c.safeToStop(ctx, node, &reprisev1.SafeToStopRequest{Node: node})
}

// RemoveNode removes a node from the cluster for good. It returns when that is committed; the
// cluster moves the replicas to other nodes afterwards. The name can be used again with an empty
// data directory, so the certificate of the node stays valid; see [Client.RevokeNode].
//
// A node that is alive is removed only with force. It ends by itself when other nodes have its
// replicas. Errors: [ErrNoNode], and [ErrRefused] with the reason.
func (c *Client) RemoveNode(ctx context.Context, name string, force bool) error {
	what := c.general("remove-node", "remove node %s", name)
	_, err := ask(ctx, c, what, reprisev1.NewRepriseServiceClient, reprisev1.RepriseServiceClient.RemoveNode, &reprisev1.RemoveNodeRequest{Name: name, Force: force})
	return err
}

// UpgradeCluster raises the format level of the cluster to the newest that all nodes know, and returns
// it. From then on, no node can go back to an older release. If no node knows a newer level, it changes
// nothing and returns the present one. Error: [ErrRefused] if not all nodes support the next level.
func (c *Client) UpgradeCluster(ctx context.Context) (level int, err error) {
	what := c.general("upgrade-cluster", "upgrade the cluster")
	what.long = true
	m, err := ask(ctx, c, what, reprisev1.NewRepriseServiceClient, reprisev1.RepriseServiceClient.UpgradeCluster, &reprisev1.UpgradeClusterRequest{})
	return int(m.GetFormatLevel()), err
}

// Cluster returns a description of the cluster.
func (c *Client) Cluster(ctx context.Context) (Cluster, error) {
	what := c.general("cluster", "describe the cluster")
	m, err := ask(ctx, c, what, reprisev1.NewRepriseServiceClient, reprisev1.RepriseServiceClient.DescribeCluster, &reprisev1.DescribeClusterRequest{})
	if err != nil {
		return Cluster{}, err
	}
	return wire.Cluster(m), nil
}
