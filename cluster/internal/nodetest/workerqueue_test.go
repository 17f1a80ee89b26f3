//go:build long

package nodetest

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/api"
	dt "github.com/reprise-run/reprise/api/durabletask"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/cluster/internal/hosts/workers"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/testing/dose"
)

// stepTimeout is short in these tests, because simulated time costs processor time.
const stepTimeout = 2 * time.Second

// withImpatientNodes runs a test on three nodes with [stepTimeout]. They bind "go.naps", whose activities run on
// workers.
func withImpatientNodes(t *testing.T, f func(*testing.T, *testCluster)) {
	nap := reprise.NewActivity[naps, int]("nap")
	bubble(t, func(t *testing.T, w *testCluster) {
		w.configure = func(c *cluster.Config) { c.WorkerStepTimeout, c.WorkerActivityTimeout = stepTimeout, 90*time.Second }
		w.bind = func(r *reprise.Registry, _ string) {
			reprise.Bind(r, reprise.NewOrchestrator[naps, []int]("go.naps"), func(o *reprise.Orchestration, in naps) ([]int, error) {
				var all []reprise.Future[int]
				for range in.Count {
					all = append(all, nap.Start(o, in))
				}
				return reprise.All(o, all...)
			})
		}
		for _, name := range []string{"n1", "n2", "n3"} {
			w.start(name, 3)
		}
		w.ready()
		w.eventually(w.nodes["n1"], "preferred nodes lead", everyGroup(func(p api.Partition) bool { return p.Leader == p.Preferred }))
		f(t, w)
	})
}

// The worker has never answered, so the node does not know that it sends tokens.
func TestStepWaitsBehindTheActivitiesOfAFreshWorker(t *testing.T) {
	for name, c := range map[string]struct {
		sdk
		naps
		ahead string
	}{
		"in order": {inOrder, naps{1, 40 * time.Second}, "an earlier activity"}, // longer than the step timeout and the longest grace
		"pool":     {python, naps{8, 25 * time.Second}, "8 earlier activities"},
	} {
		t.Run(name, func(t *testing.T) {
			withImpatientNodes(t, func(t *testing.T, w *testCluster) {
				s := w.sdkWorker("n2", c.sdk)
				long := w.submit(startOf("go.naps", w.idLedBy("n1", "long"), c.naps))
				w.until("the activities run", func() bool { return s.activities() > 0 })
				near, far := w.submit(startOf("naps", w.idLedBy("n2", "near"), naps{})), w.submit(startOf("naps", w.idLedBy("n1", "far"), naps{}))
				orphan := w.submit(startOf("naps", w.idLedBy("n3", "orphan"), naps{}))
				w.tells(3*stepTimeout, far, "to run its next turn", "has not answered "+c.ahead, "Wait until those activities return")
				w.crash("n3")
				w.allComplete(time.Minute, long, near, far, orphan)
				s.expect(t, c.Count, 0)
			})
		})
	}
}

func TestStepWaitsBehindHundredsOfActivities(t *testing.T) {
	dose.FullOnly(t, "it runs 900 activities")
	withImpatientNodes(t, func(t *testing.T, w *testCluster) {
		s := w.sdkWorker("n2", sdk{agent: "grpc-dotnet/2.67.0", threads: 6, limit: 1000}) // the node expects no queue in it
		many := w.submit(startOf("naps", "many", naps{900, 700 * time.Millisecond}))      // the last ones wait for longer than their timeout
		w.until("the activities run", func() bool { return s.activities() > 10 })
		w.allComplete(2*time.Minute, w.submit(startOf("visit", "behind", 0)), many)
		s.expect(t, 900, 1)
		if log := w.logged(); strings.Contains(log, "did not answer in time") {
			t.Errorf("the log:\n%s", log)
		}
	})
}

// A worker that answers no step gets only a few. Other instances wait in the queue until it does.
func TestStepsThatAWorkerHasNoRoomForFollowLater(t *testing.T) {
	withImpatientNodes(t, func(t *testing.T, w *testCluster) {
		s := w.sdkWorker("n2", inOrder)
		refs := []api.InstanceRef{w.submit(startOf("go.naps", "long", naps{1, 5 * stepTimeout}))}
		w.until("the activity runs", func() bool { return s.activities() > 0 })
		for i := range 8 {
			refs = append(refs, w.submit(startOf("naps", w.idLedBy("n1", fmt.Sprint(i)), naps{})))
		}
		w.tells(1200*time.Millisecond, refs[1], "to run its next turn")
		queued := w.submit(startOf("naps", w.idLedBy("n1", "queued"), naps{}))
		w.tells(200*time.Millisecond, queued, "in the queue for the workers", "Wait, or start another worker")
		w.allComplete(time.Minute, append(refs, queued)...)
		s.expect(t, 1, 0)
	})
}

func TestWhyOfAParkedInstanceWhoseStepWaitsInAWorker(t *testing.T) {
	withImpatientNodes(t, func(t *testing.T, w *testCluster) {
		p := w.puppet("n2", workers.Hello{})
		ref := w.submit(startOf("script", "a", 0))
		for range 4 { // then the node stops asking
			p.must(p.say(history.OrchestratorWork, p.next().CompletionToken, nil))
		}
		w.tells(time.Second, ref, "has abandoned it")
		w.submit(startOf("go.naps", "long", naps{Count: 1}))
		p.next()
		p.next()
		w.tells(stepTimeout, ref, "to run its next turn", "has not answered an earlier activity")
	})
}

