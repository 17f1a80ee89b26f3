package server

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/api/durabletask"
	"github.com/reprise-run/reprise/cluster/internal/manage/purgejob"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/wire"
)

// maxBatch is how many instances a request can name.
const maxBatch = 500

// PurgeInstances deletes ended instances. One that is not there, or has not ended, does not count, unless
// the client wants an error then.
func (s *taskHubService) PurgeInstances(ctx context.Context, m *durabletask.PurgeInstancesRequest) (*durabletask.PurgeInstancesResponse, error) {
	ids := m.GetInstanceBatch().GetInstanceIds()
	switch {
	case m.GetPurgeInstanceFilter() != nil:
		return s.purgeMatching(ctx, m)
	case m.GetInstanceBatch() == nil:
		ids = []string{m.GetInstanceId()}
	case len(ids) > maxBatch:
		return nil, fmt.Errorf("%w: purge %d instances: at most %d are allowed in one request", api.ErrInvalid, len(ids), maxBatch)
	}
	who, err := identity(ctx)
	if err != nil {
		return nil, err
	}
	answer := &durabletask.PurgeInstancesResponse{IsComplete: wrapperspb.Bool(true)}
	for i, id := range ids {
		refOf := instanceRef
		if strings.HasPrefix(id, "@") {
			refOf = entityRef
		}
		ref, err := refOf(ctx, id)
		if err != nil {
			return nil, err
		}
		one := who
		if one.ID != "" && len(ids) > 1 {
			one.ID = fmt.Sprintf("%s/%d", who.ID, i)
		}
		purged, err := s.backend.Purge(ctx, api.PurgeRequest{Instance: ref, Run: run(ctx), Identity: one}, m.GetRecursive())
		missing := errors.Is(err, api.ErrNotFound) || errors.Is(err, api.ErrNotEnded)
		if err != nil && (m.GetStrict() || !missing) {
			return nil, fmt.Errorf("purge %q: %w", ref.ID, err)
		}
		answer.DeletedInstanceCount += int32(purged)
	}
	return answer, nil
}

// purgePatience is how long a request waits until all instances that match its filter are purged.
const purgePatience = 30 * time.Second

// purgeMatching purges all instances that match a filter. If that takes long, the response says that it is
// not complete, but it goes on.
func (s *taskHubService) purgeMatching(ctx context.Context, m *durabletask.PurgeInstancesRequest) (*durabletask.PurgeInstancesResponse, error) {
	hub, err := taskHub(ctx)
	if err != nil {
		return nil, err
	}
	who, err := identityOrNew(ctx)
	if err != nil {
		return nil, err
	}
	f := m.GetPurgeInstanceFilter()
	filter := history.Filter{
		Status: statusesOf(ctx, f.GetRuntimeStatus()), Created: history.Period{From: wire.Bound(f.GetCreatedTimeFrom()), To: wire.Bound(f.GetCreatedTimeTo())},
	}
	patience := purgePatience
	if d := f.GetTimeout().AsDuration(); d > 0 {
		patience = min(d, patience)
	}
	result, err := purgejob.Run(ctx, s.backend, purgejob.Request{
		Hub: hub, Filter: filter, Recursive: m.GetRecursive(), Identity: who, Execution: history.ExecutionID(api.NewID()),
		Wait: func(job api.InstanceRef, _ int64) error {
			patient, cancel := context.WithTimeout(ctx, patience)
			defer cancel()
			if _, err := s.backend.Wait(patient, api.WaitRequest{Instance: job, Ended: true}); patient.Err() == nil {
				return err
			}
			return nil
		},
	})
	if err != nil {
		return nil, err
	}
	return &durabletask.PurgeInstancesResponse{DeletedInstanceCount: int32(result.Deleted), IsComplete: wrapperspb.Bool(result.Running == "")}, nil
}
