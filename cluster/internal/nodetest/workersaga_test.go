//go:build long

package nodetest

import (
	"context"
	"errors"
	"sync"
	"testing"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster/internal/hosts/workers"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/testing/testworker"
)

// sdkSaga charges and ships. It refunds if it cannot ship, or is canceled before.
func sdkSaga(o *testworker.Orchestration, _ int) (n int, err error) {
	if err := o.Tagged("charge", 0, map[string]string{"reprise.step": "1"}).Await(&n); err != nil {
		return 0, err
	}
	if err = o.Err(); err == nil {
		err = o.Activity("ship", 0).Await(&n)
	}
	if err != nil && !testworker.Waits(err) {
		err = errors.Join(err, o.Tagged("refund", 0, map[string]string{"reprise.undoes": "1"}).Await(&n))
	}
	return n, err
}

// The leader dies during the saga. Each activity takes five seconds, and the first shipment fails.
func TestSDKSagaNeverShipsUnpaid(t *testing.T) {
	for choice, want := range map[history.Undone]string{
		"":                 " charge refund", // it is canceled
		history.RedoUndone: " charge refund charge ship",
		history.KeepUndone: " charge refund ship",
	} {
		t.Run(want, func(t *testing.T) {
			withThreeNodes(t, func(t *testing.T, w *testCluster) {
				var mu sync.Mutex
				effects, n := "", w.nodes["n1"]
				worker := &testworker.Worker{
					Edition: 2, Failed: func(error) {}, Activities: map[string]testworker.Func[context.Context]{},
					Orchestrators: map[string]testworker.Func[*testworker.Orchestration]{"saga": testworker.JSON(sdkSaga)},
				}
				for _, name := range []string{"charge", "ship", "refund"} {
					worker.Activities[name] = func(context.Context, []byte) ([]byte, error) {
						pass(5 * time.Second)
						mu.Lock()
						defer mu.Unlock()
						if name == "ship" && effects == " charge" {
							return nil, errors.New("no truck")
						}
						effects += " " + name
						return []byte("1"), nil
					}
				}
				go worker.Run(t.Context(), sdkConn{&sdkWorker{}, n, workers.Caller{Hub: "default", Connection: "host:1", Agent: javaScript.agent}})
				pass(time.Second)
				ref := w.submit(startOf("saga", w.idLedBy("n2", "s"), 0))
				pass(time.Second)
				if choice == "" {
					if err := n.Cancel(t.Context(), api.CancelRequest{Instance: ref}); err != nil {
						t.Fatal(err)
					}
				}
				if w.crash("n2"); choice == "" {
					w.endsAs(ref, history.Canceled, "")
				} else {
					w.endsAs(ref, history.Failed, "")
					if err := n.Rewind(t.Context(), api.RewindRequest{Instance: ref}); !errors.Is(err, api.ErrNotRewindable) {
						t.Fatalf("a rewind without a choice: %v", err)
					}
					req := api.RewindRequest{Instance: ref, Undone: choice}
					if choice == history.RedoUndone { // an SDK does not tell whether the function has read its key
						if err := n.Rewind(t.Context(), req); !errors.Is(err, api.ErrNotRewindable) {
							t.Fatalf("a redo without a decision: %v", err)
						}
						req.Guard = req.Guard.With(history.Decision{Choice: history.Redo, Step: "charge"})
					}
					if err := n.Rewind(t.Context(), req); err != nil {
						t.Fatal(err)
					}
					w.endsAs(ref, history.Completed, "1")
				}
				mu.Lock()
				defer mu.Unlock()
				if effects != want {
					t.Errorf("the effects are%s", effects)
				}
			})
		})
	}
}
