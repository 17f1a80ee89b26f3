package client

import (
	"context"
	"fmt"

	"github.com/reprise-run/reprise/api/reprisev1"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/wire"
)

// DescribeEntity is like [Client.Entity], and adds since when the entity is locked, what waits for it, and its
// failed signals.
func (c *Client) DescribeEntity(ctx context.Context, id history.InstanceID) (history.EntityDetail, error) {
	if err := history.ValidateEntityID(id); err != nil {
		return history.EntityDetail{}, fmt.Errorf("read entity: %w: %w", ErrInvalid, err)
	}
	what := c.reads(id, "read", "read entity %q", id)
	m, err := ask(ctx, c, what, reprisev1.NewPreviewServiceClient, reprisev1.PreviewServiceClient.DescribeEntity, &reprisev1.DescribeEntityRequest{InstanceId: string(id)})
	return wire.EntityDetail(m), err
}
