package manage

import (
	"context"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster/internal/member/route"
	"github.com/reprise-run/reprise/timeline"
)

// Timeline returns when the steps of an orchestration ran. Errors: [api.ErrNotFound].
func (rs *Runs) Timeline(ctx context.Context, req api.TimelineRequest) (timeline.Timeline, error) {
	return route.Timeline.Invoke(ctx, rs.router, req)
}

// HistoryLines returns a page of an orchestration's history for people. Errors: [api.ErrNotFound].
func (rs *Runs) HistoryLines(ctx context.Context, req api.LinesRequest) (timeline.Lines, error) {
	return route.Lines.Invoke(ctx, rs.router, req)
}
