package console

import (
	"context"
	"fmt"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/reprise-run/reprise/client"
)

// health answers: is the cluster healthy, may I stop this node?
type health struct {
	client.Cluster
	Costs []client.StopCost // of the nodes, in their order
}

func loadCluster(ctx context.Context, v *visit) (any, error) {
	cluster, err := v.client.Cluster(ctx)
	if err != nil {
		return nil, err
	}
	h := health{cluster, make([]client.StopCost, len(cluster.Nodes))}
	var all errgroup.Group
	for i, n := range cluster.Nodes {
		if n.State != "dead" {
			all.Go(func() (err error) {
				h.Costs[i], err = v.client.SafeToStop(ctx, n.Name)
				return err
			})
		}
	}
	return h, all.Wait()
}

// Trouble says what is worst in the cluster; empty if it is healthy.
func (h health) Trouble() string {
	if n := h.Leads(""); n > 0 {
		return "No leader in " + count(n, "partition")
	}
	for i, n := range h.Nodes {
		if n.State == "dead" {
			return fmt.Sprintf("Node %s is down", n.Name)
		}
		if len(h.Costs[i].Silent) > 0 {
			return fmt.Sprintf("Node %s does not answer", n.Name)
		}
	}
	switch {
	case h.Frozen:
		return "The cluster is frozen"
	case h.Freezing:
		return "The cluster is freezing"
	case h.Paused:
		return "The cluster is paused"
	}
	for _, n := range h.Nodes {
		lacks := slices.ContainsFunc(h.Partitions, func(p client.Partition) bool { return h.Replica(p, n.Name).Tone == "failed" })
		if lacks || n.DiskLow || n.ClockWrong || len(n.Problems)+len(n.Withheld) > 0 {
			return fmt.Sprintf("Node %s needs attention", n.Name)
		}
	}
	return ""
}

// Leads counts the partitions that a node leads, without the system group.
func (h health) Leads(node string) (n int) {
	for _, p := range h.Partitions {
		if p.ID != 0 && p.Leader == node {
			n++
		}
	}
	return n
}

// replica is a cell in the table of partitions.
type replica struct{ Text, Tone string }

// Replica describes the replica of a partition on a node.
func (health) Replica(p client.Partition, node string) replica {
	i := slices.IndexFunc(p.Replicas, func(r client.Replica) bool { return r.Node == node })
	if i < 0 {
		return replica{}
	}
	r, newest := p.Replicas[i], uint64(0)
	for _, other := range p.Replicas {
		newest = max(newest, other.Applied)
	}
	switch lag := newest - r.Applied; {
	case r.Damage != "":
		return replica{"Damaged: " + r.Damage, "failed"}
	case !r.Reachable:
		return replica{"No answer", "failed"}
	case p.Leader == node:
		return replica{"Leader", "running"}
	case r.CatchUp.Code != "":
		return replica{"Cannot catch up: " + r.CatchUp.Reason, "failed"}
	case r.CatchUp.Stage != "":
		return replica{"Catching up: " + r.CatchUp.String(), "warning"}
	case !r.Voter:
		return replica{"No vote, " + number(lag) + " behind", "warning"}
	case lag > 0:
		return replica{number(lag) + " behind", "pending"}
	}
	return replica{"Up to date", "pending"}
}
