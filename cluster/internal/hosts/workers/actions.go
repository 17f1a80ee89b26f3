package workers

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/reprise-run/reprise/api/durabletask"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/wire"
	"github.com/reprise-run/reprise/partition"
)

// maxActionID leaves room for the decisions that the server adds.
const maxActionID = 1 << 30

var errRepeated = errors.New("an earlier action has this ID, or a higher one")

// episode turns the answer of a worker into decisions, or says why it makes no sense.
func (p position) episode(m *durabletask.OrchestratorResponse) (history.Episode, error) {
	if p.Cut {
		return history.Episode{}, nil
	}
	before, span := partition.Record{LastID: p.LastID}, m.GetOrchestrationTraceContext()
	episode := history.Episode{
		CustomStatus: wire.Payload(m.GetCustomStatus()),
		Worker:       &history.WorkerState{Span: shown(span.GetSpanId().GetValue()), SpanBegan: timeOf(span.GetSpanStartTime())},
	}
	wrapper, err := unwrapStatus(episode.CustomStatus)
	if err != nil {
		return episode, err
	}
	if wrapper.Edition > 0 {
		p.LastID = max(p.LastID, 0) // the record of an edition is decision 0
	}
	actions, end, err := inOrder(m.GetActions())
	if err != nil {
		return episode, err
	}
	if wrapper.Repaired != nil && end == nil { // nothing replays a last turn: a rewind removes it
		p.LastID++
		episode.Decided = append(episode.Decided, history.Event{ID: p.LastID, Body: repairRecord(*wrapper.Repaired)})
	}
	failed := end.GetCompleteOrchestration().GetOrchestrationStatus() == durabletask.OrchestrationStatus_ORCHESTRATION_STATUS_FAILED
	var refused *history.Failure
	for _, a := range actions {
		if end != nil && a.GetId() == end.GetId() && a.GetSendEntityMessage().GetEntityUnlockSent() != nil {
			continue // .NET adds one for each entity that is still locked; the end releases them anyway
		}
		e, err := p.decide(a)
		if errors.Is(err, errRepeated) && failed {
			continue // the code has failed during replay, before the SDK saw that this action is recorded
		}
		if err != nil {
			return episode, fmt.Errorf("action %d: %w", a.GetId(), err)
		}
		if refused = endsOrchestration(e, end != nil); refused != nil {
			break
		}
		episode.Decided = append(episode.Decided, e)
	}
	if end != nil && refused == nil {
		if refused, err = p.complete(&episode, end); err != nil {
			return episode, fmt.Errorf("action %d: %w", end.GetId(), err)
		}
	}
	if refused != nil {
		p.failInstead(&episode, refused, end)
	}
	return episode, partition.Validate(&before, episode)
}

// inOrder sorts actions by ID, and takes out the one that ends the execution. The Go SDK sends them in any order.
func inOrder(all []*durabletask.OrchestratorAction) (actions []*durabletask.OrchestratorAction, end *durabletask.OrchestratorAction, err error) {
	for _, a := range all {
		switch {
		case a.GetCompleteOrchestration() == nil:
			actions = append(actions, a)
		case end != nil:
			return nil, nil, fmt.Errorf("actions %d and %d both end the orchestration", end.GetId(), a.GetId())
		default:
			end = a
		}
	}
	slices.SortFunc(actions, func(a, b *durabletask.OrchestratorAction) int { return cmp.Compare(a.GetId(), b.GetId()) })
	return actions, end, nil
}

