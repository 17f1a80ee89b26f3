package server

import (
	"errors"
	"fmt"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/api/durabletask"
	"github.com/reprise-run/reprise/history"
)

// reusePolicy understands both forms of the policy. In the current form there is no action, and
// instances in the given statuses may be replaced. In the old form of the Go SDK, the action
// says what happens in these statuses. Our own client also sends the statuses in which an
// instance is used. Without a policy, any existing instance refuses the start.
func reusePolicy(p *durabletask.OrchestrationIdReusePolicy) (api.ReusePolicy, error) {
	action := api.ReuseReplace
	switch p.GetAction() {
	case durabletask.CreateOrchestrationAction_CREATE_ORCHESTRATION_ACTION_ERROR:
	case durabletask.CreateOrchestrationAction_CREATE_ORCHESTRATION_ACTION_IGNORE:
		action = api.ReuseKeep
	case durabletask.CreateOrchestrationAction_CREATE_ORCHESTRATION_ACTION_TERMINATE:
	case durabletask.CreateOrchestrationAction_CREATE_ORCHESTRATION_ACTION_SAME_ORCHESTRATOR:
	default:
		return nil, fmt.Errorf("%w: unknown reuse action %d", api.ErrInvalid, p.GetAction())
	}
	policy := api.ReusePolicy{} // not nil, for which a leader of release 0.6 may replace an ended instance
	add := func(statuses []durabletask.OrchestrationStatus, action api.ReuseAction) error {
		for _, s := range statuses {
			if s < 0 || s > durabletask.OrchestrationStatus_ORCHESTRATION_STATUS_SUSPENDED {
				return fmt.Errorf("%w: unknown orchestration status %d in the reuse policy", api.ErrInvalid, s)
			}
			policy[history.Status(s)] = action
		}
		return nil
	}
	if err := errors.Join(add(p.GetUsedStatus(), api.ReuseKeep), add(p.GetReplaceableStatus(), action)); err != nil {
		return nil, err
	}
	if p.GetAction() == durabletask.CreateOrchestrationAction_CREATE_ORCHESTRATION_ACTION_ERROR {
		_, terminated := policy[history.Terminated]
		for _, live := range []history.Status{history.Running, history.Pending, history.Suspended} {
			if _, ok := policy[live]; ok && !terminated {
				return nil, &reuseError{live}
			}
		}
	}
	return policy, nil
}

// keepsExisting reports whether a policy uses an existing instance in any status.
func keepsExisting(policy api.ReusePolicy) bool {
	for _, action := range policy {
		if action == api.ReuseKeep {
			return true
		}
	}
	return false
}

// reuseError has a text that other SDKs match; do not change it.
type reuseError struct{ live history.Status }

func (e *reuseError) Error() string {
	return fmt.Sprintf("Invalid reusable statuses: cannot exclude 'Terminated' while also allowing reuse of running instances (%s is in the list)", e.live)
}

func (e *reuseError) Unwrap() error { return api.ErrInvalid }
