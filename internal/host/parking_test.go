//go:build long

package host

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/worker"
)

const mainBinding = `{"orchestrators": [{"name": "main"}]}`

var idleFrame = frame{Op: "idle"}

func waitForGo(s *scripted, run frame) {
	s.answer(run, frame{Op: "event", ID: 1, Name: "go"}, frame{Op: "await", ID: 2, Of: []int{1}}, idleFrame)
}

func TestABrokenRunIsParkedWithoutAnEvent(t *testing.T) {
	node := startEmptyNode(t, reprise.NewRegistry())
	s := startScripted(t, node, "")
	s.serve("", mainBinding)
	s.ask("start", `{"name": "main", "id": "a"}`, "").value()
	run := s.next("run")
	waitForGo(s, run)
	s.awaitText("GetInstance", `{"instanceId": "a"}`, `"Running"`)
	s.answer(run, frame{Op: "broken", At: "/app/order.ts:8", Err: &failure{Message: "it has waited for fetch", Bug: true}})
	s.awaitText("GetInstance", `{"instanceId": "a"}`, "the orchestrator panicked at order.ts:8: it has waited for fetch")
	s.ask("stop", "", "").value()

	repaired := reprise.NewRegistry()
	event := reprise.NewEvent[int]("go")
	reprise.Bind(repaired, reprise.NewOrchestrator[reprise.None, int]("main"), func(o *reprise.Orchestration, _ reprise.None) (int, error) {
		return event.Await(o)
	})
	serveInGo(t, node.Client(), repaired)
	s.ask("raise", `{"id": "a", "name": "go"}`, "7").value()
	s.ask("result", `{"id": "a"}`, "").gives("7")
	for item, err := range node.Client().Unhandled(t.Context(), history.UnhandledFilter{}) {
		t.Errorf("unhandled: %+v, %v", item, err)
	}
}

func serveInGo(t *testing.T, c *client.Client, r *reprise.Registry) {
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		if err := worker.Run(t.Context(), c, r, worker.WithLogger(slog.New(slog.DiscardHandler))); err != nil && !errors.Is(err, context.Canceled) {
			t.Error(err)
		}
	}()
	t.Cleanup(func() { <-ended })
}

func TestMistakesInPlaceNameTheGuestsCode(t *testing.T) {
	for want, answer := range map[string]frame{
		`it does not read the input of orchestration \"main\"`: {Op: "idle", Err: &failure{Message: "it is no number", Unfit: true}},
		"panicked at order.ts:3: find the queue key":           {Op: "idle", At: "/app/order.ts:3", Err: &failure{Message: "x is undefined", Bug: true}},
	} {
		s := servingGuest(t, `{"orchestrators": [{"name": "main", "places": true, "queue": {"name": "orders", "perKey": 1}}]}`)
		s.answerAll(func(frame) []frame { return []frame{answer} })
		s.ask("start", `{"name": "main", "id": "a"}`, "1").value()
		s.awaitText("GetInstance", `{"instanceId": "a"}`, want)
	}
}

// answerAll answers each attempt, fact and question from now on.
func (s *scripted) answerAll(with func(frame) []frame) {
	go func() {
		for {
			select {
			case f := <-s.calls:
				s.answer(f, with(f)...)
			case <-s.t.Context().Done():
				return
			}
		}
	}()
}

func TestABugInAnOperationNamesTheGuestsLine(t *testing.T) {
	node := startEmptyNode(t, reprise.NewRegistry())
	s := startScripted(t, node, "")
	s.serve("", `{"entities": [{"name": "tally", "operations": ["add"]}]}`)
	s.answerAll(func(frame) []frame {
		return []frame{{Op: "idle", At: "/app/tally.py:4", Err: &failure{Message: "division by zero", Bug: true}}}
	})
	s.ask("signal", `{"entity": "tally", "key": "a", "name": "add"}`, "1").value()
	awaitAnswer(t, "panicked at tally.py:4: division by zero", func() string { return explain(t, node.Client(), "@tally@a") })
}

func explain(t *testing.T, c *client.Client, id history.InstanceID) string {
	answer, err := c.Why(t.Context(), id)
	return fmt.Sprint(answer, answer.Advice, err)
}

func TestARewindRepairsAnInputThatNoActivityTook(t *testing.T) {
	node := startEmptyNode(t, reprise.NewRegistry())
	s := startScripted(t, node, "")
	s.serve("", `{"orchestrators": [{"name": "main"}], "activities": [{"name": "work"}]}`)
	var repaired atomic.Bool
	s.answerAll(func(f frame) []frame {
		switch {
		case f.Op == "run":
			input := map[bool]string{false: `"one"`, true: "1"}[repaired.Load()]
			return []frame{{Op: "start", ID: 1, Target: activityTarget("work"), body: bodyOf(input)}, {Op: "await", ID: 2, Of: []int{1}}, idleFrame}
		case f.Op == "resume":
			return []frame{returnOf(string(f.body)), idleFrame}
		case string(f.body) == "1":
			return []frame{returnOf("2")}
		}
		return []frame{{Op: "return", Err: &failure{Message: "it is no number", Unfit: true}}}
	})
	s.ask("start", `{"name": "main", "id": "a"}`, "").value()
	var step string
	awaitAnswer(t, "rewind a --from", func() string {
		text := explain(t, node.Client(), "a")
		_, step, _ = strings.Cut(text, "--from ")
		step, _, _ = strings.Cut(step, "]")
		return text
	})
	repaired.Store(true)
	if err := node.Client().RewindWith(t.Context(), "a", client.RewindOptions{Guard: &history.Guard{From: step}}); err != nil {
		t.Fatal(err)
	}
	s.awaitText("GetInstance", `{"instanceId": "a"}`, `"Completed"`)
}

func TestAHandleIsOnlyForItsRun(t *testing.T) {
	s := servingGuest(t, mainBinding)
	s.answerAll(func(f frame) []frame { return []frame{returnOf(string(f.body)), idleFrame} })
	first := s.ask("start", `{"name": "main", "id": "a", "handle": true}`, "1").value()
	s.ask("result", first, "").gives("1")
	for _, start := range []string{`{"name": "main", "id": "a"}`, `{"name": "main", "id": "a", "once": true, "event": "e"}`} {
		if f := s.ask("start", start, "2").fails("exists"); strings.Contains(f.Message, "client.") || !strings.Contains(f.Message, "replaceCompleted") {
			t.Errorf("the advice is not for a guest: %s", f.Message)
		}
	}
	s.ask("start", `{"name": "main", "id": "a", "replaceCompleted": true}`, "2").value()
	s.ask("result", `{"id": "a"}`, "").gives("2")
	s.ask("result", first, "").fails("replaced")
}

func TestAnErrorOfTheGuestShowsNoGoType(t *testing.T) {
	for _, f := range []*failure{{Message: "no"}, {Message: "no", Code: "declined", Data: bodyOf("1")}} {
		if got := reprise.FailureOf(reprise.JSON, f.asError(nil)).Brief(); got != "no" {
			t.Errorf("got %q", got)
		}
	}
}
