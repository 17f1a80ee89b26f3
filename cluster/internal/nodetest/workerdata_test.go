//go:build long

package nodetest

import (
	"cmp"
	"crypto/rand"
	"fmt"
	"math"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/api"
	dt "github.com/reprise-run/reprise/api/durabletask"
	"github.com/reprise-run/reprise/cluster/internal/hosts/oversized"
	"github.com/reprise-run/reprise/cluster/internal/hosts/workers"
	"github.com/reprise-run/reprise/cluster/internal/manage"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/testing/dose"
)

// These tests are about IDs and values that come from users' data.

// withWorker runs a test on one node with a worker, and checks the rows at the end.
func withWorker(t *testing.T, f func(*testing.T, *testCluster, *puppet)) {
	bubble(t, func(t *testing.T, w *testCluster) {
		w.start("n1", 1)
		w.ready()
		f(t, w, w.puppet("n1", workers.Hello{}))
		w.checkRows()
	})
}

func (w *testCluster) checkRows() {
	w.t.Helper()
	n := w.nodes["n1"]
	cut, err := n.BeginBackup(w.within(time.Minute))
	if err != nil {
		w.t.Fatal(err)
	}
	defer n.EndBackup(w.within(time.Minute), cut.Number)
	parts, err := w.readCut(n, cut)
	if err != nil {
		w.t.Fatal(err)
	}
	checkCut(w.t, parts)
}

func callAction(id int32, entity, operation string) *dt.OrchestratorAction {
	return entityAction(id, &dt.SendEntityMessageAction{EntityMessageType: &dt.SendEntityMessageAction_EntityOperationCalled{
		EntityOperationCalled: &dt.EntityOperationCalledEvent{RequestId: "call", Operation: operation, TargetInstanceId: wrapperspb.String(entity)}}})
}

func eventAction(id int32, to, name string) *dt.OrchestratorAction {
	return &dt.OrchestratorAction{Id: id, OrchestratorActionType: &dt.OrchestratorAction_SendEvent{
		SendEvent: &dt.SendEventAction{Instance: &dt.OrchestrationInstance{InstanceId: to}, Name: name}}}
}

func timerAction(id int32, at *timestamppb.Timestamp) *dt.OrchestratorAction {
	return &dt.OrchestratorAction{Id: id, OrchestratorActionType: &dt.OrchestratorAction_CreateTimer{CreateTimer: &dt.CreateTimerAction{FireAt: at}}}
}

func childActionOf(id int32, m *dt.CreateSubOrchestrationAction) *dt.OrchestratorAction {
	return &dt.OrchestratorAction{Id: id, OrchestratorActionType: &dt.OrchestratorAction_CreateSubOrchestration{CreateSubOrchestration: m}}
}

func taskActionOf(id int32, m *dt.ScheduleTaskAction) *dt.OrchestratorAction {
	return &dt.OrchestratorAction{Id: id, OrchestratorActionType: &dt.OrchestratorAction_ScheduleTask{ScheduleTask: m}}
}

func endActionOf(status history.Status, m *dt.CompleteOrchestrationAction) *dt.OrchestratorAction {
	m.OrchestrationStatus = dt.OrchestrationStatus(status)
	return &dt.OrchestratorAction{Id: 9, OrchestratorActionType: &dt.OrchestratorAction_CompleteOrchestration{CompleteOrchestration: m}}
}

// failureOfCall returns the failure in the last new event, if that is about the action 1.
func failureOfCall(it *dt.WorkItem) *dt.TaskFailureDetails {
	switch e := lastNew(it); {
	case e.GetTaskFailed().GetTaskScheduledId() == 1:
		return e.GetTaskFailed().GetFailureDetails()
	case e.GetSubOrchestrationInstanceFailed().GetTaskScheduledId() == 1:
		return e.GetSubOrchestrationInstanceFailed().GetFailureDetails()
	case e.GetEntityOperationFailed().GetRequestId() == "call":
		return e.GetEntityOperationFailed().GetFailureDetails()
	}
	return nil
}

