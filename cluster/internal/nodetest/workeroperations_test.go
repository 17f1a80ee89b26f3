//go:build long

package nodetest

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/reprise-run/reprise/api"
	dt "github.com/reprise-run/reprise/api/durabletask"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/cluster/internal/hosts/workers"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/peer"
)

const operationTimeout = 30 * time.Second

// heldEntity is led by n1. A worker on n2 has its operation, and one on n3 is idle.
type heldEntity struct {
	*testCluster
	id            history.InstanceID
	holder, other *puppet
	item          *dt.WorkItem
}

func withHeldEntity(t *testing.T, f func(*heldEntity)) {
	bubble(t, func(t *testing.T, w *testCluster) {
		w.configure = func(c *cluster.Config) {
			c.WorkerStepTimeout, c.WorkerOperationTimeout, c.WorkerActivityGrace = time.Second, operationTimeout, 12*time.Second
			c.Limits.LaneMessages = 2
		}
		for _, name := range []string{"n1", "n2", "n3"} {
			w.start(name, 3)
		}
		w.ready()
		w.eventually(w.nodes["n1"], "all nodes lead", spreadAsPreferred)
		h := &heldEntity{testCluster: w, id: history.InstanceID(w.idLedBy("n1", "@agent@")), holder: w.puppet("n2", workers.Hello{})}
		h.send("first")
		h.item = h.holder.next()
		h.other = w.puppet("n3", workers.Hello{})
		f(h)
	})
}

func (h *heldEntity) send(request string) {
	h.signal(h.nodes["n3"], h.id, "run", 1, requestNow(request))
}

func (p *puppet) operate(it *dt.WorkItem, state string, actions ...*dt.OperationAction) {
	m := &dt.EntityBatchResult{Actions: actions, EntityState: wrapperspb.Bytes([]byte(state))}
	for range it.GetEntityRequestV2().GetOperationRequests() {
		m.Results = append(m.Results, &dt.OperationResult{ResultType: &dt.OperationResult_Success{Success: &dt.OperationResultSuccess{}}})
	}
	p.must(p.say(history.EntityWork, it.CompletionToken, m))
}

func (h *heldEntity) endsWith(state string, waiting int) {
	h.t.Helper()
	h.until("the state is "+state, func() bool {
		e, err := h.nodes["n3"].Entity(h.within(time.Minute), api.EntityStatusRequest{Entity: entityRef(h.id), State: true})
		return err == nil && string(e.State) == state && e.Backlog == waiting
	})
}

func TestASlowOperationHasOneHolder(t *testing.T) {
	for name, event := range map[string]func(*heldEntity){
		"nothing happens":  func(*heldEntity) {},
		"its worker stops": func(h *heldEntity) { h.holder.leave() },
		"its leader moves": func(h *heldEntity) { h.nodes["n1"].HandOver(h.t.Context()) },
		"its leader dies":  func(h *heldEntity) { h.crash("n1") },
		"its node stops":   func(h *heldEntity) { go h.holder.node.Stop(h.t.Context()) },
	} {
		t.Run(name, func(t *testing.T) {
			withHeldEntity(t, func(h *heldEntity) {
				h.send("second") // the next leader has both in one run
				event(h)
				h.other.getsNothing()
				if len(h.holder.items) > 0 {
					h.t.Fatal("the holder has got the operation again")
				}
				if a, err := h.nodes["n3"].Why(h.within(time.Minute), entityRef(h.id)); err != nil || !strings.Contains(fmt.Sprint(a.Advice), "--worker-operation-timeout") {
					h.t.Errorf("why: %v, %v, %v", a, a.Advice, err)
				}
				h.holder.operate(h.item, "1")
				h.endsWith("1", 1)
			})
		})
	}
}

func TestAnOperationHasOneHolderWhenItsNodeIsGone(t *testing.T) {
	for _, c := range []struct {
		name                     string
		leads, restarts, answers bool
	}{
		{name: "no answer"},
		{name: "an answer through another node", answers: true},
		{name: "the leader", leads: true, answers: true},
		{name: "the leader, which comes back", leads: true, restarts: true, answers: true},
	} {
		t.Run(c.name, func(t *testing.T) {
			withHeldEntity(t, func(h *heldEntity) {
				if c.leads {
					h.holder.operate(h.item, "0")
					h.other.leave()
					h.id = history.InstanceID(h.idLedBy("n2", "@agent@"))
					h.send("another")
					h.item = h.holder.next()
					h.other = h.puppet("n3", workers.Hello{})
				}
				time.Sleep(2 * time.Second) // of simulated time
				h.crash("n2")
				if h.holder.node = h.nodes["n3"]; c.restarts {
					h.holder.node = h.start("n2", 3)
				}
				for range 3 {
					h.other.getsNothing()
				}
				if a, err := h.nodes["n3"].Why(h.within(time.Minute), entityRef(h.id)); err != nil || !strings.Contains(fmt.Sprint(a.Sentences), "worker of node n2") {
					h.t.Errorf("why: %v, %v, %v", a.Sentences, a.Advice, err)
				}
				if c.answers {
					h.holder.operate(h.item, "1")
				} else {
					h.other.operate(h.other.next(), "1")
				}
				h.endsWith("1", 0)
			})
		})
	}
}

