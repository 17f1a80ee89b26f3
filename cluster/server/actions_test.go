//go:build long

package server

import (
	"testing"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/api/durabletask"
	"github.com/reprise-run/reprise/history"
)

// Otherwise a job could do what its caller must not do to one orchestration.
func TestActionNeedsTheRoleOfItsCall(t *testing.T) {
	calls := map[history.Action]string{
		history.Cancel:    api.Cancel.GRPCMethod(),
		history.Terminate: api.Terminate.GRPCMethod(),
		history.Raise:     durabletask.TaskHubSidecarService_RaiseEvent_FullMethodName,
		history.Suspend:   api.Suspend.GRPCMethod(),
		history.Resume:    api.Resume.GRPCMethod(),
		history.Rewind:    api.Rewind.GRPCMethod(),
		history.Restart:   api.Restart.GRPCMethod(),
		history.Fork:      api.Fork.GRPCMethod(),
		history.Purge:     api.Purge.GRPCMethod(),
		history.LetFail:   api.LetFail.GRPCMethod(),
		history.RetryNow:  api.RetryActivity.GRPCMethod(),
		history.Resolve:   api.ResolveActivity.GRPCMethod(),
	}
	for _, action := range history.JobActions() {
		if got, want := api.NeedOf(action), permissions[calls[action]]; got != want {
			t.Errorf("%s needs %+v, and its call %q needs %+v", action, got, calls[action], want)
		}
	}
}
