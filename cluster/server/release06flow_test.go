//go:build long

package server

import (
	"context"
	"slices"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/api/reprisev1"
)

func TestCallsOfRelease06ReachTheirOperations(t *testing.T) {
	h := api.Handlers{}
	api.Bind(h, api.CreateSchedule, func(_ context.Context, c api.Call, r api.ScheduleParams) (api.None, error) {
		if c.Hub != "orders" || c.Identity.ID != "r1" || r.Schedule != "hourly" || r.Spec.Cron != "@hourly" {
			t.Errorf("the handler got %+v and %+v", c, r)
		}
		return api.None{}, api.ErrExists
	})
	api.Bind(h, api.SafeToStop, func(_ context.Context, _ api.Call, q api.SafeToStopParams) (api.StopCost, error) {
		return api.StopCost{Code: q.Nodes}, nil
	})
	_, conn := dial(t, withHandlers{&fake{}, h})
	ctx := metadata.AppendToOutgoingContext(t.Context(), "taskhub", "orders", "reprise-request-id", "r1", "reprise-request-time", "7")

	create := &reprisev1.CreateScheduleRequest{Spec: &reprisev1.ScheduleSpec{Name: "hourly", Cron: "@hourly"}}
	if _, err := reprisev1.NewScheduleServiceClient(conn).CreateSchedule(ctx, create); status.Code(err) != codes.AlreadyExists {
		t.Errorf("create: %v", err)
	}
	if m, err := reprisev1.NewRepriseServiceClient(conn).SafeToStop(ctx, &reprisev1.SafeToStopRequest{Node: "n2"}); !slices.Equal(m.GetCode(), []string{"n2"}) {
		t.Errorf("safe to stop: %v, %v", m, err)
	}
	if got := subjectOf(create, nil); got.Schedule != "hourly" {
		t.Errorf("the audit log gets %+v", got)
	}
	declare := &reprisev1.DeclareQueueRequest{Queue: "runs", Limits: &reprisev1.QueueLimits{PerKey: 2}}
	if got := subjectOf(declare, nil); got != (api.Subject{Queue: "runs", Change: `{"limits":{"perKey":2}}`}) {
		t.Errorf("the audit log gets %+v", got)
	}
}
