package client

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/reprise-run/reprise/api/durabletask"
	"github.com/reprise-run/reprise/history"
)

// StartOnce sets the instance ID, and makes the start safe to repeat. If a live or ended run of the same orchestrator has
// the ID, in any version, the start uses that run, and ignores its own options. These are errors, and start nothing:
//
//   - [ErrOtherInput]: that run has got another input. Times in the input do not count, nor do encryption and new fields with
//     a zero value. A start with a message is not compared.
//   - [ErrOtherOrchestrator]: a run of another orchestrator has the ID. It gets no message, and is not replaced.
//   - [ErrAlreadyRan]: retention has deleted the run, so there is no result.
//
// Together with [ReplaceExisting], it uses the runs that are not replaced. This tries a failed order again, and
// otherwise returns the first result:
//
//	client.StartOnce(id), client.ReplaceExisting(history.Failed)
//
// An empty ID is [ErrInvalid].
func StartOnce(id history.InstanceID) StartOption {
	return func(s *start) {
		WithID(id)(s)
		s.once = true
	}
}

// ReplaceExisting makes a start replace the instance that has the ID, if that has one of the
// statuses. That also holds after retention has deleted it. A live instance is terminated first.
//
// The old result or failure and the history are deleted, and unread events become dropped ones. All activities run
// again, with new idempotency keys.
//
// If you use an order number as the idempotency key instead, a refunded order needs a new one. Handles of the old
// run return [ErrReplaced]; [Attach] returns a handle for whichever run has the ID.
func ReplaceExisting(status history.Status, more ...history.Status) StartOption {
	return func(s *start) { s.replaced = append(append(s.replaced, status), more...) }
}

// The statuses of existing instances.
var (
	endedStatuses = []history.Status{history.Completed, history.Failed, history.Canceled, history.Terminated}
	liveStatuses  = []history.Status{history.Running, history.Pending, history.Suspended}
)

// reusePolicy returns what the node does if an instance has the ID. It is never nil, because
// without a policy a node of release 0.6 may replace an instance that has ended.
func (s *starting) reusePolicy() *durabletask.OrchestrationIdReusePolicy {
	// With this action, a node also replaces a live instance if its status is in the list.
	m := &durabletask.OrchestrationIdReusePolicy{
		Action:            durabletask.CreateOrchestrationAction_CREATE_ORCHESTRATION_ACTION_TERMINATE,
		ReplaceableStatus: statusesToWire(s.replaced),
	}
	if s.once || s.hasMessage {
		m.Action = durabletask.CreateOrchestrationAction_CREATE_ORCHESTRATION_ACTION_SAME_ORCHESTRATOR
	}
	if s.once {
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
	return fmt.Sprintf("start %q: orchestration instance already exists; it is %v; "+
		"choose another ID, or use client.StartOnce to get the existing run, or client.ReplaceExisting to delete it and run all steps again",
		e.Instance.ID, e.Instance.Status)
}

// Unwrap returns [ErrExists].
func (e *ExistsError) Unwrap() error { return ErrExists }

// explain completes the error of a start.
func (s *starting) explain(ctx context.Context, err error) error {
	found := s.client.withExisting(ctx, s.id, err)
	exists, ok := errors.AsType[*ExistsError](found)
	switch {
	case ok && errors.Is(err, ErrOtherInput):
		return &callError{err.Error(), errors.Join(exists, ErrOtherInput)}
	case !ok || !errors.Is(err, ErrOtherOrchestrator):
		return found
	case exists.Instance.Name == s.name: // it was replaced meanwhile
		return err
	}
	text := fmt.Sprintf("start %q: the ID belongs to a run of another orchestrator: %q, not %q; choose another ID", s.id, exists.Instance.Name, s.name)
	return &callError{text, errors.Join(exists, ErrOtherOrchestrator)}
}

// withExisting adds the existing instance to the error of a start, if the instance can be
// read.
func (c *Client) withExisting(ctx context.Context, id history.InstanceID, err error) error {
	if !errors.Is(err, ErrExists) || errors.Is(err, ErrAlreadyRan) {
		return err
	}
	in, readErr := c.Status(ctx, id)
	if readErr != nil {
		return err
	}
	return &ExistsError{in}
}
