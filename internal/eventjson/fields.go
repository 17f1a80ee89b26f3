package eventjson

import (
	"github.com/reprise-run/reprise/history"
)

// Fields returns the JSON fields of an event; nil for OrchestratorStarted, which has none.
func Fields(body history.Body) map[string]any {
	switch b := body.(type) {
	case *history.ExecutionStarted:
		fields := map[string]any{"name": b.Name, "executionId": b.ExecutionID, "input": Payload(b.Input)}
		if b.ForkOf != "" {
			fields["forkOf"] = b.ForkOf
		}
		return withQueue(fields, b.Queue)
	case *history.ExecutionCompleted:
		return withFailure(map[string]any{"status": b.Status.String(), "result": Payload(b.Result)}, b.Failure)
	case *history.ExecutionTerminated:
		return map[string]any{"reason": Payload(b.Reason)}
	case *history.ExecutionCancelRequested:
		return map[string]any{"reason": b.Reason}
	case *history.ExecutionSuspended:
		return map[string]any{"reason": b.Reason}
	case *history.ExecutionResumed:
		return map[string]any{"reason": b.Reason}
	case *history.ExecutionRewound:
		fields := map[string]any{"reason": b.Reason, "executionId": string(b.Execution)}
		if b.Fork != "" {
			fields["fork"] = b.Fork
		}
		if b.Failure != "" {
			fields["failure"] = Failure{Message: b.Failure}
		}
		return fields
	case *history.TaskScheduled:
		fields := map[string]any{"name": b.Name, "input": Payload(b.Input)}
		if o := b.Options; o != nil && o.Limiter != nil {
			fields["limiter"], fields["limiterKey"], fields["cost"] = o.Limiter.Limiter, o.Limiter.Key, o.Limiter.Cost
		}
		return fields
	case *history.TaskCompleted:
		return map[string]any{"taskId": b.TaskID, "result": Payload(b.Result)}
	case *history.TaskFailed:
		return map[string]any{"taskId": b.TaskID, "failure": FailureOf(b.Failure)}
	case *history.TaskCancelRequested:
		return map[string]any{"taskId": b.TaskID, "reason": b.Reason, "grace": b.Grace.String()}
	case *history.TaskCanceled:
		return map[string]any{"taskId": b.TaskID}
	case *history.LocalTaskRun:
		return withFailure(map[string]any{"name": b.Name, "attempt": b.Attempt, "result": Payload(b.Result)}, b.Failure)
	case *history.SubOrchestrationInstanceCreated:
		return withQueue(map[string]any{"instanceId": b.Instance, "name": b.Name, "input": Payload(b.Input)}, b.Queue)
	case *history.SubOrchestrationInstanceCompleted:
		return map[string]any{"taskId": b.TaskID, "result": Payload(b.Result)}
	case *history.SubOrchestrationInstanceFailed:
		return map[string]any{"taskId": b.TaskID, "failure": FailureOf(b.Failure)}
	case *history.SubOrchestrationInstanceCanceled:
		return map[string]any{"taskId": b.TaskID, "reason": b.Reason}
	case *history.TimerCreated:
		if b.Step != nil {
			return map[string]any{"fireAt": b.FireAt, "step": b.Step}
		}
		return map[string]any{"fireAt": b.FireAt}
	case *history.TimerFired:
		if b.NotBegun {
			return map[string]any{"timerId": b.TimerID, "fireAt": b.FireAt, "notBegun": true}
		}
		return map[string]any{"timerId": b.TimerID, "fireAt": b.FireAt}
	case *history.TimerCanceled:
		return map[string]any{"timerId": b.TimerID}
	case *history.EventSent:
		return map[string]any{"instanceId": b.Instance, "name": b.Name, "input": Payload(b.Input)}
	case *history.EventRaised:
		return map[string]any{"name": b.Name, "input": Payload(b.Input)}
	case *history.PatchApplied:
		return map[string]any{"patch": b.Patch}
	case *history.PlaceReleased, *history.PlaceRequested:
		return map[string]any{}
	case *history.PlaceGranted:
		return map[string]any{"taskId": b.TaskID}
	case *history.UpdateRequested:
		return map[string]any{"name": b.Name, "requestId": b.Request, "sent": b.Sent, "input": Payload(b.Input)}
	case *history.UpdateCompleted:
		return withFailure(map[string]any{"name": b.Name, "requestId": b.Request, "sent": b.Sent, "result": Payload(b.Result)}, b.Failure)
	}
	return entityFields(body)
}

// entityFields is [Fields] for the events with which an orchestration uses entities.
func entityFields(body history.Body) map[string]any {
	switch b := body.(type) {
	case *history.EntityOperationSignaled:
		fields := map[string]any{"entityId": b.Target, "operation": b.Operation, "input": Payload(b.Input)}
		if !b.ScheduledTime.IsZero() {
			fields["scheduledTime"] = b.ScheduledTime
		}
		return fields
	case *history.EntityOperationCalled:
		return map[string]any{"entityId": b.Target, "operation": b.Operation, "input": Payload(b.Input)}
	case *history.EntityOperationCompleted:
		return map[string]any{"taskId": b.TaskID, "result": Payload(b.Result)}
	case *history.EntityOperationFailed:
		return map[string]any{"taskId": b.TaskID, "failure": FailureOf(b.Failure)}
	case *history.EntityOperationCanceled:
		return map[string]any{"taskId": b.TaskID}
	case *history.EntityLockRequested:
		return map[string]any{"lockSet": b.LockSet}
	case *history.EntityLockGranted:
		return map[string]any{"taskId": b.TaskID}
	case *history.EntityUnlockSent:
		return map[string]any{"taskId": b.TaskID}
	}
	return nil
}

// withQueue adds a queue, if there is one.
func withQueue(fields map[string]any, e *history.QueueEntry) map[string]any {
	if e != nil {
		fields["queue"], fields["queueKey"] = e.Queue, e.Key
		if e.Priority != 0 {
			fields["priority"] = e.Priority
		}
	}
	return fields
}

// withFailure adds a failure, if there is one.
func withFailure(fields map[string]any, f *history.Failure) map[string]any {
	if f != nil {
		fields["failure"] = FailureOf(f)
	}
	return fields
}
