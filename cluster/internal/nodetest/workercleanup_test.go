//go:build long

package nodetest

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/api"
	dt "github.com/reprise-run/reprise/api/durabletask"
	"github.com/reprise-run/reprise/cluster/internal/hosts/workers"
	"github.com/reprise-run/reprise/history"
)

// decideIn2 answers like code that can clean up, with the custom status 7.
func (p *puppet) decideIn2(it *dt.WorkItem, actions ...*dt.OrchestratorAction) {
	p.t.Helper()
	p.must(p.say(history.OrchestratorWork, it.CompletionToken, &dt.OrchestratorResponse{
		InstanceId: it.GetOrchestratorRequest().InstanceId, Actions: actions,
		CustomStatus: wrapperspb.Bytes([]byte(`{"reprise.edition":2,"status":7}`)),
	}))
}

// turnWith returns the next item, and checks the external events and the outcomes in its whole history.
func (p *puppet) turnWith(want string) *dt.WorkItem {
	p.t.Helper()
	it := p.next()
	var got []string
	for _, e := range slices.Concat(it.GetOrchestratorRequest().GetPastEvents(), it.GetOrchestratorRequest().GetNewEvents()) {
		if r := e.GetEventRaised(); r != nil {
			got = append(got, r.Name+string(r.Input.GetValue()))
		} else if c := e.GetTaskCompleted(); c != nil {
			got = append(got, fmt.Sprint(c.TaskScheduledId, ":ok"))
		} else if f := e.GetTaskFailed(); f != nil {
			got = append(got, fmt.Sprint(f.TaskScheduledId, ":", f.FailureDetails.StackTrace.GetValue()))
		} else if f := e.GetSubOrchestrationInstanceFailed(); f != nil {
			got = append(got, fmt.Sprint(f.TaskScheduledId, ":", f.FailureDetails.StackTrace.GetValue()))
		}
	}
	if got := strings.ReplaceAll(strings.Join(got, " "), "reprise.", ""); got != want {
		p.t.Fatalf("the code sees %s, want %s", got, want)
	}
	return it
}

// stepAction calls an activity. Its tags are written as "timeout=1s".
func stepAction(id int32, name string, tags ...string) *dt.OrchestratorAction {
	a := taskAction(id, name, "0")
	a.GetScheduleTask().Tags = map[string]string{}
	for _, tag := range tags {
		k, v, _ := strings.Cut(tag, "=")
		a.GetScheduleTask().Tags["reprise."+k] = v
	}
	return a
}

func throwAction(name string) *dt.OrchestratorAction {
	a := endAction(history.Failed, "")
	a.GetCompleteOrchestration().FailureDetails = &dt.TaskFailureDetails{ErrorType: name}
	return a
}

func (p *puppet) cancelRun(ref api.InstanceRef) {
	p.t.Helper()
	p.must(p.node.Cancel(p.t.Context(), api.CancelRequest{Instance: ref, Reason: "no"}))
}

const toldOfCancel = `edition2 cancel{"reason":"no","timeout":false}`

// withScript runs a test on one node, with a worker that is about to get the first turn of a run.
func withScript(t *testing.T, f func(*testCluster, *puppet, api.InstanceRef)) {
	bubble(t, func(t *testing.T, w *testCluster) {
		w.start("n1", 1)
		w.ready()
		f(w, w.puppet("n1", workers.Hello{}), w.submit(startOf("script", "s", 0)))
	})
}