// catches checks that the action 1 fails with a text, and that the orchestration goes on.
func catches(t *testing.T, w *testCluster, p *puppet, call *dt.OrchestratorAction, want string) {
	t.Helper()
	ref := w.submit(startOf("script", rand.Text(), 0))
	p.decide(p.next(), call)
	it := p.next()
	if past := it.GetOrchestratorRequest().PastEvents; past[len(past)-1].EventId != 1 {
		t.Errorf("%s: the history lacks the call", want)
	}
	if f := failureOfCall(it); !strings.Contains(f.GetErrorMessage(), want) || !f.GetIsNonRetriable() {
		t.Errorf("got %v, want a failure with %q", lastNew(it), want)
	}
	w.checkRows()
	p.decide(it, endAction(history.Completed, "caught"))
	w.endsAs(ref, history.Completed, "caught")
}

func TestMisspeltTagsOfAChild(t *testing.T) {
	withWorker(t, func(t *testing.T, w *testCluster, p *puppet) {
		tags := map[string]string{history.QueueTag: "runs", "reprise.queueKey": "acme"}
		catches(t, w, p, childActionOf(1, &dt.CreateSubOrchestrationAction{Name: "child", Tags: tags}), `"reprise.queueKey" is misspelt`)

		for _, name := range []string{"reprised", "reprise.queueKey"} {
			start := startOf("script", name, 0)
			start.Tags = map[string]string{name: "acme"}
			ref := w.submit(start)
			p.decide(p.next(), endAction(history.Completed, "1"))
			w.endsAs(ref, history.Completed, "1")
		}
		if log := w.logged(); strings.Count(log, "unknown tag") != 1 || !strings.Contains(log, "reprise.queueKey") {
			t.Errorf("want one warning of the tag:\n%s", log)
		}
	})
}

var tooManyTags = map[string]string{"note": strings.Repeat("x", history.MaxTagsBytes)}

func TestInvalidCallOfAWorkerFails(t *testing.T) {
	withWorker(t, func(t *testing.T, w *testCluster, p *puppet) {
		for want, call := range map[string]*dt.OrchestratorAction{
			`instance ID "orders/1" has the character '/'`: childAction(1, "orders/1"),
			"has 70000 bytes; at most 256":                 childAction(1, strings.Repeat("x", 70_000)),
			"the control character U+0000":                 childAction(1, "a\x00b"),
			"begins with @":                                childAction(1, "@ada"),
			"without a name":                               childActionOf(1, &dt.CreateSubOrchestrationAction{}),
			`the name "1\n" has control characters`:        childActionOf(1, &dt.CreateSubOrchestrationAction{Name: "child", Version: wrapperspb.String("1\n")}),
			"tags of 16388 bytes":                          childActionOf(1, &dt.CreateSubOrchestrationAction{Name: "child", Tags: tooManyTags}),
			`entity ID "@box@a/b" has the character '/'`:   callAction(1, "@box@a/b", "get"),
			"has a length of 105 bytes":                    callAction(1, "@box@"+strings.Repeat("x", 100), "get"),
			"is not of the form":                           callAction(1, "", "get"),
			"the operation has no name":                    callAction(1, "@box@a", ""),
			"the activity has no name":                     taskAction(1, "", ""),
			"has 300 bytes; at most 256":                   taskAction(1, strings.Repeat("x", 300), ""),
			`the name "2\t" has control characters`:        taskActionOf(1, &dt.ScheduleTaskAction{Name: "step", Version: wrapperspb.String("2\t")}),
			"a tag has no name":                            taskActionOf(1, &dt.ScheduleTaskAction{Name: "step", Tags: map[string]string{"": "x"}}),
		} {
			catches(t, w, p, call, want)
		}
		p.getsNothing()
	})
}

