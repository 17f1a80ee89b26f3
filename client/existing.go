package client

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/reprise-run/reprise/api/durabletask"
	"github.com/reprise-run/reprise/history"
)

// UseExisting makes a start use the instance that has the ID, live or ended, instead of
// failing with [ErrExists]. The input and the other options of the start are then ignored. So
// the start can be repeated safely. If the ID of [WithID] is empty, the error is [ErrInvalid].
//
// Together with [ReplaceExisting], it applies to the instances that are not replaced. This
// tries a failed order again, and otherwise returns the first result:
//
//	client.ReplaceExisting(history.Failed), client.UseExisting()
func UseExisting() StartOption { return func(s *start) { s.useExisting = true } }

// ReplaceExisting makes a start replace the instance that has the ID, if that has one of the
// statuses. Without statuses, it replaces any instance that has ended. A live instance is
// terminated first.
//
// The old result or failure, the history and the untaken events are deleted. All activities run
// again, with new idempotency keys.
func ReplaceExisting(statuses ...history.Status) StartOption {
	if len(statuses) == 0 {
		statuses = endedStatuses
	}
	return func(s *start) { s.replaced = append(s.replaced, statuses...) }
}

// The statuses of existing instances.
var (
	endedStatuses = []history.Status{history.Completed, history.Failed, history.Canceled, history.Terminated}
	liveStatuses  = []history.Status{history.Running, history.Pending, history.Suspended}
)

// expectsExisting reports whether an option says what to do with an instance that has the ID.
func (s *start) expectsExisting() bool {
	policy := s.reusePolicy()
	return len(policy.GetUsedStatus())+len(policy.GetReplaceableStatus()) > 0
}

// reusePolicy returns what the node does if an instance has the ID. It is never nil, because
// without a policy the node replaces an instance that has ended.
func (s *start) reusePolicy() *durabletask.OrchestrationIdReusePolicy {
	if s.reuse != nil {
		return s.reuse
	}
	// With this action, a node also replaces a live instance if its status is in the list.
	m := &durabletask.OrchestrationIdReusePolicy{
		Action:            durabletask.CreateOrchestrationAction_CREATE_ORCHESTRATION_ACTION_TERMINATE,
		ReplaceableStatus: statusesToWire(s.replaced),
	}
	if s.useExisting {
		m.UsedStatus = statusesToWire(append(slices.Clone(liveStatuses), endedStatuses...))
	}
	return m
}

func statusesToWire(all []history.Status) []durabletask.OrchestrationStatus {
	m := make([]durabletask.OrchestrationStatus, len(all))
	for i, s := range all {
		m[i] = durabletask.OrchestrationStatus(s)
	}
	return m
}

// ExistsError is an [ErrExists] with the existing instance.
type ExistsError struct{ Instance Instance }

// Error implements error.
func (e *ExistsError) Error() string {
	return fmt.Sprintf("start %q: orchestration instance already exists; it is %v; client.UseExisting uses it, client.ReplaceExisting replaces it",
		e.Instance.ID, e.Instance.Status)
}

// Unwrap returns [ErrExists].
func (e *ExistsError) Unwrap() error { return ErrExists }

// withExisting adds the existing instance to the error of a start, if the instance can be
// read.
func (c *Client) withExisting(ctx context.Context, id history.InstanceID, err error) error {
	if !errors.Is(err, ErrExists) {
		return err
	}
	in, readErr := c.Status(ctx, id)
	if readErr != nil {
		return err
	}
	return &ExistsError{in}
}
