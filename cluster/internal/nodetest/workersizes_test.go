//go:build long

package nodetest

import (
	"bytes"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/reprise-run/reprise/api"
	dt "github.com/reprise-run/reprise/api/durabletask"
	"github.com/reprise-run/reprise/cluster/internal/hosts/oversized"
	"github.com/reprise-run/reprise/cluster/internal/hosts/workers"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/testing/dose"
)

// dotNet is what a .NET worker with default settings says. It receives 4 MiB, unless itemBytes is set.
func dotNet(itemBytes int) workers.Hello {
	return workers.Hello{MaxItemBytes: itemBytes, Request: &dt.GetWorkItemsRequest{
		MaxConcurrentActivityWorkItems: 200, WorkItemFilters: &dt.WorkItemFilters{},
		Capabilities: []dt.WorkerCapability{dt.WorkerCapability_WORKER_CAPABILITY_HISTORY_STREAMING},
	}}
}

// numbered returns a payload whose bytes say its number.
func numbered(n, size int) history.Payload { return bytes.Repeat([]byte{'a' + byte(n)}, size) }

func TestDotNetWorkerTakesLargeResultsInSeveralSteps(t *testing.T) {
	dose.FullOnly(t, "it moves a lot of data")
	fanIn(t, 0, 1<<20, "activities")
}

func TestStepsFitTheMessagesOfTheirWorker(t *testing.T) {
	for _, from := range []string{"activities", "children", "events"} {
		t.Run(from, func(t *testing.T) { fanIn(t, 64<<10, 16<<10, from) })
	}
}

// fanIn lets twelve payloads arrive while a step runs, and kills the leader when the worker has got the first ones.
func fanIn(t *testing.T, itemBytes, size int, from string) {
	withThreeNodes(t, func(t *testing.T, w *testCluster) {
		p := w.puppet("n2", dotNet(itemBytes))
		ref := w.submit(startOf("script", w.idLedBy("n3", "a"), 0))
		var actions []*dt.OrchestratorAction
		for i := range int32(12) {
			if from == "activities" {
				actions = append(actions, taskAction(i, "large", ""))
			} else if from == "children" {
				actions = append(actions, childAction(i, ""))
			}
		}
		p.decide(p.next(), actions...)
		var items []*dt.WorkItem
		for range actions {
			items = append(items, p.next())
		}
		p.must(w.nodes["n1"].Raise(w.within(time.Minute), api.RaiseRequest{Instance: ref, Name: "hold"}))
		running := p.next()
		for i := range 12 {
			switch payload := numbered(i, size); from {
			case "activities":
				p.finish(items[i], string(payload))
			case "children":
				p.decide(items[i], endAction(history.Completed, string(payload)))
			default:
				p.must(w.nodes["n1"].Raise(w.within(time.Minute), api.RaiseRequest{Instance: ref, Name: "large", Data: payload}))
			}
		}
		p.getsNothing()
		p.decide(running)

		var got []byte
		for step := 0; len(got) < 12; step++ {
			it := p.next()
			if step == 0 {
				p.getsNothing() // meanwhile the step before is committed
				w.crash("n3")
				it = p.next()
			}
			if proto.Size(it) > 4*size {
				t.Fatalf("an item has %d bytes", proto.Size(it))
			}
			for _, e := range it.GetOrchestratorRequest().NewEvents[1:] {
				payload := slices.Concat(e.GetTaskCompleted().GetResult().GetValue(), e.GetEventRaised().GetInput().GetValue(),
					e.GetSubOrchestrationInstanceCompleted().GetResult().GetValue())
				got = append(got, payload[0])
			}
			if len(got) < 12 {
				p.decide(it)
			} else {
				p.decide(it, endAction(history.Completed, "1"))
			}
		}
		if from != "events" { // only these have an order
			slices.Sort(got)
		}
		if string(got) != "abcdefghijkl" {
			t.Errorf("the worker has got %s", got)
		}
		w.endsAs(ref, history.Completed, "1")
	})
}

func TestParkedInstanceTakesItsEventsInSeveralSteps(t *testing.T) {
	withThreeNodes(t, func(t *testing.T, w *testCluster) {
		ref := w.submit(startOf("script", w.idLedBy("n1", "a"), 0))
		for i := range 12 {
			if err := w.nodes["n1"].Raise(w.within(time.Minute), api.RaiseRequest{Instance: ref, Name: "large", Data: numbered(i, 16<<10)}); err != nil {
				t.Fatal(err)
			}
		}
		p := w.puppet("n2", dotNet(64<<10))
		var got []byte
		for len(got) < 12 {
			it := p.next()
			for _, e := range it.GetOrchestratorRequest().NewEvents {
				if raised := e.GetEventRaised(); raised != nil {
					got = append(got, raised.Input.Value[0])
				}
			}
			p.decide(it)
		}
		if string(got) != "abcdefghijkl" {
			t.Errorf("the worker has got %s", got)
		}
	})
}

