package client

import (
	"context"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
)

// Overview says what needs a person in the task hub, grouped by cause. Its cost does not depend on the number
// of instances. If it could not check them all, the last group has the kind [history.TroubleUnchecked].
func (c *Client) Overview(ctx context.Context) (history.Overview, error) {
	o, err := Do(ctx, c, api.GetOverview, api.OverviewParams{LastHour: true})
	c.openTroubles(ctx, o.Troubles)
	return o, err
}

// CodeInUse counts the orchestrations of the task hub that have not ended, by name and version. A name without
// a row has none. A version without a row has none unless the rows of its name have AtLeast; then
// [Client.Count] gives the exact number.
func (c *Client) CodeInUse(ctx context.Context) ([]history.CodeUse, error) {
	code, err := Do(ctx, c, api.GetCodeInUse, api.None{})
	return code.Uses, err
}

// Workers returns the workers of the task hub that are connected or may still answer, by node. Those of a node that
// does not answer are missing.
func (c *Client) Workers(ctx context.Context) ([]history.Worker, error) {
	list, err := Do(ctx, c, api.ListWorkers, api.None{})
	return list.Workers, err
}
