package workers

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/reprise-run/reprise/api/durabletask"
	"github.com/reprise-run/reprise/history"
)

// The step may wait behind the activity. But it may as well be lost, and the activity may take an hour.
func TestStepBehindAnActivityIsSentOnceMore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newTestNode(t)
		items, _ := n.connect()
		n.complete("", "a token of an earlier stream")
		n.attempt("long", 0)
		<-items
		n.step()
		first := <-items
		time.Sleep(3 * n.pool.cfg.StepTimeout) // of simulated time
		select {
		case again := <-items:
			if again.GetCompletionToken() != first.GetCompletionToken() {
				t.Errorf("the worker got %v, want %v", again, first)
			}
		default:
			t.Error("the worker did not get the step again")
		}
		time.Sleep(20 * n.pool.cfg.StepTimeout) // of simulated time
		expectNoItem(t, items)
		n.expectRunning(2)
	})
}

// The code of some instances never returns, but their worker is well.
func TestStepsThatHangDoNotKeepOthersOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newTestNode(t)
		items, _ := n.connect()
		n.complete("", "a token of an earlier stream")
		search := func() <-chan error {
			ended := make(chan error, 1)
			n.executor.startSearch(t.Context(), testEpisode(), false, func(_ reply, err error) { ended <- err })
			return ended
		}
		for range stalledItems {
			search()
			<-items
		}
		time.Sleep(2 * stallTime) // of simulated time
		if err := <-search(); err == nil {
			t.Error("a stalled worker got another step")
		}
		time.Sleep(n.pool.cfg.StepTimeout) // of simulated time
		select {
		case err := <-search():
			t.Fatalf("the step ends with %v, although the others are overdue", err)
		case m := <-items:
			a := Answer{From: testCaller, Kind: history.OrchestratorWork, Token: m.GetCompletionToken(), Message: &durabletask.OrchestratorResponse{}}
			if err := n.pool.Answer(t.Context(), a); err != nil {
				t.Fatal(err)
			}
		}
		n.expectRunning(stalledItems)
	})
}
