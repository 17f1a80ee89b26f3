//go:build long

package nodetest

import (
	"testing"

	"google.golang.org/protobuf/types/known/wrapperspb"

	dt "github.com/reprise-run/reprise/api/durabletask"
	"github.com/reprise-run/reprise/cluster/internal/hosts/workers"
	"github.com/reprise-run/reprise/history"
)

// .NET releases what is still locked at the end, and gives all these actions the ID of the end.
func TestDotNetWorkerEndsInsideACriticalSection(t *testing.T) {
	withThreeNodes(t, func(t *testing.T, w *testCluster) {
		p := w.puppet("n1", workers.Hello{})
		for _, id := range []string{"first", "second"} {
			ref := w.submit(startOf("script", id, 0))
			p.decide(p.next(), lockAction(0, "@box@a", "@box@b"))
			end := endAction(history.Completed, "1")
			end.Id = 1
			p.decide(p.next(), unlockAction(1, "@box@a"), unlockAction(1, "@box@b"), end)
			w.endsAs(ref, history.Completed, "1")
		}
	})
}

// JavaScript and Python send an empty text for "nothing". .NET would try to read it as JSON.
func TestDotNetWorkerGetsNoEmptyPayloads(t *testing.T) {
	withThreeNodes(t, func(t *testing.T, w *testCluster) {
		p := w.puppet("n1", workers.Hello{})
		req := startOf("script", "a", 0)
		req.Input = history.Payload{}
		w.submit(req)
		it := p.next()
		if e := lastNew(it); e.GetExecutionStarted().Input != nil {
			t.Errorf("got %v", e)
		}
		p.decide(it, taskAction(0, "step", ""))
		if it = p.next(); it.GetActivityRequest().Input != nil {
			t.Errorf("got %v", it)
		}
		p.must(p.say(history.ActivityWork, it.CompletionToken, &dt.ActivityResponse{Result: wrapperspb.Bytes(nil)}))
		if it = p.next(); lastNew(it).GetTaskCompleted().Result != nil {
			t.Errorf("got %v", lastNew(it))
		}
		p.decide(it, signalAction(1, "@box@a"))
		if it = p.next(); it.GetEntityRequestV2().OperationRequests[0].GetEntityOperationSignaled().Input != nil {
			t.Errorf("got %v", it)
		}
	})
}
