package manage

import (
	"cmp"
	"context"
	"fmt"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/schedule"
)

func (m *Rooms) bindQueues(h api.Handlers) {
	api.Bind(h, api.ListQueues, func(ctx context.Context, c api.Call, _ api.None) (api.QueueList, error) {
		all, err := m.Flow.Queues(ctx, c.Hub)
		return api.QueueList{Queues: all}, err
	})
	api.Bind(h, api.GetQueue, func(ctx context.Context, c api.Call, q history.QueueQuery) (d history.QueueDetail, err error) {
		if q.Max, err = keysPerPage(q.Max); err != nil {
			return d, err
		}
		if q.ByBacklog {
			d, err = m.Flow.queueByBacklog(ctx, c.Hub, q)
		} else {
			d, err = m.Flow.Queue(ctx, c.Hub, q)
		}
		d.KeyStates = notNull(d.KeyStates)
		return d, err
	})
	api.Bind(h, api.ChangeQueue, func(ctx context.Context, c api.Call, change history.QueueChange) (history.QueueState, error) {
		return m.Flow.ChangeQueue(ctx, c.Hub, change, c.Identity)
	})
	api.Bind(h, api.DeclareQueue, func(ctx context.Context, c api.Call, d api.QueueDeclaration) (api.DeclaredQueue, error) {
		follows, err := m.Flow.DeclareQueue(ctx, c.Hub, history.QueueDeclaration(d), c.Identity)
		return api.DeclaredQueue{Follows: follows}, err
	})
}

// maxSchedulesPerPage is the largest page of [api.ListSchedules].
const maxSchedulesPerPage = 100

func (m *Rooms) bindSchedules(h api.Handlers) {
	api.Bind(h, api.ListSchedules, func(ctx context.Context, c api.Call, q api.ScheduleListParams) (list api.ScheduleList, err error) {
		if q.Limit <= 0 || q.Limit > maxSchedulesPerPage {
			q.Limit = maxSchedulesPerPage
		}
		list.Schedules, list.Cursor, err = m.Flow.schedulesByName(ctx, c.Hub, q.Cursor, q.Limit)
		return list, err
	})
	api.Bind(h, api.GetSchedule, func(ctx context.Context, c api.Call, r api.ScheduleName) (schedule.View, error) {
		return m.Flow.Schedule(ctx, c.Hub, r.Schedule)
	})

	change := func(ctx context.Context, c api.Call, name string, command schedule.Command) (schedule.Answer, error) {
		return m.Flow.ChangeSchedule(ctx, c.Hub, name, command, c.Identity)
	}
	for op, action := range map[api.Op[api.ScheduleParams, api.None]]schedule.Action{
		api.CreateSchedule: schedule.Create, api.ReplaceSchedule: schedule.Replace,
	} {
		bindChange(h, op, func(ctx context.Context, c api.Call, r api.ScheduleParams) error {
			_, err := change(ctx, c, r.Schedule, schedule.Command{Action: action, Spec: specOf(r)})
			return err
		})
	}
	for op, action := range map[api.Op[api.ScheduleName, api.None]]schedule.Action{
		api.ResetSchedule: schedule.Reset, api.ResumeSchedule: schedule.Resume, api.DeleteSchedule: schedule.Delete,
	} {
		bindChange(h, op, func(ctx context.Context, c api.Call, r api.ScheduleName) error {
			_, err := change(ctx, c, r.Schedule, schedule.Command{Action: action})
			return err
		})
	}
	bindChange(h, api.PauseSchedule, func(ctx context.Context, c api.Call, r api.PauseScheduleParams) error {
		_, err := change(ctx, c, r.Schedule, schedule.Command{Action: schedule.Pause, Reason: r.Reason})
		return err
	})
	api.Bind(h, api.DeclareSchedule, func(ctx context.Context, c api.Call, r api.ScheduleDeclaration) (api.DeclaredSchedule, error) {
		a, err := change(ctx, c, r.Schedule, schedule.Command{Action: schedule.Declare, Spec: specOf(r.ScheduleParams), Release: r.Release})
		return api.DeclaredSchedule{Changed: a.Changed}, err
	})
	api.Bind(h, api.TriggerSchedule, func(ctx context.Context, c api.Call, r api.ScheduleName) (api.Triggered, error) {
		a, err := change(ctx, c, r.Schedule, schedule.Command{Action: schedule.Trigger})
		return api.Triggered{Instance: a.Instance}, err
	})
	api.Bind(h, api.BackfillSchedule, func(ctx context.Context, c api.Call, r api.BackfillParams) (api.Backfilled, error) {
		backfill := func(dryRun bool) (api.Backfilled, error) {
			a, err := change(ctx, c, r.Schedule, schedule.Command{Action: schedule.Backfill, From: r.From.UTC(), To: r.To.UTC(), Again: r.Again, DryRun: dryRun})
			return api.Backfilled{Times: a.Times}, err
		}
		if !r.DryRun && !r.AnyNumber {
			if planned, err := backfill(true); err != nil { // a repeated request gets the number of its first attempt
				return planned, err
			} else if planned.Times > Unconfirmed {
				return planned, fmt.Errorf("%w: %d times would run, which is more than %d; set anyNumber if you mean that", ErrUnconfirmed, planned.Times, Unconfirmed)
			}
		}
		return backfill(r.DryRun)
	})
}

// specOf returns the settings that a request gives a schedule.
func specOf(r api.ScheduleParams) *schedule.Spec {
	spec := r.Spec.Settings()
	spec.Name, spec.From, spec.Until = cmp.Or(spec.Name, r.Schedule), spec.From.UTC(), spec.Until.UTC()
	return &spec
}