func TestTooLargeCallOfAWorkerFails(t *testing.T) {
	dose.FullOnly(t, "it moves a lot of data")
	input := wrapperspb.Bytes([]byte(strings.Repeat("😀", 5<<20)))
	operation := callAction(1, "@box@a", "set")
	operation.GetSendEntityMessage().GetEntityOperationCalled().Input = input
	withWorker(t, func(t *testing.T, w *testCluster, p *puppet) {
		for _, call := range []*dt.OrchestratorAction{
			taskActionOf(1, &dt.ScheduleTaskAction{Name: "step", Input: input}),
			childActionOf(1, &dt.CreateSubOrchestrationAction{Name: "child", Input: input}),
			operation,
		} {
			catches(t, w, p, call, "the input has more than 16777216 bytes")
		}
		w.submit(startOf("script", "result", 0))
		p.decide(p.next(), taskAction(1, "step", ""))
		p.finish(p.next(), strings.Repeat("x", history.MaxPayloadBytes+1))
		if f := failureOfCall(p.next()); f.GetErrorType() != history.FailureTooLarge {
			t.Errorf("a result that is too large gives %v", f)
		}
	})
}

// The answer comes by way of another node than the leader's, and the leader changes before the code has seen the failure.
func TestFailureOfAnInvalidCallSurvivesItsLeader(t *testing.T) {
	withThreeNodes(t, func(t *testing.T, w *testCluster) {
		for i := range 3 {
			p := w.puppet(fmt.Sprint("n", i+1), workers.Hello{})
			p.node = w.nodes["n2"]
			ref := w.submit(startOf("script", fmt.Sprint(i), 0))
			p.decide(p.next(), childAction(1, "orders/1"))
			p.next()
			p.getsNothing() // meanwhile the first step is committed
			p.leave()
			for _, n := range w.nodes {
				n.HandOver(t.Context())
			}
			w.eventually(w.nodes["n1"], "preferred nodes lead", everyGroup(func(p api.Partition) bool { return p.Leader == p.Preferred }))
			p = w.puppet("n1", workers.Hello{})
			it := p.next()
			if failureOfCall(it) == nil {
				t.Fatalf("got %v", it)
			}
			p.decide(it, endAction(history.Completed, "caught"))
			w.endsAs(ref, history.Completed, "caught")
			p.leave()
			<-p.ended
		}
	})
}

// failsWith checks that an answer is accepted, and fails its orchestration.
func failsWith(t *testing.T, w *testCluster, p *puppet, want string, actions ...*dt.OrchestratorAction) api.Instance {
	t.Helper()
	ref := w.submit(startOf("script", rand.Text(), 0))
	p.decide(p.next(), actions...)
	in := w.endsAs(ref, history.Failed, "")
	if !strings.Contains(in.Failure.Message, want) {
		t.Errorf("it has failed with %q, want %q", in.Failure.Message, want)
	}
	return in
}

