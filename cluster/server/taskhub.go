package server

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/api/durabletask"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/decision"
	"github.com/reprise-run/reprise/internal/wire"
)

// taskHubService is the service of the Durable Task protocol.
type taskHubService struct {
	durabletask.UnimplementedTaskHubSidecarServiceServer
	backend Backend
}

// Hello lets clients check the connection.
func (s *taskHubService) Hello(context.Context, *emptypb.Empty) (*emptypb.Empty, error) {
	return &emptypb.Empty{}, nil
}

// StartInstance starts an orchestration. Other SDKs send no request ID, the start time 0 for
// "now", and an empty text for "no input".
func (s *taskHubService) StartInstance(ctx context.Context, m *durabletask.CreateInstanceRequest) (*durabletask.CreateInstanceResponse, error) {
	req, err := startRequest(ctx, m)
	if err != nil {
		return nil, err
	}
	a, err := s.backend.StartInstance(ctx, req)
	if err != nil {
		return nil, fmt.Errorf("start %q: %w", req.Instance.ID, err)
	}
	return &durabletask.CreateInstanceResponse{InstanceId: string(req.Instance.ID), ExecutionId: string(a.Execution)}, nil
}

// startRequest returns the request for a wire message.
func startRequest(ctx context.Context, m *durabletask.CreateInstanceRequest) (req api.StartRequest, err error) {
	id := m.GetInstanceId()
	if id == "" {
		id = api.NewID()
	}
	ref, err := instanceRef(ctx, id)
	if err != nil {
		return req, err
	}
	if m.GetName() == "" {
		return req, fmt.Errorf("%w: start %q: the name of the orchestration is empty", api.ErrInvalid, id)
	}
	if err := decision.CheckInstanceTags(m.GetTags()); err != nil {
		return req, fmt.Errorf("%w: %w", api.ErrInvalid, err)
	}
	reuse, err := reusePolicy(m.GetOrchestrationIdReusePolicy())
	if err != nil {
		return req, err
	}
	completeReuse(ctx, reuse)
	if m.GetInstanceId() == "" && keepsExisting(reuse) {
		return req, fmt.Errorf("%w: start %q: the ID is empty, so the start cannot use an existing instance", api.ErrInvalid, m.GetName())
	}
	who, err := identity(ctx)
	if err == nil && m.GetMessageId() != "" {
		who.Sent = cmp.Or(who.Sent, time.Now())
		who, err = who.OfMessage(history.KindExecutionStarted, m.GetName(), m.GetMessageId())
	}
	if err != nil {
		return req, err
	}
	req = api.StartRequest{
		Instance:  ref,
		Execution: history.ExecutionID(api.NewID()),
		Name:      m.GetName(),
		Version:   m.GetVersion().GetValue(),
		Input:     wire.Payload(m.GetInput()),
		Reuse:     reuse,
		Tags:      m.GetTags(),
		Queue:     wire.QueueEntry(m.GetQueue()), Prepared: m.GetQueue().GetPrepared(),
		Trace:    traceOf(ctx, m.GetParentTraceContext()),
		Identity: who,
		RandomID: m.GetRandomId() || m.GetInstanceId() == "",

		InputDigest: m.GetInputDigest(),
	}
	req.SameOrchestrator = m.GetOrchestrationIdReusePolicy().GetAction() == durabletask.CreateOrchestrationAction_CREATE_ORCHESTRATION_ACTION_SAME_ORCHESTRATOR
	if d := m.GetTimeout(); d != nil {
		req.Timeout = d.AsDuration()
	}
	if t := m.GetScheduledStartTimestamp(); t != nil && t.AsTime().After(time.Unix(0, 0)) {
		req.ScheduledStart = t.AsTime()
	}
	return req, nil
}

// GetInstance returns an instance. An unknown one is not an error.
func (s *taskHubService) GetInstance(ctx context.Context, m *durabletask.GetInstanceRequest) (*durabletask.GetInstanceResponse, error) {
	ref, err := instanceRef(ctx, m.GetInstanceId())
	if err != nil && ref.ID != "" { // no orchestration can have this ID
		return &durabletask.GetInstanceResponse{}, nil
	}
	if err != nil {
		return nil, err
	}
	in, err := s.backend.Status(ctx, api.StatusRequest{Instance: ref, Run: run(ctx), Payloads: m.GetGetInputsAndOutputs()})
	return instanceResponse(ctx, in, m.GetGetInputsAndOutputs(), err)
}