func TestAnOperationHasOneHolderWhileItsNodeIsCutOff(t *testing.T) {
	withHeldEntity(t, func(h *heldEntity) {
		time.Sleep(2 * time.Second) // of simulated time
		h.network.Isolate([]peer.NodeID{"n2"}, []peer.NodeID{"n1", "n3"})
		m := h.members
		m.mu.Lock()
		view := m.views["n2"]
		delete(m.views, "n2") // it seems dead
		m.tell()
		m.mu.Unlock()
		h.other.getsNothing()
		h.holder.operate(h.item, "1")
		h.other.getsNothing()
		h.other.getsNothing()
		h.network.Heal()
		m.mu.Lock()
		m.views["n2"] = view
		m.tell()
		m.mu.Unlock()
		h.endsWith("1", 0)
	})
}

// The node of the worker lives, and its leader waits for it. So it is not enough that a witness has the answer.
func TestAnAnswerThroughAnotherNodeReachesItsEntity(t *testing.T) {
	for name, answer := range map[string]func(*heldEntity){
		"result":  func(h *heldEntity) { h.holder.operate(h.item, "1") },
		"abandon": func(h *heldEntity) { h.holder.must(h.holder.say(history.EntityWork, h.item.CompletionToken, nil)) },
		"failure": func(h *heldEntity) {
			h.holder.must(h.holder.say(history.EntityWork, h.item.CompletionToken, &dt.EntityBatchResult{FailureDetails: &dt.TaskFailureDetails{ErrorType: "Crash"}}))
		},
	} {
		for _, cut := range []bool{false, true} {
			t.Run(fmt.Sprintf("%s, cut off: %t", name, cut), func(t *testing.T) {
				withHeldEntity(t, func(h *heldEntity) {
					began := time.Now()
					h.other.leave()
					h.holder.node = h.nodes["n3"]
					if cut {
						time.Sleep(2 * time.Second) // of simulated time; n3 becomes a witness
						h.network.Isolate([]peer.NodeID{"n3"}, []peer.NodeID{"n1", "n2"})
					}
					answer(h)
					time.Sleep(3 * time.Second) // of simulated time
					h.network.Heal()
					if name != "result" {
						h.holder.operate(h.holder.next(), "1")
					}
					h.endsWith("1", 0)
					if time.Since(began) >= operationTimeout {
						h.t.Error("the entity has waited for the time limit of the operation")
					}
					h.holder.getsNothing()
				})
			})
		}
	}
}

func TestARecordedOperationHoldsNothingWhenItsNodeIsGone(t *testing.T) {
	withHeldEntity(t, func(h *heldEntity) {
		time.Sleep(2 * time.Second) // of simulated time
		h.holder.operate(h.item, "1")
		h.endsWith("1", 0)
		h.crash("n2")
		h.send("second")
		h.other.operate(h.other.next(), "2")
		h.endsWith("2", 0)
	})
}

func TestAnOperationMovesOnWhenItsTimeIsOver(t *testing.T) {
	withHeldEntity(t, func(h *heldEntity) {
		time.Sleep(operationTimeout - 10*time.Second) // of simulated time
		h.other.getsNothing()
		again := h.other.next()
		h.holder.operate(h.item, "1")
		h.other.operate(again, "2")
		h.endsWith("2", 0)

		h.send("second") // a later leader must not take the kept answer for this one
		h.other.next()
		h.other.leave()
		last := h.puppet("n3", workers.Hello{})
		h.crash("n1")
		last.operate(last.nextAfterGrace(), "3")
		h.endsWith("3", 0)
	})
}

func TestAFullLaneRepeatsNoOperation(t *testing.T) {
	withHeldEntity(t, func(h *heldEntity) {
		start := &dt.OperationAction{OperationActionType: &dt.OperationAction_StartNewOrchestration{
			StartNewOrchestration: &dt.StartNewOrchestrationAction{InstanceId: h.idLedBy("n3", "started"), Name: "any"},
		}}
		h.other.leave()
		h.send("second")
		h.network.Isolate([]peer.NodeID{"n3"}, []peer.NodeID{"n1", "n2"})
		h.holder.operate(h.item, "1", start)
		h.holder.operate(h.holder.next(), "2", start)
		time.Sleep(100 * time.Millisecond) // of simulated time
		h.network.Heal()
		h.endsWith("2", 0)
	})
}

func TestARefusedAnswerRepeatsOperationsOnlyOnce(t *testing.T) {
	withHeldEntity(t, func(h *heldEntity) {
		h.other.leave()
		const group = 4
		for i := range group {
			h.send(fmt.Sprint("early", i))
		}
		h.holder.operate(h.item, "1")
		together := h.holder.next()
		h.send("late")
		h.send("later")
		h.holder.operate(together, "\xff")
		for _, want := range []int{1, 1, 1, 1, 2} {
			it := h.holder.next()
			if got := len(it.GetEntityRequestV2().GetOperationRequests()); got != want {
				h.t.Fatalf("the worker gets %d operations, want %d", got, want)
			}
			h.holder.operate(it, "2")
		}
		h.endsWith("2", 0)
	})
}