func TestInvalidActionWithoutAnAnswerFailsTheOrchestration(t *testing.T) {
	var many []string
	for i := range history.MaxLockSet + 1 {
		many = append(many, fmt.Sprint("@box@", i))
	}
	large := &dt.HistoryEvent{EventType: &dt.HistoryEvent_EventRaised{
		EventRaised: &dt.EventRaisedEvent{Name: "large", Input: wrapperspb.Bytes(make([]byte, history.MaxPayloadBytes+1))}}}
	withWorker(t, func(t *testing.T, w *testCluster, p *puppet) {
		for want, actions := range map[string][]*dt.OrchestratorAction{
			`signal an entity: entity ID "@box@a/b"`: {signalAction(1, "@box@a/b"), signalAction(2, "@box@later")},
			`lock entities: entity ID "@box@b#"`:     {lockAction(1, "@box@a", "@box@b#")},
			"over 257 entities":                      {lockAction(1, many...)},
			"over 0 entities":                        {lockAction(1)},
			`send an event: instance ID "orders/1"`:  {eventAction(1, "orders/1", "go"), endAction(history.Completed, "1")},
			`instance ID "" is empty`:                {eventAction(1, "", "go"), endAction(history.ContinuedAsNew, "1")},
			`instance ID "@ada" begins with @`:       {eventAction(1, "@ada", "go")},
			"the event has no name":                  {eventAction(1, "b", "")},
			`instance ID "not/awaited"`:              {childAction(1, "not/awaited"), endAction(history.Completed, "1")},
			"set the tags":                           {endActionOf(history.Completed, &dt.CompleteOrchestrationAction{Tags: tooManyTags})},
			"continue as new with a version":         {endActionOf(history.ContinuedAsNew, &dt.CompleteOrchestrationAction{NewVersion: wrapperspb.String("\n")})},
			"carry an event over":                    {endActionOf(history.ContinuedAsNew, &dt.CompleteOrchestrationAction{CarryoverEvents: []*dt.HistoryEvent{large}})},
		} {
			failsWith(t, w, p, want, actions...)
		}
		own := endActionOf(history.Failed, &dt.CompleteOrchestrationAction{FailureDetails: &dt.TaskFailureDetails{ErrorMessage: "its own"}})
		if f := failsWith(t, w, p, "a/b", signalAction(1, "@box@a/b"), own).Failure; len(f.Inner) != 1 || f.Inner[0].Message != "its own" {
			t.Errorf("the failure of the code is lost: %+v", f)
		}
		p.getsNothing()

		failsWith(t, w, p, "a/b", signalAction(1, "@box@earlier"), signalAction(2, "@box@a/b"))
		if got := p.next().GetEntityRequestV2().GetInstanceId(); got != "@box@earlier" {
			t.Errorf("the worker gets the entity %q", got)
		}
	})
}

func TestRewindMakesAnInvalidCallAnew(t *testing.T) {
	withWorker(t, func(t *testing.T, w *testCluster, p *puppet) {
		ref := w.submit(startOf("script", "a", 0))
		p.decide(p.next(), childAction(1, "orders/1"))
		it := p.next()
		p.decide(it, endActionOf(history.Failed, &dt.CompleteOrchestrationAction{FailureDetails: failureOfCall(it)}))
		w.endsAs(ref, history.Failed, "")
		p.must(w.nodes["n1"].Rewind(t.Context(), api.RewindRequest{Instance: ref, Guard: decide(history.Ignore, "child")})) // it gets another ID
		if it = p.next(); len(it.GetOrchestratorRequest().PastEvents) > 0 {
			t.Fatalf("the history still has %v", it.GetOrchestratorRequest().PastEvents)
		}
		p.decide(it, childAction(1, "orders-1"))
		if got := p.next().GetOrchestratorRequest().GetInstanceId(); got != "orders-1" {
			t.Errorf("the worker gets %q", got)
		}
	})
}

// These find the children of an instance in its history.
func TestOperatorsMeetAnInvalidChild(t *testing.T) {
	withWorker(t, func(t *testing.T, w *testCluster, p *puppet) {
		n, ctx := w.nodes["n1"], w.within(time.Minute)
		failed, running := w.submit(startOf("script", "a", 0)), refOf("b")
		p.decide(p.next(), childAction(1, "orders/1"))
		p.decide(p.next(), endAction(history.Failed, ""))
		w.endsAs(failed, history.Failed, "")
		if _, err := n.Preview(ctx, failed, history.Change{Action: history.Rewind}); err != nil {
			t.Errorf("preview a rewind: %v", err)
		}

		w.submit(startOf("script", "b", 0))
		p.decide(p.next(), childAction(1, "orders\x001"), childAction(2, "valid"))
		p.decide(p.next())
		p.decide(p.next())
		p.must(n.Terminate(ctx, api.TerminateRequest{Instance: running, Recurse: true}))
		w.endsAs(refOf("valid"), history.Terminated, "")
		for ref, want := range map[api.InstanceRef]int64{failed: 1, running: 2} {
			if purged, err := n.Purge(ctx, api.PurgeRequest{Instance: ref}, true); purged != want || err != nil {
				t.Errorf("purged %d instances with %s, want %d: %v", purged, ref.ID, want, err)
			}
		}
	})
}

