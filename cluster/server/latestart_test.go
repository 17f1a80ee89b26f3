//go:build long

package server

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/api/durabletask"
	"github.com/reprise-run/reprise/history"
)

// The times are simulated.
func TestWaitForAnInstanceThatStartsLater(t *testing.T) {
	type client = durabletask.TaskHubSidecarServiceClient
	type method func(client, context.Context, *durabletask.GetInstanceRequest, ...grpc.CallOption) (*durabletask.GetInstanceResponse, error)
	for name, c := range map[string]struct {
		starts, deadline time.Duration
		headers          []string
		exists           bool
	}{
		"soon":                   {starts: 200 * time.Millisecond, deadline: time.Hour, exists: true},
		"after seconds":          {starts: 2900 * time.Millisecond, deadline: time.Hour, exists: true},
		"too late":               {starts: 4 * time.Second, deadline: time.Hour},
		"within a near deadline": {starts: 200 * time.Millisecond, deadline: time.Second, exists: true},
		"after the deadline":     {starts: 2 * time.Second, deadline: time.Second},
		"for our own client":     {starts: time.Millisecond, deadline: time.Hour, headers: []string{"reprise-leader-timeout", "4s"}},
		"for a certain run":      {starts: time.Millisecond, deadline: time.Hour, headers: []string{"reprise-execution", "gone"}},
	} {
		t.Run(name, func(t *testing.T) {
			for _, wait := range []method{client.WaitForInstanceStart, client.WaitForInstanceCompletion} {
				synctest.Test(t, func(t *testing.T) {
					starts := time.Now().Add(c.starts)
					api := hub(t, &fake{wait: func(_ context.Context, r api.WaitRequest) (api.Instance, error) {
						if time.Now().Before(starts) {
							return api.Instance{}, api.ErrNotFound
						}
						return api.Instance{Ref: r.Instance, Status: history.Completed}, nil
					}})
					ctx, cancel := context.WithTimeout(metadata.AppendToOutgoingContext(t.Context(), c.headers...), c.deadline)
					defer cancel()
					if got, err := wait(api, ctx, &durabletask.GetInstanceRequest{InstanceId: "i"}); err != nil || got.GetExists() != c.exists {
						t.Errorf("got %v and %v", got, err)
					}
				})
			}
		})
	}
}
