//go:build long

package reprisetest_test

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/reprisetest"
)

// calls returns code that calls each step, one after the other.
func calls[Option any](call func(*reprise.Orchestration, string, ...Option) (string, error), steps ...string) kioskCode {
	return func(o *reprise.Orchestration, _ *reprise.Saga) error {
		for _, step := range steps {
			if _, err := call(o, step); err != nil {
				return err
			}
		}
		return nil
	}
}

func TestRestartNeedsRepeatsOnlyIfAStepMayHaveActed(t *testing.T) {
	for name, c := range map[string]struct {
		code                     kioskCode
		broken, effects, refusal string
		before                   func(*kiosk)
	}{
		"declined":            {code: calls(kioskDo.Call, "pay"), broken: "pay"},
		"declined in a child": {code: calls(kioskChild.Call, "pay"), broken: "pay"},
		"declined by entity":  {code: kioskCall, broken: "pay"},
		"unknown":             {code: calls(kioskDo.Call, "pay"), broken: "pay?", refusal: `"kiosk.do" may have acted`},
		"paid":                {code: calls(kioskDo.Call, "pay", "ship"), broken: "ship", effects: "pay", refusal: `"kiosk.do" may have acted`},
		"paid in a child":     {code: calls(kioskChild.Call, "pay", "ship"), broken: "ship", effects: "pay", refusal: "in its sub-orchestration"},
		"purged child": {code: calls(kioskChild.Call, "pay"), broken: "pay", refusal: "was purged", before: func(w *kiosk) {
			for child, err := range w.Client().List(w.t.Context(), client.Filter{Parent: "order"}) {
				succeeds(w.t, err)
				_, err = w.Client().Purge(w.t.Context(), child.ID)
				succeeds(w.t, err)
			}
		}},
		"rewound": {code: calls(kioskDo.Call, "pay"), broken: "pay", refusal: "it was rewound", before: func(w *kiosk) {
			w.ends("order", w.rewind(""), history.Failed, "")
		}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newKiosk(t, startInNode, c.code, c.broken)
				if w.fails(kioskOrder, c.effects); c.before != nil {
					c.before(w)
				}
				w.breaks()
				p, err := w.Client().Preview(t.Context(), "order", client.Change{Action: history.Restart})
				if err != nil || p.Plan.Has(history.ObjectionRepeats) != (c.refusal != "") || p.Plan.Point != history.PointBeginning {
					t.Fatalf("the dry run: %+v, %v", p, err)
				}
				if _, err = w.Client().Restart(t.Context(), "order"); c.refusal == "" {
					w.ends("order", err, history.Completed, "pay")
					return
				}
				w.refused(err, c.refusal)
				_, err = w.Client().Restart(t.Context(), "order", client.AsNew("copy"))
				w.refused(err, c.refusal)
				w.ends("order", nil, history.Failed, "")
				_, err = w.Client().Restart(t.Context(), "order", client.AllowRepeats())
				succeeds(t, err)
			})
		})
	}
}

func kioskCall(o *reprise.Orchestration, _ *reprise.Saga) error {
	_, err := kioskAdd.Call(o, kioskBook.Key("a"), "pay")
	return err
}

func TestRestartSeesThatAChildHasContinuedAsNew(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, loop := reprise.NewRegistry(), reprise.NewOrchestrator[string, string]("loop")
		reprise.Bind(r, loop, func(o *reprise.Orchestration, step string) (string, error) {
			if _, err := kioskDo.Call(o, step); err != nil {
				return "", err
			}
			return "", loop.ContinueAsNew(o, "ship")
		})
		w := newKioskIn(r, t, startInNode, calls(loop.Call, "pay"), "ship")
		w.fails(kioskOrder, "pay")
		_, err := w.Client().Restart(t.Context(), "order")
		w.refused(err, "continued as new")
	})
}

func TestForkFromAStepNeedsRepeatsOnlyForARisk(t *testing.T) {
	fork := func(w *kiosk, pick history.Pick) error {
		_, err := w.Client().ForkWith(w.t.Context(), "order", 0, client.ForkOptions{ID: "fork", Guard: &history.Guard{From: kioskDo.Name(), Pick: pick}})
		return err
	}
	bothWays(t, func(t *testing.T, start starter) {
		w := newKiosk(t, start, calls(kioskDo.Call, "pay", "ship"), "ship")
		w.fails(kioskOrder, "pay")
		w.breaks()
		w.refused(fork(w, history.PickFirst), "may have acted")
		w.ends("fork", fork(w, history.PickLast), history.Completed, "ship")
	})
	// The history of a completed run does not show its saga. The last step has failed clearly, so only the payment counts.
	for name, pay := range map[string]kioskCode{
		"step": paysInStep(kioskDo),
		"function": func(o *reprise.Orchestration, s *reprise.Saga) error {
			s.OnFailure(o, "pay", func(*reprise.Orchestration) error { return nil })
			return calls(kioskDo.Call, "pay")(o, s)
		},
	} {
		t.Run(name, func(t *testing.T) {
			bothWays(t, func(t *testing.T, start starter) {
				w := newKiosk(t, start, func(o *reprise.Orchestration, s *reprise.Saga) error {
					err := pay(o, s)
					_ = calls(kioskDo.Call, "mail")(o, s) // the order does without it
					return err
				}, "mail")
				_, err := client.Run(t.Context(), w.Client(), kioskOrder, reprise.None{}, client.WithID("order"))
				w.ends("order", err, history.Completed, "pay")
				w.refused(fork(w, history.PickLast), "could undo a step that both share")
			})
		})
	}
}