// The events before the one that does not fit are not lost: the code may end with them.
func TestOnlyAStepWithOneEventIsTooLarge(t *testing.T) {
	for want, c := range map[string]struct {
		hello workers.Hello
		sizes []int
	}{
		"an event of type EventRaised has": {dotNet(64 << 10), []int{40 << 10, 70 << 10}},
		"the history has":                  {workers.Hello{MaxItemBytes: 64 << 10}, []int{40 << 10, 40 << 10}},
	} {
		withThreeNodes(t, func(t *testing.T, w *testCluster) {
			p := w.puppet("n2", c.hello)
			ref := w.submit(startOf("script", "a", 0))
			running := p.next()
			for i, size := range c.sizes {
				p.must(w.nodes["n1"].Raise(w.within(time.Minute), api.RaiseRequest{Instance: ref, Name: "large", Data: numbered(i, size)}))
			}
			p.decide(running)
			it := p.next()
			if got := lastNew(it).GetEventRaised().GetInput().GetValue(); !bytes.Equal(got, numbered(0, c.sizes[0])) {
				t.Errorf("the step ends with %.8q, want the first event", got)
			}
			p.decide(it)
			if in := w.endsAs(ref, history.Failed, ""); !strings.Contains(in.Failure.Message, want) {
				t.Errorf("it has failed with %+v, want %q", in.Failure, want)
			}
		})
	}
}

func TestOperationsFitTheMessagesOfTheirWorker(t *testing.T) {
	withThreeNodes(t, func(t *testing.T, w *testCluster) {
		p := w.puppet("n2", dotNet(64<<10))
		w.submit(startOf("script", "a", 0))
		var signals []*dt.OrchestratorAction
		for i := range 12 {
			signal := signalAction(int32(i), "@box@a")
			signal.GetSendEntityMessage().GetEntityOperationSignaled().Input.Value = numbered(i, 16<<10)
			signals = append(signals, signal)
		}
		p.decide(p.next(), signals...)
		var got []byte
		for len(got) < 12 {
			it, answer := p.next(), &dt.EntityBatchResult{}
			for _, e := range it.GetEntityRequestV2().OperationRequests {
				got = append(got, e.GetEntityOperationSignaled().Input.Value[0])
				answer.Results = append(answer.Results, &dt.OperationResult{ResultType: &dt.OperationResult_Success{Success: &dt.OperationResultSuccess{}}})
			}
			p.must(p.say(history.EntityWork, it.CompletionToken, answer))
		}
		if string(got) != "abcdefghijkl" {
			t.Errorf("the worker has got %s", got)
		}
	})
}

// The answers come to another node than that of their items.
func TestOversizedAnswerFailsItsWork(t *testing.T) {
	withThreeNodes(t, func(t *testing.T, w *testCluster) {
		p := w.puppet("n2", workers.Hello{})
		p.node = w.nodes["n3"]
		ref := w.submit(startOf("script", w.idLedBy("n1", "a"), 0))
		p.decide(p.next(), taskAction(1, "large", ""))
		result := &dt.ActivityResponse{}
		oversized.Fail(result, "70000000 bytes")
		p.must(p.say(history.ActivityWork, p.next().CompletionToken, result))
		it := p.next()
		if f := failureOfCall(it); f.GetErrorType() != history.FailureTooLarge || !strings.Contains(f.GetErrorMessage(), "70000000 bytes") {
			t.Errorf("the code gets %v", lastNew(it))
		}
		turn := &dt.OrchestratorResponse{}
		oversized.Fail(turn, "80000000 bytes")
		p.must(p.say(history.OrchestratorWork, it.CompletionToken, turn))
		if in := w.endsAs(ref, history.Failed, ""); in.Failure.Type != history.FailureTooLarge || !strings.Contains(in.Failure.Message, "80000000 bytes") {
			t.Errorf("it has failed with %+v", in.Failure)
		}
		p.getsNothing()
	})
}

func TestOversizedChunksFailTheirOrchestration(t *testing.T) {
	withWorker(t, func(t *testing.T, w *testCluster, p *puppet) {
		ref := w.submit(startOf("script", "a", 0))
		token := p.next().CompletionToken
		p.must(p.say(history.OrchestratorWork, token, &dt.OrchestratorResponse{IsPartial: true, Actions: make([]*dt.OrchestratorAction, 500_000)})) // 1 MB on the wire
		p.must(p.say(history.OrchestratorWork, token, &dt.OrchestratorResponse{Actions: []*dt.OrchestratorAction{endAction(history.Completed, "1")}}))
		if in := w.endsAs(ref, history.Failed, ""); in.Failure.Type != history.FailureTooLarge || !strings.Contains(in.Failure.Message, "chunks") {
			t.Errorf("it has failed with %+v", in.Failure)
		}
	})
}
