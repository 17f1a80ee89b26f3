//go:build long

package nodetest

import (
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/api"
	dt "github.com/reprise-run/reprise/api/durabletask"
	"github.com/reprise-run/reprise/cluster/internal/hosts/workers"
	"github.com/reprise-run/reprise/cluster/internal/manage"
	"github.com/reprise-run/reprise/history"
)

func callOfAccount(n int, by string) api.CallRequest {
	return api.CallRequest{Entity: entityRef(accountOf(n).ID()), Operation: "change", Input: history.Payload(by)}
}

// failedSignals returns the first page.
func (w *testCluster) failedSignals(by *testNode) []history.FailedSignal {
	w.t.Helper()
	list, err := by.FailedSignals(w.within(time.Minute), manage.FailedSignalsQuery{Hub: "default"})
	if err != nil {
		w.t.Fatal(err)
	}
	return list.Signals
}

// Each call runs once and after the signal before it, and each failed signal is kept once, through the deaths of nodes.
func TestCallsAndFailedSignalsThroughCrashes(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		for _, n := range []string{"a", "b", "c"} {
			w.start(n, 3)
		}
		w.ready()
		w.eventually(w.nodes["a"], "leaders are spread", spreadAsPreferred)
		const each = 10
		by := w.nodes["a"] // which lives on
		var wg sync.WaitGroup
		for n := range accounts {
			wg.Go(func() {
				for i := range each {
					w.signal(by, accountOf(n).ID(), "change", -1000, requestNow("fails ", n, i))
					w.signal(by, accountOf(n).ID(), "change", 1, requestNow("adds ", n, i))
					call, copies := callOfAccount(n, "10"), 1
					if i%2 == 0 {
						call.Identity, copies = requestNow("calls ", n, i), 2
					}
					for range copies {
						if r, err := by.CallEntity(w.within(time.Minute), call); err != nil || string(r.Result) != fmt.Sprint(11*(i+1)) {
							t.Errorf("call %d of account %d: %s, %+v, %v", i, n, r.Result, r.Failure, err)
						}
					}
					time.Sleep(time.Duration(20*n) * time.Millisecond) // so that the crashes come at different points
				}
			})
		}
		time.Sleep(100 * time.Millisecond) // they are in the middle of it
		w.crash("b")
		time.Sleep(3 * time.Second) // until others lead what it led
		w.start("b", 3)
		w.crash("c")
		wg.Wait()
		if failed := w.failedSignals(w.nodes["b"]); len(failed) != accounts*each {
			t.Errorf("%d failed signals, want %d", len(failed), accounts*each)
		}

		// What is dismissed stays so when its leader dies, and nothing else goes.
		query := manage.UnhandledQuery{Hub: "default", Filter: history.UnhandledFilter{ID: accountOf(1).ID()}}
		list, err := by.Unhandled(w.within(time.Minute), query)
		if err != nil || len(list.Signals) != each {
			t.Fatalf("%d are listed for one account: %v", len(list.Signals), err)
		}
		if err := by.Dismiss(w.within(time.Minute), api.DismissRequest{Entity: entityRef(accountOf(1).ID()), Until: list.Signals[0].Time}); err != nil {
			t.Fatal(err)
		}
		w.start("c", 3)
		w.crash("a")
		if list, err = w.nodes["c"].Unhandled(w.within(time.Minute), manage.UnhandledQuery{Hub: "default"}); err != nil || len(list.Signals) != (accounts-1)*each {
			t.Errorf("%d are left, want %d: %v", len(list.Signals), (accounts-1)*each, err)
		}
	})
}

