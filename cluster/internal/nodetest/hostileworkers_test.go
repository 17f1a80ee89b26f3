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
	"github.com/reprise-run/reprise/internal/testing/dose"
)

func TestHostileWorkerAnswersForOthers(t *testing.T) {
	withThreeNodes(t, func(t *testing.T, w *testCluster) {
		honest := w.puppet("n1", workers.Hello{})
		ref := w.submit(startOf("script", "a", 0))
		it := honest.next()
		w.submit(startOf("script", "b", 0))
		other := honest.next()
		stolen := endAction(history.Completed, "stolen")
		for _, node := range []string{"n1", "n2"} {
			thief := w.puppet(node, workers.Hello{})
			for _, token := range []string{"", "nonsense", "guess@n1", "guess@nowhere"} {
				thief.decide(withToken(it, token), stolen)
			}
			stranger := w.puppet(node, workers.Hello{Caller: workers.Caller{Hub: "other"}})
			for what, err := range map[string]error{
				"another instance": thief.try(withToken(it, other.CompletionToken), stolen),
				"another kind":     thief.say(history.EntityWork, it.CompletionToken, nil),
				"another task hub": stranger.try(it, stolen),
			} {
				if !errors.Is(err, api.ErrInvalid) {
					t.Errorf("the token of %s: %v", what, err)
				}
			}
		}
		honest.decide(it, endAction(history.Completed, "right"))
		w.endsAs(ref, history.Completed, "right")
	})
}

func TestHostileWorkerSendsNonsense(t *testing.T) {
	withThreeNodes(t, func(t *testing.T, w *testCluster) {
		p := w.puppet("n1", workers.Hello{})
		ref := w.submit(startOf("script", "a", 0))
		for want, actions := range map[string][]*dt.OrchestratorAction{
			"is empty":          {{Id: 1}},
			"has no time":       {timerAction(1, nil)},
			"not between":       {taskAction(-5, "a", "")},
			"an earlier action": {taskAction(1, "a", ""), taskAction(1, "b", "")},
			"both end":          {endAction(history.Completed, ""), endAction(history.Failed, "")},
			"with status":       {endAction(history.Pending, "")},
			"no status 99":      {endAction(99, "")},
			"in .NET, connect":  {eventAction(1, "@box@a", "op")},
			"has not entered":   {entityAction(1, &dt.SendEntityMessageAction{EntityMessageType: &dt.SendEntityMessageAction_EntityUnlockSent{}})},
		} {
			if err := p.try(p.next(), actions...); !errors.Is(err, api.ErrInvalid) || !strings.Contains(err.Error(), want) {
				t.Errorf("got %v, want %q", err, want)
			}
		}
		if in, err := w.nodes["n2"].Status(t.Context(), api.StatusRequest{Instance: ref}); err != nil || !strings.Contains(in.Parked, "sent an invalid answer") {
			t.Errorf("parked for %q: %v", in.Parked, err)
		}
		p.must(p.say(history.OrchestratorWork, p.next().CompletionToken, &dt.OrchestratorResponse{IsPartial: true, Actions: []*dt.OrchestratorAction{taskAction(1, "half", "")}}))
		p.leave()
		honest := w.puppet("n2", workers.Hello{})
		honest.decide(honest.next(), endAction(history.Completed, "right"))
		if in := w.endsAs(ref, history.Completed, "right"); in.HistoryEvents != 3 {
			t.Errorf("the history has %d events, want 3", in.HistoryEvents)
		}
	})
}

func TestHostileWorkerNeverAnswers(t *testing.T) {
	dose.FullOnly(t, "it keeps a whole cluster busy for long")
	withThreeNodes(t, func(t *testing.T, w *testCluster) {
		silent := w.puppet("n1", workers.Hello{})
		var refs []api.InstanceRef
		for i := range 100 {
			refs = append(refs, w.submit(startOf("script", fmt.Sprint(i), 0)))
		}
		w.endsAs(w.submit(startOf("chain", "go", 3)), history.Completed, "3")
		honest := w.puppet("n2", workers.Hello{})
		taken := len(silent.items)
		for range len(refs) - taken {
			honest.decide(honest.next(), endAction(history.Completed, "1"))
		}
		select {
		case err := <-silent.ended:
			if !errors.Is(err, workers.ErrSilent) {
				t.Errorf("its stream ends with %v", err)
			}
		case <-time.After(time.Minute):
			t.Fatal("it stays connected")
		}
		for range taken {
			honest.decide(honest.next(), endAction(history.Completed, "1"))
		}
		for _, ref := range refs {
			w.endsAs(ref, history.Completed, "1")
		}
	})
}

func TestHostileWorkerGrowsAHistory(t *testing.T) {
	dose.FullOnly(t, "it moves a lot of data")
	for agent, steps := range map[string]int{"grpc-python/1.70": 1, "grpc-node-js/1.14": 4} {
		withThreeNodes(t, func(t *testing.T, w *testCluster) {
			p := w.puppet("n1", workers.Hello{Caller: workers.Caller{Agent: agent}})
			ref := w.submit(startOf("script", "a", 0))
			for i := range steps {
				p.decide(p.next(), taskAction(int32(i), "large", ""))
				p.finish(p.next(), strings.Repeat("x", 12<<20))
			}
			if in := w.endsAs(ref, history.Failed, ""); !strings.Contains(in.Failure.Message, "use continue-as-new") {
				t.Errorf("it has failed with %+v", in.Failure)
			}
			w.submit(startOf("script", "b", 0))
			p.next()
		})
	}
}
