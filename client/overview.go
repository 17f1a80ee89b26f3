package client

import (
	"context"

	"github.com/reprise-run/reprise/api/reprisev1"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/wire"
)

// Overview says what needs a person in the task hub, grouped by cause. Its cost does not depend on the number
// of instances. If it could not check them all, the last group has the kind [history.TroubleUnchecked].
func (c *Client) Overview(ctx context.Context) (history.Overview, error) {
	what := c.general("overview", "get an overview")
	what.long = true
	m, err := ask(ctx, c, what, reprisev1.NewOverviewServiceClient, reprisev1.OverviewServiceClient.GetOverview, &reprisev1.GetOverviewRequest{})
	o := wire.Overview(m)
	c.openTroubles(ctx, o.Troubles)
	return o, err
}

// CodeInUse counts the orchestrations of the task hub that have not ended, by name and version. A name without
// a row has none. A version without a row has none unless the rows of its name have AtLeast; then
// [Client.Count] gives the exact number.
func (c *Client) CodeInUse(ctx context.Context) ([]history.CodeUse, error) {
	what := c.general("code", "find the code in use")
	what.long = true
	m, err := ask(ctx, c, what, reprisev1.NewOverviewServiceClient, reprisev1.OverviewServiceClient.GetCodeInUse, &reprisev1.GetCodeInUseRequest{})
	return wire.CodeInUse(m), err
}

// Workers returns the workers of the task hub that are connected or may still answer, by node. Those of a node that
// does not answer are missing.
func (c *Client) Workers(ctx context.Context) ([]history.Worker, error) {
	what := c.general("workers", "list the workers")
	what.long = true
	m, err := ask(ctx, c, what, reprisev1.NewOverviewServiceClient, reprisev1.OverviewServiceClient.ListWorkers, &reprisev1.ListWorkersRequest{})
	return wire.Workers(m), err
}
