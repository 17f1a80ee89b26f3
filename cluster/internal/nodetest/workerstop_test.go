//go:build long

package nodetest

import (
	"testing"
	"time"

	dt "github.com/reprise-run/reprise/api/durabletask"
	"github.com/reprise-run/reprise/cluster/internal/hosts/workers"
	"github.com/reprise-run/reprise/history"
)

func TestAWorkerThatAnnouncesItsStopGetsAllThatIsItsOwn(t *testing.T) {
	withThreeNodes(t, func(t *testing.T, w *testCluster) {
		only := func(f *dt.WorkItemFilters) workers.Hello {
			return workers.Hello{Request: &dt.GetWorkItemsRequest{WorkItemFilters: f}}
		}
		script := w.puppet("n1", only(&dt.WorkItemFilters{Orchestrations: []*dt.OrchestrationFilter{{Name: "script"}}}))
		hello := only(&dt.WorkItemFilters{Activities: []*dt.ActivityFilter{{Name: "paint"}}})
		hello.WantsStopToken = true
		p := w.puppet("n2", hello)
		token := <-p.stopToken
		// It reads nothing, so one attempt is on its way, and one waits in the node.
		p.items = make(chan *dt.WorkItem)
		w.submit(startOf("script", "a", 0))
		script.decide(script.next(), taskAction(1, "paint", "1"), taskAction(2, "paint", "2"))
		pass(100 * time.Millisecond)

		stranger := *p // it cannot stop the worker, which gets a third attempt
		stranger.from.Hub = "other"
		stranger.must(stranger.say(history.OrchestratorWork, token, nil))
		p.finish(p.next(), "1")
		script.decide(script.next(), taskAction(3, "paint", "3"))
		pass(100 * time.Millisecond)

		p.node = w.nodes["n3"]
		for range 2 {
			p.must(p.say(history.OrchestratorWork, token, nil))
		}
		other := w.puppet("n2", hello)
		last := []*dt.WorkItem{p.next(), p.next()}
		if err := <-p.ended; err != nil {
			t.Fatalf("the stream ends with %v", err)
		}
		for _, it := range last {
			p.finish(it, "2")
			script.decide(script.next())
		}
		other.getsNothing()
	})
}