func TestSDKCleanupGetsTheOutcomesOfOpenSteps(t *testing.T) {
	withThreeNodes(t, func(t *testing.T, w *testCluster) {
		p := w.puppet("n1", workers.Hello{})
		ref := w.submit(startOf("script", w.idLedBy("n2", "s"), 0))
		p.decideIn2(p.next(), stepAction(1, "charge", "step=a"), stepAction(2, "hang"),
			stepAction(3, "queued", "labels=no=node"), stepAction(4, "spared", "labels=no=node", "shielded=true"))
		charge, other := p.next(), p.next()
		if charge.GetActivityRequest().Name != "charge" {
			charge = other
		}
		p.cancelRun(ref)
		p.decideIn2(p.turnWith(toldOfCancel))
		sees := toldOfCancel + " 3:outcome=not-begun"
		p.decideIn2(p.turnWith(sees))
		pass(time.Second)
		w.crash("n2")
		p.finish(charge, "1")
		p.decideIn2(p.turnWith(sees + " 1:ok"))
		pass(reprise.DefaultGrace)
		p.decideIn2(p.turnWith(sees+" 1:ok 2:outcome=unknown"), stepAction(5, "refund", "undoes=a"))
		p.finish(p.next(), "1")
		p.decideIn2(p.turnWith(sees+" 1:ok 2:outcome=unknown 5:ok"), throwAction("RepriseCanceled"))
		in := w.endsAs(ref, history.Canceled, "")
		if in.Failure.Message != "canceled: no" || string(in.CustomStatus) != "7" || history.DescribeSteps(in.ToCheck) != `the outcome of activity "hang" is unknown; the outcome of activity "spared" is unknown` {
			t.Errorf("it has ended with %+v, the status %s and %v", in.Failure, in.CustomStatus, in.ToCheck)
		}
	})
}

func TestSDKCleanupAfterATimeLimitIsBounded(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		n := w.start("n1", 1)
		w.ready()
		p, req := w.puppet("n1", workers.Hello{}), startOf("script", "s", 0)
		req.Timeout = 5 * time.Second
		ref := w.submit(req)
		p.decideIn2(p.next(), stepAction(1, "charge", "step=a"))
		p.finish(p.next(), "1")
		p.decideIn2(p.next())
		p.decideIn2(p.turnWith(`edition2 1:ok cancel{"reason":"the orchestration's deadline has passed","timeout":true}`))
		pass(reprise.FinishLimit - time.Second)
		if a, err := n.Why(t.Context(), ref); err != nil || !strings.Contains(fmt.Sprint(a.Sentences), "the cleanup after its cancellation") {
			t.Errorf("why says %v, %v", a.Sentences, err)
		}
		p.decideIn2(p.next())
		in := w.endsAs(ref, history.Canceled, "")
		if !strings.Contains(in.Failure.Message, "cleanup took longer than 10m") || history.DescribeSteps(in.ToCheck) != `activity "charge" may not have been undone` {
			t.Errorf("it has ended with %+v and %v", in.Failure, in.ToCheck)
		}
	})
}

func TestSDKCleanupEnds(t *testing.T) {
	for name, c := range map[string]struct {
		action *dt.OrchestratorAction
		want   history.Status
	}{
		"returns":   {endAction(history.Completed, ""), history.Completed},
		"fails":     {throwAction("Error"), history.Failed},
		"continues": {endAction(history.ContinuedAsNew, "0"), history.Canceled},
	} {
		t.Run(name, func(t *testing.T) {
			withScript(t, func(w *testCluster, p *puppet, ref api.InstanceRef) {
				p.decideIn2(p.next(), childAction(1, "child"))
				p.decide(p.next())
				p.cancelRun(ref)
				p.decideIn2(p.turnWith(toldOfCancel), c.action)
				w.endsAs(ref, c.want, "")
				w.endsAs(refOf("child"), history.Canceled, "")
				p.getsNothing()
			})
		})
	}
}

// Otherwise the code would ship after the charge, and the server would take that for cleanup.
func TestSDKCleanupBeginsBeforeTheResultsOfItsTurn(t *testing.T) {
	withScript(t, func(w *testCluster, p *puppet, ref api.InstanceRef) {
		p.decideIn2(p.next(), stepAction(1, "charge"))
		charge := p.next()
		p.must(p.node.Raise(w.within(time.Minute), api.RaiseRequest{Instance: ref, Name: "reprise.cancel"}))
		busy := p.turnWith("edition2")
		p.finish(charge, "1")
		pass(time.Second)
		p.cancelRun(ref)
		p.decideIn2(busy)
		p.turnWith(toldOfCancel + " 1:ok")
	})
}

