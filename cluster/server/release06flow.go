package server

import (
	"context"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/api/reprisev1"
	"github.com/reprise-run/reprise/internal/wire"
)

// This file has the calls that programs of release 0.6 make during an upgrade or a rollback: the commands of the
// procedure and of the Helm chart, the declarations of a worker, and preflight. Each goes to the handler of its operation.

// perform does an operation for a call that has a protobuf form of its own. Its caller has been admitted.
func perform[Request, Answer any](ctx context.Context, b Backend, op api.Op[Request, Answer], request Request) (answer Answer, _ error) {
	call, err := operationCall(ctx, op.Operation)
	if err != nil {
		return answer, err
	}
	done, err := b.Operations().Do(ctx, op.Operation, call, request)
	if err != nil {
		return answer, err
	}
	return done.(Answer), nil
}

// SafeToStop is [api.SafeToStop].
func (s *repriseService) SafeToStop(ctx context.Context, m *reprisev1.SafeToStopRequest) (*reprisev1.SafeToStopResponse, error) {
	q := api.SafeToStopParams{Nodes: m.GetNodes(), Zone: m.GetZone()}
	if m.GetNode() != "" {
		q.Nodes = append(q.Nodes, m.GetNode())
	}
	cost, err := perform(ctx, s.backend, api.SafeToStop, q)
	return &reprisev1.SafeToStopResponse{Partitions: cost.Partitions, Code: cost.Code, Activities: cost.Activities, AtMostOnce: cost.AtMostOnce}, err
}

// UpgradeCluster is [api.UpgradeCluster].
func (s *repriseService) UpgradeCluster(ctx context.Context, _ *reprisev1.UpgradeClusterRequest) (*reprisev1.UpgradeClusterResponse, error) {
	done, err := perform(ctx, s.backend, api.UpgradeCluster, api.None{})
	return &reprisev1.UpgradeClusterResponse{FormatLevel: int32(done.FormatLevel)}, err
}

// flow06 has what is left of three services of release 0.6.
type flow06 struct {
	reprisev1.UnimplementedCreateServiceServer
	reprisev1.UnimplementedQueueServiceServer
	reprisev1.UnimplementedScheduleServiceServer
	backend Backend
}

// CreateCluster is [api.CreateCluster].
func (s flow06) CreateCluster(ctx context.Context, m *reprisev1.CreateClusterRequest) (*reprisev1.CreateClusterResponse, error) {
	c, err := perform(ctx, s.backend, api.CreateCluster, api.CreateClusterParams{Nodes: int(m.GetNodes())})
	return &reprisev1.CreateClusterResponse{ClusterId: c.ClusterID, WaitsFor: c.WaitsFor, Proposed: c.Created}, err
}

// DeclareQueue is [api.DeclareQueue] without a release.
func (s flow06) DeclareQueue(ctx context.Context, m *reprisev1.DeclareQueueRequest) (*reprisev1.DeclareQueueResponse, error) {
	_, err := perform(ctx, s.backend, api.DeclareQueue, queueDeclaration06(m))
	return &reprisev1.DeclareQueueResponse{}, err
}

func queueDeclaration06(m *reprisev1.DeclareQueueRequest) api.QueueDeclaration {
	return api.QueueDeclaration{Queue: m.GetQueue(), Limits: wire.QueueLimits(m.GetLimits())}
}

// CreateSchedule is [api.CreateSchedule].
func (s flow06) CreateSchedule(ctx context.Context, m *reprisev1.CreateScheduleRequest) (*reprisev1.CreateScheduleResponse, error) {
	spec := wire.ScheduleSpec(m.GetSpec())
	_, err := perform(ctx, s.backend, api.CreateSchedule, api.ScheduleParams{Schedule: spec.Name, Spec: spec})
	return &reprisev1.CreateScheduleResponse{}, err
}

// GetSchedule is [api.GetSchedule].
func (s flow06) GetSchedule(ctx context.Context, m *reprisev1.GetScheduleRequest) (*reprisev1.Schedule, error) {
	v, err := perform(ctx, s.backend, api.GetSchedule, api.ScheduleName{Schedule: m.GetName()})
	return wire.FromSchedule(v), err
}

// ListSchedules is [api.ListSchedules].
func (s flow06) ListSchedules(ctx context.Context, m *reprisev1.ListSchedulesRequest) (*reprisev1.ListSchedulesResponse, error) {
	page, err := perform(ctx, s.backend, api.ListSchedules, api.ScheduleListParams{Cursor: m.GetCursor(), Limit: int(m.GetLimit())})
	answer := &reprisev1.ListSchedulesResponse{Cursor: page.Cursor}
	for _, v := range page.Schedules {
		answer.Schedules = append(answer.Schedules, wire.FromSchedule(v))
	}
	return answer, err
}
