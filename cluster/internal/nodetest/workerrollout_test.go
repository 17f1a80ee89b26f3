//go:build long

package nodetest

import (
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/reprise-run/reprise/api"
	dt "github.com/reprise-run/reprise/api/durabletask"
	"github.com/reprise-run/reprise/cluster/internal/hosts/workers"
	"github.com/reprise-run/reprise/history"
)

// turnOffering returns the next item, and checks its properties.
func (p *puppet) turnOffering(want ...string) *dt.WorkItem {
	p.t.Helper()
	it := p.next()
	var got []string
	for name, value := range it.GetOrchestratorRequest().GetProperties() {
		got = append(got, strings.TrimPrefix(name, "reprise.")+"="+value.GetStringValue())
	}
	if slices.Sort(got); !slices.Equal(got, want) {
		p.t.Fatalf("the properties are %q, want %q", got, want)
	}
	return it
}

// decideRepaired answers like code that has repaired some faults, with the custom status 7.
func (p *puppet) decideRepaired(it *dt.WorkItem, faults string, actions ...*dt.OrchestratorAction) {
	p.t.Helper()
	p.must(p.say(history.OrchestratorWork, it.CompletionToken, &dt.OrchestratorResponse{
		InstanceId: it.GetOrchestratorRequest().InstanceId, Actions: actions,
		CustomStatus: wrapperspb.Bytes([]byte(`{"reprise.repaired":` + faults + `,"status":7}`)),
	}))
}

func TestSDKRepairTakesNoActionID(t *testing.T) {
	withThreeNodes(t, func(t *testing.T, w *testCluster) {
		p := w.puppet("n1", workers.Hello{})
		ref := w.submit(startOf("script", w.idLedBy("n2", "s"), 0))
		p.decideRepaired(p.turnOffering("edition=2", "repaired="), "[1,1]", stepAction(1, "reserve"))
		p.finish(p.next(), "1")
		p.decideRepaired(p.turnOffering("repaired=1-1"), "[3,4]", stepAction(2, "charge"))
		p.finish(p.next(), "1")
		p.decide(p.turnWith("1:ok 2:ok"), stepAction(3, "ship"))
		ship := p.next()
		pass(time.Second)
		w.crash("n2")
		p.finish(ship, "1")
		p.decide(p.turnOffering("repaired=1-1,3-4"), throwAction("NonDeterminismError"))
		pass(time.Second)
		w.whySays(ref, "does not fit the history")
		p.leave()
		p = w.puppet("n1", workers.Hello{})
		p.decideRepaired(p.next(), "[5,5]", endAction(history.Completed, "1"))
		if in := w.endsAs(ref, history.Completed, "1"); string(in.CustomStatus) != "7" {
			t.Errorf("the status is %s", in.CustomStatus)
		}
	})
}

func TestSDKCleanupWaitsForCodeThatCleansUp(t *testing.T) {
	withThreeNodes(t, func(_ *testing.T, w *testCluster) {
		old, ref := w.puppet("n1", workers.Hello{}), w.submit(startOf("script", "s", 0))
		old.decideIn2(old.next())
		old.cancelRun(ref)
		old.decide(old.turnWith(toldOfCancel), stepAction(1, "ship"))
		pass(time.Second)
		w.whySays(ref, "cannot clean up")
		old.leave()
		p := w.puppet("n1", workers.Hello{})
		p.decideIn2(p.turnWith(toldOfCancel), stepAction(1, "refund"))
		p.finish(p.next(), "1")
		p.decideIn2(p.turnWith(toldOfCancel+" 1:ok"), throwAction("RepriseCanceled"))
		w.endsAs(ref, history.Canceled, "")
	})
}

func TestSDKCleanupIsCutByLetFail(t *testing.T) {
	withScript(t, func(w *testCluster, old *puppet, ref api.InstanceRef) {
		old.decideIn2(old.next(), childAction(1, "child"))
		old.decide(old.next())
		old.cancelRun(ref)
		old.decide(old.turnWith(toldOfCancel), stepAction(2, "ship"))
		pass(time.Second)
		done := make(chan error, 1)
		go func() { done <- old.node.LetFail(w.within(time.Minute), api.LetFailRequest{Instance: ref}) }()
		old.decide(old.turnWith(toldOfCancel), stepAction(2, "ship"))
		old.must(<-done)
		w.endsAs(ref, history.Canceled, "")
		w.endsAs(refOf("child"), history.Canceled, "")
		old.getsNothing()
	})
}
