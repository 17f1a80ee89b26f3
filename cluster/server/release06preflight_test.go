//go:build long

package server

import (
	"context"
	"reflect"
	"strings"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/api/durabletask"
	"github.com/reprise-run/reprise/api/reprisev1"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/why"
)

func TestPreflightOfRelease06(t *testing.T) {
	h, b := api.Handlers{}, &fake{}
	api.Bind(h, api.CountInstances, func(_ context.Context, _ api.Call, p api.CountParams) (api.InstanceCounts, error) {
		return api.InstanceCounts{Groups: map[string]int64{p.Filter.Name: 2}}, nil
	})
	api.Bind(h, api.Why, func(_ context.Context, _ api.Call, p api.AnyInstance) (why.Answer, error) {
		return why.Answer{Chain: []why.Link{{Instance: p.ID, Cause: history.Cause{State: history.CodeStateMismatch}}}}, nil
	})
	_, conn := dial(t, withHandlers{b, h})
	lists, whys, ctx := reprisev1.NewListServiceClient(conn), reprisev1.NewWhyServiceClient(conn), t.Context()
	filter := func(more string) *reprisev1.InstanceFilter {
		m := &reprisev1.InstanceFilter{} // pending, with the name o, and three empty periods
		if err := proto.Unmarshal([]byte("\x0a\x01\x06\x12\x01o\x42\x00\x4a\x00\x52\x00"+more), m); err != nil {
			t.Fatal(err)
		}
		return m
	}
	page, err := lists.ListInstances(ctx, &reprisev1.ListInstancesRequest{Filter: filter("")})
	if want := (history.Filter{Status: []history.Status{history.Pending}, Name: "o"}); len(page.GetInstances()) != 1 || !reflect.DeepEqual(b.listFake.list.Filter, want) {
		t.Errorf("listed %v with %+v, %v", page, b.listFake.list, err)
	}
	if counts, err := lists.CountInstances(ctx, &reprisev1.CountInstancesRequest{Filter: filter("")}); counts.GetGroups()["o"] != 2 {
		t.Errorf("counted %v, %v", counts, err)
	}
	if a, err := whys.Why(ctx, &reprisev1.WhyRequest{InstanceId: "@e@1"}); err != nil || a.GetChain()[0].GetCause().GetState() != string(history.CodeStateMismatch) {
		t.Errorf("why: %v, %v", a, err)
	}

	// A call that would lose a part of its request is refused.
	_, prefix := lists.ListInstances(ctx, &reprisev1.ListInstancesRequest{Filter: filter("\x22\x01p")})
	_, period := lists.CountInstances(ctx, &reprisev1.CountInstancesRequest{Filter: filter("\x42\x02\x0a\x00")})
	_, run := whys.Why(ctx, &reprisev1.WhyRequest{InstanceId: "i"})
	_, guard := durabletask.NewTaskHubSidecarServiceClient(conn).RewindInstance(ctx, &durabletask.RewindInstanceRequest{InstanceId: "i", Guard: []byte("\x0a\x013")})
	for i, err := range []error{prefix, period, run, guard} {
		if status.Code(err) != codes.Unimplemented || !strings.Contains(err.Error(), "rebuild it") {
			t.Errorf("call %d: %v", i, err)
		}
	}
}
