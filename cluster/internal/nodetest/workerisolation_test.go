package nodetest

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/wrapperspb"

	dt "github.com/reprise-run/reprise/api/durabletask"
	"github.com/reprise-run/reprise/cluster/workers"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition/leader"
)

// The leader counts slow episodes of Go code by name, in all task hubs together.
func TestSlowWorkerHoldsUpNoOtherTaskHub(t *testing.T) {
	withThreeNodes(t, func(t *testing.T, w *testCluster) {
		slow := w.puppet("n1", workers.Hello{Caller: workers.Caller{Hub: "slow"}, Request: &dt.GetWorkItemsRequest{MaxConcurrentOrchestrationWorkItems: 2000}})
		honest := w.puppet("n2", workers.Hello{})
		req := startOf("script", "parent", 0)
		req.Instance.Hub = "slow"
		w.submit(req)
		var children []*dt.OrchestratorAction
		for i := range int32(400) {
			children = append(children, childAction(i, ""))
		}
		slow.decide(slow.next(), children...)
		time.Sleep(2 * time.Second) // of simulated time, until the jobs of the children count as slow
		ref := w.submit(startOf("child", "same name", 0))
		honest.decide(honest.next(), endAction(history.Completed, "1"))
		w.endsAs(ref, history.Completed, "1")
	})
}

func TestFiltersOfOneTaskHubLeaveRoomForOthers(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		n := w.start("n1", 1)
		w.ready()
		req := &dt.GetWorkItemsRequest{WorkItemFilters: &dt.WorkItemFilters{Entities: []*dt.EntityFilter{{Name: strings.Repeat("x", 65_500)}}}}
		ended := make(chan error, 257)
		for range cap(ended) {
			go func() {
				ended <- n.ConnectWorker(t.Context(), workers.Hello{Caller: workers.Caller{Hub: "greedy"}, Request: req}, func(*dt.WorkItem) error { return nil })
			}()
		}
		if err := <-ended; !errors.Is(err, leader.ErrOverloaded) {
			t.Errorf("one worker too many gets %v", err)
		}
		w.puppet("n1", workers.Hello{Request: req})
	})
}

// Schedules need the role operate. They cancel instances, and they outlive the token of a worker.
func TestWorkerCannotTouchSchedules(t *testing.T) {
	withThreeNodes(t, func(t *testing.T, w *testCluster) {
		const nightly = "@reprise.schedule@nightly"
		p := w.puppet("n1", workers.Hello{})
		refused := func(what string, err error) {
			if !errors.Is(err, leader.ErrInvalid) || !strings.Contains(err.Error(), "is a schedule") {
				t.Fatalf("%s: %v", what, err)
			}
		}
		w.submit(startOf("script", "a", 0))
		refused("signal", p.try(p.next(), signalAction(0, nightly)))
		refused("lock", p.try(p.next(), lockAction(0, "@a@a", nightly)))
		refused("call", p.try(p.next(), entityAction(0, &dt.SendEntityMessageAction{EntityMessageType: &dt.SendEntityMessageAction_EntityOperationCalled{
			EntityOperationCalled: &dt.EntityOperationCalledEvent{Operation: "change", TargetInstanceId: wrapperspb.String(nightly)}}})))
		p.decide(p.next(), signalAction(0, "@box@a"))
		refused("signal of an entity", p.say(history.EntityWork, p.next().CompletionToken, &dt.EntityBatchResult{
			Results: []*dt.OperationResult{{ResultType: &dt.OperationResult_Success{Success: &dt.OperationResultSuccess{}}}},
			Actions: []*dt.OperationAction{{OperationActionType: &dt.OperationAction_SendSignal{SendSignal: &dt.SendSignalAction{InstanceId: nightly, Name: "change"}}}},
		}))
	})
}

// The limits of a turn do not count these.
func TestHostileWorkerSendsTooMuch(t *testing.T) {
	unlocks := []*dt.OrchestratorAction{lockAction(0, "@box@a")}
	for i := range int32(history.MaxLockSet + 1) {
		unlocks = append(unlocks, unlockAction(1+i, "@box@a"))
	}
	carry := endAction(history.ContinuedAsNew, "")
	carry.GetCompleteOrchestration().CarryoverEvents = []*dt.HistoryEvent{{EventType: &dt.HistoryEvent_EventRaised{
		EventRaised: &dt.EventRaisedEvent{Name: "large", Input: wrapperspb.Bytes(make([]byte, history.MaxPayloadBytes+1))}}}}
	for want, m := range map[string]*dt.OrchestratorResponse{
		"more often":  {Actions: unlocks},
		"carry":       {Actions: []*dt.OrchestratorAction{carry}},
		"chunks have": {IsPartial: true, Actions: make([]*dt.OrchestratorAction, 500_000)}, // 1 MB on the wire
	} {
		t.Run(want, func(t *testing.T) {
			withThreeNodes(t, func(t *testing.T, w *testCluster) {
				p := w.puppet("n1", workers.Hello{})
				w.submit(startOf("script", "a", 0))
				if err := p.say(history.OrchestratorWork, p.next().CompletionToken, m); !strings.Contains(fmt.Sprint(err), want) {
					t.Errorf("got %v, want %q", err, want)
				}
			})
		})
	}
}