// A rewound run still matches the filter, and the nodes die one after the other while the job runs.
func TestBulkRerunHandlesEachRunOnceThroughKills(t *testing.T) {
	const runs = 120
	synctest.Test(t, func(t *testing.T) {
		var mu sync.Mutex
		keys := map[string]map[string]bool{}
		ask, approved := reprise.NewActivity[string, string]("ask"), reprise.NewEvent[bool]("approved")
		summary, r := reprise.NewOrchestrator[int, string]("summary"), reprise.NewRegistry()
		reprise.Bind(r, ask, func(ctx context.Context, id string) (string, error) {
			mu.Lock()
			defer mu.Unlock()
			if keys[id] == nil {
				keys[id] = map[string]bool{}
			}
			keys[id][reprise.Attempt(ctx).Key] = true
			return "", nil
		})
		reprise.Bind(r, summary, func(o *reprise.Orchestration, i int) (string, error) {
			if i == runs { // it has no such step
				return "", nil
			}
			text, err := ask.Call(o, fmt.Sprint(i))
			if err == nil && i%3 > 0 {
				_, err = approved.Receive(o).Await(o)
			}
			return text, err
		})
		n := reprisetest.Start(t, r, reprisetest.Nodes(3))
		c, ctx := n.Client(), t.Context()
		for i := range runs + 1 {
			_, err := client.Run(ctx, c, summary, i, client.WithID(history.InstanceID(fmt.Sprint("run-", i))))
			succeeds(t, err)
		}
		time.Sleep(time.Second) // simulated; a job changes instances that were created before it
		succeeds(t, client.Raise(ctx, c, "run-1", approved, true))
		job := api.JobParams{Filter: client.Filter{Name: "summary"}, Change: client.Change{Action: history.Rewind, Guard: &history.Guard{From: "ask"}}, AnyNumber: true}
		dry, err := client.Do(ctx, c, api.PreviewJob, api.JobPreviewParams{JobParams: job})
		if err != nil || dry.Changes() != runs-1 || dry.Skipped != 1 || dry.Rewinds.Objections[history.ObjectionDecision] != 1 {
			t.Fatalf("the dry run: %+v, %+v, %v", dry, dry.Rewinds, err)
		}
		job.Guard = job.Guard.With(history.Decision{Choice: history.Drop, Step: "approved"})
		started, err := client.Do(ctx, c, api.StartJob, job)
		succeeds(t, err)
		for _, name := range []string{"n1", "n2", "n3"} {
			n.Kill(name)
			time.Sleep(3 * time.Second) // simulated, until others lead
			n.Restart(name)
		}
		time.Sleep(time.Minute) // likewise, until the job has ended
		got, err := c.Job(ctx, started.ID)
		if err != nil || got.Status != history.Completed || got.Done != runs || got.Skipped != 1 {
			t.Fatalf("%+v, %v", got, err)
		}
		mu.Lock()
		defer mu.Unlock()
		for i := range runs {
			if n := len(keys[fmt.Sprint(i)]); n != 2 {
				t.Errorf("run %d has asked with %d keys, want 2", i, n)
			}
		}
	})
}

func TestBulkForkIsGuardedForEachRun(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newKiosk(t, startInNode, func(o *reprise.Orchestration, s *reprise.Saga) error {
			if o.InstanceID() == "none" {
				return errors.New("no step")
			}
			return calls(kioskDo.Call, "check", string(o.InstanceID()))(o, s)
		}, "declined", "unknown?")
		for _, id := range []history.InstanceID{"declined", "unknown", "none"} {
			_, err := client.Run(t.Context(), w.Client(), kioskOrder, reprise.None{}, client.WithID(id))
			succeeds(t, err)
		}
		time.Sleep(time.Second) // simulated, until all have failed
		w.ends("none", nil, history.Failed, "check check")
		w.breaks()
		fork := client.Change{Action: history.Fork, Guard: &history.Guard{From: kioskDo.Name(), Pick: history.PickLast}}
		if job := w.changesAll(client.Filter{Name: kioskOrder.Name()}, fork, 1, 1, 1); !job.Plans["unknown"].Has(history.ObjectionRepeats) {
			t.Errorf("the plans are %v", job.Plans)
		}
		w.ends("declined", nil, history.Failed, "declined")
	})
}
