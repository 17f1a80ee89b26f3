package server

import (
	"context"
	"slices"
	"testing"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/reprise-run/reprise/api/durabletask"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/cluster/jobs"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition/leader"
)

// oneJob is a cluster with one job, which has purged three instances.
type oneJob struct {
	JobBackend
	started cluster.JobRequest
}

func (b *oneJob) StartJob(_ context.Context, r cluster.JobRequest) (int64, error) {
	b.started = r
	return 3, nil
}

func (b *oneJob) Job(_ context.Context, _ history.TaskHub, id history.InstanceID) (jobs.View, error) {
	return jobs.View{ID: id, Status: history.Completed, Progress: jobs.Progress{Done: 3}}, nil
}

// A purge by filter is a job, which the call waits for. Without statuses it takes those that have ended.
func TestPurgeByFilter(t *testing.T) {
	b := &oneJob{}
	_, conn := dial(t, &fake{
		JobBackend: b,
		wait: func(_ context.Context, r leader.WaitRequest) (leader.Instance, error) {
			if r.Instance.Hub != jobs.Hub || r.Instance.ID != b.started.ID || !r.Ended {
				t.Errorf("waits for %+v", r)
			}
			return leader.Instance{}, nil
		},
	})
	from := timestamppb.Now()
	answer, err := durabletask.NewTaskHubSidecarServiceClient(conn).PurgeInstances(t.Context(), &durabletask.PurgeInstancesRequest{
		Recursive: true, Request: &durabletask.PurgeInstancesRequest_PurgeInstanceFilter{PurgeInstanceFilter: &durabletask.PurgeInstanceFilter{CreatedTimeFrom: from}},
	})
	if err != nil || answer.GetDeletedInstanceCount() != 3 || !answer.GetIsComplete().GetValue() {
		t.Errorf("%v, %v", answer, err)
	}
	r := b.started
	if r.Filter, err = r.Change.Fitting(r.Filter); err != nil { // as the node does
		t.Fatal(err)
	}
	if r.Change.Action != history.Purge || !r.Change.Recursive || !r.Confirmed || !r.Filter.Created.From.Equal(from.AsTime()) || len(r.Filter.Status) != 4 || slices.Contains(r.Filter.Status, history.Running) {
		t.Errorf("started %+v", r)
	}
}