func TestOperationWaitsBehindAnActivity(t *testing.T) {
	withImpatientNodes(t, func(t *testing.T, w *testCluster) {
		s := w.sdkWorker("n2", inOrder)
		caller := w.puppet("n1", workers.Hello{Request: &dt.GetWorkItemsRequest{WorkItemFilters: &dt.WorkItemFilters{Orchestrations: []*dt.OrchestrationFilter{{Name: "script"}}}}})
		long := w.submit(startOf("go.naps", "long", naps{1, 12 * stepTimeout}))
		w.until("the activity runs", func() bool { return s.activities() > 0 })
		ref := w.submit(startOf("script", w.idLedBy("n1", "caller"), 0))
		call := &dt.EntityOperationCalledEvent{RequestId: "r", Operation: "add", TargetInstanceId: wrapperspb.String("@jar@1")}
		caller.decide(caller.next(), entityAction(1, &dt.SendEntityMessageAction{EntityMessageType: &dt.SendEntityMessageAction_EntityOperationCalled{EntityOperationCalled: call}}))
		w.tells(3*stepTimeout, ref, "@jar@1 has been waiting", "has not answered an earlier activity")
		w.allComplete(time.Minute, long)
		if e := lastNew(caller.next()); e.GetEntityOperationCompleted() == nil {
			t.Errorf("the caller gets %v", e)
		}
		s.expect(t, 1, 1)
	})
}

func TestLateAnswerCountsUntilTheInstanceHasMoved(t *testing.T) {
	for _, leaderNode := range []string{"n1", "n2"} {
		withImpatientNodes(t, func(t *testing.T, w *testCluster) {
			slow := w.puppet("n2", workers.Hello{})
			ref := w.submit(startOf("script", w.idLedBy(leaderNode, "a"), 0))
			slow.must(slow.say(history.ActivityWork, "of an earlier stream", nil)) // so it is not disconnected
			first := slow.next()
			slow.next() // the same again, in case it was lost
			slow.getsNothing()
			slow.decide(first, taskAction(1, "work", "1"))

			second := slow.next()
			quick := w.puppet("n3", workers.Hello{})
			quick.decide(quick.next(), taskAction(2, "work", "1"))
			third := quick.next()
			slow.decide(second, endAction(history.Completed, "late"))
			quick.decide(third, endAction(history.Completed, "right"))
			w.endsAs(ref, history.Completed, "right")
		})
	}
}

func TestLateAnswerDoesNotCountForTheNextExecution(t *testing.T) {
	withImpatientNodes(t, func(t *testing.T, w *testCluster) {
		p := w.puppet("n2", workers.Hello{})
		w.submit(startOf("go.naps", "long", naps{Count: 1}))
		activity := p.next()
		start := startOf("script", w.idLedBy("n1", "a"), 0)
		ref := w.submit(start)
		old := p.next()
		p.getsNothing()
		p.must(w.nodes["n1"].Terminate(w.within(time.Second), api.TerminateRequest{Instance: ref}))
		w.endsAs(ref, history.Terminated, "")
		start.Identity, start.Execution = identity("again"), history.ExecutionID(strings.Repeat("2", 32))
		start.Reuse = api.DefaultReuse()
		w.submit(start)
		p.finish(activity, "0")
		p.decide(old, endAction(history.Completed, "late"))
		p.decide(p.next(), endAction(history.Completed, "right"))
		w.endsAs(ref, history.Completed, "right")
	})
}

func TestWorkerThatHangsInAnActivityIsFound(t *testing.T) {
	dose.FullOnly(t, "it keeps a whole cluster busy for long")
	withImpatientNodes(t, func(t *testing.T, w *testCluster) {
		hung := w.puppet("n2", workers.Hello{})
		long := w.submit(startOf("go.naps", "long", naps{Count: 1}))
		hung.next()
		behind := w.submit(startOf("naps", "behind", naps{}))
		hung.next()
		w.sdkWorker("n3", java)
		w.allComplete(2*stepTimeout, behind)
		if hung.getsNothing(); len(hung.ended) > 0 {
			t.Errorf("its activity is within its time, but its stream ends with %v", <-hung.ended)
		}
		w.allComplete(2*time.Minute, long)
		if err := <-hung.ended; !errors.Is(err, workers.ErrSilent) {
			t.Errorf("its stream ends with %v", err)
		}
	})
}

// A worker that answers later items has begun the step, whatever activities it has.
func TestStepThatNeverEndsIsParked(t *testing.T) {
	withImpatientNodes(t, func(t *testing.T, w *testCluster) {
		p := w.puppet("n2", workers.Hello{})
		w.submit(startOf("go.naps", "long", naps{Count: 1}))
		p.next()
		ref := w.submit(startOf("script", "endless", 0))
		p.next()
		w.submit(startOf("script", "quick", 0))
		p.decide(p.next(), endAction(history.Completed, "1"))
		w.tells(11*stepTimeout, ref, "did not answer within 2s")
	})
}
