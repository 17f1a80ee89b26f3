package client

import (
	"context"
	"math"

	"google.golang.org/grpc"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/api/reprisev1"
	"github.com/reprise-run/reprise/internal/wire"
	"github.com/reprise-run/reprise/schedule"
)

// release06 says how to ask a node of release 0.6, which has no table of operations. It has only what an upgrade or a
// rollback asks of such nodes: the commands of the procedure and of the Helm chart, the declarations of a worker, and
// preflight.
var release06 = map[*api.Operation]olderCall{}

// olderCall does an operation with the calls of an older release. answer points to the operation's type.
type olderCall func(ctx context.Context, conn grpc.ClientConnInterface, request, answer any, opts ...grpc.CallOption) error

// inRelease06 adds an operation to [release06], with a unary method and the conversions to and from its messages.
func inRelease06[Request, Answer, In, Out any](op api.Op[Request, Answer], method string, write func(Request) *In, read func(*Out) Answer) {
	release06[op.Operation] = func(ctx context.Context, conn grpc.ClientConnInterface, request, answer any, opts ...grpc.CallOption) error {
		reply := new(Out)
		if err := conn.Invoke(ctx, method, write(request.(Request)), reply, opts...); err != nil {
			return err
		}
		*answer.(*Answer) = read(reply)
		return nil
	}
}

// empty converts a message that has no fields.
func empty[From, To any](From) *To { return new(To) }

// nothing converts an answer of which the operation needs nothing.
func nothing[From, To any](*From) (answer To) { return answer }

func init() {
	inRelease06(api.DescribeCluster, reprisev1.RepriseService_DescribeCluster_FullMethodName,
		empty[api.None, reprisev1.DescribeClusterRequest], wire.Cluster)
	inRelease06(api.SafeToStop, reprisev1.RepriseService_SafeToStop_FullMethodName,
		func(q api.SafeToStopParams) *reprisev1.SafeToStopRequest {
			return &reprisev1.SafeToStopRequest{Nodes: q.Nodes, Zone: q.Zone}
		},
		func(m *reprisev1.SafeToStopResponse) api.StopCost {
			return api.StopCost{
				Partitions: append([]string{}, m.Partitions...), Code: append([]string{}, m.Code...), Activities: m.Activities, AtMostOnce: m.AtMostOnce,
			}
		})
	inRelease06(api.UpgradeCluster, reprisev1.RepriseService_UpgradeCluster_FullMethodName,
		empty[api.None, reprisev1.UpgradeClusterRequest],
		func(m *reprisev1.UpgradeClusterResponse) api.Upgraded {
			return api.Upgraded{FormatLevel: int(m.FormatLevel)}
		})
	inRelease06(api.CreateCluster, reprisev1.CreateService_CreateCluster_FullMethodName,
		func(r api.CreateClusterParams) *reprisev1.CreateClusterRequest {
			return &reprisev1.CreateClusterRequest{Nodes: int32(min(max(r.Nodes, 0), math.MaxInt32))}
		},
		func(m *reprisev1.CreateClusterResponse) api.Creation {
			return api.Creation{ClusterID: m.ClusterId, WaitsFor: m.WaitsFor, Created: m.Proposed}
		})

	inRelease06(api.DeclareQueue, reprisev1.QueueService_DeclareQueue_FullMethodName,
		func(d api.QueueDeclaration) *reprisev1.DeclareQueueRequest {
			return &reprisev1.DeclareQueueRequest{Queue: d.Queue, Limits: wire.FromQueueLimits(d.Limits)}
		},
		nothing[reprisev1.DeclareQueueResponse, api.DeclaredQueue])
	inRelease06(api.CreateSchedule, reprisev1.ScheduleService_CreateSchedule_FullMethodName,
		func(r api.ScheduleParams) *reprisev1.CreateScheduleRequest {
			return &reprisev1.CreateScheduleRequest{Spec: wire.FromScheduleSpec(r.Spec)}
		},
		nothing[reprisev1.CreateScheduleResponse, api.None])
	inRelease06(api.GetSchedule, reprisev1.ScheduleService_GetSchedule_FullMethodName,
		func(r api.ScheduleName) *reprisev1.GetScheduleRequest {
			return &reprisev1.GetScheduleRequest{Name: r.Schedule}
		},
		wire.Schedule)
	inRelease06(api.ListSchedules, reprisev1.ScheduleService_ListSchedules_FullMethodName,
		func(q api.ScheduleListParams) *reprisev1.ListSchedulesRequest {
			return &reprisev1.ListSchedulesRequest{Cursor: q.Cursor, Limit: int32(min(max(q.Limit, 0), math.MaxInt32))}
		},
		func(m *reprisev1.ListSchedulesResponse) api.ScheduleList {
			list := api.ScheduleList{Schedules: make([]schedule.View, len(m.Schedules)), Cursor: m.Cursor}
			for i, one := range m.Schedules {
				list.Schedules[i] = wire.Schedule(one)
			}
			return list
		})
}
