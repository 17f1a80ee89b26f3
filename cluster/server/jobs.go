package server

import (
	"context"
	"fmt"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/reprise-run/reprise/api/durabletask"
	"github.com/reprise-run/reprise/api/reprisev1"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/cluster/access"
	"github.com/reprise-run/reprise/cluster/internal/jobs"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/wire"
)

// jobService changes many orchestrations.
type jobService struct {
	reprisev1.UnimplementedJobServiceServer
	backend Backend
}

// StartJob starts a job. Its ID is that of the request, so a repeated call starts no second one.
func (s *jobService) StartJob(ctx context.Context, m *reprisev1.StartJobRequest) (*reprisev1.StartJobResponse, error) {
	hub, err := taskHub(ctx)
	if err != nil {
		return nil, err
	}
	who, err := identityOrNew(ctx)
	if err != nil {
		return nil, err
	}
	r := cluster.JobRequest{
		ID: history.InstanceID(who.ID), Execution: history.ExecutionID(newID()), Hub: hub, Filter: wire.Filter(m.GetFilter()),
		Change: wire.Change(m.GetChange()), Caller: access.CallerOf(ctx).Name, Confirmed: m.GetConfirmed(), Expected: m.GetExpected(), Identity: who,
	}
	matched, err := s.backend.StartJob(ctx, r)
	if err != nil {
		return nil, fmt.Errorf("start a job: %w", err)
	}
	return &reprisev1.StartJobResponse{JobId: string(r.ID), Matched: matched}, nil
}

// GetJob says how far a job is.
func (s *jobService) GetJob(ctx context.Context, m *reprisev1.GetJobRequest) (*reprisev1.Job, error) {
	hub, err := taskHub(ctx)
	if err != nil {
		return nil, err
	}
	v, err := s.backend.Job(ctx, hub, history.InstanceID(m.GetJobId()))
	if err != nil {
		return nil, fmt.Errorf("read job %q: %w", m.GetJobId(), err)
	}
	return jobToWire(v), nil
}

// ListJobs returns a page of jobs.
func (s *jobService) ListJobs(ctx context.Context, m *reprisev1.ListJobsRequest) (*reprisev1.ListJobsResponse, error) {
	hub, err := taskHub(ctx)
	if err != nil {
		return nil, err
	}
	all, cursor, err := s.backend.Jobs(ctx, hub, m.GetCursor())
	if err != nil {
		return nil, fmt.Errorf("list jobs: %w", err)
	}
	answer := &reprisev1.ListJobsResponse{Cursor: cursor}
	for _, v := range all {
		answer.Jobs = append(answer.Jobs, jobToWire(v))
	}
	return answer, nil
}

// CancelJob ends a job.
func (s *jobService) CancelJob(ctx context.Context, m *reprisev1.CancelJobRequest) (*reprisev1.CancelJobResponse, error) {
	hub, err := taskHub(ctx)
	if err != nil {
		return nil, err
	}
	who, err := identity(ctx)
	if err != nil {
		return nil, err
	}
	if err := s.backend.CancelJob(ctx, hub, history.InstanceID(m.GetJobId()), who); err != nil {
		return nil, fmt.Errorf("cancel job %q: %w", m.GetJobId(), err)
	}
	return &reprisev1.CancelJobResponse{}, nil
}

func jobToWire(v jobs.View) *reprisev1.Job {
	plans := make(map[string]*reprisev1.Plan)
	for id, plan := range v.Progress.Plans {
		plans[string(id)] = wire.FromPlan(plan)
	}
	return &reprisev1.Job{
		Id: string(v.ID), Filter: wire.FromFilter(v.Filter), Change: wire.FromChange(v.Change),
		Status: durabletask.OrchestrationStatus(v.Status), Created: timestamppb.New(v.Created), Completed: wire.FromTime(v.Completed),
		Matched: v.Matched, Done: v.Progress.Done, Skipped: v.Progress.Skipped, Failed: v.Progress.Failed,
		Failures: v.Progress.Failures, Plans: plans, Error: v.Failure, Caller: v.Caller,
	}
}
