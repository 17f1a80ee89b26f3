package cluster

import (
	"context"
	"time"

	"github.com/reprise-run/reprise/cluster/internal/route"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/layout"
	"github.com/reprise-run/reprise/partition/leader"
	"github.com/reprise-run/reprise/timeline"
)

// Timeline returns when the steps of an orchestration ran. Below [layout.ConsoleLevel] it has only what the
// history says, and no attempts. Errors: [leader.ErrNotFound].
func (n *Node) Timeline(ctx context.Context, req leader.TimelineRequest) (timeline.Timeline, error) {
	if err := n.mayRead(ctx, req.Execution); err != nil {
		return timeline.Timeline{}, err
	}
	if n.layouts.AtLevel(layout.ConsoleLevel) {
		return route.Timeline.Invoke(ctx, n.router, req)
	}
	events := 0 // only a query with bounds needs the number
	if req.Query != (timeline.Query{}) {
		if err := n.eachEvent(ctx, req.Instance, func(history.Event) bool { events++; return true }); err != nil {
			return timeline.Timeline{}, err
		}
	}
	b := timeline.NewBuilder(req.Query, events)
	err := n.eachEvent(ctx, req.Instance, func(e history.Event) bool { b.Add(e); return true })
	return b.Finish(time.Now(), nil), err
}

// HistoryLines returns a page of an orchestration's history for people. Errors: [leader.ErrNotFound].
func (n *Node) HistoryLines(ctx context.Context, req leader.LinesRequest) (timeline.Lines, error) {
	if err := n.mayRead(ctx, req.Execution); err != nil {
		return timeline.Lines{}, err
	}
	if n.layouts.AtLevel(layout.ConsoleLevel) {
		return route.Lines.Invoke(ctx, n.router, req)
	}
	p := timeline.NewPager(req.Query)
	err := n.eachEvent(ctx, req.Instance, p.Add)
	return p.Page(), err
}

// mayRead refuses to name an execution while a leader could ignore that, and answer for the current one.
func (n *Node) mayRead(ctx context.Context, e history.ExecutionID) error {
	if err := n.router.AwaitLayout(ctx); err != nil || e == "" {
		return err
	}
	return n.layouts.NeedsLevel(layout.EffectsLevel, "the choice of an execution")
}

// eachEvent calls fn with the events of a history until it returns false. Leaders of all releases answer this.
func (n *Node) eachEvent(ctx context.Context, ref leader.InstanceRef, fn func(history.Event) bool) error {
	for req := (leader.HistoryRequest{Instance: ref}); ; {
		page, err := n.History(ctx, req)
		if err != nil {
			return err
		}
		for _, e := range page.Events {
			if !fn(e) {
				return nil
			}
		}
		if page.NextEpisode == 0 {
			return nil
		}
		req.Execution, req.FromEpisode = page.Execution, page.NextEpisode
	}
}
