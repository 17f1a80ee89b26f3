package server

import (
	"context"
	"fmt"

	"github.com/reprise-run/reprise/api/durabletask"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/cluster/internal/manage"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/wire"
)

// QueryInstances returns a page of orchestrations, newest first.
func (s *taskHubService) QueryInstances(ctx context.Context, m *durabletask.QueryInstancesRequest) (*durabletask.QueryInstancesResponse, error) {
	hub, err := taskHub(ctx)
	if err != nil {
		return nil, err
	}
	q := m.GetQuery()
	list, err := s.backend.Instances(ctx, cluster.InstancesQuery{
		Hub: hub, Payloads: q.GetFetchInputsAndOutputs(), Limit: int(q.GetMaxInstanceCount()), Cursor: q.GetContinuationToken().GetValue(),
		Filter: history.Filter{
			Status: statusesOf(ctx, q.GetRuntimeStatus()), IDPrefix: history.InstanceID(q.GetInstanceIdPrefix().GetValue()),
			Created: history.Period{From: wire.Bound(q.GetCreatedTimeFrom()), To: wire.Bound(q.GetCreatedTimeTo())},
		},
	}.ForUser())
	if err == nil && list.Incomplete {
		err = errListsIncomplete
	}
	if err != nil {
		return nil, fmt.Errorf("query instances: %w", err)
	}
	answer := &durabletask.QueryInstancesResponse{ContinuationToken: wire.FromText(list.Cursor)}
	for _, in := range list.Instances {
		state := stateToWire(*in, q.GetFetchInputsAndOutputs())
		showStatus(ctx, &state.OrchestrationStatus, q.GetRuntimeStatus()...)
		answer.OrchestrationState = append(answer.OrchestrationState, state)
	}
	return answer, nil
}

// ListInstanceIds returns a page of the IDs of ended orchestrations, in the order in which they ended.
func (s *taskHubService) ListInstanceIds(ctx context.Context, m *durabletask.ListInstanceIdsRequest) (*durabletask.ListInstanceIdsResponse, error) {
	hub, err := taskHub(ctx)
	if err != nil {
		return nil, err
	}
	list, err := s.backend.EndedInstances(ctx, manage.EndedQuery{
		Hub: hub, Status: statusesOf(ctx, m.GetRuntimeStatus()), Limit: int(m.GetPageSize()), Cursor: m.GetLastInstanceKey().GetValue(),
		Completed: history.Period{From: wire.Bound(m.GetCompletedTimeFrom()), To: wire.Bound(m.GetCompletedTimeTo())},
	})
	if err == nil && list.Incomplete {
		err = errListsIncomplete
	}
	if err != nil {
		return nil, fmt.Errorf("list instance IDs: %w", err)
	}
	answer := &durabletask.ListInstanceIdsResponse{LastInstanceKey: wire.FromText(list.Cursor)}
	for _, e := range list.Instances {
		answer.InstanceIds = append(answer.InstanceIds, string(e.ID))
	}
	return answer, nil
}

// errListsIncomplete refuses a call of the Durable Task protocol, which cannot say that a list lacks instances.
var errListsIncomplete = fmt.Errorf("%w: it still lists the orchestrations of an older release; try again in some minutes", cluster.ErrUnavailable)
