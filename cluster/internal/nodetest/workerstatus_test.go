//go:build long

package nodetest

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/reprise-run/reprise/api"
	dt "github.com/reprise-run/reprise/api/durabletask"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/cluster/internal/hosts/workers"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/replay"
	"github.com/reprise-run/reprise/internal/testing/dose"
	"github.com/reprise-run/reprise/internal/wire"
)

// tells lets some of the bubble's time pass. Then it checks what why, the list and the overview say together.
func (w *testCluster) tells(after time.Duration, ref api.InstanceRef, want ...string) {
	w.t.Helper()
	time.Sleep(after) // of simulated time, in which the instance stands still
	n, ctx := w.nodes["n1"], w.within(time.Minute)
	answer, whyErr := n.Why(ctx, ref)
	list, listErr := n.Instances(ctx, cluster.InstancesQuery{Hub: ref.Hub, Limit: 1})
	overview, err := n.Overview(ctx, ref.Hub)
	if err := errors.Join(whyErr, listErr, err); err != nil {
		w.t.Fatal(err)
	}
	got := fmt.Sprintln(answer, answer.Advice, list.Instances[0].Waiting, list.Instances[0].Parked, overview.Troubles)
	for _, text := range want {
		if !strings.Contains(got, text) {
			w.t.Errorf("%q is missing in %s", text, got)
		}
	}
	for _, untrue := range []string{"stack", "binds orchestrator", "binds entity", "cancellation"} {
		if strings.Contains(got, untrue) {
			w.t.Errorf("%q is in %s", untrue, got)
		}
	}
}

func TestWhyOnAWorker(t *testing.T) {
	dose.FullOnly(t, "it keeps a whole cluster busy for long")
	withThreeNodes(t, func(t *testing.T, w *testCluster) {
		hello := workers.Hello{Request: &dt.GetWorkItemsRequest{MaxConcurrentActivityWorkItems: 1}}
		p := w.puppet("n2", hello)
		ref := w.submit(startOf("script", "a", 0))
		it := p.next()
		w.tells(2*time.Second, ref, "Wait until its worker answers", fmt.Sprintf("It runs on worker %q", p.from.Connection))
		for node, want := range map[string]float64{"n1": 0, "n2": 1} {
			if got := gathered(t, w.nodes[node])["reprise_workers_connected"]; got != want {
				t.Errorf("%s counts %v workers, want %v", node, got, want)
			}
		}

		p.decide(it, taskAction(1, "paint", "1"), taskAction(2, "paint", "2"))
		w.tells(time.Second, ref, "runs on a worker of node n2", "all workers that run it are full", "start more workers")
		p.leave()
		w.tells(time.Second, ref, "its worker has disconnected", `Start a worker that runs activity "paint"`)
		if all, err := w.nodes["n1"].Workers(w.within(time.Minute), ref.Hub); err != nil || len(all) != 1 || all[0].Disconnected.IsZero() {
			t.Errorf("n1 lists %+v, %v; want the worker that has left", all, err)
		}
		w.tells(time.Minute, ref, "no connected worker runs it", `Start a worker that runs activity "paint"`, "lost with a worker")
		if all, err := w.nodes["n2"].Workers(w.within(time.Minute), ref.Hub); err != nil || len(all) > 0 {
			t.Errorf("after its grace, n2 lists %+v, %v", all, err)
		}
		drawn, err := w.nodes["n1"].Timeline(w.within(time.Minute), api.TimelineRequest{Instance: ref})
		if err != nil || !strings.Contains(fmt.Sprint(drawn.Rows), "its worker was lost") {
			t.Errorf("the timeline does not blame the worker: %+v, %v", drawn.Rows, err)
		}
	})
}

// Among several workers, an operator must find the one that has frozen.
func TestFrozenWorkerIsNamed(t *testing.T) {
	withThreeNodes(t, func(t *testing.T, w *testCluster) {
		only := func(filters *dt.WorkItemFilters) workers.Hello {
			return workers.Hello{Request: &dt.GetWorkItemsRequest{WorkItemFilters: filters}}
		}
		lively := w.puppet("n2", only(&dt.WorkItemFilters{Orchestrations: []*dt.OrchestrationFilter{{Name: "script"}}, Activities: []*dt.ActivityFilter{{Name: "mix"}}}))
		frozen := w.puppet("n2", only(&dt.WorkItemFilters{Activities: []*dt.ActivityFilter{{Name: "paint"}}}))
		ref := w.submit(startOf("script", "a", 0))
		lively.decide(lively.next(), taskAction(0, "mix", ""))
		lively.finish(lively.next(), "1")
		step := lively.next()
		answered := time.Now()
		lively.decide(step, taskAction(1, "paint", ""))
		frozen.next()

		for name, n := range w.nodes {
			answer, err := n.Why(w.within(time.Minute), ref)
			if want := fmt.Sprintf("running on worker %q of node n2", frozen.from.Connection); err != nil ||
				!strings.Contains(answer.String(), want) || !strings.Contains(answer.String(), "has answered nothing") {
				t.Errorf("%s says %q, %v; want %q", name, answer, err, want)
			}
			all, err := n.Workers(w.within(time.Minute), ref.Hub)
			if err != nil || len(all) != 2 || !all[0].Answered.Equal(answered) || !all[1].Answered.IsZero() {
				t.Errorf("%s lists %+v, %v; want only the first with an answer, at %v", name, all, err, answered)
			}
		}
	})
}

