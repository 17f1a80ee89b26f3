package client

import (
	"context"
	"fmt"

	"google.golang.org/grpc"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/api/durabletask"
	"github.com/reprise-run/reprise/api/reprisev1"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/wire"
)

// Instance describes an instance of an orchestration.
type Instance = api.RunStatus

func instanceFromWire(m *durabletask.OrchestrationState) Instance {
	return Instance{
		ID:             history.InstanceID(m.GetInstanceId()),
		Execution:      history.ExecutionID(m.GetExecutionId().GetValue()),
		Name:           m.GetName(),
		Version:        m.GetVersion().GetValue(),
		Status:         history.Status(m.GetOrchestrationStatus()),
		Created:        wire.Time(m.GetCreatedTimestamp()),
		Updated:        wire.Time(m.GetLastUpdatedTimestamp()),
		Completed:      wire.Time(m.GetCompletedTimestamp()),
		ScheduledStart: wire.Time(m.GetScheduledStartTimestamp()),
		Input:          wire.Payload(m.GetInput()),
		Output:         wire.Payload(m.GetOutput()),
		CustomStatus:   wire.Payload(m.GetCustomStatus()),
		Failure:        wire.Failure(m.GetFailureDetails()),
		Tags:           m.GetTags(),
		Parent:         history.InstanceID(m.GetParentInstanceId().GetValue()),
		Queue:          m.GetQueue(),
		QueueKey:       m.GetQueueKey(),
		Priority:       int(m.GetQueuePriority()),
	}
}

func detailFromWire(m *reprisev1.GetInstanceDetailResponse) Instance {
	in := instanceFromWire(m.GetState())
	in.HistoryEvents, in.Waiting, in.Parked = m.GetHistoryEvents(), m.GetWaiting(), m.GetParked()
	in.Causes, in.Untaken = wire.Causes(m.GetCauses()), wire.Untaken(m.GetUntaken())
	in.ToCheck, in.KeptForCheck = wire.StepsToCheck(m.GetToCheck()), m.GetKeptForCheck()
	in.Release, in.OtherReleases, in.ForkOf = m.GetRelease(), m.GetOtherReleases(), history.InstanceID(m.GetForkOf())
	in.OnWorker, in.Workers = m.GetOnWorker(), m.GetWorkers()
	for _, e := range m.GetEarlier() {
		in.Earlier = append(in.Earlier, history.EarlierExecution{
			ID: history.ExecutionID(e.GetExecutionId()), Version: e.GetVersion(), Ended: wire.Time(e.GetEnded()), Events: e.GetEvents(), Bytes: e.GetBytes(),
			ReplacedBy: history.Action(e.GetReplacedBy()), Next: history.ExecutionID(e.GetNextExecutionId()), Status: history.Status(e.GetStatus()), Release: e.GetRelease(),
		})
	}
	in.Deadline = wire.Time(m.GetDeadline())
	in.CancelRequested, in.CancelReason = wire.Time(m.GetCancelRequest().GetRequested()), m.GetCancelRequest().GetReason()
	in.Suspended, in.SuspendReason = wire.Time(m.GetSuspension().GetSince()), m.GetSuspension().GetReason()
	return in
}

// Status returns the newest committed state of an instance. The error is [ErrNotFound] if
// there is no such instance.
func (c *Client) Status(ctx context.Context, id history.InstanceID) (Instance, error) {
	what := c.reads(id, "status", "read %q", id)
	req := &reprisev1.GetInstanceDetailRequest{InstanceId: string(id), Payloads: true}
	m, err := ask(ctx, c, what, reprisev1.NewRepriseServiceClient, reprisev1.RepriseServiceClient.GetInstanceDetail, req)
	if err != nil {
		return Instance{}, err
	}
	if !m.GetExists() {
		return Instance{}, fmt.Errorf("%s: %w", what.what, ErrNotFound)
	}
	in := detailFromWire(m)
	c.openCauses(&in)
	return in, nil
}

// StatusOf is [Client.Status] for the current execution, or for one of [Instance].Earlier. Of an earlier one it has the
// status, the input, and the result or failure.
func (c *Client) StatusOf(ctx context.Context, id history.InstanceID, execution history.ExecutionID) (Instance, error) {
	if execution == "" {
		return c.Status(ctx, id)
	}
	in, err := Do(ctx, c, api.GetInstance, api.InstanceParams{ID: id, Execution: execution})
	c.openCauses(&in)
	return in, err
}

// Wait returns when the instance has ended. It does not poll. The error is [ErrNotFound] if
// there is no such instance. The answer lacks the details that [Client.Status] adds, such as the steps to check.
func (c *Client) Wait(ctx context.Context, id history.InstanceID) (Instance, error) {
	return c.wait(ctx, c.reads(id, "wait", "wait for %q", id), durabletask.TaskHubSidecarServiceClient.WaitForInstanceCompletion)
}

// WaitStart returns when the code of the instance has begun, or when the instance has ended
// without that. The error is [ErrNotFound] if there is no such instance.
func (c *Client) WaitStart(ctx context.Context, id history.InstanceID) (Instance, error) {
	return c.wait(ctx, c.reads(id, "wait", "wait for the start of %q", id), durabletask.TaskHubSidecarServiceClient.WaitForInstanceStart)
}

type waitMethod func(durabletask.TaskHubSidecarServiceClient, context.Context, *durabletask.GetInstanceRequest, ...grpc.CallOption) (*durabletask.GetInstanceResponse, error)

func (c *Client) wait(ctx context.Context, what call, method waitMethod) (Instance, error) {
	what.long = true
	req := &durabletask.GetInstanceRequest{InstanceId: string(what.info.Instance), GetInputsAndOutputs: true}
	m, err := ask(ctx, c, what, durabletask.NewTaskHubSidecarServiceClient, method, req)
	if err != nil {
		return Instance{}, err
	}
	if !m.GetExists() {
		return Instance{}, fmt.Errorf("%s: %w", what.what, ErrNotFound)
	}
	return instanceFromWire(m.GetOrchestrationState()), nil
}
