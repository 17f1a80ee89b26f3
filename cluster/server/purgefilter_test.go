//go:build long

package server

import (
	"context"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/api/durabletask"
	"github.com/reprise-run/reprise/cluster/internal/jobs"
	"github.com/reprise-run/reprise/cluster/internal/manage"
	"github.com/reprise-run/reprise/history"
)

// oneJob is a cluster with one job.
type oneJob struct {
	idle
	view    api.Job
	started manage.JobRequest
}

func (b *oneJob) StartJob(_ context.Context, r manage.JobRequest) (int64, error) {
	b.started = r
	return 3, nil
}

func (b *oneJob) Job(_ context.Context, _ history.TaskHub, _ history.InstanceID) (api.Job, error) {
	return b.view, nil
}

// A purge by filter is a job, which the call waits for. Without statuses it takes those that have ended.
func TestPurgeByFilter(t *testing.T) {
	b := &oneJob{view: api.Job{Status: history.Completed, Done: 3}}
	_, conn := dial(t, &fake{
		others: others{b},
		wait: func(_ context.Context, r api.WaitRequest) (api.Instance, error) {
			if r.Instance.Hub != jobs.Hub || r.Instance.ID != b.started.ID || !r.Ended {
				t.Errorf("waits for %+v", r)
			}
			return api.Instance{}, nil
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

// A purge that has left instances behind is not complete.
func TestPurgeByFilterThatDoesNotFinish(t *testing.T) {
	for _, c := range []struct {
		status  history.Status
		failed  int64
		wantErr string
	}{
		{history.Running, 0, ""},
		{history.Canceled, 0, "at least 2 of 3"},
		{history.Failed, 0, "at least 2 of 3"},
		{history.Completed, 1, "at least 2 of 3"},
	} {
		_, conn := dial(t, &fake{
			others: others{&oneJob{view: api.Job{Matched: 3, Status: c.status, Done: 2, Failed: c.failed}}},
			wait:   func(context.Context, api.WaitRequest) (api.Instance, error) { return api.Instance{}, nil },
		})
		answer, err := durabletask.NewTaskHubSidecarServiceClient(conn).PurgeInstances(t.Context(), &durabletask.PurgeInstancesRequest{
			Request: &durabletask.PurgeInstancesRequest_PurgeInstanceFilter{PurgeInstanceFilter: &durabletask.PurgeInstanceFilter{CreatedTimeFrom: timestamppb.Now()}},
		})
		if answer.GetIsComplete().GetValue() || (err == nil) != (c.wantErr == "") || err != nil && !strings.Contains(err.Error(), c.wantErr) {
			t.Errorf("the job is %s, with %d failures: %v, %v; want the error %q", c.status, c.failed, answer, err, c.wantErr)
		}
	}
}