// Such a timer is the timeout of a wait for an event that has none.
func TestWhyOfAWorkersTimerInTheYear9999(t *testing.T) {
	withWorker(t, func(t *testing.T, w *testCluster, p *puppet) {
		ref := w.submit(startOf("script", "a", 0))
		p.decide(p.next(), timerAction(1, timestamppb.New(time.Date(9999, 12, 31, 23, 59, 59, 999_999_900, time.UTC))))
		w.tells(time.Second, ref, "for an event, probably")
	})
}

func TestWhyWithoutAWorker(t *testing.T) {
	withThreeNodes(t, func(t *testing.T, w *testCluster) {
		p, n := w.puppet("n2", workers.Hello{}), w.nodes["n1"]
		ref := w.submit(startOf("script", "a", 0))
		p.decide(p.next())
		w.tells(time.Second, ref, "for an event, probably", "[an event, probably", "reprise raise a EVENT", "ask for its code: "+p.from.Connection)
		report, err := replay.Check(w.within(time.Minute), n.Histories(ref.Hub), w.registry("n1"), "script")
		if err != nil || report.Instances > 0 {
			t.Errorf("preflight has not left it out: %v, %v", report, err)
		}

		p.leave()
		p.must(n.Raise(w.within(time.Minute), api.RaiseRequest{Instance: ref, Name: "go"}))
		w.tells(5*time.Second, ref, `for a worker that runs orchestrator "script"`, "No connected worker asks for its code", "Start a worker", "no worker runs orchestrator")
	})
}

// Before the first answer, nothing that is stored says that an instance runs on workers.
func TestWhyWithBadWorkers(t *testing.T) {
	for reason, answer := range map[string]func(*puppet, *dt.WorkItem) error{
		"has abandoned it": func(p *puppet, it *dt.WorkItem) error {
			return p.say(history.OrchestratorWork, it.CompletionToken, nil)
		},
		"sent an invalid answer": func(p *puppet, it *dt.WorkItem) error { return p.try(it, &dt.OrchestratorAction{}) },
	} {
		withThreeNodes(t, func(t *testing.T, w *testCluster) {
			p := w.puppet("n2", workers.Hello{})
			ref := w.submit(startOf("script", "a", 0))
			for range 5 {
				t.Log(answer(p, p.next()))
			}
			w.tells(time.Second, ref, reason, "Read the log of the worker", `the workers do not continue orchestrator "script"`)
		})
	}
}

func TestWhyWithSilentWorkers(t *testing.T) {
	dose.FullOnly(t, "it keeps a whole cluster busy for long")
	withThreeNodes(t, func(t *testing.T, w *testCluster) {
		for range 3 {
			w.puppet("n2", workers.Hello{})
		}
		w.tells(70*time.Second, w.submit(startOf("script", "a", 0)), "is busy", "Wait until its worker answers")
	})
}

func TestWhyOfAnEntityOnAWorker(t *testing.T) {
	for _, v1 := range []bool{false, true} {
		withThreeNodes(t, func(t *testing.T, w *testCluster) {
			p := w.puppet("n2", workers.Hello{EntitiesV1: v1})
			ref := w.submit(startOf("script", "a", 0))
			call := &dt.EntityOperationCalledEvent{RequestId: "r", Operation: "add", TargetInstanceId: wire.FromText("@jar@1")}
			p.decide(p.next(), entityAction(1, &dt.SendEntityMessageAction{EntityMessageType: &dt.SendEntityMessageAction_EntityOperationCalled{EntityOperationCalled: call}}))
			w.tells(3*time.Second, ref, "@jar@1 is busy", "Wait until its worker answers", fmt.Sprintf("It runs on worker %q", p.from.Connection))
		})
	}
}
