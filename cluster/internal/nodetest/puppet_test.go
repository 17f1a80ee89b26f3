//go:build long

package nodetest

import (
	"cmp"
	"context"
	"crypto/rand"
	mathrand "math/rand/v2"
	"slices"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/reprise-run/reprise/api"
	dt "github.com/reprise-run/reprise/api/durabletask"
	"github.com/reprise-run/reprise/cluster/internal/hosts/workers"
	"github.com/reprise-run/reprise/history"
)

// puppet is a worker that does only what a test tells it.
type puppet struct {
	t         *testing.T
	node      *testNode // gets its answers
	from      workers.Caller
	items     chan *dt.WorkItem
	ended     chan error
	stopToken chan string
	leave     func()
}

// withThreeNodes runs a test on a cluster whose leaders have settled. Only n3 binds "rare".
func withThreeNodes(t *testing.T, f func(*testing.T, *testCluster)) {
	bubble(t, func(t *testing.T, w *testCluster) {
		w.start("n1", 3)
		w.start("n2", 3)
		w.start("n3", 3, "rare")
		w.ready()
		w.eventually(w.nodes["n1"], "preferred nodes lead", everyGroup(func(p api.Partition) bool { return p.Leader == p.Preferred }))
		f(t, w)
	})
}

// puppet connects a worker, and waits until all nodes know it.
func (w *testCluster) puppet(node string, hello workers.Hello) *puppet {
	return w.puppetIn(w.t.Context(), node, hello)
}

func (w *testCluster) puppetIn(ctx context.Context, node string, hello workers.Hello) *puppet {
	if hello.Hub == "" {
		hello.Hub = "default"
	}
	hello.Connection = "host:" + rand.Text()
	ctx, cancel := context.WithCancel(ctx)
	p := &puppet{t: w.t, node: w.nodes[node], from: hello.Caller, items: make(chan *dt.WorkItem, 2000), ended: make(chan error, 1), stopToken: make(chan string, 1), leave: cancel}
	go func(n *testNode) {
		p.ended <- n.ConnectWorker(ctx, hello, func(m *dt.WorkItem) error {
			if m.GetHealthPing() == nil {
				p.items <- overTheWire(m)
			} else if m.CompletionToken != "" {
				p.stopToken <- m.CompletionToken
			}
			return nil
		})
	}(p.node)
	w.until("all nodes know the worker", func() bool {
		knowing := 0
		for _, n := range w.nodes {
			for _, known := range n.KnownWorkers(hello.Hub) {
				if known.Name == cmp.Or(hello.Name, hello.Connection) {
					knowing++
				}
			}
		}
		return knowing == len(w.nodes)
	})
	return p
}

func overTheWire[M proto.Message](m M) M {
	decoded := m.ProtoReflect().New().Interface().(M)
	data, err := proto.Marshal(m)
	if err == nil {
		err = proto.Unmarshal(data, decoded)
	}
	if err != nil {
		panic(err)
	}
	return decoded
}

// next returns the next item. It must come long before any timeout of the node.
func (p *puppet) next() *dt.WorkItem {
	p.t.Helper()
	select {
	case m := <-p.items:
		return m
	case <-time.After(10 * time.Second):
		p.t.Fatal("the worker gets no item")
		return nil
	}
}

// workerGrace is how long a worker that has disconnected may still answer.
const workerGrace = 30 * time.Second

// nextAfterGrace returns the next item, which must wait for the grace of a worker that has just left.
func (p *puppet) nextAfterGrace() *dt.WorkItem {
	p.t.Helper()
	p.getsNothing()
	p.getsNothing()
	p.getsNothing()
	pass(5 * time.Second)
	return p.next()
}

func (p *puppet) getsNothing() {
	p.t.Helper()
	select {
	case m := <-p.items:
		p.t.Fatalf("the worker gets %v", m)
	case <-time.After(7 * time.Second):
	}
}

func (p *puppet) say(kind history.WorkKind, token string, m proto.Message) error {
	return p.node.AnswerWorkItem(p.t.Context(), workers.Answer{From: p.from, Kind: kind, Token: token, Message: m})
}

func (p *puppet) must(err error) {
	p.t.Helper()
	if err != nil {
		p.t.Fatal(err)
	}
}

func (p *puppet) try(it *dt.WorkItem, actions ...*dt.OrchestratorAction) error {
	return p.say(history.OrchestratorWork, it.CompletionToken, &dt.OrchestratorResponse{InstanceId: it.GetOrchestratorRequest().InstanceId, Actions: actions})
}

func (p *puppet) decide(it *dt.WorkItem, actions ...*dt.OrchestratorAction) {
	p.t.Helper()
	p.must(p.try(it, actions...))
}

// finish answers an activity. With an empty result it fails.
func (p *puppet) finish(it *dt.WorkItem, result string) {
	p.t.Helper()
	req := it.GetActivityRequest()
	m := &dt.ActivityResponse{InstanceId: req.OrchestrationInstance.InstanceId, TaskId: req.TaskId, Result: wrapperspb.Bytes([]byte(result))}
	if result == "" {
		m.FailureDetails = &dt.TaskFailureDetails{ErrorMessage: "broken"}
	}
	p.must(p.say(history.ActivityWork, it.CompletionToken, m))
}

func withToken(it *dt.WorkItem, token string) *dt.WorkItem {
	return &dt.WorkItem{Request: it.Request, CompletionToken: token}
}

