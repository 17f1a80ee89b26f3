package manage

import (
	"context"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster/internal/member/route"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition/leader"
)

// ReadStream returns the next page of a stream. A caller that passes on Next, Epoch and Run from page to page
// gets each item once, even if the leader changes. Errors: those of [leader.Leader.ReadStream],
// [rpc.ErrUnavailable].
func (rs *Runs) ReadStream(ctx context.Context, req api.StreamRequest) (api.StreamPage, error) {
	// A reader that keeps up makes a call for every few items. The timer and the retries of Await would be a third of it.
	p, _ := rs.router.PartitionOf(req.Instance)
	if l, _ := rs.router.Here(p); l != nil {
		if page, err := l.ReadStream(ctx, req); err == nil {
			return page, nil
		}
	}
	return route.ReadStream.Await(ctx, rs.router, req)
}

// Streams returns the streams of an instance, sorted by name. Errors: [api.ErrNotFound], [api.ErrReplaced],
// [rpc.ErrUnavailable].
func (rs *Runs) Streams(ctx context.Context, req api.StreamsRequest) ([]history.StreamInfo, error) {
	return route.Streams.Invoke(ctx, rs.router, req)
}

// WriteActivityStream adds items of an attempt to a stream, and counts as its heartbeat. It returns when they are
// committed. Errors: those of [leader.Leader.WriteByToken], [rpc.ErrUnavailable].
func (rs *Runs) WriteActivityStream(ctx context.Context, req api.WriteRequest) error {
	if err := leader.ValidateWrite(req); err != nil {
		return err
	}
	defer rs.pool.KeepAlive(req.Token)()
	_, err := route.Write.Invoke(ctx, rs.router, req)
	return explainStale(err)
}
