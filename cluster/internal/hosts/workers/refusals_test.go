package workers

import (
	"testing"

	"google.golang.org/protobuf/types/known/wrapperspb"

	dt "github.com/reprise-run/reprise/api/durabletask"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/decision"
)

// FuzzValuesInActions checks that no ID or name makes a node refuse an answer, and that an action takes effect
// exactly if a client could send the same values.
func FuzzValuesInActions(f *testing.F) {
	for _, id := range []string{"orders-1", "orders/1", "", "@ada", "a\x00"} {
		f.Add(id, "name")
		f.Add(id, "")
	}
	f.Fuzz(func(t *testing.T, id, name string) {
		entity := wrapperspb.String("@box@" + id)
		validKey := history.ValidateEntityID(history.InstanceID(entity.Value)) == nil
		validID := history.ValidateOrchestrationID(history.InstanceID(id)) == nil
		validName := name != "" && history.ValidateName(name) == nil
		validOperation := history.ValidateOperationName(name) == nil
		toEntity := func(m *dt.SendEntityMessageAction) *dt.OrchestratorAction {
			return &dt.OrchestratorAction{OrchestratorActionType: &dt.OrchestratorAction_SendEntityMessage{SendEntityMessage: m}}
		}
		for _, c := range []struct {
			valid, isCall bool
			action        *dt.OrchestratorAction
		}{
			{validName, true, &dt.OrchestratorAction{OrchestratorActionType: &dt.OrchestratorAction_ScheduleTask{
				ScheduleTask: &dt.ScheduleTaskAction{Name: name}}}},
			{validName && (validID || id == ""), true, &dt.OrchestratorAction{OrchestratorActionType: &dt.OrchestratorAction_CreateSubOrchestration{
				CreateSubOrchestration: &dt.CreateSubOrchestrationAction{Name: name, InstanceId: id}}}},
			{validKey && validOperation, true, toEntity(&dt.SendEntityMessageAction{EntityMessageType: &dt.SendEntityMessageAction_EntityOperationCalled{
				EntityOperationCalled: &dt.EntityOperationCalledEvent{TargetInstanceId: entity, Operation: name}}})},
			{validKey && validOperation, false, toEntity(&dt.SendEntityMessageAction{EntityMessageType: &dt.SendEntityMessageAction_EntityOperationSignaled{
				EntityOperationSignaled: &dt.EntityOperationSignaledEvent{TargetInstanceId: entity, Operation: name}}})},
			{validKey, false, toEntity(&dt.SendEntityMessageAction{EntityMessageType: &dt.SendEntityMessageAction_EntityLockRequested{
				EntityLockRequested: &dt.EntityLockRequestedEvent{LockSet: []string{"@box@a", entity.Value}}}})},
			{validID && history.ValidateEventName("an "+name) == nil, false, &dt.OrchestratorAction{OrchestratorActionType: &dt.OrchestratorAction_SendEvent{
				SendEvent: &dt.SendEventAction{Name: "an " + name, Instance: &dt.OrchestrationInstance{InstanceId: id}}}}},
		} {
			p := position{Instance: "a", LastID: history.NoID, LastAction: history.NoID}
			episode, err := p.episode(&dt.OrchestratorResponse{Actions: []*dt.OrchestratorAction{c.action}})
			if err != nil || len(episode.Decided) != 1 {
				t.Fatalf("%v: %d decisions, %v", c.action, len(episode.Decided), err)
			}
			callFails, ends := decision.RefusedCall(episode.Decided[0]) != nil, episode.Completion() != nil
			if callFails != (!c.valid && c.isCall) || ends != (!c.valid && !c.isCall) {
				t.Errorf("%v: the call fails: %t; the orchestration ends: %t", c.action, callFails, ends)
			}
		}
	})
}
