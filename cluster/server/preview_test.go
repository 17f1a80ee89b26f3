//go:build long

package server

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"google.golang.org/grpc/metadata"

	"github.com/reprise-run/reprise/api/durabletask"
	"github.com/reprise-run/reprise/api/reprisev1"
	"github.com/reprise-run/reprise/cluster/access"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition/leader"
)

// allPossible refuses no action.
type allPossible struct{ idle }

func (allPossible) Preview(context.Context, leader.InstanceRef, history.Change) (history.Preview, error) {
	return history.Preview{}, nil
}

func (allPossible) PreviewRetry(context.Context, leader.InstanceRef, int32) (history.Preview, error) {
	return history.Preview{}, nil
}

func (allPossible) Refusals(context.Context, leader.InstanceRef) (map[history.Action]string, error) {
	return nil, nil
}

func TestPreviewsKnowTheRole(t *testing.T) {
	for role, refused := range map[string]int{"read": len(history.JobActions()), "operate": 1, "administer": 0} {
		token, hash := access.NewToken()
		file, quiet := filepath.Join(t.TempDir(), "access.yaml"), slog.New(slog.DiscardHandler)
		if err := os.WriteFile(file, fmt.Appendf(nil, "callers:\n- {name: ann, token: %q, roles: {default: %s, other: administer}}\n", hash, role), 0o600); err != nil {
			t.Fatal(err)
		}
		control, err := access.Open(access.Config{File: file, Logger: quiet})
		if err != nil {
			t.Fatal(err)
		}
		_, conn := dialWith(t, &fake{others: others{allPossible{}}}, Config{Access: control, Logger: quiet})
		c, ctx := reprisev1.NewPreviewServiceClient(conn), metadata.AppendToOutgoingContext(t.Context(), "authorization", "Bearer "+token)
		if m, err := c.GetRefusals(ctx, &reprisev1.GetRefusalsRequest{InstanceId: "i"}); err != nil || len(m.GetRefusals()) != refused {
			t.Errorf("%s: %v, %v; want %d refusals", role, m, err, refused)
		}
		p, err := c.PreviewChange(ctx, &reprisev1.PreviewChangeRequest{InstanceId: "i", Change: &reprisev1.Change{Action: "purge"}})
		if err != nil || strings.Contains(p.GetRefusal(), "role administer") != (role != "administer") {
			t.Errorf("%s: purge: %v, %v", role, p, err)
		}
		p, err = c.PreviewRetry(ctx, &reprisev1.PreviewRetryRequest{InstanceId: "i"})
		if err != nil || strings.Contains(p.GetRefusal(), "role operate") != (role == "read") {
			t.Errorf("%s: retry: %v, %v", role, p, err)
		}
	}
}

// Otherwise a job could do what its caller must not do to one orchestration.
func TestActionNeedsTheRoleOfItsCall(t *testing.T) {
	calls := map[history.Action]string{
		history.Cancel:    reprisev1.CancelService_CancelInstance_FullMethodName,
		history.Terminate: durabletask.TaskHubSidecarService_TerminateInstance_FullMethodName,
		history.Raise:     durabletask.TaskHubSidecarService_RaiseEvent_FullMethodName,
		history.Suspend:   durabletask.TaskHubSidecarService_SuspendInstance_FullMethodName,
		history.Resume:    durabletask.TaskHubSidecarService_ResumeInstance_FullMethodName,
		history.Rewind:    durabletask.TaskHubSidecarService_RewindInstance_FullMethodName,
		history.Restart:   durabletask.TaskHubSidecarService_RestartInstance_FullMethodName,
		history.Purge:     durabletask.TaskHubSidecarService_PurgeInstances_FullMethodName,
		history.LetFail:   reprisev1.ParkedService_LetFail_FullMethodName,
		history.RetryNow:  reprisev1.RepairService_RetryActivity_FullMethodName,
		history.Resolve:   reprisev1.RepairService_ResolveActivity_FullMethodName,
	}
	for _, action := range history.JobActions() {
		if got, want := needOfAction(action), permissions[calls[action]]; got != want {
			t.Errorf("%s needs %+v, and its call %q needs %+v", action, got, calls[action], want)
		}
	}
}
