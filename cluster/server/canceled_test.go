//go:build long

package server

import (
	"slices"
	"testing"

	"google.golang.org/grpc/metadata"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/api/durabletask"
	"github.com/reprise-run/reprise/history"
)

// e2e/javascript has the other routes, with the real SDK.
func TestWhoSeesCanceled(t *testing.T) {
	const javaScript = "durabletask-js grpc-node-js/1.14.0"
	terminated := []durabletask.OrchestrationStatus{durabletask.OrchestrationStatus_ORCHESTRATION_STATUS_TERMINATED}
	for _, c := range []struct {
		agent, stated string
		sees          history.Status
		replaces      bool // a canceled run, with a policy that names only Terminated
	}{
		{"grpc-python/1.70.0 grpc-c/45.0.0", "", history.Terminated, true},
		{"grpc-python-asyncio/1.70.0 grpc-c/45.0.0", "durabletask-python/1.0.0", history.Terminated, true},
		{javaScript, "", history.Terminated, false},
		{javaScript, "durabletask-js/unknown (DurableTaskClient)", history.Terminated, false},
		{javaScript, "durabletask-js/0.1.0-alpha.2 (DurableTaskClient)", history.Terminated, false},
		{javaScript, "durabletask-js/0.4.0 (DurableTaskClient)", history.Terminated, false},
		{javaScript, "durabletask-js/0.4.1 (DurableTaskClient)", history.Canceled, false},
		{javaScript, "durabletask-js/0.10.0", history.Canceled, false},
		{"durabletask-js/1.0.0 grpc-node-js/1.14.0", "", history.Canceled, false},
		{"a-proxy", "durabletask-js/0.4.0", history.Terminated, false},
		{"grpc-dotnet/2.67.0", "", history.Canceled, false},
		{"grpc-java-netty/1.59.0", "", history.Canceled, false},
		{"", "", history.Canceled, false},
	} {
		b := &fake{status: func(api.StatusRequest) (api.Instance, error) {
			return api.Instance{Status: history.Canceled}, nil
		}}
		ctx := metadata.NewIncomingContext(t.Context(), metadata.Pairs("user-agent", c.agent, "x-user-agent", c.stated))
		got, err := (&taskHubService{backend: b}).GetInstance(ctx, &durabletask.GetInstanceRequest{InstanceId: "a"})
		if seen := history.Status(got.GetOrchestrationState().GetOrchestrationStatus()); err != nil || seen != c.sees {
			t.Errorf("%+v sees %v: %v", c, seen, err)
		}
		if filter := statusesOf(ctx, terminated); slices.Contains(filter, history.Canceled) != (c.sees == history.Terminated) {
			t.Errorf("%+v means %v by Terminated", c, filter)
		}
		start, err := startRequest(ctx, &durabletask.CreateInstanceRequest{
			InstanceId: "a", Name: "order", OrchestrationIdReusePolicy: &durabletask.OrchestrationIdReusePolicy{ReplaceableStatus: terminated},
		})
		if _, replaces := start.Reuse[history.Canceled]; err != nil || replaces != c.replaces {
			t.Errorf("%+v has the policy %v: %v", c, start.Reuse, err)
		}
	}
}