// The code has handled the invalid call. The rewind goes back to the step in which another failure came with its own.
func TestRewindStartsNoInvalidChild(t *testing.T) {
	withWorker(t, func(t *testing.T, w *testCluster, p *puppet) {
		ref := w.submit(startOf("script", "a", 0))
		p.decide(p.next(), taskAction(0, "flaky", ""))
		flaky := p.next()
		p.must(w.nodes["n1"].Raise(t.Context(), api.RaiseRequest{Instance: ref, Name: "go"}))
		step := p.next()
		p.finish(flaky, "")
		p.getsNothing()
		p.decide(step, childAction(1, "orders/1"))
		p.decide(p.next(), taskAction(2, "work", "1")) // Go binds it
		p.decide(p.next(), endActionOf(history.Failed, &dt.CompleteOrchestrationAction{FailureDetails: &dt.TaskFailureDetails{ErrorMessage: "broken"}}))
		w.endsAs(ref, history.Failed, "")

		p.must(w.nodes["n1"].Rewind(t.Context(), api.RewindRequest{Instance: ref, Guard: decide(history.RunAgain, "flaky", "child")}))
		w.checkRows()
		if step = p.next(); failureOfCall(step) == nil {
			t.Fatalf("got %v, want the failure of the call", step)
		}
		p.decide(step, taskAction(2, "work", "1"))
		if step = p.next(); lastNew(step).GetTaskCompleted() == nil {
			t.Fatalf("got %v, want the old result", step)
		}
		p.decide(step)
		if flaky = p.next(); flaky.GetActivityRequest().GetName() != "flaky" {
			t.Errorf("got %v, want the failed activity", flaky)
		}
		p.getsNothing()
	})
}

// runOperations answers the items of an entity until it has all results. Each operation appends its name to the
// state; bad changes the answer for the operation "b".
func runOperations(p *puppet, results int, bad func(*dt.EntityBatchResult)) {
	for results > 0 {
		it := p.next()
		req := it.GetEntityRequestV2()
		m := &dt.EntityBatchResult{EntityState: cmp.Or(req.GetEntityState(), wrapperspb.Bytes(nil))}
		spoilt := false
		for _, e := range req.GetOperationRequests() {
			name := e.GetEntityOperationSignaled().GetOperation()
			m.EntityState.Value = append(m.EntityState.Value, name...)
			m.Results = append(m.Results, &dt.OperationResult{ResultType: &dt.OperationResult_Success{Success: &dt.OperationResultSuccess{}}})
			spoilt = spoilt || name == "b"
		}
		if !spoilt || len(m.Results) == 1 {
			results -= len(m.Results)
		}
		if spoilt {
			bad(m)
		}
		p.must(p.say(history.EntityWork, it.CompletionToken, m))
	}
}

