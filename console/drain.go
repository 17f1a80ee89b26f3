package console

import (
	"context"
	"slices"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/client"
)

// planDrain drains a node, undoes that, or replaces its replicas.
func planDrain(ctx context.Context, v *visit) (*plan, error) {
	cluster, err := v.client.Cluster(ctx)
	if err != nil {
		return nil, err
	}
	name := v.Get("node")
	p := &plan{Subject: "node " + name, Back: v.To("cluster"), needs: api.DrainNode.Need}
	switch action := v.Get("action"); action {
	case "drain":
		p.Verb = "Drain"
		p.Consequences = []string{
			"The node hands its leaderships over, and gets no new work. Neither do the workers that are connected to it.",
			"Its running activities go on until they end. It keeps its replicas, and still answers clients.",
			"Work that only this node can run waits.",
			"It stays drained after a restart, until you undo this.",
		}
		p.do = func() (string, error) { return p.Back, v.client.BeginDrain(ctx, name) }
	case "undo-drain":
		p.Verb = "Undo the drain"
		p.Consequences = []string{"The node and its workers get work again."}
		p.do = func() (string, error) { return p.Back, v.client.UndoDrain(ctx, name) }
	case "replace":
		p.Verb = "Replace the replicas"
		p.Consequences = []string{
			"The process of the node exits. Start it if nothing restarts it.",
			"At its next start, the node sets its replicas aside and copies the data from the others.",
			"This is refused unless the other nodes are an intact majority of each partition.",
		}
		p.do = func() (string, error) { return p.Back, v.client.ReplaceReplicas(ctx, name) }
	default:
		return nil, badInput("a node has no action %q", action)
	}
	if !slices.ContainsFunc(cluster.Nodes, func(n client.Node) bool { return n.Name == name }) {
		p.Refusal = "The cluster has no such node."
	}
	return p, nil
}
