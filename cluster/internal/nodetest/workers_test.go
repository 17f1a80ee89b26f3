//go:build long

package nodetest

import (
	"fmt"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/reprise-run/reprise/api"
	dt "github.com/reprise-run/reprise/api/durabletask"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/cluster/internal/hosts/workers"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/testing/dose"
)

// The instances of another task hub are parked under the same name, and must not hide these.
func TestWorkerGetsParkedInstancesOfItsTaskHub(t *testing.T) {
	withThreeNodes(t, func(t *testing.T, w *testCluster) {
		for i := range 40 {
			req := startOf("script", fmt.Sprint(i), 0)
			req.Instance.Hub = []history.TaskHub{"a", "b"}[i%2]
			w.submit(req)
		}
		p := w.puppet("n2", workers.Hello{Caller: workers.Caller{Hub: "b"}})
		p.node = w.nodes["n3"] // as behind a load balancer
		for range 20 {
			it := p.next()
			p.decide(it, endAction(history.Completed, "1"))
			w.endsAs(api.InstanceRef{Hub: "b", ID: history.InstanceID(it.GetOrchestratorRequest().InstanceId)}, history.Completed, "1")
		}
		p.getsNothing()
	})
}

func TestWorkerDoesNotGetNamesOfANodeThatIsDown(t *testing.T) {
	withThreeNodes(t, func(t *testing.T, w *testCluster) {
		for _, name := range []string{"n1", "n2", "n3"} {
			w.crash(name)
		}
		w.start("n1", 3)
		w.start("n2", 3)
		w.ready()
		p := w.puppet("n1", workers.Hello{})
		ref := w.submit(startOf("rare", "go", 1))
		p.getsNothing()
		w.submit(startOf("script", "js", 1))
		p.next()
		w.start("n3", 3, "rare")
		w.endsAs(ref, history.Completed, "2")
	})
}

func TestWorkerRetriesWithTheSameActionID(t *testing.T) {
	withThreeNodes(t, func(t *testing.T, w *testCluster) {
		p := w.puppet("n1", workers.Hello{})
		ref := w.submit(startOf("script", "python", 0))
		p.decide(p.next(), taskAction(1, "flaky", ""))
		p.finish(p.next(), "")
		p.decide(p.next(), taskAction(1, "flaky", ""))
		p.finish(p.next(), "1")
		p.decide(p.next(), taskAction(2, "work", "1")) // Go binds it
		it := p.next()
		var ids []int32
		for _, e := range append(it.GetOrchestratorRequest().PastEvents, lastNew(it)) {
			if id := max(e.EventId, e.GetTaskCompleted().GetTaskScheduledId(), e.GetTaskFailed().GetTaskScheduledId()); id > 0 {
				ids = append(ids, id)
			}
		}
		if got := fmt.Sprint(ids); got != "[1 1 1 1 2 2]" {
			t.Errorf("the history is about the actions %s", got)
		}
		p.decide(it, endAction(history.Completed, "1"))
		w.endsAs(ref, history.Completed, "1")
	})
}

func TestWorkerLosesItems(t *testing.T) {
	for name, lose := range map[string]func(*testCluster, *puppet, *dt.WorkItem){
		"it leaves":     func(_ *testCluster, p *puppet, _ *dt.WorkItem) { p.leave() },
		"its node dies": func(w *testCluster, p *puppet, _ *dt.WorkItem) { w.crash("n2") },
		"it abandons": func(_ *testCluster, p *puppet, it *dt.WorkItem) {
			p.must(p.say(history.ActivityWork, it.CompletionToken, nil))
		},
	} {
		t.Run(name, func(t *testing.T) {
			withThreeNodes(t, func(t *testing.T, w *testCluster) {
				first := w.puppet("n2", workers.Hello{})
				w.submit(startOf("script", "a", 0))
				first.decide(first.next(), taskAction(1, "slow", ""))
				lost := first.next()
				second := w.puppet("n3", workers.Hello{})
				lose(w, first, lost)
				next := second.next
				if name == "it leaves" {
					next = second.nextAfterGrace
				}
				again := next()
				first.leave()
				w.until("it is gone", func() bool { return len(w.nodes["n1"].KnownWorkers("default")) == 1 })
				first.node = w.nodes["n1"]
				first.finish(lost, "late")
				second.finish(again, "right")
				turn := second.next()
				if got := lastNew(turn).GetTaskCompleted().GetResult().GetValue(); string(got) != "right" {
					t.Errorf("the result is %q", got)
				}
				second.finish(again, "twice") // not earlier: it goes to the leader by another way, and could arrive first
				second.decide(turn, taskAction(2, "slow", ""))
				second.finish(second.next(), "next")
				if events := second.next().GetOrchestratorRequest(); strings.Contains(events.String(), "twice") {
					t.Errorf("the second answer is in %v", events)
				}
			})
		})
	}
}