func lastNew(it *dt.WorkItem) *dt.HistoryEvent {
	events := it.GetOrchestratorRequest().NewEvents
	return events[len(events)-1]
}

func taskAction(id int32, name, input string) *dt.OrchestratorAction {
	return &dt.OrchestratorAction{Id: id, OrchestratorActionType: &dt.OrchestratorAction_ScheduleTask{
		ScheduleTask: &dt.ScheduleTaskAction{Name: name, Input: wrapperspb.Bytes([]byte(input))}}}
}

func childAction(id int32, instance string) *dt.OrchestratorAction {
	return &dt.OrchestratorAction{Id: id, OrchestratorActionType: &dt.OrchestratorAction_CreateSubOrchestration{
		CreateSubOrchestration: &dt.CreateSubOrchestrationAction{Name: "child", InstanceId: instance}}}
}

func entityAction(id int32, m *dt.SendEntityMessageAction) *dt.OrchestratorAction {
	return &dt.OrchestratorAction{Id: id, OrchestratorActionType: &dt.OrchestratorAction_SendEntityMessage{SendEntityMessage: m}}
}

func signalAction(id int32, entity string) *dt.OrchestratorAction {
	return entityAction(id, &dt.SendEntityMessageAction{EntityMessageType: &dt.SendEntityMessageAction_EntityOperationSignaled{
		EntityOperationSignaled: &dt.EntityOperationSignaledEvent{Operation: "change", Input: wrapperspb.Bytes(nil), TargetInstanceId: wrapperspb.String(entity)}}})
}

func lockAction(id int32, entities ...string) *dt.OrchestratorAction {
	return entityAction(id, &dt.SendEntityMessageAction{EntityMessageType: &dt.SendEntityMessageAction_EntityLockRequested{
		EntityLockRequested: &dt.EntityLockRequestedEvent{CriticalSectionId: "section", LockSet: entities}}})
}

func unlockAction(id int32, entity string) *dt.OrchestratorAction {
	return entityAction(id, &dt.SendEntityMessageAction{EntityMessageType: &dt.SendEntityMessageAction_EntityUnlockSent{
		EntityUnlockSent: &dt.EntityUnlockSentEvent{CriticalSectionId: "section", TargetInstanceId: wrapperspb.String(entity)}}})
}

func endAction(status history.Status, result string) *dt.OrchestratorAction {
	return &dt.OrchestratorAction{Id: -1, OrchestratorActionType: &dt.OrchestratorAction_CompleteOrchestration{
		CompleteOrchestration: &dt.CompleteOrchestrationAction{OrchestrationStatus: dt.OrchestrationStatus(status), Result: wrapperspb.Bytes([]byte(result))}}}
}

// submit starts an orchestration by way of n1.
func (w *testCluster) submit(req api.StartRequest) api.InstanceRef {
	w.t.Helper()
	if _, err := w.nodes["n1"].StartInstance(w.within(time.Minute), req); err != nil {
		w.t.Fatal(err)
	}
	return req.Instance
}

// endsAs waits for the end of an instance, and checks it.
func (w *testCluster) endsAs(ref api.InstanceRef, status history.Status, output string) api.Instance {
	w.t.Helper()
	in, err := w.nodes["n1"].Wait(w.within(20*time.Second), api.WaitRequest{Instance: ref, Ended: true, Payloads: true})
	if err != nil || in.Status != status || string(in.Output) != output {
		w.t.Fatalf("%s is %v with %q and %+v (%v), want %v with %q", ref.ID, in.Status, in.Output, in.Failure, err, status, output)
	}
	return in
}

// slowWorker connects a worker that takes one item of each kind at a time, and gives some back. Its orchestration "script"
// calls one activity.
func (w *testCluster) slowWorker(node string, seed uint64) *puppet {
	p := w.puppet(node, workers.Hello{Request: &dt.GetWorkItemsRequest{MaxConcurrentActivityWorkItems: 1, MaxConcurrentOrchestrationWorkItems: 1}})
	go func() {
		for r := mathrand.New(mathrand.NewPCG(seed, 1)); ; {
			select {
			case <-p.ended:
				return
			case it := <-p.items:
				time.Sleep(time.Duration(r.IntN(200)) * time.Millisecond) // so that other items must wait for room
				kind, answer := answerTo(it)
				if r.IntN(6) == 0 {
					answer = nil
				}
				_ = p.say(kind, it.CompletionToken, answer) // the node may be gone
			}
		}
	}()
	return p
}

func answerTo(it *dt.WorkItem) (history.WorkKind, proto.Message) {
	if req := it.GetActivityRequest(); req != nil {
		return history.ActivityWork, &dt.ActivityResponse{InstanceId: req.OrchestrationInstance.InstanceId, TaskId: req.TaskId, Result: wrapperspb.Bytes([]byte(`""`))}
	}
	req := it.GetOrchestratorRequest()
	actions := []*dt.OrchestratorAction{taskAction(1, "foreign", "0")}
	for _, e := range slices.Concat(req.PastEvents, req.NewEvents) {
		if e.GetTaskScheduled() != nil {
			actions = nil
		} else if e.GetTaskCompleted() != nil {
			actions = []*dt.OrchestratorAction{endAction(history.Completed, "1")}
		}
	}
	return history.OrchestratorWork, &dt.OrchestratorResponse{InstanceId: req.InstanceId, Actions: actions}
}
