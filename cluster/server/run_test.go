//go:build long

package server

import (
	"context"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/api/durabletask"
	"github.com/reprise-run/reprise/api/reprisev1"
)

// TestRun: every call about an instance passes on the run that the caller names, and the caller
// learns that the run was replaced.
func TestRun(t *testing.T) {
	check := func(r api.Run) error {
		if r != "x1" {
			t.Errorf("the request is for run %q", r)
		}
		return api.ErrReplaced
	}
	one := func(r api.Run) (api.Instance, error) { return api.Instance{}, check(r) }
	_, conn := dial(t, &fake{
		terminate: func(r api.TerminateRequest) error { return check(r.Run) },
		raise:     func(r api.RaiseRequest) error { return check(r.Run) },
		cancel:    func(r api.CancelRequest) error { return check(r.Run) },
		status:    func(r api.StatusRequest) (api.Instance, error) { return one(r.Run) },
		wait:      func(_ context.Context, r api.WaitRequest) (api.Instance, error) { return one(r.Run) },
		history: func(r api.HistoryRequest) (api.HistoryPage, error) {
			return api.HistoryPage{}, check(r.Run)
		},
		others: others{&asked{
			query: func(r api.QueryRequest) (api.QueryAnswer, error) { return api.QueryAnswer{}, check(r.Run) },
			update: func(r api.UpdateRequest) (api.UpdateReply, error) {
				return api.UpdateReply{}, check(r.Run)
			},
			watch: func(_ context.Context, r api.WatchRequest) (api.WatchAnswer, error) {
				return api.WatchAnswer{}, check(r.Run)
			},
		}},
	})
	hub, cluster := durabletask.NewTaskHubSidecarServiceClient(conn), reprisev1.NewRepriseServiceClient(conn)
	instances := reprisev1.NewOrchestrationServiceClient(conn)
	for name, call := range map[string]func(context.Context, grpc.CallOption) error{
		"terminate": func(ctx context.Context, o grpc.CallOption) error {
			_, err := hub.TerminateInstance(ctx, &durabletask.TerminateRequest{InstanceId: "i"}, o)
			return err
		},
		"raise": func(ctx context.Context, o grpc.CallOption) error {
			_, err := hub.RaiseEvent(ctx, &durabletask.RaiseEventRequest{InstanceId: "i", Name: "e"}, o)
			return err
		},
		"cancel": func(ctx context.Context, o grpc.CallOption) error {
			_, err := reprisev1.NewCancelServiceClient(conn).CancelInstance(ctx, &reprisev1.CancelInstanceRequest{InstanceId: "i"}, o)
			return err
		},
		"get": func(ctx context.Context, o grpc.CallOption) error {
			_, err := hub.GetInstance(ctx, &durabletask.GetInstanceRequest{InstanceId: "i"}, o)
			return err
		},
		"status": func(ctx context.Context, o grpc.CallOption) error {
			_, err := cluster.GetInstanceDetail(ctx, &reprisev1.GetInstanceDetailRequest{InstanceId: "i"}, o)
			return err
		},
		"wait": func(ctx context.Context, o grpc.CallOption) error {
			_, err := hub.WaitForInstanceCompletion(ctx, &durabletask.GetInstanceRequest{InstanceId: "i"}, o)
			return err
		},
		"history": func(ctx context.Context, o grpc.CallOption) error {
			s, err := cluster.StreamHistory(ctx, &durabletask.StreamInstanceHistoryRequest{InstanceId: "i"}, o)
			if err == nil {
				_, err = s.Recv()
			}
			return err
		},
		"query": func(ctx context.Context, o grpc.CallOption) error {
			_, err := instances.QueryInstance(ctx, &reprisev1.QueryInstanceRequest{InstanceId: "i", Name: "q"}, o)
			return err
		},
		"update": func(ctx context.Context, o grpc.CallOption) error {
			_, err := instances.UpdateInstance(ctx, &reprisev1.UpdateInstanceRequest{InstanceId: "i", Name: "u"}, o)
			return err
		},
		"watch": func(ctx context.Context, o grpc.CallOption) error {
			s, err := instances.WatchInstance(ctx, &reprisev1.WatchInstanceRequest{InstanceId: "i"}, o)
			if err == nil {
				_, err = s.Recv()
			}
			return err
		},
	} {
		var trailer metadata.MD
		err := call(metadata.AppendToOutgoingContext(t.Context(), "reprise-execution", "x1"), grpc.Trailer(&trailer))
		if reason := trailer.Get("reprise-error"); status.Code(err) != codes.FailedPrecondition || len(reason) != 1 || reason[0] != "replaced" {
			t.Errorf("%s: %v, %v", name, err, trailer)
		}
	}
}
