//go:build long

package nodetest

import (
	"context"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
)

// The update was sent before a failover, and reaches the new leader during the last turn of its run.
func TestRepeatedUpdateMovesOnFromALastTurn(t *testing.T) {
	withPlainNodes(t, func(t *testing.T, w *testCluster) {
		r, ending := reprise.NewRegistry(), make(chan bool, 8)
		tidy := reprise.NewActivity[int, int]("tidy", reprise.Local())
		reprise.Bind(r, tidy, func(context.Context, int) (int, error) {
			ending <- true
			pass(2 * time.Millisecond) // too short for the leader to store the update
			return 0, nil
		})
		reprise.Bind(r, reprise.NewOrchestrator[string, int]("desk"), func(o *reprise.Orchestration, name string) (int, error) {
			saleRefund.Handle(o, func(int) (string, error) { return name, nil })
			if err := o.Sleep(time.Minute); err != nil {
				return 0, err
			}
			return tidy.Call(o, 0)
		})
		w.goWorker("w", "n1", r)
		w.eventually(w.nodes["n1"], "preferred nodes lead", everyGroup(func(p api.Partition) bool { return p.Leader == p.Preferred }))
		n, id := w.nodes["n1"], w.idLedBy("n2", "desk")
		w.launch(n, startOf("desk", id, "first"))
		settleWork()
		req := api.SendRequest{Start: startOf("desk", id, "next"), Update: true, Name: saleRefund.Name(), Data: history.Payload("1")}
		req.Start.Execution, req.Start.Identity = "next", api.RequestIdentity{ID: "refund", Sent: time.Now()}
		req.Start.Reuse = api.ReusePolicy{history.Completed: api.ReuseReplace}
		w.crash("n2")
		<-ending
		if a, err := n.Send(w.within(time.Minute), req); err != nil || string(a.Reply.Result) != `"next"` {
			t.Errorf("got %s, %v, %v; want the reply of the next run", a.Reply.Result, a.Reply.Failure, err)
		}
	})
}
