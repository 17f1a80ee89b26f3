//go:build long

package nodetest

import (
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/api"
	dt "github.com/reprise-run/reprise/api/durabletask"
	"github.com/reprise-run/reprise/history"
)

// decideInSagas answers like code that can clean up that names its sagas.
func (p *puppet) decideInSagas(sagas string, actions ...*dt.OrchestratorAction) {
	p.t.Helper()
	it := p.next()
	p.must(p.say(history.OrchestratorWork, it.CompletionToken, &dt.OrchestratorResponse{
		InstanceId: it.GetOrchestratorRequest().InstanceId, Actions: actions,
		CustomStatus: wrapperspb.Bytes([]byte(`{"reprise.edition":2,"sagas":{` + sagas + `}}`)),
	}))
}

func TestSDKTerminationNamesOnlyOpenSagas(t *testing.T) {
	withScript(t, func(w *testCluster, p *puppet, ref api.InstanceRef) {
		p.decideInSagas(`"a":false`, stepAction(1, "charge", "step=a", "saga=a"))
		p.finish(p.next(), "1")
		p.decideInSagas(`"a":true,"b":false`, stepAction(2, "book", "step=b", "saga=b"))
		p.next()
		p.must(p.node.Terminate(w.within(time.Minute), api.TerminateRequest{Instance: ref}))
		if got := history.DescribeSteps(w.endsAs(ref, history.Terminated, "").ToCheck); got != `activity "book" may not have been undone` {
			p.t.Errorf("it names %s", got)
		}
	})
}

func TestSDKTerminationNamesARunningActivity(t *testing.T) {
	withScript(t, func(w *testCluster, p *puppet, ref api.InstanceRef) {
		p.decideIn2(p.next(), stepAction(1, "charge"))
		p.next()
		p.must(p.node.Terminate(w.within(time.Minute), api.TerminateRequest{Instance: ref}))
		if got := history.DescribeSteps(w.endsAs(ref, history.Terminated, "").ToCheck); got != `the outcome of activity "charge" is unknown` {
			p.t.Errorf("it names %s", got)
		}
	})
}

func TestSDKSuccessComesAtOnceAndItsUndoWaits(t *testing.T) {
	withScript(t, func(w *testCluster, p *puppet, ref api.InstanceRef) {
		p.decideIn2(p.next(), stepAction(1, "charge", "step=a", "timeout=1s", "attempts=2"))
		hanging, refund := p.next(), stepAction(2, "refund", "undoes=a")
		p.finish(p.next(), "1")
		p.decideIn2(p.turnWith("edition2 1:ok"), refund)
		p.getsNothing()
		w.whySays(ref, `activity "charge" to return`)
		p.finish(hanging, "1")
		p.decideIn2(p.turnWith("edition2 1:ok"), refund)
		p.finish(p.next(), "")
		p.decideIn2(p.turnWith("edition2 1:ok 2:"), endAction(history.Completed, "1"))
		if got := history.DescribeSteps(w.endsAs(ref, history.Completed, "1").ToCheck); got != `activity "charge" may not have been undone` {
			p.t.Errorf("it names %s", got)
		}
	})
}

func TestSDKDoesNotRetryACanceledStep(t *testing.T) {
	withScript(t, func(_ *testCluster, p *puppet, ref api.InstanceRef) {
		p.decideIn2(p.next(), childAction(1, "child"))
		p.decide(p.next())
		p.cancelRun(ref)
		p.decideIn2(p.next())
		events := p.next().GetOrchestratorRequest().NewEvents
		if !events[len(events)-1].GetSubOrchestrationInstanceFailed().GetFailureDetails().GetIsNonRetriable() {
			p.t.Errorf("the code gets %v", events)
		}
	})
}

func TestSDKCleanupOutlastsASuspensionAndSparesItsUndo(t *testing.T) {
	withScript(t, func(w *testCluster, p *puppet, ref api.InstanceRef) {
		p.decideIn2(p.next())
		p.cancelRun(ref)
		p.decideIn2(p.next(), stepAction(1, "release"))
		release := p.next()
		p.must(p.node.Suspend(w.within(time.Minute), api.SuspendRequest{Instance: ref}))
		p.finish(release, "1")
		pass(2 * reprise.FinishLimit)
		p.must(p.node.Resume(w.within(time.Minute), api.ResumeRequest{Instance: ref}))
		refund := childAction(2, "child")
		refund.GetCreateSubOrchestration().Tags = map[string]string{"reprise.undoes": "charge"}
		p.decideIn2(p.turnWith(toldOfCancel+" 1:ok"), refund)
		p.decideIn2(p.turnWith(""))
		pass(reprise.FinishLimit)
		p.decideIn2(p.next())
		w.endsAs(ref, history.Canceled, "")
		p.getsNothing()
	})
}

func TestSDKMismatchParksARunThatCleansUp(t *testing.T) {
	withScript(t, func(w *testCluster, p *puppet, ref api.InstanceRef) {
		p.decideIn2(p.next(), stepAction(1, "charge", "step=a"))
		p.finish(p.next(), "1")
		p.decideIn2(p.next(), throwAction("NonDeterminismError"))
		pass(time.Second)
		w.whySays(ref, "does not fit the history")
	})
}