func TestWorkerFinishesAfterItsStream(t *testing.T) {
	withThreeNodes(t, func(t *testing.T, w *testCluster) {
		old := w.puppet("n2", workers.Hello{})
		w.submit(startOf("script", "a", 0))
		old.decide(old.next(), taskAction(1, "slow", ""))
		it := old.next()
		old.leave()
		old.getsNothing()
		old.finish(it, "1")
		if it := w.puppet("n3", workers.Hello{}).next(); it.GetOrchestratorRequest() == nil {
			t.Errorf("the next worker gets %v", it)
		}
	})
}

// Its answer to an old leader's item would look like that to the new leader's.
func TestWorkerWithoutTokensGetsOneItemOfAnInstance(t *testing.T) {
	withThreeNodes(t, func(t *testing.T, w *testCluster) {
		p := w.puppet("n1", workers.Hello{})
		ref := w.submit(startOf("script", "a", 0))
		old := p.next()
		for _, n := range w.nodes {
			n.HandOver(t.Context())
		}
		w.eventually(w.nodes["n1"], "preferred nodes lead", everyGroup(func(p api.Partition) bool { return p.Leader == p.Preferred }))
		p.getsNothing()
		p.decide(withToken(old, ""), endAction(history.Completed, "old"))
		p.decide(withToken(p.next(), ""), endAction(history.Completed, "new"))
		w.endsAs(ref, history.Completed, "new")
	})
}

// After a lost connection, an activity runs twice. The later result must not count for the next execution.
func TestLateResultWithoutATokenIsIgnored(t *testing.T) {
	withThreeNodes(t, func(t *testing.T, w *testCluster) {
		p := w.puppet("n1", workers.Hello{})
		next := func() *dt.WorkItem { return withToken(p.next(), "") }
		w.submit(startOf("script", "a", 0))
		p.decide(next(), taskAction(0, "quote", "1"))
		firstRun := next()
		p.leave()
		p = w.puppet("n2", workers.Hello{})
		secondRun := withToken(p.nextAfterGrace(), "")

		p.finish(secondRun, "for 1")
		p.decide(next(), endAction(history.Status(dt.OrchestrationStatus_ORCHESTRATION_STATUS_CONTINUED_AS_NEW), "2"))
		p.decide(next(), taskAction(0, "quote", "2"))
		current := next()
		p.finish(firstRun, "for 1")
		p.getsNothing()
		p.finish(current, "for 2")
		if got := lastNew(next()).GetTaskCompleted().GetResult().GetValue(); string(got) != "for 2" {
			t.Errorf("the second quote is %q", got)
		}
	})
}

// In a deployment, the activities of the old worker must not take the places of the new one.
func TestNewWorkerGetsActivitiesDuringTheGraceOfTheOldOne(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		w.configure = func(c *cluster.Config) { c.WorkerActivityGrace = 10 * time.Minute }
		w.start("n1", 1)
		w.ready()
		hello := workers.Hello{Request: &dt.GetWorkItemsRequest{MaxConcurrentActivityWorkItems: 1}}
		old := w.puppet("n1", hello)
		a := w.submit(startOf("script", "a", 0))
		old.decide(old.next(), taskAction(1, "paint", "1"))
		old.next()
		old.leave()

		fresh := w.puppet("n1", hello)
		w.tells(time.Second, a, old.from.Connection, "That worker disconnected at")
		w.submit(startOf("script", "b", 0))
		fresh.decide(fresh.next(), taskAction(1, "paint", "2"))
		if got := fresh.next().GetActivityRequest().GetInput().GetValue(); string(got) != "2" {
			t.Errorf("the new worker got the activity with the input %q, want 2", got)
		}
	})
}

func TestWorkerThatKeepsCrashingDoesNotTakeAllActivities(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		w.configure = func(c *cluster.Config) { c.WorkerActivityGrace = 10 * time.Minute }
		w.start("n1", 1)
		w.ready()
		hello := workers.Hello{Request: &dt.GetWorkItemsRequest{MaxConcurrentActivityWorkItems: 1}}
		p := w.puppet("n1", hello)
		w.submit(startOf("script", "a", 0))
		p.decide(p.next(), taskAction(1, "paint", ""), taskAction(2, "paint", ""), taskAction(3, "paint", ""))
		for range 2 {
			p.next()
			p.leave()
			<-p.ended // or both would be connected for a moment, and take two activities
			p = w.puppet("n1", hello)
		}
		p.getsNothing()
	})
}

