//go:build long && unix

package e2e

import (
	"context"
	"os"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/reprise-run/reprise/internal/testing/dose"
	"github.com/reprise-run/reprise/internal/testing/testworker"
)

// A node may wait long for the activities of its workers. A person at the terminal need not.
func TestSecondInterruptEndsTheStop(t *testing.T) {
	dose.ProofOnly(t, "builds the program")
	t.Parallel()
	n := newNode(t, "n1", "--worker-activity-grace", "1h")
	n.start(t)
	var began atomic.Bool
	worker := testworker.Worker{
		Failed: func(error) {}, // it loses its node
		Orchestrators: map[string]testworker.Func[*testworker.Orchestration]{
			"order": testworker.JSON(func(o *testworker.Orchestration, in int) (out int, err error) {
				return out, o.Activity("endless", in).Await(&out)
			}),
		},
		Activities: map[string]testworker.Func[context.Context]{
			"endless": testworker.JSON(func(context.Context, int) (int, error) {
				began.Store(true)
				<-t.Context().Done()
				return 0, nil
			}),
		},
	}
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	running.Go(func() { worker.RunAt(t.Context(), n.api) })
	n.client().run(t, "start", "order", "--id", "a", "--input", "1").want(t, 0, "a\n")
	eventually(t, "the activity runs", began.Load)

	eventually(t, "Ctrl-C ends the node", func() bool { return n.cmd.Process.Signal(os.Interrupt) != nil })
	if code := n.end(t); code != 130 {
		t.Errorf("exit code %d, want 130: the node waits for the activity until the second Ctrl-C", code)
	}
}
