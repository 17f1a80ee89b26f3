//go:build long

package nodetest

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/api"
	dt "github.com/reprise-run/reprise/api/durabletask"
	"github.com/reprise-run/reprise/cluster/internal/hosts/workers"
	"github.com/reprise-run/reprise/history"
)

// The worker must notice nothing of the timer for the deadline, also after a new leader has read the history.
func TestDeadlineOnAWorker(t *testing.T) {
	withThreeNodes(t, func(t *testing.T, w *testCluster) {
		p := w.puppet("n1", workers.Hello{})
		req := startOf("script", w.idLedBy("n2", "s"), 0)
		req.Timeout = time.Minute
		ref := w.submit(req)
		p.decide(p.next(), taskAction(0, "first", ""))
		p.finish(p.next(), "1")
		p.decide(p.next(), taskAction(1, "second", ""))
		second := p.next()
		w.crash("n2")
		p.finish(second, "2")
		it := p.next()
		if got := lastNew(it).GetTaskCompleted(); got.GetTaskScheduledId() != 1 {
			t.Errorf("the worker gets %v, want the result of its action 1", got)
		}
		if slices.ContainsFunc(it.GetOrchestratorRequest().PastEvents, func(e *dt.HistoryEvent) bool { return e.GetTimerCreated() != nil }) {
			t.Error("the worker sees a timer that it has not created")
		}
		p.decide(it, childAction(2, "child"))
		p.decide(p.next())
		if in := w.status(w.nodes["n1"], ref); in.Status != history.Running {
			t.Fatalf("before its deadline it is %v", in.Status)
		}

		time.Sleep(time.Minute) // until the deadline has passed
		if in := w.endsAs(ref, history.Canceled, ""); !strings.Contains(in.Failure.Message, "deadline has passed") {
			t.Errorf("it has ended with %+v", in.Failure)
		}
		w.endsAs(api.InstanceRef{Hub: ref.Hub, ID: "child"}, history.Canceled, "")
		p.getsNothing()
	})
}

// The time does not begin again with continue-as-new, also if no execution lives long enough to get a timer.
func TestTimeoutOfAChildOnAWorker(t *testing.T) {
	parent, child := reprise.NewOrchestrator[int, bool]("parent"), reprise.NewOrchestrator[int, int]("script")
	bubble(t, func(t *testing.T, w *testCluster) {
		w.bind = func(r *reprise.Registry, _ string) {
			reprise.Bind(r, parent, func(o *reprise.Orchestration, _ int) (bool, error) {
				_, err := child.Call(o, 0, reprise.Timeout(5*time.Second))
				return errors.Is(err, reprise.ErrTimeout), nil
			})
		}
		w.start("n1", 1)
		w.ready()
		p := w.puppet("n1", workers.Hello{})
		ref := w.submit(startOf("parent", "p", 0))
		for range 2 {
			it := p.next()
			time.Sleep(3 * time.Second) // the second step ends after the deadline
			p.decide(it, endAction(history.ContinuedAsNew, "0"))
		}
		w.endsAs(ref, history.Completed, "true")
	})
}

// The time stands still between a failure and its rewind, also if there was no timer yet.
func TestRewindOnAWorkerMovesTheDeadline(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		n := w.start("n1", 1)
		w.ready()
		p := w.puppet("n1", workers.Hello{})
		req := startOf("script", "s", 0)
		req.Timeout = 10 * time.Second
		ref := w.submit(req)
		p.decide(p.next(), endAction(history.Failed, ""))
		time.Sleep(2 * req.Timeout) // until the old deadline has passed
		p.must(n.Rewind(w.within(time.Minute), api.RewindRequest{Instance: ref}))
		p.decide(p.next())
		w.endsAs(ref, history.Canceled, "")
	})
}

// After the timer for the deadline, a decision has another number than its action. The JavaScript SDK names a child
// after the action.
func TestRewindOnAWorkerWithDeadlineKeepsChildren(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		n := w.start("n1", 1)
		w.ready()
		p := w.puppet("n1", workers.Hello{})
		startChild := func(it *dt.WorkItem) {
			execution := it.GetOrchestratorRequest().GetExecutionId().GetValue()
			p.decide(it, childAction(2, string(history.ChildInstance(history.ExecutionID(execution), 2))))
		}
		req := startOf("script", "s", 0)
		req.Timeout = time.Hour
		ref := w.submit(req)
		p.decide(p.next(), taskAction(1, "flaky", ""))
		p.finish(p.next(), "")
		it := p.next()
		startChild(it)
		p.decide(p.next(), endAction(history.Completed, "1"))
		end := endAction(history.Failed, "")
		end.GetCompleteOrchestration().FailureDetails = lastNew(it).GetTaskFailed().GetFailureDetails()
		p.decide(p.next(), end)
		w.endsAs(ref, history.Failed, "")

		p.must(n.Rewind(w.within(time.Minute), api.RewindRequest{Instance: ref, Guard: decide(history.RunAgain, "flaky")}))
		var activity *dt.WorkItem
		for range 2 { // in any order
			if it := p.next(); it.GetActivityRequest() != nil {
				activity = it
			} else {
				p.decide(it)
			}
		}
		p.finish(activity, "1")
		startChild(p.next())
		if got := lastNew(p.next()); got.GetSubOrchestrationInstanceCompleted() == nil {
			t.Errorf("the worker gets %v, want the old result of the child", got)
		}
	})
}
