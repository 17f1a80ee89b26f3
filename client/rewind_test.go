package client

import (
	"context"
	"errors"
	"testing"

	"google.golang.org/grpc"

	"github.com/reprise-run/reprise/api/durabletask"
	"github.com/reprise-run/reprise/api/reprisev1"
	"github.com/reprise-run/reprise/history"
)

// A node of release 0.6 guards a rewind only if the request has a guard.
func TestEachRewindHasAGuard(t *testing.T) {
	guarded, unguarded := errors.New("guarded"), errors.New("unguarded")
	c := connect(t, []*fakeNode{{}}, WithDialOptions(grpc.WithUnaryInterceptor(
		func(_ context.Context, _ string, req, _ any, _ *grpc.ClientConn, _ grpc.UnaryInvoker, _ ...grpc.CallOption) error {
			if m, ok := req.(interface{ GetChange() *reprisev1.Change }); ok {
				req = m.GetChange()
			}
			if m, ok := req.(interface {
				GetGuard() *durabletask.RewindGuard
			}); ok && m.GetGuard() != nil {
				return guarded
			}
			return unguarded
		})))
	change := Change{Action: history.Rewind}
	_, errPreview := c.Preview(t.Context(), "i", change)
	_, _, errJob := c.StartJob(t.Context(), Filter{}, change)
	for what, err := range map[string]error{"preview": errPreview, "job": errJob, "rewind": c.Rewind(t.Context(), "i", "")} {
		if !errors.Is(err, guarded) {
			t.Errorf("%s: %v", what, err)
		}
	}
	if _, _, err := c.StartJob(t.Context(), Filter{}, Change{Action: history.Cancel}); !errors.Is(err, unguarded) {
		t.Errorf("a job that is no rewind: %v", err)
	}
}
