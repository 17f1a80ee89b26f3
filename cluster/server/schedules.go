package server

import (
	"context"
	"fmt"

	"github.com/reprise-run/reprise/api/reprisev1"
	"github.com/reprise-run/reprise/internal/wire"
	"github.com/reprise-run/reprise/schedule"
)

// scheduleService manages schedules.
type scheduleService struct {
	reprisev1.UnimplementedScheduleServiceServer
	backend Backend
}

// maxSchedulesPerPage is the largest page of a list.
const maxSchedulesPerPage = 100

// change sends a command to a schedule.
func (s *scheduleService) change(ctx context.Context, name string, c schedule.Command) (schedule.Answer, error) {
	hub, err := taskHub(ctx)
	if err != nil {
		return schedule.Answer{}, err
	}
	who, err := identityOrNew(ctx)
	if err != nil {
		return schedule.Answer{}, err
	}
	answer, err := s.backend.ChangeSchedule(ctx, hub, name, c, who)
	if err != nil {
		return answer, fmt.Errorf("%s schedule %q: %w", c.Action, name, err)
	}
	return answer, nil
}

// CreateSchedule creates a schedule.
func (s *scheduleService) CreateSchedule(ctx context.Context, m *reprisev1.CreateScheduleRequest) (*reprisev1.CreateScheduleResponse, error) {
	spec := wire.ScheduleSpec(m.GetSpec())
	_, err := s.change(ctx, spec.Name, schedule.Command{Action: schedule.Create, Spec: &spec})
	return &reprisev1.CreateScheduleResponse{}, err
}

// ReplaceSchedule gives a schedule new settings.
func (s *scheduleService) ReplaceSchedule(ctx context.Context, m *reprisev1.ReplaceScheduleRequest) (*reprisev1.ReplaceScheduleResponse, error) {
	spec := wire.ScheduleSpec(m.GetSpec())
	_, err := s.change(ctx, spec.Name, schedule.Command{Action: schedule.Replace, Spec: &spec})
	return &reprisev1.ReplaceScheduleResponse{}, err
}

// DeclareSchedule takes a schedule from the code of a program.
func (s *scheduleService) DeclareSchedule(ctx context.Context, m *reprisev1.DeclareScheduleRequest) (*reprisev1.DeclareScheduleResponse, error) {
	spec := wire.ScheduleSpec(m.GetSpec())
	answer, err := s.change(ctx, spec.Name, schedule.Command{Action: schedule.Declare, Spec: &spec, Release: m.GetRelease()})
	return &reprisev1.DeclareScheduleResponse{Changed: answer.Changed}, err
}

// ResetSchedule lets a schedule follow its code again.
func (s *scheduleService) ResetSchedule(ctx context.Context, m *reprisev1.ResetScheduleRequest) (*reprisev1.ResetScheduleResponse, error) {
	_, err := s.change(ctx, m.GetName(), schedule.Command{Action: schedule.Reset})
	return &reprisev1.ResetScheduleResponse{}, err
}

// GetSchedule describes a schedule.
func (s *scheduleService) GetSchedule(ctx context.Context, m *reprisev1.GetScheduleRequest) (*reprisev1.Schedule, error) {
	hub, err := taskHub(ctx)
	if err != nil {
		return nil, err
	}
	v, err := s.backend.Schedule(ctx, hub, m.GetName())
	if err != nil {
		return nil, fmt.Errorf("read schedule %q: %w", m.GetName(), err)
	}
	return wire.FromSchedule(v), nil
}

// ListSchedules returns a page of schedules.
func (s *scheduleService) ListSchedules(ctx context.Context, m *reprisev1.ListSchedulesRequest) (*reprisev1.ListSchedulesResponse, error) {
	hub, err := taskHub(ctx)
	if err != nil {
		return nil, err
	}
	limit := int(m.GetLimit())
	if limit <= 0 || limit > maxSchedulesPerPage {
		limit = maxSchedulesPerPage
	}
	all, cursor, err := s.backend.Schedules(ctx, hub, m.GetCursor(), limit)
	if err != nil {
		return nil, fmt.Errorf("list schedules: %w", err)
	}
	answer := &reprisev1.ListSchedulesResponse{Cursor: cursor}
	for _, v := range all {
		answer.Schedules = append(answer.Schedules, wire.FromSchedule(v))
	}
	return answer, nil
}

// PauseSchedule pauses a schedule.
func (s *scheduleService) PauseSchedule(ctx context.Context, m *reprisev1.PauseScheduleRequest) (*reprisev1.PauseScheduleResponse, error) {
	_, err := s.change(ctx, m.GetName(), schedule.Command{Action: schedule.Pause, Reason: m.GetReason()})
	return &reprisev1.PauseScheduleResponse{}, err
}

// ResumeSchedule lets a paused schedule go on.
func (s *scheduleService) ResumeSchedule(ctx context.Context, m *reprisev1.ResumeScheduleRequest) (*reprisev1.ResumeScheduleResponse, error) {
	_, err := s.change(ctx, m.GetName(), schedule.Command{Action: schedule.Resume})
	return &reprisev1.ResumeScheduleResponse{}, err
}

// TriggerSchedule runs a schedule now.
func (s *scheduleService) TriggerSchedule(ctx context.Context, m *reprisev1.TriggerScheduleRequest) (*reprisev1.TriggerScheduleResponse, error) {
	answer, err := s.change(ctx, m.GetName(), schedule.Command{Action: schedule.Trigger})
	return &reprisev1.TriggerScheduleResponse{InstanceId: string(answer.Instance)}, err
}

// BackfillSchedule runs a schedule for times that have passed.
func (s *scheduleService) BackfillSchedule(ctx context.Context, m *reprisev1.BackfillScheduleRequest) (*reprisev1.BackfillScheduleResponse, error) {
	answer, err := s.change(ctx, m.GetName(), schedule.Command{
		Action: schedule.Backfill, From: wire.Time(m.GetFrom()), To: wire.Time(m.GetTo()), Again: m.GetAgain(), DryRun: m.GetCount(),
	})
	return &reprisev1.BackfillScheduleResponse{Times: answer.Times}, err
}

// DeleteSchedule deletes a schedule.
func (s *scheduleService) DeleteSchedule(ctx context.Context, m *reprisev1.DeleteScheduleRequest) (*reprisev1.DeleteScheduleResponse, error) {
	_, err := s.change(ctx, m.GetName(), schedule.Command{Action: schedule.Delete})
	return &reprisev1.DeleteScheduleResponse{}, err
}

// scheduleOf returns the schedule that a call is about; empty if there is none.
func scheduleOf(req any) string {
	switch m := req.(type) {
	case interface {
		GetSpec() *reprisev1.ScheduleSpec
	}:
		return m.GetSpec().GetName()
	case *reprisev1.GetScheduleRequest:
		return m.GetName()
	case *reprisev1.ResetScheduleRequest:
		return m.GetName()
	case *reprisev1.PauseScheduleRequest:
		return m.GetName()
	case *reprisev1.ResumeScheduleRequest:
		return m.GetName()
	case *reprisev1.TriggerScheduleRequest:
		return m.GetName()
	case *reprisev1.BackfillScheduleRequest:
		return m.GetName()
	case *reprisev1.DeleteScheduleRequest:
		return m.GetName()
	}
	return ""
}
