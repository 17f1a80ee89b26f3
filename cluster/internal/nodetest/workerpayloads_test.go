//go:build long

package nodetest

import (
	"context"
	"crypto/rand"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/reprise-run/reprise"
	dt "github.com/reprise-run/reprise/api/durabletask"
	"github.com/reprise-run/reprise/cluster/internal/hosts/workers"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/testing/dose"
)

// The activity returns the whole conversation, because a worker's history has no inputs of past activities.
// So the results in that history are stored as differences, too.
func TestWorkerGetsWholePayloadsThatAreStoredOnce(t *testing.T) {
	withThreeNodes(t, func(t *testing.T, w *testCluster) {
		const steps = 20
		grow := func(text string) string {
			for range 200 {
				text += rand.Text()
			}
			return text
		}
		p := w.puppet("n1", workers.Hello{})
		conversation := grow("Zoë")
		start := startOf("script", w.idLedBy("n2", "chat"), conversation)
		ref, want := w.submit(start), []string{string(start.Input)}
		nextStep := func() *dt.WorkItem {
			it := p.next()
			if !slices.Equal(inputAndResults(it.GetOrchestratorRequest()), want) {
				t.Fatalf("the history of step %d has other payloads", len(want))
			}
			return it
		}
		nextActivity := func(input string) *dt.WorkItem {
			it := p.next()
			if string(it.GetActivityRequest().GetInput().GetValue()) != input {
				t.Fatalf("the activity of step %d has another input", len(want))
			}
			return it
		}

		for step := range int32(steps) {
			input := fmt.Sprintf(`{"step": %d, "text": %q, "left": %d}`, step, conversation, steps-step)
			p.decide(nextStep(), taskAction(step, "model", input))
			it := nextActivity(input)
			if step == steps/2 { // the new leader must read this input and the history from its disk
				w.crash("n2")
				p.must(p.say(history.ActivityWork, it.CompletionToken, nil))
				it = nextActivity(input)
			}
			conversation = grow(conversation)
			result := fmt.Sprintf("%q", conversation)
			p.finish(it, result)
			want = append(want, result)
		}
		p.decide(nextStep(), endAction(history.Completed, "1"))
		w.endsAs(ref, history.Completed, "1")

		// Whole payloads would take 20 times the size of the conversation.
		hub, err := w.nodes["n1"].TaskHub(w.within(time.Minute), ref.Hub)
		if size := int64(len(conversation)); err != nil || hub.Bytes < size || hub.Bytes > 2*size {
			t.Errorf("a conversation of %d bytes has stored %d: %v", size, hub.Bytes, err)
		}
	})
}

// inputAndResults returns the input of an orchestration, and then the results of its activities.
func inputAndResults(req *dt.OrchestratorRequest) (payloads []string) {
	for _, e := range slices.Concat(req.GetPastEvents(), req.GetNewEvents()) {
		if started := e.GetExecutionStarted(); started != nil {
			payloads = append(payloads, string(started.GetInput().GetValue()))
		} else if completed := e.GetTaskCompleted(); completed != nil {
			payloads = append(payloads, string(completed.GetResult().GetValue()))
		}
	}
	return payloads
}

// The worker receives 4 MiB, as Python does.
func TestLongConversationThroughChildren(t *testing.T) {
	dose.FullOnly(t, "it moves a lot of data")
	withWorker(t, func(t *testing.T, w *testCluster, p *puppet) {
		ref, conversation := w.submit(startOf("script", "chat", 0)), strings.Repeat("Zoë ", 49_000)
		for step := range int32(150) {
			input := fmt.Sprintf(`"%s%d"`, conversation, step)
			p.decide(p.next(), childActionOf(step, &dt.CreateSubOrchestrationAction{Name: "child", Input: wrapperspb.Bytes([]byte(input))}))
			child := p.next()
			if got := lastNew(child).GetExecutionStarted().GetInput().GetValue(); string(got) != input {
				t.Fatalf("child %d has an input of %d bytes, want %d", step, len(got), len(input))
			}
			p.decide(child, endAction(history.Completed, "1"))
		}
		p.decide(p.next(), endAction(history.Completed, "1"))
		w.endsAs(ref, history.Completed, "1")
	})
}

// The leader dies after a full turn, before the next one is recorded.
func TestFullTurnSurvivesItsLeader(t *testing.T) {
	withThreeNodes(t, func(t *testing.T, w *testCluster) {
		ask, r := reprise.NewActivity[reprise.Raw, int]("ask about"), reprise.NewRegistry()
		reached, crashed := make(chan struct{}), make(chan struct{})
		reach := sync.OnceFunc(func() { close(reached) })
		reprise.Bind(r, ask, func(_ context.Context, in reprise.Raw) (int, error) { return len(in), nil })
		hold := reprise.NewActivity[int, int]("hold", reprise.Local())
		reprise.Bind(r, hold, func(context.Context, int) (int, error) { reach(); <-crashed; return 0, nil })
		reprise.Bind(r, reprise.NewOrchestrator[int, int]("review"), func(o *reprise.Orchestration, n int) (sum int, err error) {
			var all []reprise.Future[int]
			for i := range n {
				all = append(all, ask.Start(o, make(reprise.Raw, 1e6+i)))
			}
			sizes, err := reprise.All(o, append(all, hold.Start(o, 0))...)
			for _, size := range sizes {
				sum += size
			}
			return sum, err
		})
		w.goWorker("w", "n1", r)
		ref := w.submit(startOf("review", w.idLedBy("n2", "review"), 40))
		<-reached
		w.crash("n2")
		close(crashed)
		w.endsAs(ref, history.Completed, "40000780")
	})
}