func TestInvalidActionOfAnEntityFailsItsOperation(t *testing.T) {
	signals := func(to, name string) func(*dt.EntityBatchResult) {
		return func(m *dt.EntityBatchResult) {
			for _, s := range []*dt.SendSignalAction{{InstanceId: "@box@valid", Name: "add"}, {InstanceId: to, Name: name}} {
				m.Actions = append(m.Actions, &dt.OperationAction{OperationActionType: &dt.OperationAction_SendSignal{SendSignal: s}})
			}
		}
	}
	starts := func(start *dt.StartNewOrchestrationAction) func(*dt.EntityBatchResult) {
		return func(m *dt.EntityBatchResult) {
			m.Actions = append(m.Actions, &dt.OperationAction{OperationActionType: &dt.OperationAction_StartNewOrchestration{StartNewOrchestration: start}})
		}
	}
	bubble(t, func(t *testing.T, w *testCluster) {
		n := w.start("n1", 1)
		w.ready()
		i := 0
		for want, bad := range map[string]func(*dt.EntityBatchResult){
			`signal an entity: entity ID "@box@a/b"`:         signals("@box@a/b", "add"),
			"the operation has no name":                      signals("@box@a", ""),
			"has 70000000 bytes":                             func(m *dt.EntityBatchResult) { oversized.Fail(m, "70000000 bytes") },
			"is a schedule":                                  signals("@reprise.schedule@nightly", "change"),
			`start an orchestration: instance ID "orders/1"`: starts(&dt.StartNewOrchestrationAction{Name: "order", InstanceId: "orders/1"}),
			"without a name":                                 starts(&dt.StartNewOrchestrationAction{}),
			"the new state of the entity is not UTF-8":       func(m *dt.EntityBatchResult) { m.EntityState.Value = append(m.EntityState.Value, 0xff) },
		} {
			i++
			id := history.EntityID("box", fmt.Sprint(i))
			for _, operation := range "aabccbd" {
				w.signal(n, id, string(operation), 1, api.RequestIdentity{})
			}
			p := w.puppet("n1", workers.Hello{})
			runOperations(p, 7, bad)
			p.getsNothing()
			p.leave()
			<-p.ended
			if e, err := n.Entity(t.Context(), api.EntityStatusRequest{Entity: entityRef(id), State: true}); err != nil || string(e.State) != "aaccd" || e.Backlog != 0 {
				t.Errorf("%s: the entity has the state %q, and %d operations wait: %v", want, e.State, e.Backlog, err)
			}
			var failed []history.FailedSignal
			for q := (manage.FailedSignalsQuery{Hub: "default", Prefix: id}); ; {
				page, err := n.FailedSignals(t.Context(), q)
				p.must(err)
				if failed, q.Token = append(failed, page.Signals...), page.Token; q.Token == "" {
					break
				}
			}
			if len(failed) != 2 || failed[0].Operation != "b" || !strings.Contains(failed[0].Failure.Message, want) {
				t.Errorf("%s: the failed signals are %+v", want, failed)
			}
		}
		w.checkRows()
	})
}

func TestTimerOfAWorkerFiresAtAWholeMillisecond(t *testing.T) {
	withWorker(t, func(t *testing.T, w *testCluster, p *puppet) {
		w.submit(startOf("script", "a", 0))
		it := p.next()
		for i, c := range []struct{ asked, fires time.Duration }{
			{0, 0}, {1, time.Millisecond}, {999_999, time.Millisecond}, {time.Millisecond, time.Millisecond}, {time.Millisecond + 500, 2 * time.Millisecond},
		} {
			second := time.Now().Truncate(time.Second).Add(2 * time.Second)
			p.decide(it, timerAction(int32(i), timestamppb.New(second.Add(c.asked))))
			it = p.next()
			past, asked := it.GetOrchestratorRequest().PastEvents, second.Add(c.asked)
			created, fired := past[len(past)-1].GetTimerCreated().GetFireAt().AsTime(), lastNew(it).GetTimerFired().GetFireAt().AsTime()
			if !created.Equal(asked) || !fired.Equal(asked) {
				t.Errorf("the events of the timer for %v have %v and %v", c.asked, created.Sub(second), fired.Sub(second))
			}
			// The Java SDK cuts this time to milliseconds, and sets another timer if the result is too early.
			if now := it.GetOrchestratorRequest().NewEvents[0].Timestamp.AsTime(); now.Before(second.Add(c.fires)) {
				t.Errorf("the step after the timer for %v is at %v", c.asked, now.Sub(second))
			}
		}
	})
}

func TestTimersOfAWorkerOutOfRange(t *testing.T) {
	withWorker(t, func(t *testing.T, w *testCluster, p *puppet) {
		w.submit(startOf("script", "a", 0))
		it := p.next()
		for i, past := range []*timestamppb.Timestamp{{}, timestamppb.New(time.Time{}), {Seconds: math.MinInt64, Nanos: -1}} {
			p.decide(it, timerAction(int32(i), past))
			if it = p.next(); lastNew(it).GetTimerFired() == nil {
				t.Fatalf("after a timer for %v comes %v", past, lastNew(it))
			}
		}
		p.decide(it, timerAction(5, timestamppb.New(time.Date(9999, 12, 31, 23, 59, 59, 999_999_900, time.UTC))),
			timerAction(6, timestamppb.New(history.LastTime)), timerAction(7, &timestamppb.Timestamp{Seconds: math.MaxInt64, Nanos: math.MaxInt32}))
		p.getsNothing()
	})
}

