package server

import (
	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/api/durabletask"
	"github.com/reprise-run/reprise/api/reprisev1"
	"github.com/reprise-run/reprise/internal/wire"
)

// stateToWire returns the wire form of an instance. Payloads says whether that includes input,
// output, custom status and failure.
func stateToWire(in api.Instance, payloads bool) *durabletask.OrchestrationState {
	m := &durabletask.OrchestrationState{
		InstanceId:              string(in.Ref.ID),
		Name:                    in.Name,
		Version:                 wire.FromText(in.Version),
		OrchestrationStatus:     durabletask.OrchestrationStatus(in.Status),
		ScheduledStartTimestamp: wire.FromTime(in.ScheduledStart),
		CreatedTimestamp:        wire.FromTime(in.Created),
		LastUpdatedTimestamp:    wire.FromTime(in.Updated),
		CompletedTimestamp:      wire.FromTime(in.Completed),
		ExecutionId:             wire.FromText(string(in.Execution)),
		Tags:                    in.Tags,
	}
	if in.Parent != nil {
		m.ParentInstanceId = wire.FromText(string(in.Parent.Instance))
	}
	if in.Queue != nil {
		m.Queue, m.QueueKey, m.QueuePriority = in.Queue.Queue, in.Queue.Key, int64(in.Queue.Priority)
	}
	if payloads {
		m.Input = wire.FromPayload(in.Input)
		m.Output = wire.FromPayload(in.Output)
		m.CustomStatus = wire.FromPayload(in.CustomStatus)
		m.FailureDetails = wire.FromFailure(in.Failure)
	}
	return m
}

// detailToWire returns the wire form of an instance with what it waits for.
func detailToWire(in api.Instance, payloads bool) *reprisev1.GetInstanceDetailResponse {
	m := &reprisev1.GetInstanceDetailResponse{
		Exists: true, State: stateToWire(in, payloads), HistoryEvents: in.HistoryEvents,
		Release: in.Release, OtherReleases: in.OtherReleases, KeptForCheck: in.KeptForCheck, ForkOf: string(in.ForkOf),
		Waiting: in.Waiting, Causes: wire.FromCauses(in.Causes), Untaken: wire.FromUntaken(in.Untaken), ToCheck: wire.FromStepsToCheck(in.ToCheck),
		Parked: in.Parked, Deadline: wire.FromTime(in.Deadline), OnWorker: in.OnWorker, Workers: in.Workers,
	}
	for _, e := range in.Earlier {
		m.Earlier = append(m.Earlier, &reprisev1.EarlierExecution{
			ExecutionId: string(e.ID), Version: e.Version, Ended: wire.FromTime(e.Ended), Events: e.Events, Bytes: e.Bytes,
			ReplacedBy: string(e.ReplacedBy), NextExecutionId: string(e.Next), Status: durabletask.OrchestrationStatus(e.Status), Release: e.Release,
		})
	}
	if !in.CancelRequested.IsZero() {
		m.CancelRequest = &reprisev1.CancelRequest{Requested: wire.FromTime(in.CancelRequested), Reason: in.CancelReason}
	}
	if !in.Suspended.IsZero() {
		m.Suspension = &reprisev1.Suspension{Since: wire.FromTime(in.Suspended), Reason: in.SuspendReason}
	}
	return m
}