func TestNodeThatStopsWaitsForTheGrace(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		w.configure = func(c *cluster.Config) { c.WorkerActivityGrace = time.Minute }
		n := w.start("n1", 1)
		w.ready()
		p := w.puppet("n1", workers.Hello{})
		w.submit(startOf("script", "a", 0))
		p.decide(p.next(), taskAction(1, "endless", ""))
		p.next()
		began := time.Now()
		if n.PrepareStop(t.Context()); time.Since(began) < time.Minute {
			t.Errorf("the node waited %v of simulated time, want a minute", time.Since(began))
		}
	})
}

// A script that restarts one node after the other must not stop the next one yet. And the hand-over must not
// repeat the activities.
func TestNodeThatWaitsForItsWorkersCountsAsStopping(t *testing.T) {
	withThreeNodes(t, func(t *testing.T, w *testCluster) {
		p := w.puppet("n1", workers.Hello{})
		var slow []*dt.WorkItem
		for i := range 12 { // so that n1 leads some of them
			w.submit(startOf("script", fmt.Sprint(i), 0))
			p.decide(p.next(), taskAction(1, "slow", ""))
			slow = append(slow, p.next())
		}
		other := w.puppet("n2", workers.Hello{Request: &dt.GetWorkItemsRequest{WorkItemFilters: &dt.WorkItemFilters{Activities: []*dt.ActivityFilter{{Name: "slow"}}}}})
		var stopping sync.WaitGroup
		stopping.Go(func() { w.nodes["n1"].PrepareStop(t.Context()) })
		defer stopping.Wait()

		time.Sleep(cluster.DefaultStopGrace / 6) // of simulated time, in which the others hear of it
		if err := w.nodes["n1"].Serving(w.within(time.Second)); err == nil {
			t.Error("n1 is still ready")
		}
		if cost, err := w.nodes["n3"].SafeToStop(w.within(time.Minute), "n2"); err != nil || !strings.Contains(fmt.Sprint(cost), "n1 is stopping") {
			t.Errorf("against stopping n2, too, speaks %v: %v", cost, err)
		}
		w.eventually(w.nodes["n3"], "n1 leads nothing", everyGroup(func(p api.Partition) bool { return p.Leader != "n1" }))
		for _, it := range slow {
			p.finish(it, "1")
			if got := lastNew(p.next()).GetTaskCompleted().GetResult().GetValue(); string(got) != "1" {
				t.Errorf("the result is %q, want 1", got)
			}
		}
		other.getsNothing()
	})
}

// While a node waits for its workers, no activity begins on it. People must not look for a lack of room or of workers.
func TestWhyNamesANodeThatStops(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		n := w.start("n1", 1)
		w.ready()
		p := w.puppet("n1", workers.Hello{})
		w.submit(startOf("script", "first", 0))
		p.decide(p.next(), taskAction(1, "endless", ""))
		p.next()
		var stopping sync.WaitGroup
		stopping.Go(func() { n.PrepareStop(t.Context()) })
		defer stopping.Wait()
		synctest.Wait()

		for activity, want := range map[string]string{"work": "the nodes that bind it are stopping", "endless": "its workers are connected to nodes that are stopping"} {
			ref := w.submit(startOf("script", activity, 0))
			p.decide(p.next(), taskAction(1, activity, "1"))
			w.until("the activity is scheduled", func() bool { return w.status(n, ref).Causes[0].Kind == history.WaitsForActivity })
			if got := w.status(n, ref).Causes[0].Reason; !strings.Contains(got, want) {
				t.Errorf("%s waits because %q, want %q", activity, got, want)
			}
		}
	})
}

func TestWorkerLimitsAndVersions(t *testing.T) {
	withThreeNodes(t, func(t *testing.T, w *testCluster) {
		p := w.puppet("n1", workers.Hello{Request: &dt.GetWorkItemsRequest{MaxConcurrentActivityWorkItems: 1, WorkItemFilters: &dt.WorkItemFilters{
			Orchestrations: []*dt.OrchestrationFilter{{Name: "script"}}, Activities: []*dt.ActivityFilter{{Name: "Step", Versions: []string{"2"}}},
		}}})
		var items []*dt.WorkItem
		for i := range 12 {
			req := startOf("script", fmt.Sprint(i), 0)
			req.Version = fmt.Sprint(1 + i%2)
			w.submit(req)
			items = append(items, p.next())
		}
		for _, it := range items {
			p.decide(it, taskAction(1, "step", ""))
		}
		for range 6 {
			it := p.next()
			if it.GetActivityRequest() == nil {
				p.decide(it)
				it = p.next()
			}
			if all, err := w.nodes["n2"].Workers(t.Context(), "default"); err != nil || all[0].Running[history.ActivityWork] != 1 {
				t.Fatalf("the workers are %+v: %v", all, err)
			}
			time.Sleep(time.Second) // in which no second activity may come
			for len(p.items) > 0 {
				p.decide(p.next())
			}
			p.finish(it, "1")
		}
		p.decide(p.next())
		p.getsNothing()
	})
}

