//go:build long

package nodetest

import (
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/reprise-run/reprise/api"
	dt "github.com/reprise-run/reprise/api/durabletask"
	"github.com/reprise-run/reprise/cluster/internal/hosts/workers"
	"github.com/reprise-run/reprise/history"
)

// decideWith answers like code that can clean up, with these fields in the wrapper.
func (p *puppet) decideWith(it *dt.WorkItem, fields string, actions ...*dt.OrchestratorAction) {
	p.t.Helper()
	p.must(p.say(history.OrchestratorWork, it.CompletionToken, &dt.OrchestratorResponse{
		InstanceId: it.GetOrchestratorRequest().InstanceId, Actions: actions,
		CustomStatus: wrapperspb.Bytes([]byte(`{"reprise.edition":2,` + fields + `}`)),
	}))
}

func TestSDKUnreadEventsAreListedAtEachEnd(t *testing.T) {
	for name, c := range map[string]struct {
		end    func(*puppet, api.InstanceRef)
		status history.Status
		want   string
	}{
		"by the code": {func(p *puppet, ref api.InstanceRef) {
			p.must(p.node.Raise(p.t.Context(), api.RaiseRequest{Instance: ref, Name: "c"}))
			p.decideWith(p.next(), `"unread":[2,-1,2,0,99]`, endAction(history.Completed, ""))
		}, history.Completed, "a c"},
		"by a termination": {func(p *puppet, ref api.InstanceRef) {
			p.must(p.node.Terminate(p.t.Context(), api.TerminateRequest{Instance: ref}))
		}, history.Terminated, "a"},
		"by data that no worker can read": {func(p *puppet, ref api.InstanceRef) {
			p.must(p.node.Raise(p.t.Context(), api.RaiseRequest{Instance: ref, Name: "c", Data: []byte{0xff}}))
		}, history.Failed, "a c"},
	} {
		t.Run(name, func(t *testing.T) {
			withThreeNodes(t, func(t *testing.T, w *testCluster) {
				p := w.puppet("n1", workers.Hello{})
				ref := w.submit(startOf("script", w.idLedBy("n2", "s"), 0))
				p.decideIn2(p.next())
				for _, event := range []string{"a", "reprise.cancel", "b"} {
					p.must(p.node.Raise(w.within(time.Minute), api.RaiseRequest{Instance: ref, Name: event}))
					p.decideWith(p.next(), `"unread":[0]`)
				}
				pass(time.Second)
				w.crash("n2")
				pass(time.Minute)
				c.end(p, ref)
				var names []string
				for _, u := range w.endsAs(ref, c.status, "").Untaken {
					names = append(names, u.Name)
				}
				if got := strings.Join(names, " "); got != c.want {
					t.Errorf("untaken are %q, want %q", got, c.want)
				}
			})
		})
	}
}

func TestSDKCancelsATimer(t *testing.T) {
	withScript(t, func(w *testCluster, p *puppet, ref api.InstanceRef) {
		in := func(d time.Duration) *timestamppb.Timestamp { return timestamppb.New(time.Now().Add(d)) }
		p.decideIn2(p.next(), timerAction(0, in(time.Second)), timerAction(1, in(time.Minute)))
		p.decideWith(p.next(), `"cancel":[0,1,1]`, timerAction(2, in(time.Hour)))
		pass(2 * time.Minute)
		p.getsNothing()
		pass(time.Hour - 2*time.Minute)
		it := p.next()
		if fired := lastNew(it).GetTimerFired(); fired.GetTimerId() != 2 {
			t.Errorf("the code gets %v, want timer 2", fired)
		}
		p.decideIn2(it, endAction(history.Completed, "1"))
		w.endsAs(ref, history.Completed, "1")
	})
}

func TestSDKOutcomeOfACanceledChild(t *testing.T) {
	for name, c := range map[string]struct {
		steps         []*dt.OrchestratorAction
		tags          map[string]string
		line, toCheck string
	}{
		"without a step":     {line: "canceled"},
		"with an open step":  {steps: []*dt.OrchestratorAction{stepAction(1, "far", "labels=no=node", "shielded=true")}, line: "unknown", toCheck: `the outcome of sub-orchestration "child" is unknown`},
		"that is not undone": {tags: map[string]string{"reprise.step": "a"}, line: "canceled", toCheck: `sub-orchestration "child" may not have been undone`},
	} {
		t.Run(name, func(t *testing.T) {
			withScript(t, func(w *testCluster, p *puppet, ref api.InstanceRef) {
				p.decideIn2(p.next(), childActionOf(1, &dt.CreateSubOrchestrationAction{Name: "child", InstanceId: "child", Tags: c.tags}))
				p.decideIn2(p.next(), c.steps...)
				p.cancelRun(ref)
				p.decideIn2(p.turnWith(toldOfCancel))
				p.decideIn2(p.next(), throwAction("RepriseCanceled"))
				if c.steps != nil { // the failure waits for the step
					p.decideIn2(p.turnWith(toldOfCancel))
				}
				p.decideIn2(p.turnWith(toldOfCancel+" 1:outcome="+c.line), throwAction("RepriseCanceled"))
				if got := history.DescribeSteps(w.endsAs(ref, history.Canceled, "").ToCheck); got != c.toCheck {
					t.Errorf("to check: %q, want %q", got, c.toCheck)
				}
			})
		})
	}
}

func TestSDKCompletesDespiteACancellation(t *testing.T) {
	for _, when := range []string{"in the only turn", "in the last turn", "before the last turn"} {
		t.Run(when, func(t *testing.T) {
			withScript(t, func(w *testCluster, p *puppet, ref api.InstanceRef) {
				it := p.next()
				if when == "in the last turn" {
					p.decideIn2(it, timerAction(0, timestamppb.Now()))
					it = p.next()
				}
				p.cancelRun(ref)
				if when == "before the last turn" {
					p.decideIn2(it)
					it = p.turnWith(toldOfCancel)
				}
				p.decideIn2(it, endAction(history.Completed, "1"))
				if in := w.endsAs(ref, history.Completed, "1"); in.CancelReason != "no" {
					t.Errorf("the status has the reason %q", in.CancelReason)
				}
				w.tells(0, ref, "It was canceled, but")
			})
		})
	}
}
