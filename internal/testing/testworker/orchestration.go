package testworker

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/reprise-run/reprise/api/durabletask"
)

// errWaiting ends a step: the history does not have the outcome of a task yet.
var errWaiting = errors.New("the task has not ended")

var errCanceled = errors.New("the run was canceled")

// Waits reports whether an error of [Task.Await] only ends the step.
func Waits(err error) bool { return errors.Is(err, errWaiting) }

// Orchestration is one replay of an orchestrator. It is not safe for concurrent use.
type Orchestration struct {
	request *durabletask.OrchestratorRequest
	unread  []*durabletask.HistoryEvent
	tasks   []*Task          // by the ID of their action
	calls   map[string]int32 // the actions of calls to entities, by request ID
	err     error
}

// Task is an activity, a child or a call to an entity.
type Task struct {
	o               *Orchestration
	name            string
	action          *durabletask.OrchestratorAction
	recorded, ended bool
	result          []byte
	err             error
}

// replay runs the orchestrator from its beginning, and returns the actions that the history lacks.
func (w *Worker) replay(r *durabletask.OrchestratorRequest) (actions []*durabletask.OrchestratorAction) {
	o := &Orchestration{request: r, unread: slices.Concat(r.PastEvents, r.NewEvents), calls: map[string]int32{}}
	var started *durabletask.ExecutionStartedEvent
	for started == nil && len(o.unread) > 0 {
		started = o.next().GetExecutionStarted()
	}
	output, err := run(w.Orchestrators, started.GetName(), o, started.GetInput())
	if errors.Is(err, errWaiting) {
		for _, t := range o.tasks {
			if !t.recorded && t.err == nil {
				actions = append(actions, t.action)
			}
		}
		return actions
	}
	if w.LosesEarlyEnd && slices.ContainsFunc(o.unread, func(e *durabletask.HistoryEvent) bool { return e.EventId == int32(len(o.tasks)) }) {
		return nil
	}
	end := &durabletask.CompleteOrchestrationAction{OrchestrationStatus: durabletask.OrchestrationStatus_ORCHESTRATION_STATUS_COMPLETED, Result: output}
	if err != nil {
		end.OrchestrationStatus, end.FailureDetails = durabletask.OrchestrationStatus_ORCHESTRATION_STATUS_FAILED, failureOf(err)
	}
	return []*durabletask.OrchestratorAction{{
		Id: int32(len(o.tasks)), OrchestratorActionType: &durabletask.OrchestratorAction_CompleteOrchestration{CompleteOrchestration: end},
	}}
}

// Err returns an error once the code was told of its cancellation.
func (o *Orchestration) Err() error { return o.err }

// Activity starts an activity.
func (o *Orchestration) Activity(name string, input any) *Task { return o.Tagged(name, input, nil) }

// Tagged starts an activity with tags.
func (o *Orchestration) Tagged(name string, input any, tags map[string]string) *Task {
	t, data := o.newTask(name, input)
	t.action.OrchestratorActionType = &durabletask.OrchestratorAction_ScheduleTask{
		ScheduleTask: &durabletask.ScheduleTaskAction{Name: name, Input: data, Tags: tags},
	}
	return t
}

// Child starts a sub-orchestration. The node chooses its ID.
func (o *Orchestration) Child(name string, input any) *Task {
	t, data := o.newTask(name, input)
	t.action.OrchestratorActionType = &durabletask.OrchestratorAction_CreateSubOrchestration{
		CreateSubOrchestration: &durabletask.CreateSubOrchestrationAction{Name: name, Input: data},
	}
	return t
}

// Entity starts a call to an entity.
func (o *Orchestration) Entity(name, key string, input any) *Task {
	t, data := o.newTask("@"+name+"@"+key, input)
	call := &durabletask.EntityOperationCalledEvent{
		RequestId: fmt.Sprintf("%s-%d", o.request.ExecutionId.GetValue(), t.action.Id), Operation: "call", Input: data,
		TargetInstanceId: wrapperspb.String(t.name), ParentInstanceId: wrapperspb.String(o.request.InstanceId), ParentExecutionId: o.request.ExecutionId,
	}
	o.calls[call.RequestId] = t.action.Id
	t.action.OrchestratorActionType = &durabletask.OrchestratorAction_SendEntityMessage{SendEntityMessage: &durabletask.SendEntityMessageAction{
		EntityMessageType: &durabletask.SendEntityMessageAction_EntityOperationCalled{EntityOperationCalled: call},
	}}
	return t
}