// WaitForInstanceStart waits until an instance is not Pending. Our own client waits on if it is suspended
// before it has begun.
func (s *taskHubService) WaitForInstanceStart(ctx context.Context, m *durabletask.GetInstanceRequest) (*durabletask.GetInstanceResponse, error) {
	return s.wait(ctx, m, false)
}

// WaitForInstanceCompletion waits until an instance has ended.
func (s *taskHubService) WaitForInstanceCompletion(ctx context.Context, m *durabletask.GetInstanceRequest) (*durabletask.GetInstanceResponse, error) {
	return s.wait(ctx, m, true)
}

func (s *taskHubService) wait(ctx context.Context, m *durabletask.GetInstanceRequest, ended bool) (*durabletask.GetInstanceResponse, error) {
	ref, err := instanceRef(ctx, m.GetInstanceId())
	if err != nil {
		return nil, err
	}
	req := api.WaitRequest{Instance: ref, Run: run(ctx), Ended: ended, Payloads: m.GetGetInputsAndOutputs()}
	var in api.Instance
	if isOwnClient(ctx) {
		in, err = s.backend.Wait(ctx, req)
	} else {
		req.OrSuspended = !ended
		in, err = waitAllowingLateStart(ctx, s.backend, req)
	}
	return instanceResponse(ctx, in, req.Payloads, err)
}

func instanceResponse(ctx context.Context, in api.Instance, payloads bool, err error) (*durabletask.GetInstanceResponse, error) {
	switch {
	case errors.Is(err, api.ErrNotFound):
		return &durabletask.GetInstanceResponse{}, nil
	case err != nil:
		return nil, err
	}
	state := stateToWire(in, payloads)
	showStatus(ctx, &state.OrchestrationStatus)
	return &durabletask.GetInstanceResponse{Exists: true, OrchestrationState: state}, nil
}

// TerminateInstance ends an instance with the given output.
func (s *taskHubService) TerminateInstance(ctx context.Context, m *durabletask.TerminateRequest) (*emptypb.Empty, error) {
	ref, who, err := changedInstance(ctx, m.GetInstanceId())
	if err != nil {
		return nil, err
	}
	req := api.TerminateRequest{Instance: ref, Run: run(ctx), Reason: wire.Payload(m.GetOutput()), Recurse: m.GetRecursive(), Identity: who}
	if err := s.backend.Terminate(ctx, req); err != nil {
		return nil, fmt.Errorf("terminate %q: %w", ref.ID, err)
	}
	return &emptypb.Empty{}, nil
}

// RaiseEvent raises an external event, and returns when it is committed. An instance that has
// ended drops it, unless the client wants an error then.
func (s *taskHubService) RaiseEvent(ctx context.Context, m *durabletask.RaiseEventRequest) (*emptypb.Empty, error) {
	ref, who, err := changedInstance(ctx, m.GetInstanceId())
	if err != nil {
		return nil, err
	}
	req := api.RaiseRequest{Instance: ref, Run: run(ctx), Name: m.GetName(), Data: wire.Payload(m.GetInput()), Tags: m.GetTags(), Trace: traceOf(ctx, m.GetParentTraceContext()), Identity: who, RefuseEnded: m.GetRefuseEnded()}
	if err := s.backend.Raise(ctx, req); err != nil {
		return nil, fmt.Errorf("raise event %q for %q: %w", req.Name, ref.ID, err)
	}
	return &emptypb.Empty{}, nil
}

// StreamInstanceHistory sends a history without the events that only Reprise has, because other
// SDKs fail on unknown events.
func (s *taskHubService) StreamInstanceHistory(m *durabletask.StreamInstanceHistoryRequest, out grpc.ServerStreamingServer[durabletask.HistoryChunk]) error {
	if m.GetForWorkItemProcessing() {
		return s.streamForWorkItem(m, out)
	}
	return streamHistory(s.backend, m, out, false)
}
