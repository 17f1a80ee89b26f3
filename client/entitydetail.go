package client

import (
	"context"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
)

// DescribeEntity is like [Client.Entity], and adds since when the entity is locked, what waits for it, and its
// failed signals.
func (c *Client) DescribeEntity(ctx context.Context, id history.InstanceID) (history.EntityDetail, error) {
	return Do(ctx, c, api.DescribeEntity, api.OneEntity{ID: id})
}
