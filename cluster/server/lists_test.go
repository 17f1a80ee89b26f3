//go:build long

package server

import (
	"context"
	"errors"
	"reflect"
	"slices"
	"sync"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/api/durabletask"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/cluster/internal/manage"
	"github.com/reprise-run/reprise/history"
)

// listFake remembers what it was asked.
type listFake struct {
	asking sync.Mutex // for tests that make calls in parallel
	list   cluster.InstancesQuery
	ended  manage.EndedQuery
}

func (f *listFake) Instances(_ context.Context, q cluster.InstancesQuery) (cluster.InstancesList, error) {
	f.asking.Lock()
	defer f.asking.Unlock()
	f.list = q
	in := api.Instance{Ref: api.InstanceRef{ID: "a"}, Input: history.Payload("1"), Status: history.Failed}
	return cluster.InstancesList{Instances: []*api.Instance{&in}, Cursor: "next"}, nil
}

func (f *listFake) EndedInstances(_ context.Context, q manage.EndedQuery) (manage.EndedList, error) {
	f.asking.Lock()
	defer f.asking.Unlock()
	f.ended = q
	return manage.EndedList{Instances: []api.EndedInstance{{ID: "a"}, {ID: "b"}}, Cursor: "next"}, nil
}

// TestQueryInstances: the calls of the Durable Task protocol are lists with a filter.
func TestQueryInstances(t *testing.T) {
	from, to := time.Unix(5, 0).UTC(), time.Unix(6, 0).UTC()
	b := &fake{}
	c := hub(t, b)
	failed := []durabletask.OrchestrationStatus{durabletask.OrchestrationStatus_ORCHESTRATION_STATUS_FAILED}
	page, err := c.QueryInstances(t.Context(), &durabletask.QueryInstancesRequest{Query: &durabletask.InstanceQuery{
		RuntimeStatus: failed, CreatedTimeFrom: timestamppb.New(from), CreatedTimeTo: timestamppb.New(to),
		MaxInstanceCount: 3, ContinuationToken: wrapperspb.String("c"), InstanceIdPrefix: wrapperspb.String("p"),
	}})
	want := cluster.InstancesQuery{Hub: "default", Limit: 3, Cursor: "c", Filter: history.Filter{
		Status: []history.Status{history.Failed}, IDPrefix: "p", Created: history.Period{From: from, To: to},
	}}
	if err != nil || !reflect.DeepEqual(b.listFake.list, want) {
		t.Errorf("asked %+v, want %+v; %v", b.listFake.list, want, err)
	}
	if all := page.GetOrchestrationState(); len(all) != 1 || all[0].GetInstanceId() != "a" || all[0].Input != nil || page.GetContinuationToken().GetValue() != "next" {
		t.Errorf("answered %v", page)
	}
	ids, err := c.ListInstanceIds(t.Context(), &durabletask.ListInstanceIdsRequest{
		RuntimeStatus: failed, CompletedTimeFrom: timestamppb.New(from), CompletedTimeTo: timestamppb.New(to), PageSize: 2, LastInstanceKey: wrapperspb.String(""),
	})
	ended := manage.EndedQuery{Hub: "default", Status: []history.Status{history.Failed}, Completed: history.Period{From: from, To: to}, Limit: 2}
	if err != nil || !reflect.DeepEqual(b.ended, ended) {
		t.Errorf("asked %+v, want %+v; %v", b.ended, ended, err)
	}
	if !slices.Equal(ids.GetInstanceIds(), []string{"a", "b"}) || ids.GetLastInstanceKey().GetValue() != "next" {
		t.Errorf("answered %v", ids)
	}
}

// upgradedLists are those of a cluster that still adds the orchestrations of an older release.
type upgradedLists struct{ *fake }

func (upgradedLists) Instances(context.Context, cluster.InstancesQuery) (cluster.InstancesList, error) {
	return cluster.InstancesList{Incomplete: true}, nil
}

func (upgradedLists) EndedInstances(context.Context, manage.EndedQuery) (manage.EndedList, error) {
	return manage.EndedList{Incomplete: true}, nil
}

func TestIncompleteListsAreRefused(t *testing.T) {
	s := &taskHubService{backend: upgradedLists{}}
	if _, err := s.QueryInstances(t.Context(), &durabletask.QueryInstancesRequest{}); !errors.Is(err, cluster.ErrUnavailable) {
		t.Errorf("query instances: %v", err)
	}
	if _, err := s.ListInstanceIds(t.Context(), &durabletask.ListInstanceIdsRequest{}); !errors.Is(err, cluster.ErrUnavailable) {
		t.Errorf("list instance IDs: %v", err)
	}
}