// decide returns the event that records an action.
func (p *position) decide(a *durabletask.OrchestratorAction) (e history.Event, err error) {
	switch id := a.GetId(); {
	case id < 0 || id > maxActionID:
		return e, fmt.Errorf("the ID is not between 0 and %d", maxActionID)
	case id <= p.LastAction && !slices.Contains(p.Failed, id):
		return e, errRepeated
	}
	note := &durabletask.ActionNote{}
	if e.ID = max(a.GetId(), p.LastID+1); e.ID != a.GetId() {
		note.Id = &a.Id
	}
	p.advance(e.ID, a.GetId())
	switch t := a.GetOrchestratorActionType().(type) {
	case *durabletask.OrchestratorAction_ScheduleTask:
		e.Body = scheduleTask(t.ScheduleTask)
	case *durabletask.OrchestratorAction_CreateSubOrchestration:
		e.Body = p.createChild(t.CreateSubOrchestration, a.GetId())
	case *durabletask.OrchestratorAction_CreateTimer:
		e.Body, err = createTimer(t.CreateTimer)
	case *durabletask.OrchestratorAction_SendEvent:
		e.Body, err = sendEvent(t.SendEvent)
	case *durabletask.OrchestratorAction_SendEntityMessage:
		e.Body, err = p.entityMessage(t.SendEntityMessage, note)
	default:
		err = errors.New("it is empty, or of a type that the server has not asked for")
	}
	if err == nil && (note.Id != nil || note.RequestId != "") {
		e.Extra, err = proto.Marshal(note)
	}
	return e, err
}

func scheduleTask(m *durabletask.ScheduleTaskAction) history.Body {
	return &history.TaskScheduled{
		Name: m.GetName(), Version: m.GetVersion().GetValue(), Input: callInput(m.GetInput()),
		Tags: m.GetTags(), Trace: wire.Trace(m.GetParentTraceContext()).Clean(),
	}
}

func (p *position) createChild(m *durabletask.CreateSubOrchestrationAction, action int32) history.Body {
	id := history.InstanceID(m.GetInstanceId())
	if id == "" {
		if id = history.InstanceID(fmt.Sprintf("%s:%04x", p.Instance, action)); len(id) > history.MaxInstanceIDBytes {
			id = history.ChildInstance(p.Execution, action)
		}
	}
	return &history.SubOrchestrationInstanceCreated{
		Instance: id, Name: m.GetName(), Version: m.GetVersion().GetValue(), Input: callInput(m.GetInput()),
		Tags: m.GetTags(), Trace: wire.Trace(m.GetParentTraceContext()).Clean(),
	}
}

func createTimer(m *durabletask.CreateTimerAction) (history.Body, error) {
	if m.GetFireAt() == nil {
		return nil, errors.New("the timer has no time")
	}
	return &history.TimerCreated{FireAt: timeOf(m.GetFireAt())}, nil
}

func sendEvent(m *durabletask.SendEventAction) (history.Body, error) {
	b := &history.EventSent{Instance: history.InstanceID(m.GetInstance().GetInstanceId()), Name: m.GetName(), Input: wire.Payload(m.GetData())}
	return b, refuseEntityEvent(b)
}

// entityMessage returns the decision for a message to an entity, and notes what the SDK calls it.
func (p *position) entityMessage(m *durabletask.SendEntityMessageAction, note *durabletask.ActionNote) (body history.Body, err error) {
	switch t := m.GetEntityMessageType().(type) {
	case *durabletask.SendEntityMessageAction_EntityOperationSignaled:
		op := t.EntityOperationSignaled
		note.RequestId = op.GetRequestId()
		body = &history.EntityOperationSignaled{
			Target: history.InstanceID(op.GetTargetInstanceId().GetValue()), Operation: op.GetOperation(), Input: wire.Payload(op.GetInput()),
			ScheduledTime: timeOf(op.GetScheduledTime()),
		}
	case *durabletask.SendEntityMessageAction_EntityOperationCalled:
		note.RequestId = t.EntityOperationCalled.GetRequestId()
		body = p.callEntity(t.EntityOperationCalled)
	case *durabletask.SendEntityMessageAction_EntityLockRequested:
		note.RequestId = t.EntityLockRequested.GetCriticalSectionId()
		body, err = p.lock(t.EntityLockRequested)
	case *durabletask.SendEntityMessageAction_EntityUnlockSent:
		note.RequestId, note.Target = t.EntityUnlockSent.GetCriticalSectionId(), t.EntityUnlockSent.GetTargetInstanceId().GetValue()
		body, err = p.unlock(note.RequestId)
	default:
		err = errors.New("the message to an entity is empty")
	}
	const maxNoteBytes = 1024 // Python's request IDs contain the ID of the instance
	if size := len(note.RequestId) + len(note.Target); size > maxNoteBytes {
		err = fmt.Errorf("its IDs have %d bytes; at most %d are allowed", size, maxNoteBytes)
	}
	return body, err
}

