//go:build long

package nodetest

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
)

// The client has missed the first answer. Its repetition comes after a rewind and a second end.
func TestRepeatedUpdateWithStartGoesToNoOtherRun(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		var book ledger
		w.bind = func(r *reprise.Registry, _ string) {
			step := reprise.NewActivity[bool, int]("till-step")
			reprise.Bind(r, step, func(_ context.Context, charges bool) (int, error) {
				if !charges {
					return 0, reprise.NewError("refused", "broken")
				}
				book.write("charge")
				return 0, nil
			})
			reprise.Bind(r, reprise.NewOrchestrator[int, int]("till"), func(o *reprise.Orchestration, _ int) (int, error) {
				_, failure := step.Call(o, false)
				_, err := reprise.NewUpdate[int, int]("pay").Receive(o).Await(o)
				if err == nil {
					_, err = step.Call(o, true)
				}
				return 0, errors.Join(failure, err)
			})
		}
		w.start("n1", 1)
		w.ready()
		queued := func(id string) api.InstanceRef {
			req := startOf("till", id, 0)
			req.Queue = &history.QueueEntry{Queue: "q", Limits: &history.QueueLimits{InAll: 1}}
			defer time.Sleep(time.Second) // simulated; the run gets as far as it can
			return w.submit(req)
		}
		n, ctx, ref := w.nodes["n1"], w.within(time.Minute), queued("a")
		req := api.SendRequest{Start: startOf("till", "a", 0), Update: true, Name: "pay", Data: history.Payload("1")}
		req.Start.Execution, req.Start.Identity = "next", api.RequestIdentity{ID: "pay", Sent: time.Now()}
		req.Start.Reuse = api.ReusePolicy{history.Terminated: api.ReuseReplace}
		send := func() {
			t.Helper()
			a, err := n.Send(ctx, req)
			if f := a.Reply.Failure; err != nil || f == nil || f.Type != history.FailureEnded || a.Reply.Refused || len(book.read()) != 1 {
				t.Fatalf("got %+v, %v after %q", a, err, book.read())
			}
		}
		send()
		queued("b") // so the rewound run gets no turn
		if err := errors.Join(n.Rewind(ctx, api.RewindRequest{Instance: ref, Guard: decide(history.RunAgain, "till-step")}), n.Terminate(ctx, api.TerminateRequest{Instance: ref})); err != nil {
			t.Fatal(err)
		}
		send()
	})
}
