package manage

import (
	"context"
	"fmt"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/timeline"
	"github.com/reprise-run/reprise/why"
)

func (m *Rooms) bindLists(h api.Handlers) {
	api.Bind(h, api.ListInstances, func(ctx context.Context, c api.Call, p api.ListParams) (api.InstanceList, error) {
		list, err := m.Runs.Instances(ctx, InstancesQuery{Hub: c.Hub, Filter: p.Filter, Payloads: p.Payloads, Limit: p.Limit, Cursor: p.Cursor}.ForUser())
		page := api.InstanceList{Cursor: list.Cursor, Incomplete: list.Incomplete}
		for _, in := range list.Instances {
			page.Instances = append(page.Instances, in.RunStatus())
		}
		return page, err
	})
	api.Bind(h, api.CountInstances, func(ctx context.Context, c api.Call, p api.CountParams) (api.InstanceCounts, error) {
		return m.Runs.CountInstances(ctx, CountQuery{Hub: c.Hub, Filter: p.Filter, By: p.By}.ForUser())
	})
}

func (m *Rooms) bindDiagnosis(h api.Handlers) {
	api.Bind(h, api.GetOverview, func(ctx context.Context, c api.Call, p api.OverviewParams) (history.Overview, error) {
		o, err := m.Diagnosis.Overview(ctx, c.Hub)
		if !p.LastHour {
			o.LastHour = nil
		}
		return o, err
	})
	api.Bind(h, api.GetCodeInUse, func(ctx context.Context, c api.Call, _ api.None) (api.CodeInUse, error) {
		uses, err := m.Diagnosis.CodeInUse(ctx, c.Hub)
		return api.CodeInUse{Uses: uses}, err
	})
	api.Bind(h, api.ListWorkers, func(ctx context.Context, c api.Call, _ api.None) (api.WorkerList, error) {
		all, err := m.Hosts.Workers(ctx, c.Hub)
		return api.WorkerList{Workers: all}, err
	})
	api.Bind(h, api.Why, func(ctx context.Context, c api.Call, p api.AnyInstance) (why.Answer, error) {
		return m.Diagnosis.Why(ctx, c.Instance(p.ID))
	})
	api.Bind(h, api.GetTimeline, func(ctx context.Context, c api.Call, p api.TimelineParams) (timeline.Timeline, error) {
		return m.Runs.Timeline(ctx, api.TimelineRequest{Instance: c.Instance(p.ID), Query: p.Query, Execution: p.Execution})
	})
	api.Bind(h, api.GetHistoryLines, func(ctx context.Context, c api.Call, p api.HistoryLinesParams) (timeline.Lines, error) {
		page, err := m.Runs.HistoryLines(ctx, api.LinesRequest{Instance: c.Instance(p.ID), Query: p.LineQuery, Execution: p.Execution})
		page.Lines = append([]timeline.Line{}, page.Lines...) // not null
		return page, err
	})
	api.Bind(h, api.DescribeEntity, func(ctx context.Context, c api.Call, p api.OneEntity) (history.EntityDetail, error) {
		return m.Runs.DescribeEntity(ctx, c.Instance(p.ID))
	})
}

func (m *Rooms) bindUnhandled(h api.Handlers) {
	api.Bind(h, api.ListUnhandled, func(ctx context.Context, c api.Call, p api.UnhandledParams) (api.UnhandledList, error) {
		list, err := m.Runs.Unhandled(ctx, UnhandledQuery{Hub: c.Hub, Filter: p.Filter, Token: p.Cursor})
		return api.UnhandledList{Items: list.Signals, Cursor: list.Token}, err
	})
	api.Bind(h, api.Dismiss, func(ctx context.Context, c api.Call, p api.DismissParams) (api.None, error) {
		if err := p.Kind.CheckFor(p.ID); err != nil {
			return api.None{}, fmt.Errorf("%w: %w", api.ErrInvalid, err)
		}
		return api.None{}, m.Runs.Dismiss(ctx, api.DismissRequest{
			Entity: c.Instance(p.ID), Until: p.Until, Checks: p.Kind == history.UnhandledCheck, Unread: p.Kind == history.UnhandledUnread,
		})
	})
}
