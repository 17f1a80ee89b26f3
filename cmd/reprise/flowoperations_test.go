package main

import (
	"context"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/schedule"
)

// answers sets a handler that needs only the request.
func answers[Request, Answer any](h api.Handlers, op api.Op[Request, Answer], answer func(Request) (Answer, error)) {
	api.Bind(h, op, func(_ context.Context, _ api.Call, r Request) (Answer, error) { return answer(r) })
}

// bindDescription lets a backend describe the cluster to its clients.
func bindDescription(h api.Handlers, describe func(context.Context) (api.Cluster, error)) api.Handlers {
	api.Bind(h, api.DescribeCluster, func(ctx context.Context, _ api.Call, _ api.None) (api.Cluster, error) {
		d, err := describe(ctx)
		return d.WithLosses(), err
	})
	return h
}

// bindAdmin sets the handlers for the cluster, its task hubs and their schedules.
func (b *backend) bindAdmin(h api.Handlers) {
	bindDescription(h, b.Describe)
	answers(h, api.SafeToStop, func(q api.SafeToStopParams) (api.StopCost, error) {
		cost, err := stopCost(q)
		cost.Partitions, cost.Code = append([]string{}, cost.Partitions...), append([]string{}, cost.Code...) // as a node does
		return cost, err
	})
	answers(h, api.UpgradeCluster, func(api.None) (api.Upgraded, error) { return api.Upgraded{FormatLevel: 8}, nil })
	answers(h, api.CompactNode, func(api.NodeName) (api.Compacted, error) { return api.Compacted{Before: 500, After: 20}, nil })
	bindRemoval(h)
	b.bindHubs(h)
	b.bindSchedules(h)
}

// bindSchedules keeps each change as the command that a node would make of it.
func (b *scheduleBackend) bindSchedules(h api.Handlers) {
	answers(h, api.GetSchedule, b.schedule)
	answers(h, api.ListSchedules, b.schedules)
	plain := func(name string, c schedule.Command) (api.None, error) {
		_, err := b.change(name, c)
		return api.None{}, err
	}
	for op, action := range map[api.Op[api.ScheduleParams, api.None]]schedule.Action{api.CreateSchedule: schedule.Create, api.ReplaceSchedule: schedule.Replace} {
		answers(h, op, func(r api.ScheduleParams) (api.None, error) {
			return plain(r.Schedule, schedule.Command{Action: action, Spec: &r.Spec})
		})
	}
	for op, action := range map[api.Op[api.ScheduleName, api.None]]schedule.Action{
		api.ResetSchedule: schedule.Reset, api.ResumeSchedule: schedule.Resume, api.DeleteSchedule: schedule.Delete,
	} {
		answers(h, op, func(r api.ScheduleName) (api.None, error) { return plain(r.Schedule, schedule.Command{Action: action}) })
	}
	answers(h, api.PauseSchedule, func(r api.PauseScheduleParams) (api.None, error) {
		return plain(r.Schedule, schedule.Command{Action: schedule.Pause, Reason: r.Reason})
	})
	answers(h, api.TriggerSchedule, func(r api.ScheduleName) (api.Triggered, error) {
		a, err := b.change(r.Schedule, schedule.Command{Action: schedule.Trigger})
		return api.Triggered{Instance: a.Instance}, err
	})
	answers(h, api.BackfillSchedule, func(r api.BackfillParams) (api.Backfilled, error) {
		a, err := b.change(r.Schedule, schedule.Command{Action: schedule.Backfill, From: r.From.UTC(), To: r.To.UTC(), Again: r.Again, DryRun: r.DryRun})
		return api.Backfilled{Times: a.Times}, err
	})
}

// Operations implements server.Backend.
func (b *backend) Operations() api.Handlers {
	h := api.Handlers{}
	b.bindAdmin(h)
	b.bindRuns(h)
	return h
}
