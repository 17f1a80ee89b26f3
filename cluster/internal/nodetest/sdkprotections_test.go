//go:build long

package nodetest

import (
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/reprise-run/reprise/api"
	dt "github.com/reprise-run/reprise/api/durabletask"
	"github.com/reprise-run/reprise/cluster/internal/hosts/workers"
	"github.com/reprise-run/reprise/cluster/internal/manage"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/wire"
)

func failActionOf(errorType string) *dt.OrchestratorAction {
	a := endAction(history.Failed, "")
	a.GetCompleteOrchestration().FailureDetails = &dt.TaskFailureDetails{ErrorType: errorType, ErrorMessage: "broken"}
	return a
}

func TestHubParksCodeThatDoesNotFit(t *testing.T) {
	withThreeNodes(t, func(t *testing.T, w *testCluster) {
		p := w.puppet("n1", workers.Hello{})
		ref := w.submit(startOf("script", "order", 0))
		p.decide(p.next(), taskAction(1, "charge", "1"))
		p.finish(p.next(), "1")
		p.decide(p.next(), failActionOf("NonDeterminismError"))
		w.tells(time.Second, ref, "does not fit the history")
	})
}

func TestHubKeepsTheRefusedStartOfAnEntity(t *testing.T) {
	withThreeNodes(t, func(t *testing.T, w *testCluster) {
		p := w.puppet("n1", workers.Hello{})
		ref := w.submit(startOf("script", "sync", 0))
		p.decide(p.next(), endAction(history.Completed, "1"))
		w.endsAs(ref, history.Completed, "1")
		w.submit(startOf("script", "night", 0))
		p.decide(p.next(), &dt.OrchestratorAction{Id: 1, OrchestratorActionType: &dt.OrchestratorAction_SendEntityMessage{
			SendEntityMessage: &dt.SendEntityMessageAction{EntityMessageType: &dt.SendEntityMessageAction_EntityOperationSignaled{
				EntityOperationSignaled: &dt.EntityOperationSignaledEvent{RequestId: "1", Operation: "sync", TargetInstanceId: wire.FromText("@box@a")},
			}},
		}})
		start := &dt.OperationAction{OperationActionType: &dt.OperationAction_StartNewOrchestration{
			StartNewOrchestration: &dt.StartNewOrchestrationAction{InstanceId: "sync", Name: "script"},
		}}
		p.operate(p.next(), "1", start, start)
		time.Sleep(time.Second) // of simulated time
		kept, err := w.nodes["n2"].FailedSignals(w.within(time.Minute), manage.FailedSignalsQuery{Hub: ref.Hub, Events: true})
		if err != nil || len(kept.Signals) != 2 || !strings.Contains(kept.Signals[0].Failure.Message, "@box@a") {
			t.Errorf("of two starts, these are kept: %+v, %v", kept.Signals, err)
		}
	})
}

func TestHubKeepsEndedRuns(t *testing.T) {
	withThreeNodes(t, func(t *testing.T, w *testCluster) {
		p := w.puppet("n1", workers.Hello{})
		ref := w.submit(startOf("script", "order", 0))
		complete := func() {
			p.decide(p.next(), endAction(history.Completed, "1"))
			w.endsAs(ref, history.Completed, "1")
		}
		complete()
		again := startOf("script", "again", 0)
		again.Instance = ref
		if _, err := w.nodes["n2"].StartInstance(w.within(time.Minute), again); !errors.Is(err, api.ErrExists) {
			t.Fatalf("a start without a policy: %v", err)
		}
		again.Identity.ID, again.Reuse = "asks", api.DefaultReuse()
		w.submit(again)
		complete()

		w.submit(startOf("script", "parent", 0))
		for try := range int32(2) { // a parent may retry its own child
			p.decide(p.next(), childAction(try+1, "own"))
			child := p.next()
			if id := child.GetOrchestratorRequest().GetInstanceId(); id != "own" {
				t.Fatalf("try %d of the child gave a turn of %q", try, id)
			}
			p.decide(child, failActionOf("Error"))
		}
		p.decide(p.next(), childAction(3, "own"))
		p.decide(p.next(), endAction(history.Completed, "1"))
		turn := p.next()
		for i, id := range []string{"own", "order"} { // its own completed child, and another run
			p.decide(turn, childAction(int32(4+i), id))
			if turn = p.next(); lastNew(turn).GetSubOrchestrationInstanceFailed() == nil {
				t.Errorf("a child with the used ID %q gave %v", id, lastNew(turn))
			}
		}
	})
}