func TestFailedSignalsAreRestoredAndDeletedWithTheirHub(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		n := w.start("a", 1)
		w.ready()
		w.signal(n, accountOf(1).ID(), "change", -5, requestNow("s"))
		w.until("the signal has failed", func() bool { return len(w.failedSignals(n)) == 1 })
		backup, _, _ := w.backUp(n)
		if got := gathered(t, n)["reprise_failed_signals_total"]; got != 1 {
			t.Errorf("the metric is %v", got)
		}
		w.crash("a")
		time.Sleep(14 * 24 * time.Hour) // the backup gets old

		n = w.restore("new", backup)
		if failed := w.failedSignals(n); len(failed) != 1 || string(failed[0].Input) != "-5" || failed[0].Failure.Code != errFunds.ErrorCode() {
			t.Fatalf("restored %+v", failed)
		}
		var wg sync.WaitGroup
		wg.Go(func() {
			r, err := n.CallEntity(w.within(time.Minute), api.CallRequest{Entity: entityRef("@unbound@1"), Operation: "any"})
			if err != nil || r.Failure == nil || !strings.Contains(r.Failure.Message, "task hub was deleted") {
				t.Errorf("the waiting call ends with %+v, %v", r.Failure, err)
			}
		})
		w.settled(n, "@unbound@1", func(e api.Entity) bool { return e.Backlog == 1 })
		if err := n.EmptyTaskHub(w.within(time.Minute), "default"); err != nil {
			t.Fatal(err)
		}
		wg.Wait()
		if failed := w.failedSignals(n); len(failed) > 0 {
			t.Errorf("left are %+v", failed)
		}
	})
}

func TestCallsAndFailedSignalsOnWorkers(t *testing.T) {
	withThreeNodes(t, func(t *testing.T, w *testCluster) {
		p, by := w.puppet("n1", workers.Hello{}), w.nodes["n2"]
		answer := func(r *dt.OperationResult) *dt.HistoryEvent {
			it := p.next()
			p.must(p.say(history.EntityWork, it.CompletionToken, &dt.EntityBatchResult{Results: []*dt.OperationResult{r}}))
			return it.GetEntityRequestV2().GetOperationRequests()[0]
		}
		w.signal(by, "@box@a", "put", 1, requestNow("s"))
		answer(&dt.OperationResult{ResultType: &dt.OperationResult_Failure{Failure: &dt.OperationResultFailure{
			FailureDetails: &dt.TaskFailureDetails{ErrorType: "BoxError", ErrorMessage: "closed"},
		}}})
		var wg sync.WaitGroup
		wg.Go(func() {
			if r, err := by.CallEntity(w.within(time.Minute), api.CallRequest{Entity: entityRef("@box@a"), Operation: "get"}); err != nil || string(r.Result) != "5" {
				t.Errorf("the call returns %s, %v", r.Result, err)
			}
		})
		call := answer(&dt.OperationResult{ResultType: &dt.OperationResult_Success{Success: &dt.OperationResultSuccess{Result: wrapperspb.Bytes([]byte("5"))}}})
		if call.GetEntityOperationCalled().GetParentInstanceId().GetValue() == "" {
			t.Errorf("the worker gets a call without a caller: %v", call)
		}
		wg.Wait()
		if failed := w.failedSignals(by); len(failed) != 1 || string(failed[0].Input) != "1" || failed[0].Failure.Type != "BoxError" {
			t.Errorf("failed are %+v", failed)
		}
	})
}

// An operation that nobody binds fails after its wait. A signal is listed with its input, and a call has the error.
func TestUnboundOperationsAreListedOrAnswered(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		n := w.start("a", 1)
		w.ready()
		w.signal(n, accountOf(1).ID(), "chnage", 42, requestNow("s"))
		call := callOfAccount(1, "1")
		call.Operation = "chnage"
		r, err := n.CallEntity(w.within(time.Hour), call)
		if err != nil || !errors.Is(reprise.ErrorOf(reprise.JSON, r.Failure), reprise.ErrNoOperation) {
			t.Errorf("the call ends with %+v, %v", r.Failure, err)
		}
		failed := w.failedSignals(n)
		if len(failed) != 1 || string(failed[0].Input) != "42" || !errors.Is(reprise.ErrorOf(reprise.JSON, failed[0].Failure), reprise.ErrNoOperation) {
			t.Errorf("failed are %+v", failed)
		}
	})
}
