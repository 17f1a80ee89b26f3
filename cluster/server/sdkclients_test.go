//go:build long

package server

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/emptypb"
	"google.golang.org/protobuf/types/known/timestamppb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/api/durabletask"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/wire"
)

// emptiedHubs remembers which task hubs were emptied.
type emptiedHubs struct {
	idle
	names []history.TaskHub
}

func (e *emptiedHubs) EmptyTaskHub(_ context.Context, name history.TaskHub) error {
	e.names = append(e.names, name)
	return nil
}

func TestCreateAndDeleteTaskHub(t *testing.T) {
	b := &emptiedHubs{}
	c := hub(t, &fake{others: others{b}})
	in := func(hub string) context.Context { return metadata.AppendToOutgoingContext(t.Context(), "taskhub", hub) }
	_, err := c.CreateTaskHub(in("kept"), &durabletask.CreateTaskHubRequest{})
	_, err2 := c.CreateTaskHub(in("new"), &durabletask.CreateTaskHubRequest{RecreateIfExists: true})
	_, err3 := c.DeleteTaskHub(t.Context(), &emptypb.Empty{})
	if _, err := c.DeleteTaskHub(in("reprise.jobs"), &emptypb.Empty{}); status.Code(err) != codes.InvalidArgument {
		t.Errorf("the task hub of jobs: %v", err)
	}
	if err := errors.Join(err, err2, err3); err != nil || !slices.Equal(b.names, []history.TaskHub{"new", "default"}) {
		t.Errorf("emptied %v, %v", b.names, err)
	}
}

func TestSkipGracefulTerminations(t *testing.T) {
	c := hub(t, &fake{terminate: func(r api.TerminateRequest) error {
		if !r.Strict || r.Recurse || string(r.Reason) != `"stuck"` {
			t.Errorf("%+v", r)
		}
		return map[history.InstanceID]error{
			"none": api.ErrNotFound, "ended": api.ErrEnded, "locks": api.ErrNotEnded, "away": cluster.ErrUnavailable,
		}[r.Instance.ID]
	}})
	for _, s := range []struct {
		ids, left []string
		code      codes.Code
	}{
		{[]string{"none", "live", "ended", "none", "@e@1", "locks"}, []string{"none", "ended", "@e@1", "locks"}, codes.OK},
		{[]string{"live", "away"}, nil, codes.Unavailable},
		{make([]string, 501), nil, codes.InvalidArgument},
	} {
		answer, err := c.SkipGracefulOrchestrationTerminations(t.Context(), &durabletask.SkipGracefulOrchestrationTerminationsRequest{
			InstanceBatch: &durabletask.InstanceBatch{InstanceIds: s.ids}, Reason: wrapperspb.String("stuck"),
		})
		if status.Code(err) != s.code || !slices.Equal(answer.GetUnterminatedInstanceIds(), s.left) {
			t.Errorf("%v, %v; want %v, %v", answer, err, s.left, s.code)
		}
	}
}

func TestPurgeOfLiveStatusesCountsNothing(t *testing.T) {
	answer, err := hub(t, &fake{others: others{&oneJob{}}}).PurgeInstances(t.Context(), &durabletask.PurgeInstancesRequest{
		Request: &durabletask.PurgeInstancesRequest_PurgeInstanceFilter{PurgeInstanceFilter: &durabletask.PurgeInstanceFilter{
			RuntimeStatus: []durabletask.OrchestrationStatus{durabletask.OrchestrationStatus_ORCHESTRATION_STATUS_RUNNING},
		}},
	})
	if err != nil || answer.GetDeletedInstanceCount() != 0 || !answer.GetIsComplete().GetValue() {
		t.Errorf("%v, %v", answer, err)
	}
}

func TestImpossibleInstanceDoesNotExist(t *testing.T) {
	answer, err := hub(t, &fake{}).GetInstance(t.Context(), &durabletask.GetInstanceRequest{InstanceId: "a/b"})
	if err != nil || answer.GetExists() {
		t.Errorf("%v, %v", answer, err)
	}
}

func TestListedEntityAlwaysHasTime(t *testing.T) {
	answer, err := hub(t, &fake{entityFake: entityFake{entities: func(cluster.EntitiesQuery) (cluster.EntitiesList, error) {
		return cluster.EntitiesList{Entities: []api.Entity{{Backlog: 1}}}, nil
	}}}).QueryEntities(t.Context(), &durabletask.QueryEntitiesRequest{})
	if err != nil {
		t.Fatal(err)
	}
	if at := answer.GetEntities()[0].GetLastModifiedTime(); !at.IsValid() || !wire.Time(at).IsZero() {
		t.Errorf("modified at %v", at)
	}
}

func TestSignalHasIdentityOfItsMessage(t *testing.T) {
	for ahead, want := range map[time.Duration][]string{0: {"r"}, time.Hour: {""}, -time.Hour: {"r", ""}} {
		var got []string
		_, err := hub(t, &fake{entityFake: entityFake{signal: func(r api.SignalRequest) error {
			if got = append(got, r.Identity.ID); ahead < 0 && r.Identity.ID != "" {
				return &api.ExpiredError{}
			}
			return nil
		}}}).SignalEntity(t.Context(), &durabletask.SignalEntityRequest{
			InstanceId: "@e@1", Name: "add", RequestId: "r", RequestTime: timestamppb.New(time.Now().Add(ahead)),
		})
		if err != nil || !slices.Equal(got, want) {
			t.Errorf("clock %v ahead: identities %q, want %q; %v", ahead, got, want, err)
		}
	}
}

func TestOnlyOwnClientWaitsThroughSuspension(t *testing.T) {
	var got api.WaitRequest
	c := hub(t, &fake{wait: func(_ context.Context, r api.WaitRequest) (api.Instance, error) {
		got = r
		return api.Instance{}, nil
	}})
	for want, md := range map[bool][]string{true: nil, false: {"reprise-leader-timeout", "4s"}} {
		_, err := c.WaitForInstanceStart(metadata.AppendToOutgoingContext(t.Context(), md...), &durabletask.GetInstanceRequest{InstanceId: "i"})
		if err != nil || got.OrSuspended != want {
			t.Errorf("with %v: %+v, %v", md, got, err)
		}
	}
}