func (o *Orchestration) newTask(name string, input any) (*Task, *wrapperspb.BytesValue) {
	data, err := json.Marshal(input)
	t := &Task{o: o, name: name, action: &durabletask.OrchestratorAction{Id: int32(len(o.tasks))}, ended: err != nil, err: err}
	o.tasks = append(o.tasks, t)
	return t, wrapperspb.Bytes(data)
}

// Await decodes the result of the task into out. The orchestrator must return every error of Await,
// because an error also ends the step when the task still runs.
func (t *Task) Await(out any) error {
	for !t.ended {
		if len(t.o.unread) == 0 {
			return errWaiting
		}
		if err := t.o.apply(t.o.next()); err != nil {
			return err
		}
	}
	if t.err != nil {
		return t.err
	}
	return json.Unmarshal(t.result, out)
}

// AwaitEvent waits for an external event. Its errors are like those of [Task.Await].
func (o *Orchestration) AwaitEvent(name string) error {
	for len(o.unread) > 0 {
		if e := o.next(); e.GetEventRaised().GetName() == name {
			return nil
		} else if err := o.apply(e); err != nil {
			return err
		}
	}
	return errWaiting
}

func (o *Orchestration) next() *durabletask.HistoryEvent {
	e := o.unread[0]
	o.unread = o.unread[1:]
	return e
}

// apply is stricter than the SDKs: every event that does not fit is an error.
func (o *Orchestration) apply(e *durabletask.HistoryEvent) error {
	switch b := e.EventType.(type) {
	case *durabletask.HistoryEvent_OrchestratorStarted:
		return nil
	case *durabletask.HistoryEvent_EventRaised:
		if b.EventRaised.Name == "reprise.cancel" {
			o.err = errCanceled
			return nil
		}
	case *durabletask.HistoryEvent_TaskScheduled:
		return o.record(e.EventId, b.TaskScheduled.Name)
	case *durabletask.HistoryEvent_SubOrchestrationInstanceCreated:
		return o.record(e.EventId, b.SubOrchestrationInstanceCreated.Name)
	case *durabletask.HistoryEvent_EntityOperationCalled:
		return o.record(e.EventId, b.EntityOperationCalled.TargetInstanceId.GetValue())
	case *durabletask.HistoryEvent_TaskCompleted:
		return o.end(b.TaskCompleted.TaskScheduledId, b.TaskCompleted.Result, nil)
	case *durabletask.HistoryEvent_TaskFailed:
		return o.end(b.TaskFailed.TaskScheduledId, nil, errors.New(b.TaskFailed.FailureDetails.GetErrorMessage()))
	case *durabletask.HistoryEvent_SubOrchestrationInstanceCompleted:
		return o.end(b.SubOrchestrationInstanceCompleted.TaskScheduledId, b.SubOrchestrationInstanceCompleted.Result, nil)
	case *durabletask.HistoryEvent_SubOrchestrationInstanceFailed:
		return o.end(b.SubOrchestrationInstanceFailed.TaskScheduledId, nil, errors.New(b.SubOrchestrationInstanceFailed.FailureDetails.GetErrorMessage()))
	case *durabletask.HistoryEvent_EntityOperationCompleted:
		if id, ok := o.calls[b.EntityOperationCompleted.RequestId]; ok {
			return o.end(id, b.EntityOperationCompleted.Output, nil)
		}
	}
	return fmt.Errorf("unexpected event %v", e)
}

func (o *Orchestration) record(id int32, name string) error {
	t := o.task(id)
	if t == nil || t.recorded || t.name != name {
		return fmt.Errorf("the history has %q as action %d, but the code does not", name, id)
	}
	t.recorded = true
	return nil
}

func (o *Orchestration) end(id int32, result *wrapperspb.BytesValue, err error) error {
	t := o.task(id)
	if t == nil || !t.recorded || t.ended {
		return fmt.Errorf("the history has an outcome of action %d, which is not open", id)
	}
	t.ended, t.result, t.err = true, result.GetValue(), err
	return nil
}

func (o *Orchestration) task(id int32) *Task {
	if id < 0 || int(id) >= len(o.tasks) {
		return nil
	}
	return o.tasks[id]
}
