//go:build long

package server

import (
	"log/slog"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/api/durabletask"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/memory"
)

// countingBackend passes on the task hubs of refused calls.
type countingBackend struct {
	smallBackend
	refused chan history.TaskHub
}

func (b countingBackend) CountRefusal(hub history.TaskHub, _ error) { b.refused <- hub }

func TestNewWorkLeavesRoomForManagement(t *testing.T) {
	f := &fake{terminate: func(api.TerminateRequest) error { return nil }}
	b := countingBackend{smallBackend{f, memory.Divide(memory.Minimum)}, make(chan history.TaskHub, 2)}
	_, conn := dialWith(t, b, Config{Logger: slog.New(slog.DiscardHandler)})
	api := durabletask.NewTaskHubSidecarServiceClient(conn)
	b.budget.Calls.Add(b.budget.Calls.Size() / 8 * 7)
	_, err := api.StartInstance(t.Context(), &durabletask.CreateInstanceRequest{InstanceId: "a", Name: "o"})
	if status.Code(err) != codes.ResourceExhausted || len(b.refused) != 1 || <-b.refused != history.DefaultTaskHub {
		t.Errorf("start: %v", err)
	}
	if _, err := api.TerminateInstance(t.Context(), &durabletask.TerminateRequest{InstanceId: "a"}); err != nil {
		t.Errorf("terminate: %v", err)
	}
}