func TestWorkerStreamsHistoryAndSendsChunks(t *testing.T) {
	dose.FullOnly(t, "it moves a lot of data")
	withThreeNodes(t, func(t *testing.T, w *testCluster) {
		p := w.puppet("n1", workers.Hello{Request: &dt.GetWorkItemsRequest{Capabilities: []dt.WorkerCapability{dt.WorkerCapability_WORKER_CAPABILITY_HISTORY_STREAMING}}})
		w.submit(startOf("script", "a", strings.Repeat("x", 3<<20)))
		token := p.next().CompletionToken
		for _, index := range []int32{0, 0, 1} {
			p.must(p.say(history.OrchestratorWork, token, &dt.OrchestratorResponse{
				Actions: []*dt.OrchestratorAction{taskAction(index, "step", strings.Repeat("y", 1<<20))}, IsPartial: index == 0, ChunkIndex: wrapperspb.Int32(index)}))
		}
		p.next()
		p.finish(p.next(), "1")
		if req := p.next().GetOrchestratorRequest(); !req.RequiresHistoryStreaming || len(req.PastEvents) > 0 {
			t.Fatalf("the item has %d past events", len(req.PastEvents))
		}
		for name, n := range w.nodes {
			events := 0
			p.must(n.StreamWorkItemHistory(t.Context(), p.from, "a", func(m *dt.HistoryChunk) error {
				events += len(overTheWire(m).Events)
				return nil
			}))
			if events != 4 {
				t.Errorf("%s streams %d events, want 4", name, events)
			}
		}
	})
}

func TestWorkerLocksAndCallsEntitiesV1(t *testing.T) {
	withThreeNodes(t, func(t *testing.T, w *testCluster) {
		p := w.puppet("n1", workers.Hello{EntitiesV1: true})
		w.submit(startOf("script", "a", 0))
		p.decide(p.next(), entityAction(0, &dt.SendEntityMessageAction{EntityMessageType: &dt.SendEntityMessageAction_EntityLockRequested{
			EntityLockRequested: &dt.EntityLockRequestedEvent{CriticalSectionId: "section", LockSet: []string{"@box@b", "@box@a"}}}}))
		it := p.next()
		if e := lastNew(it); e.GetEntityLockGranted().GetCriticalSectionId() != "section" {
			t.Fatalf("got %v", e)
		}
		p.decide(it, entityAction(1, &dt.SendEntityMessageAction{EntityMessageType: &dt.SendEntityMessageAction_EntityOperationCalled{
			EntityOperationCalled: &dt.EntityOperationCalledEvent{RequestId: "call", Operation: "get", TargetInstanceId: wrapperspb.String("@box@a")}}}))
		if req := p.next().GetEntityRequest(); len(req.GetOperations()) != 1 || req.Operations[0].Operation != "get" {
			t.Fatalf("got %v", req)
		}
		p.must(p.say(history.EntityWork, "", &dt.EntityBatchResult{Results: []*dt.OperationResult{{ResultType: &dt.OperationResult_Success{Success: &dt.OperationResultSuccess{}}}}}))
		if e := lastNew(p.next()); e.GetEntityOperationCompleted().GetRequestId() != "call" {
			t.Fatalf("got %v", e)
		}
	})
}

func TestWorkerInstanceIsCanceledWithItsChild(t *testing.T) {
	withThreeNodes(t, func(t *testing.T, w *testCluster) {
		p := w.puppet("n1", workers.Hello{})
		ref := w.submit(startOf("script", "a", 0))
		p.decide(p.next(), childAction(10, ""))
		p.decide(p.next())
		p.leave()
		p.must(w.nodes["n1"].Cancel(t.Context(), api.CancelRequest{Instance: ref}))
		w.endsAs(ref, history.Canceled, "")
		w.endsAs(api.InstanceRef{Hub: ref.Hub, ID: "a:000a"}, history.Canceled, "")
	})
}
