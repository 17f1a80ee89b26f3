package client

import (
	"context"
	"fmt"
	"strings"

	"github.com/reprise-run/reprise/api/reprisev1"
)

// SafeToStopNodes is [Client.SafeToStop] for nodes that stop at the same time. Error: [ErrNoNode].
func (c *Client) SafeToStopNodes(ctx context.Context, nodes ...string) (StopCost, error) {
	switch len(nodes) {
	case 0:
		return StopCost{}, fmt.Errorf("check whether nodes can stop: %w: the list is empty", ErrNoNode)
	case 1:
		return c.SafeToStop(ctx, nodes[0])
	}
	return c.safeToStop(ctx, strings.Join(nodes, ", "), &reprisev1.SafeToStopRequest{Nodes: nodes})
}

// SafeToStopZone is [Client.SafeToStop] for all nodes of a zone. Error: [ErrNoNode] if the zone has none.
func (c *Client) SafeToStopZone(ctx context.Context, zone string) (StopCost, error) {
	if zone == "" {
		return StopCost{}, fmt.Errorf("check whether a zone can stop: %w: the name of the zone is empty", ErrNoNode)
	}
	return c.safeToStop(ctx, "zone "+zone, &reprisev1.SafeToStopRequest{Zone: zone})
}

func (c *Client) safeToStop(ctx context.Context, subject string, req *reprisev1.SafeToStopRequest) (StopCost, error) {
	what := c.general("safe-to-stop", "check whether %s can stop", subject)
	m, err := ask(ctx, c, what, reprisev1.NewRepriseServiceClient, reprisev1.RepriseServiceClient.SafeToStop, req)
	return StopCost{
		Partitions: append([]string{}, m.GetPartitions()...), Code: append([]string{}, m.GetCode()...),
		Activities: m.GetActivities(), AtMostOnce: m.GetAtMostOnce(),
	}, err
}
