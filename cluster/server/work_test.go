//go:build long

package server

import (
	"context"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/reprise-run/reprise/api/durabletask"
	"github.com/reprise-run/reprise/cluster/workers"
	"github.com/reprise-run/reprise/history"
)

// The role of a worker allows to fetch the history of a work item, and no other history.
func TestWhoMayFetchTheHistoryOfAWorkItem(t *testing.T) {
	control, tokens := controlWithRoles(t)
	_, dial := secured(t, newAuthority(t), control, &fake{WorkBackend: noWork{}})
	service := durabletask.NewTaskHubSidecarServiceClient(dial(nil))
	for _, c := range []struct {
		caller  string
		forItem bool
		want    codes.Code
	}{
		{"work", true, codes.OK},
		{"work", false, codes.PermissionDenied},
		{"read", true, codes.PermissionDenied},
		{"elsewhere", true, codes.PermissionDenied},
		{"nobody", true, codes.Unauthenticated},
	} {
		ctx := metadata.AppendToOutgoingContext(t.Context(), "taskhub", "orders", "authorization", "Bearer "+tokens[c.caller])
		stream, err := service.StreamInstanceHistory(ctx, &durabletask.StreamInstanceHistoryRequest{InstanceId: "i", ForWorkItemProcessing: c.forItem})
		if err == nil {
			_, err = stream.Recv()
		}
		if status.Code(err) != c.want {
			t.Errorf("%s, for a work item: %v: got %v, want %v", c.caller, c.forItem, err, c.want)
		}
	}
}

// noWork is a node that has nothing for workers.
type noWork struct{}

func (noWork) ConnectWorker(context.Context, workers.Hello, func(*durabletask.WorkItem) error) error {
	return nil
}

func (noWork) AnswerWorkItem(context.Context, workers.Answer) error { return nil }

func (noWork) StreamWorkItemHistory(_ context.Context, _ workers.Caller, _ history.InstanceID, send func(*durabletask.HistoryChunk) error) error {
	return send(&durabletask.HistoryChunk{})
}
