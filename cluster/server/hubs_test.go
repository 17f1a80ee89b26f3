//go:build long

package server

import (
	"context"
	"reflect"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/reprise-run/reprise/api/durabletask"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition/leader"
)

// noHubs has no task hubs.
type noHubs struct{}

func (noHubs) TaskHub(context.Context, history.TaskHub) (cluster.TaskHub, error) {
	return cluster.TaskHub{}, nil
}
func (noHubs) TaskHubs(context.Context) ([]cluster.TaskHub, error) { return nil, nil }
func (noHubs) SetTaskHub(context.Context, history.TaskHub, *history.HubSettings, ...history.HubField) error {
	return nil
}
func (noHubs) EmptyTaskHub(context.Context, history.TaskHub) error  { return nil }
func (noHubs) DeleteTaskHub(context.Context, history.TaskHub) error { return nil }

// A client learns when it can try again.
func TestLimitedStart(t *testing.T) {
	limited := &leader.LimitError{Limit: "5 starts a second", RetryAfter: 200 * time.Millisecond}
	c := hub(t, &fake{start: func(leader.StartRequest) (leader.StartAnswer, error) { return leader.StartAnswer{}, limited }})
	var trailer metadata.MD
	_, err := c.StartInstance(t.Context(), &durabletask.CreateInstanceRequest{InstanceId: "i", Name: "o"}, grpc.Trailer(&trailer))
	if status.Code(err) != codes.ResourceExhausted || !reflect.DeepEqual(trailer.Get("reprise-error"), []string{"limited"}) ||
		!reflect.DeepEqual(trailer.Get("reprise-retry-after"), []string{"200ms"}) {
		t.Errorf("%v with the trailer %v", err, trailer)
	}
}