// The Go API gives the code an error for each value that fails the call of a worker, and for the other actions, too.
func TestInvalidValuesInGoAreErrors(t *testing.T) {
	box := reprise.NewEntity[int]("box")
	child, event := reprise.NewOrchestrator[int, int]("child"), reprise.NewEvent[int]("go")
	get, send := reprise.NewOperation[int, int](box, "get"), reprise.NewOperation[int, []int](box, "send")
	ids := []history.InstanceID{"orders/1", "", "@ada", "a\x00b", "\xff", history.InstanceID(strings.Repeat("x", 257))}
	keys := []string{"a/b", "a\nb", "\xff", strings.Repeat("x", 100)}
	sendAll := func(from reprise.Sender) (errs []error) {
		start := func(d reprise.Orchestrator[int, int], opts ...reprise.ChildOption) error {
			_, err := d.StartDetached(from, 1, opts...)
			return err
		}
		for _, id := range ids {
			errs = append(errs, event.Send(from, id, 1), start(child, reprise.ChildID(id)))
		}
		for _, key := range keys {
			errs = append(errs, get.Signal(from, box.Key(key), 1))
		}
		return append(errs, reprise.NewEvent[int]("").Send(from, "a", 1), reprise.NewOperation[int, int](box, "").Signal(from, box.Key("a"), 1),
			start(reprise.NewOrchestrator[int, int]("")), start(child, reprise.ChildVersion("\n")), start(child, reprise.ChildTags(tooManyTags)))
	}
	accepted := func(errs []error) (indexes []int) {
		for i, err := range errs {
			if err == nil {
				indexes = append(indexes, i)
			}
		}
		return indexes
	}
	bubble(t, func(t *testing.T, w *testCluster) {
		w.bind = func(r *reprise.Registry, _ string) {
			reprise.Bind(r, send, func(e *reprise.EntityContext, _ *int, _ int) ([]int, error) { return accepted(sendAll(e)), nil })
			reprise.Bind(r, reprise.NewOrchestrator[int, [][]int]("invalid"), func(o *reprise.Orchestration, _ int) ([][]int, error) {
				errs := sendAll(o)
				note := func(_ int, err error) { errs = append(errs, err) }
				for _, id := range ids {
					note(child.Call(o, 1, reprise.ChildID(id)))
				}
				for _, key := range keys {
					note(get.Call(o, box.Key(key), 1))
					note(0, reprise.Critical(o, reprise.Lock(box.Key(key)), func(*reprise.Section) error { return nil }))
				}
				note(reprise.NewActivity[int, int]("").Call(o, 1))
				note(reprise.NewActivity[int, int]("a\nb").Call(o, 1))
				ofEntity, err := send.Call(o, box.Key("a"), 1)
				return [][]int{accepted(errs), ofEntity}, err
			})
		}
		w.start("n1", 1)
		w.ready()
		w.endsAs(w.submit(startOf("invalid", "a", 0)), history.Completed, "[null,null]")
	})
}

// Payloads are bytes for a node, so they are never repaired. No worker could read this one.
func TestResultOfAWorkerThatIsNotText(t *testing.T) {
	withWorker(t, func(t *testing.T, w *testCluster, p *puppet) {
		ref := w.submit(startOf("script", "a", 0))
		it := p.next()
		p.must(p.say(history.OrchestratorWork, it.CompletionToken, &dt.OrchestratorResponse{
			CustomStatus: wrapperspb.Bytes([]byte("\xff")), Actions: []*dt.OrchestratorAction{taskAction(1, "step", "")}}))
		p.finish(p.next(), "\"Zo\xc3\"")
		if in := w.endsAs(ref, history.Failed, ""); !strings.Contains(in.Failure.Message, "is not UTF-8") {
			t.Errorf("it has failed with %+v", in.Failure)
		}
		p.getsNothing()
	})
}
