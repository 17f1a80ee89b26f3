package client

import (
	"context"
	"fmt"
	"time"

	"google.golang.org/grpc"

	"github.com/reprise-run/reprise/api/durabletask"
	"github.com/reprise-run/reprise/api/reprisev1"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/wire"
)

// Instance describes an instance of an orchestration.
type Instance struct {
	ID             history.InstanceID
	Execution      history.ExecutionID
	Name           string
	Version        string
	Status         history.Status
	Created        time.Time
	Updated        time.Time
	Completed      time.Time // when it ended; zero if it has not
	ScheduledStart time.Time
	Input          history.Payload
	Output         history.Payload
	CustomStatus   history.Payload
	Failure        *history.Failure
	Tags           map[string]string
	// Parent is the orchestration that waits for this one, or the entity that is told its end; empty if
	// there is neither.
	Parent history.InstanceID
	// Queue is the queue in which it needs a place, and QueueKey its key there; empty if there is none.
	Queue    string
	QueueKey string

	// The fields below are set only by [Client.Status] and [Client.Watch].

	// HistoryEvents is the number of events in the history of the current execution.
	HistoryEvents int64
	// Earlier are the executions before the current one whose histories the task hub keeps, oldest first.
	Earlier []history.EarlierExecution
	// Causes say why the instance stands still. Waiting has the same as text for people.
	Causes  []history.Cause
	Waiting []string
	// Untaken are the oldest events and updates that have arrived and that the code has not taken.
	Untaken []history.Untaken
	// ToCheck are steps whose effect a person must check. They stay after the end. A last item may count further ones.
	ToCheck []history.StepToCheck
	// KeptForCheck is set if the orchestration has ended, and retention leaves it because of these steps.
	KeptForCheck bool
	// Release names the release of your code that ran the orchestrator last; empty if it has no name. OtherReleases have
	// run its activities, its children or earlier turns: the last 16, oldest first.
	Release       string
	OtherReleases []string
	// Parked is why the instance cannot continue until something changes, such as the code
	// on the nodes. It is empty if the instance can continue.
	Parked string
	// Deadline is when the cluster cancels the orchestration if it has not ended; zero if
	// there is no deadline.
	Deadline time.Time
	// CancelRequested is when a client or the parent canceled the orchestration; zero if
	// that has not happened, or if the orchestration has ended. One that has completed anyway keeps it.
	CancelRequested time.Time
	CancelReason    string
	// Suspended is when the instance was suspended, for SuspendReason; zero if it is not suspended.
	Suspended     time.Time
	SuspendReason string
	// OnWorker is set if workers of the Durable Task protocol run the execution. Until it ends, Workers names up to
	// 10 connected ones that can continue it.
	OnWorker bool
	Workers  []string
}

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
	}
}

func detailFromWire(m *reprisev1.GetInstanceDetailResponse) Instance {
	in := instanceFromWire(m.GetState())
	in.HistoryEvents, in.Waiting, in.Parked = m.GetHistoryEvents(), m.GetWaiting(), m.GetParked()
	in.Causes, in.Untaken = wire.Causes(m.GetCauses()), wire.Untaken(m.GetUntaken())
	in.ToCheck, in.KeptForCheck = wire.StepsToCheck(m.GetToCheck()), m.GetKeptForCheck()
	in.Release, in.OtherReleases = m.GetRelease(), m.GetOtherReleases()
	in.OnWorker, in.Workers = m.GetOnWorker(), m.GetWorkers()
	for _, e := range m.GetEarlier() {
		in.Earlier = append(in.Earlier, history.EarlierExecution{
			ID: history.ExecutionID(e.GetExecutionId()), Version: e.GetVersion(), Ended: wire.Time(e.GetEnded()), Events: e.GetEvents(), Bytes: e.GetBytes(),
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

// Wait returns when the instance has ended. It does not poll. The error is [ErrNotFound] if
// there is no such instance.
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
