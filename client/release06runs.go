package client

import (
	"context"
	"reflect"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/api/durabletask"
	"github.com/reprise-run/reprise/api/reprisev1"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/wire"
	"github.com/reprise-run/reprise/why"
)

// These are the rows of [release06] about runs: what preflight reads, and the termination, which running services need.
func init() {
	inRelease06(api.Terminate, durabletask.TaskHubSidecarService_TerminateInstance_FullMethodName,
		func(p api.TerminateParams) *durabletask.TerminateRequest {
			return &durabletask.TerminateRequest{InstanceId: string(p.ID), Output: wire.FromPayload(history.Payload(p.Reason)), Recursive: !p.WithoutChildren}
		},
		nothing[emptypb.Empty, api.None])

	inRelease06(api.ListInstances, reprisev1.ListService_ListInstances_FullMethodName,
		func(p api.ListParams) *reprisev1.ListInstancesRequest {
			return &reprisev1.ListInstancesRequest{Filter: filter06(p.Filter), Limit: int32(min(max(p.Limit, 0), 1000)), Cursor: p.Cursor, Payloads: p.Payloads}
		},
		func(m *reprisev1.ListInstancesResponse) Page {
			page := Page{Cursor: m.Cursor, Incomplete: m.Incomplete}
			for _, in := range m.Instances {
				page.Instances = append(page.Instances, detailFromWire(in))
			}
			return page
		})
	onlyIf(api.ListInstances, func(p api.ListParams) bool { return filter06(p.Filter) != nil })

	inRelease06(api.CountInstances, reprisev1.ListService_CountInstances_FullMethodName,
		func(p api.CountParams) *reprisev1.CountInstancesRequest {
			return &reprisev1.CountInstancesRequest{Filter: filter06(p.Filter), By: string(p.By)}
		},
		func(m *reprisev1.CountInstancesResponse) api.InstanceCounts {
			return api.InstanceCounts{Groups: m.Groups, Incomplete: m.Incomplete}
		})
	onlyIf(api.CountInstances, func(p api.CountParams) bool {
		_, byTag := p.By.Tag()
		return !byTag && filter06(p.Filter) != nil
	})

	inRelease06(api.Why, reprisev1.WhyService_Why_FullMethodName,
		func(p api.AnyInstance) *reprisev1.WhyRequest { return &reprisev1.WhyRequest{InstanceId: string(p.ID)} },
		func(m *reprisev1.WhyResponse) why.Answer {
			answer := why.Answer{Sentences: m.Sentences}
			for _, l := range m.Chain {
				answer.Chain = append(answer.Chain, why.Link{Instance: history.InstanceID(l.InstanceId), Cause: wire.Cause(l.Cause)})
			}
			return answer
		})
	onlyIf(api.Why, func(p api.AnyInstance) bool { return p.ID.IsEntity() })
}

// onlyIf limits a row of [release06] to the requests that its messages can hold.
func onlyIf[Request, Answer any](op api.Op[Request, Answer], fits func(Request) bool) {
	call := release06[op.Operation]
	release06[op.Operation] = func(ctx context.Context, conn grpc.ClientConnInterface, request, answer any, opts ...grpc.CallOption) error {
		if !fits(request.(Request)) {
			return status.Errorf(codes.Unimplemented, "unknown method %s", op.GRPCMethod())
		}
		return call(ctx, conn, request, answer, opts...)
	}
}

// filter06 returns nil if a filter has other conditions than those of preflight.
func filter06(f Filter) *reprisev1.InstanceFilter {
	if !reflect.DeepEqual(f, Filter{Status: f.Status, Name: f.Name, Version: f.Version, Parent: f.Parent}) {
		return nil
	}
	m := &reprisev1.InstanceFilter{Name: f.Name, Version: f.Version, Parent: string(f.Parent)}
	for _, s := range f.Status {
		m.Status = append(m.Status, durabletask.OrchestrationStatus(s))
	}
	return m
}
