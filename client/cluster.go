package client

import (
	"context"

	"github.com/reprise-run/reprise/api"
)

// The description of a cluster and its parts, and what else the calls about it return.
type (
	Cluster    = api.Cluster
	Node       = api.Node
	Partition  = api.Partition
	SlotRange  = api.SlotRange
	Replica    = api.Replica
	StopCost   = api.StopCost
	Creation   = api.Creation
	Compacted  = api.Compacted
	Revocation = api.Revocation
	TaskHub    = api.TaskHub
)

// SafeToStop returns what the cluster would lose if a node stopped now. The answer is true for one
// node and for this moment: ask again before you stop the next one. Error: [ErrNoNode].
func (c *Client) SafeToStop(ctx context.Context, node string) (StopCost, error) {
	return c.SafeToStopNodes(ctx, node)
}

// SafeToStopNodes is [Client.SafeToStop] for nodes that stop at the same time. Error: [ErrNoNode].
func (c *Client) SafeToStopNodes(ctx context.Context, nodes ...string) (StopCost, error) {
	return Do(ctx, c, api.SafeToStop, api.SafeToStopParams{Nodes: nodes})
}

// SafeToStopZone is [Client.SafeToStop] for all nodes of a zone. Error: [ErrNoNode] if the zone has none.
func (c *Client) SafeToStopZone(ctx context.Context, zone string) (StopCost, error) {
	return Do(ctx, c, api.SafeToStop, api.SafeToStopParams{Zone: zone})
}

// RemoveNode removes a node from the cluster for good. It returns when that is committed; the
// cluster moves the replicas to other nodes afterwards. The name can be used again with an empty
// data directory, so the certificate of the node stays valid; see [Client.RevokeNode].
//
// A node that is alive is removed only with force. It ends by itself when other nodes have its
// replicas. Errors: [ErrNoNode], and [ErrRefused] with the reason.
func (c *Client) RemoveNode(ctx context.Context, name string, force bool) error {
	_, err := Do(ctx, c, api.RemoveNode, api.RemoveNodeParams{Node: name, Force: force})
	return err
}

// UpgradeCluster raises the format level of the cluster to the newest that all nodes know, and returns
// it. From then on, no node can go back to an older release. If no node knows a newer level, it changes
// nothing and returns the present one. Error: [ErrRefused] if not all nodes support the next level.
func (c *Client) UpgradeCluster(ctx context.Context) (level int, err error) {
	done, err := Do(ctx, c, api.UpgradeCluster, api.None{})
	return done.FormatLevel, err
}

// Cluster returns a description of the cluster.
func (c *Client) Cluster(ctx context.Context) (Cluster, error) {
	return Do(ctx, c, api.DescribeCluster, api.None{})
}

// CompactNode removes from the disk of a node what was deleted before the call. That can take minutes, and
// the node works on meanwhile. Call it for every node: each has copies of other partitions.
//
// A running backup keeps old files until it ends. The call waits for a copy to a new replica that is in progress.
// If such a copy began during the call, call it again.
func (c *Client) CompactNode(ctx context.Context, name string) (Compacted, error) {
	return Do(ctx, c, api.CompactNode, api.NodeName{Node: name})
}

// ReplaceReplicas repairs a node with damaged data. If the node runs, it ends. At its next start it sets its replicas
// aside, and gets new copies from the others. ReplaceReplicas does not wait for that; [Client.Cluster] shows it.
//
// Errors: [ErrNoNode]; [ErrRefused] unless the other nodes are an intact majority of each partition.
func (c *Client) ReplaceReplicas(ctx context.Context, name string) error {
	_, err := Do(ctx, c, api.ReplaceReplicas, api.NodeName{Node: name})
	return err
}