func (p *position) callEntity(m *durabletask.EntityOperationCalledEvent) history.Body {
	b := &history.EntityOperationCalled{
		Target: history.InstanceID(m.GetTargetInstanceId().GetValue()), Operation: m.GetOperation(), Input: callInput(m.GetInput()),
		Section: history.NoID,
	}
	if p.Section.Entered && slices.Contains(p.Section.LockSet, b.Target) {
		b.Section = p.Section.ID
	}
	return b
}

// lock sorts the entities again, because each language has its own order.
func (p *position) lock(m *durabletask.EntityLockRequestedEvent) (history.Body, error) {
	if len(p.Section.LockSet) > 0 {
		return nil, errors.New("it enters a critical section inside another one")
	}
	p.Section = section{ID: p.LastID, Name: m.GetCriticalSectionId()}
	for _, id := range slices.Compact(slices.Sorted(slices.Values(m.GetLockSet()))) {
		p.Section.LockSet = append(p.Section.LockSet, history.InstanceID(id))
	}
	return &history.EntityLockRequested{LockSet: p.Section.LockSet}, nil
}

// unlock leaves a critical section. SDKs release all of its entities in one episode, each with an action of its
// own. Here the first one releases them all.
func (p *position) unlock(name string) (history.Body, error) {
	if name == "" || name != p.Section.Name {
		return nil, fmt.Errorf("it leaves the critical section %.64q, which it has not entered", name)
	}
	if p.Section.unlocks++; p.Section.unlocks > history.MaxLockSet {
		return nil, errors.New("it leaves a critical section more often than that can have entities")
	}
	p.Section.LockSet = nil
	return &history.EntityUnlockSent{TaskID: p.Section.ID}, nil
}

// complete adds the end of the execution to an episode, unless that is refused.
func (p *position) complete(episode *history.Episode, a *durabletask.OrchestratorAction) (refused *history.Failure, _ error) {
	m := a.GetCompleteOrchestration()
	if _, known := durabletask.OrchestrationStatus_name[int32(m.GetOrchestrationStatus())]; !known {
		return nil, fmt.Errorf("there is no status %d", m.GetOrchestrationStatus())
	}
	end := &history.ExecutionCompleted{Status: history.Status(m.GetOrchestrationStatus()), Result: wire.Payload(m.GetResult())}
	ended := *episode
	if len(m.GetTags()) > 0 {
		ended.Tags = make(map[string]string)
		maps.Copy(ended.Tags, p.Tags)
		maps.Copy(ended.Tags, m.GetTags())
	}
	switch end.Status {
	case history.Failed:
		end.Failure = failureOf(m.GetFailureDetails())
	case history.ContinuedAsNew:
		end.NextVersion = m.GetNewVersion().GetValue()
		for _, e := range m.GetCarryoverEvents() {
			raised := e.GetEventRaised()
			if raised == nil {
				return nil, errors.New("it carries an event over that was not raised")
			}
			ended.Carried = append(ended.Carried, &history.EventRaised{Name: raised.GetName(), Input: wire.Payload(raised.GetInput())})
		}
	}
	if refused = refuseEnd(end, &ended); refused == nil {
		ended.Decided = append(ended.Decided, history.Event{ID: max(min(a.GetId(), maxActionID), p.LastID+1), Body: end})
		*episode = ended
	}
	return refused, nil
}

// failureOf returns a failure that can be stored; never nil.
func failureOf(m *durabletask.TaskFailureDetails) *history.Failure {
	if m == nil {
		return &history.Failure{Message: "the worker gave no reason"}
	}
	return wire.Failure(m).Bounded()
}

// timeOf returns a time that can be stored; the zero time if there is none.
func timeOf(m *timestamppb.Timestamp) time.Time {
	if m == nil {
		return time.Time{}
	}
	seconds := min(max(m.GetSeconds(), 1), history.LastTime.Unix())
	return history.StoredTime(time.Unix(seconds, int64(max(m.GetNanos(), 0))).UTC())
}
