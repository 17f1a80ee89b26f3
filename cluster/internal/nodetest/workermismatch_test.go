//go:build long

package nodetest

import (
	"testing"

	dt "github.com/reprise-run/reprise/api/durabletask"
	"github.com/reprise-run/reprise/cluster/internal/hosts/workers"
	"github.com/reprise-run/reprise/history"
)

func TestRollbackContinuesWhatAnSDKCouldNotReplay(t *testing.T) {
	withThreeNodes(t, func(t *testing.T, w *testCluster) {
		bad := w.puppet("n1", workers.Hello{})
		ref := w.submit(startOf("script", "s", 0))
		bad.decide(bad.next(), taskAction(0, "renamed", "1"))
		bad.finish(bad.next(), "1")
		mismatch := endAction(history.Failed, "")
		mismatch.GetCompleteOrchestration().FailureDetails = &dt.TaskFailureDetails{ErrorType: "NonDeterminismError"}
		bad.decide(bad.next(), mismatch)
		bad.getsNothing()
		bad.leave()

		good := w.puppet("n2", workers.Hello{})
		good.decide(good.next(), endAction(history.Completed, "1"))
		w.endsAs(ref, history.Completed, "1")
	})
}