func TestHubGuardsRewinds(t *testing.T) {
	withThreeNodes(t, func(t *testing.T, w *testCluster) {
		p := w.puppet("n1", workers.Hello{})
		ref, n := w.submit(startOf("script", "order", 0)), w.nodes["n1"]
		p.decide(p.next(), childAction(1, "pay"))
		p.decide(p.next(), taskAction(1, "ship", "1"))
		p.finish(p.next(), "")
		p.decide(p.next(), taskAction(2, "refund", "1"))
		p.finish(p.next(), "1")
		for range 2 {
			p.decide(p.next(), failActionOf("Error"))
		}
		w.endsAs(ref, history.Failed, "")
		w.crash("n3")
		preview, err := n.Preview(w.within(time.Minute), ref, history.Change{Action: history.Rewind})
		if p.must(err); !preview.Plan.Guarded {
			t.Errorf("the plan is %+v", preview.Plan)
		}
		if err := n.Rewind(w.within(time.Minute), api.RewindRequest{Instance: ref}); !errors.Is(err, api.ErrNotRewindable) {
			t.Errorf("without a decision: %v", err)
		}
		shipped := false
		for quiet := time.After(10 * time.Second); quiet != nil; {
			select {
			case it := <-p.items:
				if it.GetActivityRequest() != nil {
					shipped = true
				} else {
					p.decide(it)
				}
			case <-quiet:
				quiet = nil
			}
		}
		if shipped {
			t.Error("it has shipped after the refund")
		}
		w.tells(time.Second, api.InstanceRef{Hub: ref.Hub, ID: "order"}, "may have replaced it")
	})
}

func TestHubWaitsForAStoppingWorker(t *testing.T) {
	withThreeNodes(t, func(t *testing.T, w *testCluster) {
		old := w.puppet("n1", workers.Hello{})
		w.submit(startOf("script", "order", 0))
		old.decide(old.next(), taskAction(1, "charge", "1"), taskAction(2, "mail", "1"))
		slow, _ := old.next(), old.next()
		fresh := w.puppet("n2", workers.Hello{})
		old.leave()
		for range 4 { // 28 seconds
			fresh.getsNothing()
		}
		old.finish(slow, "1")
		if e := lastNew(fresh.next()); e.GetTaskCompleted() == nil {
			t.Errorf("the late answer gave %v", e)
		}
		if it := fresh.next(); it.GetActivityRequest() == nil {
			t.Errorf("got %v, want the activity without an answer", it)
		}
	})
}

// The activity needs longer than a stop waits for code in Go, and less than a worker gets that has disconnected.
func TestHubMakesAStoppingNodeWaitForItsWorkers(t *testing.T) {
	withThreeNodes(t, func(t *testing.T, w *testCluster) {
		p := w.puppet("n1", workers.Hello{})
		w.submit(startOf("script", "order", 0))
		p.decide(p.next(), taskAction(1, "charge", "1"))
		charge, other := p.next(), w.puppet("n2", workers.Hello{})
		cost, err := w.nodes["n2"].SafeToStop(w.within(time.Minute), "n1")
		if err != nil || !strings.Contains(fmt.Sprint(cost), "30s") {
			t.Errorf("the stop costs %v, %v", cost, err)
		}
		var stopping sync.WaitGroup
		stopping.Go(func() { w.stopNodes(t.Context(), 0, "n1") })
		time.Sleep(25 * time.Second) // simulated; past the 15 s of StopGrace, and within the 30 s for workers
		p.finish(charge, "1")
		p.leave()
		stopping.Wait()
		if it := other.next(); lastNew(it).GetTaskCompleted() == nil {
			t.Errorf("the other worker got %v", it)
		}
	})
}
