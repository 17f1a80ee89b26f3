//go:build long

package nodetest

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/reprise-run/reprise/api"
	dt "github.com/reprise-run/reprise/api/durabletask"
	"github.com/reprise-run/reprise/cluster/internal/hosts/workers"
	"github.com/reprise-run/reprise/history"
)

// The leader counts slow episodes of Go code by name, in all task hubs together.
func TestSlowWorkerHoldsUpNoOtherTaskHub(t *testing.T) {
	withThreeNodes(t, func(t *testing.T, w *testCluster) {
		slow := w.puppet("n1", workers.Hello{Caller: workers.Caller{Hub: "slow"}, Request: &dt.GetWorkItemsRequest{MaxConcurrentOrchestrationWorkItems: 2000}})
		honest := w.puppet("n2", workers.Hello{})
		req := startOf("script", "parent", 0)
		req.Instance.Hub = "slow"
		w.submit(req)
		var children []*dt.OrchestratorAction
		for i := range int32(400) {
			children = append(children, childAction(i, ""))
		}
		slow.decide(slow.next(), children...)
		time.Sleep(2 * time.Second) // of simulated time, until the jobs of the children count as slow
		ref := w.submit(startOf("child", "same name", 0))
		honest.decide(honest.next(), endAction(history.Completed, "1"))
		w.endsAs(ref, history.Completed, "1")
	})
}

func TestFiltersOfOneTaskHubLeaveRoomForOthers(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		n := w.start("n1", 1)
		w.ready()
		req := &dt.GetWorkItemsRequest{WorkItemFilters: &dt.WorkItemFilters{Entities: []*dt.EntityFilter{{Name: strings.Repeat("x", 65_500)}}}}
		ended := make(chan error, 257)
		for range cap(ended) {
			go func() {
				ended <- n.ConnectWorker(t.Context(), workers.Hello{Caller: workers.Caller{Hub: "greedy"}, Request: req}, func(*dt.WorkItem) error { return nil })
			}()
		}
		if err := <-ended; !errors.Is(err, api.ErrOverloaded) {
			t.Errorf("one worker too many gets %v", err)
		}
		w.puppet("n1", workers.Hello{Request: req})
	})
}

// Schedules need the role operate. They cancel instances, and they outlive the token of a worker.
func TestWorkerCannotTouchSchedules(t *testing.T) {
	withThreeNodes(t, func(t *testing.T, w *testCluster) {
		const nightly = "@reprise.schedule@nightly"
		p := w.puppet("n1", workers.Hello{})
		for _, action := range []*dt.OrchestratorAction{signalAction(0, nightly), lockAction(0, "@a@a", nightly), callAction(0, nightly, "change")} {
			failsWith(t, w, p, "is a schedule", action)
		}
	})
}

// The limits of a turn do not count these.
func TestHostileWorkerSendsTooMuch(t *testing.T) {
	unlocks := []*dt.OrchestratorAction{lockAction(0, "@box@a")}
	for i := range int32(history.MaxLockSet + 1) {
		unlocks = append(unlocks, unlockAction(1+i, "@box@a"))
	}
	carry := endAction(history.ContinuedAsNew, "")
	carry.GetCompleteOrchestration().CarryoverEvents = []*dt.HistoryEvent{{}}
	for want, m := range map[string]*dt.OrchestratorResponse{
		"more often": {Actions: unlocks},
		"carries":    {Actions: []*dt.OrchestratorAction{carry}},
	} {
		t.Run(want, func(t *testing.T) {
			withThreeNodes(t, func(t *testing.T, w *testCluster) {
				p := w.puppet("n1", workers.Hello{})
				w.submit(startOf("script", "a", 0))
				if err := p.say(history.OrchestratorWork, p.next().CompletionToken, m); !strings.Contains(fmt.Sprint(err), want) {
					t.Errorf("got %v, want %q", err, want)
				}
			})
		})
	}
}
