//go:build long

package nodetest

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
)

func TestStartMeetsAnotherOrchestrator(t *testing.T) {
	refund, starter := reprise.NewOrchestrator[int, int]("refund"), reprise.NewOrchestrator[int, string]("starter")
	bubble(t, func(t *testing.T, w *testCluster) {
		w.bind = func(r *reprise.Registry, _ string) {
			reprise.Bind(r, starter, func(o *reprise.Orchestration, _ int) (string, error) {
				id := reprise.ChildID("o1")
				_, err := refund.StartDetached(o, 0, id)
				err = errors.Join(err, reprise.StartAndSend(o, refund, 0, reprise.NewEvent[int]("e"), 0, id))
				_, refusal := refund.Call(o, 0, id)
				return fmt.Sprint(refusal), err
			})
		}
		w.three()
		w.mustStart(startOf("place", "o1", 0)) // it stays pending
		again := func(name, request string) api.StartRequest {
			req := startOf(name, request, 0)
			req.Instance.ID, req.Reuse = "o1", api.ReusePolicy{history.Pending: api.ReuseKeep}
			return req
		}
		w.mustStart(again("place", "same"))
		w.mustStart(again("refund", "other"))
		if in := w.run(w.nodes["a"], w.nodes["a"], startOf("starter", "s", 0)); !strings.Contains(string(in.Output), `a run of \"place\", not of \"refund\"`) {
			t.Errorf("the parent heard %s", in.Output)
		}
		pass(5 * time.Second)
		counted := 0.0
		for _, n := range w.nodes {
			for name, value := range gathered(t, n) {
				if strings.HasPrefix(name, "reprise_mismatched_starts_total") {
					counted += value
				}
			}
		}
		if lines := strings.Count(w.logged(), "instance=o1 name=refund existing=place"); counted != 3 || lines != 1 {
			t.Errorf("%v starts are counted and %d logged, want 3 and 1", counted, lines)
		}

		once := again("refund", "once")
		once.SameOrchestrator = true
		for _, node := range []string{"a", "b", "c"} {
			w.crash(node)
			w.start(node, 3)
			w.ready()
			if _, err := w.nodes[node].StartInstance(w.within(time.Minute), once); !errors.Is(err, api.ErrOtherOrchestrator) {
				t.Errorf("by way of %s: %v", node, err)
			}
		}
	})
}

// rota describes a parent that cancels its child, continues as new, and starts a child with the same ID.
type rota struct {
	Round   int
	Rounds  int           // how often it continues as new
	CleanUp time.Duration // of the first child
	Slow    bool          // the end of that child arrives during the parent's last turn
	GivesUp bool          // it ends while the second child waits
}

func bindShifts(r *reprise.Registry, _ string) {
	parent, child := reprise.NewOrchestrator[rota, int]("shifts"), reprise.NewOrchestrator[rota, int]("shift")
	dawdle := reprise.NewActivity[int, int]("shift.dawdle", reprise.Local())
	reprise.Bind(r, dawdle, func(context.Context, int) (int, error) { time.Sleep(2 * time.Second); return 0, nil }) // simulated; the turn stays open
	reprise.Bind(r, child, func(o *reprise.Orchestration, s rota) (int, error) {
		if s.Round > 0 {
			return s.Round, o.Sleep(time.Second)
		}
		err := o.Sleep(time.Hour)
		return 0, errors.Join(err, o.Shielded(func(o *reprise.Orchestration) error { return o.Sleep(s.CleanUp) }))
	})
	reprise.Bind(r, parent, func(o *reprise.Orchestration, s rota) (int, error) {
		id := reprise.ChildID(o.InstanceID() + "-child")
		switch {
		case s.Round == 0:
			if _, err := reprise.WithTimeout(o, time.Second, child.Start(o, s, id)); !errors.Is(err, reprise.ErrTimeout) {
				return 0, fmt.Errorf("the first child: %v", err)
			}
		case s.GivesUp:
			child.Start(o, s, id)
			return s.Round, o.Sleep(time.Second)
		case s.Round == s.Rounds:
			return child.Call(o, s, id, reprise.Timeout(30*time.Second)) // shorter than its wait
		}
		if s.Slow {
			if err := o.Sleep(time.Millisecond); err != nil {
				return 0, err
			}
			if _, err := dawdle.Call(o, 0); err != nil {
				return 0, err
			}
		}
		s.Round++
		return 0, parent.ContinueAsNew(o, s)
	})
}

func TestChildWaitsForItsIDAfterContinueAsNew(t *testing.T) {
	shifts := map[string]rota{
		"next":     {Rounds: 1, CleanUp: 40 * time.Second},
		"later":    {Rounds: 3, CleanUp: 40 * time.Second},
		"at-once":  {Rounds: 1},
		"slow":     {Rounds: 1, CleanUp: time.Second, Slow: true},
		"gives-up": {Rounds: 1, CleanUp: 40 * time.Second, GivesUp: true},
	}
	underEachRules(t, func(t *testing.T, rules rules) {
		bubble(t, func(t *testing.T, w *testCluster) {
			w.bind, w.options = bindShifts, rules.options()
			nodes := []string{"n1", "n2", "n3"}
			for _, node := range nodes {
				w.start(node, 3)
			}
			w.ready()
			for id, s := range shifts {
				w.submit(startOf("shifts", id, s))
			}
			pass(10 * time.Second)
			w.checkRows()
			w.whySays(refOf("next"), "next-child")
			for _, node := range nodes {
				w.crash(node)
				w.start(node, 3)
				w.ready()
			}
			for id, s := range shifts {
				if in := w.end("n1", refOf(id)); string(in.Output) != fmt.Sprint(s.Rounds) {
					t.Errorf("%s is %v with %s: %+v", id, in.Status, in.Output, in.Failure)
				}
			}
			w.checkRows()
		})
	})
}