func TestSDKCleanupBeginsInTheFirstTurnAfterAContinueAsNew(t *testing.T) {
	for _, told := range []string{`cancel{"reason":"no","timeout":false}`, `cancel{"reason":"the orchestration's deadline has passed","timeout":true}`} {
		withThreeNodes(t, func(t *testing.T, w *testCluster) {
			p, req := w.puppet("n1", workers.Hello{}), startOf("script", w.idLedBy("n2", "s"), 0)
			req.Timeout = 5 * time.Second
			ref := w.submit(req)
			busy := p.next()
			if strings.Contains(told, "deadline") {
				pass(req.Timeout)
			} else {
				p.cancelRun(ref)
			}
			p.decideIn2(busy, endAction(history.ContinuedAsNew, "0"))
			p.decideIn2(p.turnWith(told), stepAction(1, "release"))
			release := p.next()
			pass(time.Second)
			w.crash("n2")
			p.finish(release, "1")
			p.decideIn2(p.turnWith("edition2 "+told+" 1:ok"), throwAction("RepriseCanceled"))
			w.endsAs(ref, history.Canceled, "")
		})
	}
}

func TestSDKRulesAreThoseOfTheFirstTurn(t *testing.T) {
	withScript(t, func(w *testCluster, p *puppet, ref api.InstanceRef) {
		p.decideIn2(p.next(), stepAction(0, "first"))
		p.finish(p.next(), "1")
		it, next := p.turnWith("edition2 0:ok"), endAction(history.ContinuedAsNew, "0")
		next.GetCompleteOrchestration().CarryoverEvents = it.GetOrchestratorRequest().PastEvents[:1]
		p.decide(it, next)
		p.decide(p.turnWith(""), stepAction(0, "second"))
		p.finish(p.next(), "1")
		p.decideIn2(p.turnWith("0:ok"))
		p.cancelRun(ref)
		w.endsAs(ref, history.Canceled, "")
		p.getsNothing()
	})
}

func TestSDKOutcomeIsUnknownAfterATimeout(t *testing.T) {
	withScript(t, func(_ *testCluster, p *puppet, _ api.InstanceRef) {
		p.decide(p.next(), childAction(1, "child"))
		p.decide(p.next(), stepAction(1, "declined"))
		p.finish(p.next(), "")
		p.decide(p.turnWith("1:"), stepAction(2, "charge", "timeout=1s", "attempts=2"))
		p.next()
		p.finish(p.next(), "")
		p.decide(p.turnWith("1: 2:outcome=unknown"), throwAction("TaskFailedError"))
		p.decide(p.turnWith("1:outcome=unknown"), childAction(2, "second")) // each child passes that on
		p.decideIn2(p.next(), stepAction(1, "charge"))
		p.throw(p.next(), "RepriseOutcomeUnknown", "no answer")
		p.decideIn2(p.turnWith("edition2"))
		p.decideIn2(p.turnWith("edition2 1:outcome=unknown"), throwAction("TaskFailedError"))
		p.turnWith("1:outcome=unknown 2:outcome=unknown")
	})
}

func TestSDKOutcomeWaitsForItsFunction(t *testing.T) {
	withThreeNodes(t, func(t *testing.T, w *testCluster) {
		p := w.puppet("n1", workers.Hello{})
		ref := w.submit(startOf("script", w.idLedBy("n2", "s"), 0))
		p.decideIn2(p.next(), stepAction(1, "charge", "timeout=1s"))
		charge := p.next()
		p.decideIn2(p.turnWith("edition2"))
		p.getsNothing()
		w.whySays(ref, `activity "charge" to return`)
		w.crash("n2")
		p.getsNothing()
		p.finish(charge, "1")
		pass(reprise.DefaultGrace / 2) // the dead node cannot say that it runs nothing
		p.turnWith("edition2 1:outcome=unknown")
	})
}
