//go:build long

package sim

import (
	"context"
	"fmt"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
)

// entityCaller has the methods of a node that tell how operations end.
type entityCaller interface {
	CallEntity(context.Context, api.CallRequest) (history.OperationResult, error)
	DescribeEntity(context.Context, api.InstanceRef) (history.EntityDetail, error)
}

// callCounter sends a new counter a signal that fails, one that adds, and a call that adds, twice. The call must run
// once and after the signals, and the failed signal must be kept once (G8). An unknown outcome ends the sequence.
func (c *client) callCounter() {
	ref := api.InstanceRef{Hub: "sim", ID: counter.Key("called-" + c.identity().ID).ID()}
	const spoiled = "7"
	for _, input := range []string{spoiled, "1"} {
		req := api.SignalRequest{Entity: ref, Operation: count.Name(), Input: history.Payload(input), Identity: c.identity()}
		if err, _ := c.ask(&req.Identity, func(ctx context.Context, node caller) error { return node.Signal(ctx, req) }); err != nil {
			return
		}
	}
	req := api.CallRequest{Entity: ref, Operation: count.Name(), Input: history.Payload("1"), Identity: c.identity()}
	for try := range 2 {
		var r history.OperationResult
		sent := req.Identity.Sent
		err, _ := c.ask(&req.Identity, func(ctx context.Context, node caller) (err error) {
			r, err = node.(entityCaller).CallEntity(ctx, req)
			return err
		})
		if err != nil || try > 0 && !req.Identity.Sent.Equal(sent) { // with a new time, it was a new request
			return
		}
		if string(r.Result) != "2" {
			c.complain("G8: copy %d of a call of %s returned %s, want 2; failure %+v", try+1, ref.ID, r.Result, r.Failure)
		}
	}
	var e history.EntityDetail
	err, _ := c.ask(nil, func(ctx context.Context, node caller) (err error) {
		e, err = node.(entityCaller).DescribeEntity(ctx, ref)
		return err
	})
	if err != nil {
		return
	}
	got := fmt.Sprintf("state %s, %d failed", e.State, e.FailedCount)
	for _, f := range e.Failed {
		got += " " + string(f.Input)
	}
	if got != "state 2, 1 failed "+spoiled {
		c.complain("G8: after one failed signal and two additions, %s has %s", ref.ID, got)
	}
}
