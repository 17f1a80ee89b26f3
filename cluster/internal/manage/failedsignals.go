package manage

import (
	"context"
	"fmt"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster/internal/member/local"
	"github.com/reprise-run/reprise/cluster/internal/member/route"
	"github.com/reprise-run/reprise/history"
)

// FailedSignalsQuery selects failed signals of a task hub, and a page of them.
type FailedSignalsQuery struct {
	Hub history.TaskHub
	// Prefix selects entities by the beginning of their IDs.
	Prefix history.InstanceID
	// Token is the one of the page before; empty for the first page.
	Token string
	// Events lists the dropped events instead.
	Events bool

	unread, exact bool // as in [api.FailedSignalsRequest]
}

// FailedSignalsList is a page of the answer, by partition and entity. The signals of one entity come together,
// the newest first.
type FailedSignalsList struct {
	Signals []history.FailedSignal
	// Token asks for the next page, which may be empty. The last page has no token.
	Token string
}

// FailedSignals lists the kept signals whose operations have failed.
func (rs *Runs) FailedSignals(ctx context.Context, q FailedSignalsQuery) (list FailedSignalsList, err error) {
	at, err := rs.parseToken(q.Token)
	if err != nil {
		return list, err
	}
	parts, err := rs.partitions()
	if err != nil {
		return list, err
	}
	size := 0
	only, known := rs.router.PartitionOf(api.InstanceRef{Hub: q.Hub, ID: q.Prefix})
	for _, p := range parts { // by ID
		if p.ID < at.partition || q.exact && known && p.ID != only {
			continue
		}
		req := api.FailedSignalsRequest{Partition: p.ID, Hub: q.Hub, Prefix: q.Prefix, Events: q.Events, Unread: q.unread, Exact: q.exact}
		if p.ID == at.partition {
			req.After = at.after
		}
		if len(list.Signals) >= entitiesPage || size >= listBytes {
			list.Token = rs.formatToken(pageToken{partition: p.ID})
			break
		}
		page, err := route.FailedSignals.Read(ctx, rs.router, req)
		if err != nil {
			return FailedSignalsList{}, fmt.Errorf("list failed signals of partition %d: %w", p.ID, err)
		}
		list.Signals = append(list.Signals, page.Signals...)
		if page.Next != "" {
			list.Token = rs.formatToken(pageToken{p.ID, page.Next})
			break
		}
		for _, f := range page.Signals {
			size += len(f.Input) + f.Failure.Bytes()
		}
	}
	return list, nil
}

// Dismiss deletes the unhandled items of one ID and kind, up to a time. It returns when that is committed.
// Errors: [rpc.ErrUnavailable], [local.ErrNeedsUpgrade], [api.ErrInvalid].
func (rs *Runs) Dismiss(ctx context.Context, req api.DismissRequest) error {
	if req.Unread && rs.layouts.FormatLevel() < history.UnhandledLevel {
		return fmt.Errorf("%w before it can dismiss unread events", local.ErrNeedsUpgrade)
	}
	_, err := route.Dismiss.Invoke(ctx, rs.router, req)
	return err
}
