//go:build long

package server

import (
	"context"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/api/durabletask"
)

// purges answers by instance ID.
type purges struct {
	idle
	errs map[string]error
}

func (p purges) Purge(_ context.Context, r api.PurgeRequest, children bool) (int64, error) {
	err := p.errs[string(r.Instance.ID)]
	switch {
	case err != nil:
		return 0, err
	case children:
		return 3, nil
	}
	return 1, nil
}

func TestPurgeInstances(t *testing.T) {
	backend := purges{errs: map[string]error{"none": api.ErrNotFound, "live": api.ErrNotEnded}}
	one := func(id string) *durabletask.PurgeInstancesRequest_InstanceId {
		return &durabletask.PurgeInstancesRequest_InstanceId{InstanceId: id}
	}
	batch := func(ids ...string) *durabletask.PurgeInstancesRequest_InstanceBatch {
		return &durabletask.PurgeInstancesRequest_InstanceBatch{InstanceBatch: &durabletask.InstanceBatch{InstanceIds: ids}}
	}
	for name, c := range map[string]struct {
		req  *durabletask.PurgeInstancesRequest
		want int32
		code codes.Code
	}{
		"one":               {&durabletask.PurgeInstancesRequest{Request: one("i")}, 1, codes.OK},
		"with children":     {&durabletask.PurgeInstancesRequest{Request: one("i"), Recursive: true}, 3, codes.OK},
		"an entity":         {&durabletask.PurgeInstancesRequest{Request: one("@account@a")}, 1, codes.OK},
		"a missing one":     {&durabletask.PurgeInstancesRequest{Request: one("none")}, 0, codes.OK},
		"a live one":        {&durabletask.PurgeInstancesRequest{Request: one("live")}, 0, codes.OK},
		"several":           {&durabletask.PurgeInstancesRequest{Request: batch("i", "none", "live", "j")}, 2, codes.OK},
		"missing, strictly": {&durabletask.PurgeInstancesRequest{Request: one("none"), Strict: true}, 0, codes.NotFound},
		"live, strictly":    {&durabletask.PurgeInstancesRequest{Request: one("live"), Strict: true}, 0, codes.FailedPrecondition},
		"too many":          {&durabletask.PurgeInstancesRequest{Request: batch(make([]string, 501)...)}, 0, codes.InvalidArgument},
		"no ID":             {&durabletask.PurgeInstancesRequest{}, 0, codes.InvalidArgument},
	} {
		answer, err := hub(t, &fake{others: others{backend}}).PurgeInstances(t.Context(), c.req)
		if status.Code(err) != c.code || answer.GetDeletedInstanceCount() != c.want {
			t.Errorf("%s: %d purged, want %d; %v, want %s", name, answer.GetDeletedInstanceCount(), c.want, err, c.code)
		}
	}
}
