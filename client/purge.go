package client

import (
	"context"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
)

// PurgeOption configures [Client.Purge].
type PurgeOption func(*api.PurgeParams)

// WithChildren also purges the sub-orchestrations that the instance has started, at any depth. Those that
// have not ended stay, with all below them. So do detached ones. It includes those of the runs that the
// instance has replaced, and those whose parent is gone.
func WithChildren() PurgeOption {
	return func(r *api.PurgeParams) { r.Recursive = true }
}

// Purge deletes an instance that has ended, with its history and everything that is remembered of it. It
// returns how many instances it has deleted. The ID can then be used again: a start with this ID starts a
// new instance, even if it repeats an earlier one.
//
// An entity can be purged, too, while it is not locked and no operation waits for it. If it is parked
// because no node can decode its state, or because all code would drop a field of it, only the state is deleted,
// and the operations that wait run afterwards. The error is [ErrNotFound] if there is no such instance, and
// [ErrNotEnded] if it has not ended.
//
// Messages that the instance has sent stay in the histories of their receivers. The receipt of a request from an
// outbox stays for its seven days to stop duplicates, but it contains no instance ID and no payload. The files of the
// nodes keep the deleted data for a while; see [Client.CompactNode].
func (c *Client) Purge(ctx context.Context, id history.InstanceID, opts ...PurgeOption) (int, error) {
	p := api.PurgeParams{ID: id}
	for _, opt := range opts {
		opt(&p)
	}
	purged, err := Do(ctx, c, api.Purge, p)
	return int(purged.Count), err
}

// Purge deletes the instance, which must have ended; see [Client.Purge].
func (h Handle[Out]) Purge(ctx context.Context, opts ...PurgeOption) (int, error) {
	return h.client.Purge(ctx, h.id, opts...)
}
