package ordinary

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/reprisetest"
)

func sleepsADay(o *orch) error { return o.Sleep(day) }

// paid has a saga that succeeds.
var paid = inSaga(func(*orch, *reprise.Saga) error { return nil })

// inTurn calls functions until one fails.
func inTurn(all ...func(*orch) error) func(*orch) error {
	return func(o *orch) error {
		for _, fn := range all {
			if err := fn(o); err != nil {
				return err
			}
		}
		return nil
	}
}

// The parent is canceled after a minute. Its undo of the child is "-child".
func TestParentUndoesAChildOnlyInDoubt(t *testing.T) {
	child, inner := reprise.NewOrchestrator[int, none]("child"), reprise.NewOrchestrator[int, none]("inner")
	list := reprise.NewActivity[int, reprise.Page[string, int]]("list", reprise.NoEffect())
	pays := inSaga(func(o *orch, _ *reprise.Saga) error { return sleepsADay(o) })
	calls := func(a reprise.Activity[string, none], opts ...reprise.ActivityOption) func(*orch) error {
		return func(o *orch) error { return errorOf(a.Call(o, "x", opts...)) }
	}
	step := func(do, undo reprise.Activity[string, none], opts ...reprise.ActivityOption) func(*orch) error {
		return func(o *orch) (err error) {
			var saga reprise.Saga
			defer saga.Compensate(o, &err)
			if _, err := reprise.Step(o, &saga, do.With(opts...), undo, "x").Await(o); err != nil {
				return err
			}
			return sleepsADay(o)
		}
	}
	ignores := func(fn func(*orch) error) func(*orch) error { return func(o *orch) error { _ = fn(o); return nil } }
	callsInner := func(o *orch) error { return errorOf(inner.Call(o, 0)) }
	fails := func(*orch) error { return ErrDeclined }
	for name, s := range map[string]struct {
		code, inner func(*orch) error
		retries     bool
		meanwhile   func(*testing.T, *client.Client)
		effects     string
	}{
		"it has done nothing":         {code: sleepsADay},
		"it has only read":            {code: inTurn(calls(Quick, reprise.NoEffect()), sleepsADay), effects: "x"},
		"it was still reading":        {code: calls(Endless, reprise.NoEffect())},
		"its call never began":        {code: calls(Unbound)},
		"its call was declined":       {code: inTurn(ignores(calls(Declining)), sleepsADay)},
		"it has undone its step":      {code: pays, effects: "pay -pay"},
		"it has undone a local step":  {code: step(Quick, Undo, reprise.Local()), effects: "x -x"},
		"it has undone an open step":  {code: step(Endless, Undo), effects: "-x"},
		"it has undone a lost answer": {code: step(Unanswered, Undo, reprise.Retry(1, 0)), effects: "-x"},
		"its child has undone all":    {code: callsInner, inner: pays, effects: "pay -pay"},

		"a call stands":                {code: inTurn(calls(Quick), pays), effects: "x pay -pay -child"},
		"a local call stands":          {code: inTurn(calls(Quick, reprise.Local()), sleepsADay), effects: "x -child"},
		"a call was open":              {code: calls(Endless), effects: "-child"},
		"an earlier saga stands":       {code: inTurn(paid, pays), effects: "pay pay -pay -child"},
		"its undo has failed":          {code: step(Quick, Declining), effects: "x -child"},
		"its step runs on":             {code: inTurn(func(o *orch) error { return o.Sleep(59 * time.Second) }, step(Deaf, Undo)), effects: "-x x -child"},
		"its child has left something": {code: callsInner, inner: inTurn(calls(Quick), sleepsADay), effects: "x -child"},
		"its child has failed halfway": {code: inTurn(ignores(callsInner), sleepsADay), inner: inTurn(calls(Quick), fails), effects: "x -child"},
		"it passes on the error of its child": {code: inTurn(calls(Quick), func(o *orch) error {
			return errorOf(inner.Call(o, 0, reprise.Timeout(time.Second)))
		}), inner: sleepsADay, effects: "x -child"},
		"it has sent an event": {code: inTurn(func(o *orch) error { return Approved.Send(o, "other", none{}) }, sleepsADay), effects: "-child"},
		"it has sent a signal": {code: inTurn(func(o *orch) error {
			return reprise.NewOperation[int, none](reprise.NewEntity[int]("purse"), "deposit").Signal(o, purse, 1)
		}, sleepsADay), effects: "-child"},
		"it has published an item": {code: inTurn(func(o *orch) error { return reprise.NewStream[int]("news").Publish(o, 1) }, sleepsADay),
			effects: "-child"},
		"an item of its batch stands": {code: func(o *orch) error { return errorOf(reprise.Batch(o, list, Quick, reprise.Limit(1))) },
			effects: "x -child"},
		"it has started a detached run": {code: inTurn(func(o *orch) error { return errorOf(inner.StartDetached(o, 0)) }, sleepsADay),
			inner: sleepsADay, effects: "-child"},
		"it has started a run with an event": {code: inTurn(func(o *orch) error {
			return reprise.StartAndSend(o, inner, 0, Approved, none{}, reprise.ChildID("other"))
		}, sleepsADay), inner: sleepsADay, effects: "-child"},
		"it reports a doubt of its own": {code: func(*orch) error { return reprise.ErrOutcomeUnknown }, effects: "-child"},
		"it has acted in its cleanup":   {code: func(o *orch) error { return errors.Join(sleepsADay(o), say(o, "x")) }, effects: "x -child"},
		"it has continued as new":       {code: inTurn(calls(Quick), func(o *orch) error { return child.ContinueAsNew(o, 1) }), effects: "x -child"},
		"an earlier try has acted": {retries: true, code: func(o *orch) error {
			if o.Now().Second() < 10 {
				return inTurn(calls(Quick), fails)(o)
			}
			return sleepsADay(o)
		}, effects: "x -child"},
		"it was terminated": {code: sleepsADay, meanwhile: func(t *testing.T, c *client.Client) { must(t, c.Terminate(t.Context(), "child", nil)) },
			effects: "-child"},
	} {
		t.Run(name, func(t *testing.T) {
			simulated(t, func(t *testing.T, r *registry) {
				effects, ping := bindStory(r), reprise.NewQuery[none, none]("ping")
				reprise.Bind(r, list, func(ctx context.Context, page int) (reprise.Page[string, int], error) {
					return reprise.Page[string, int]{Items: []string{"x"}, Next: 1}, spend(ctx, time.Duration(page)*day)
				})
				reprise.Bind(r, inner, func(o *orch, _ int) (none, error) { return none{}, s.inner(o) })
				reprise.Bind(r, child, func(o *orch, round int) (none, error) {
					if round > 0 {
						return none{}, sleepsADay(o)
					}
					return none{}, s.code(o)
				})
				undo := orchestrator(r, "undo child", func(o *orch, _ int) (none, error) { return Undo.Call(o, "child") })
				reprise.Bind(r, Story, func(o *orch, _ int) (_ none, err error) {
					ping.Handle(o, func(none) (none, error) { return none{}, nil })
					var saga reprise.Saga
					defer saga.Compensate(o, &err)
					opts := []reprise.ChildOption{reprise.ChildID("child")}
					if s.retries {
						opts = append(opts, reprise.Retry(2, 20*time.Second))
					}
					return reprise.Step(o, &saga, child.With(opts...), undo, 0).Await(o)
				})
				n := reprisetest.Start(t, r)
				h := run(t, n.Client(), Story, "story", 0)
				if time.Sleep(time.Second); s.meanwhile != nil { // simulated, as in the whole file; the child has begun
					s.meanwhile(t, n.Client())
				}
				time.Sleep(59 * time.Second) // the minute is over
				_ = h.Cancel(t.Context())    // it may have failed
				_, _ = h.Result(within(t, time.Hour))
				time.Sleep(2 * time.Minute) // for late effects
				n.Crash()
				get(client.Query(t.Context(), n.Client(), "story", ping, none{}))(t) // replays the history
				expect(t, describe(n.Client(), "story"), effects.all(), "["+s.effects+"]")
			})
		})
	}
}

func TestCancellationCutsTheWorkOfAnEvent(t *testing.T) {
	const named = `the work of event "approved" was canceled before it had finished`
	loop := func(work func(*orch) error) func(*orch) {
		return func(o *orch) {
			for errorOf(Approved.Await(o)) == nil && work(o) == nil {
			}
		}
	}
	beside := func(fn func(*orch)) func(*orch) error { return func(o *orch) error { o.Go(fn); return sleepsADay(o) } }
	then := func(t *testing.T, c *client.Client) { approves(t, c); time.Sleep(time.Second); cancels(t, c) } // the work has begun
	transfer := func(o *orch) error { return steps(o, "debit", "credit") }
	waiting := func(o *orch) error { return errorOf(Unbound.Call(o, "")) }
	const now, later = "Canceled 2s canceled", "Canceled 11s canceled"
	tell(t, map[string]story{
		"between two steps": {beside(loop(transfer)), then, later, "debit", named},
		"before its step":   {beside(loop(waiting)), then, now, "", named},
		"in a pause":        {beside(loop(inTurn(sleepsADay, transfer))), then, now, "", named},
		"not awaited":       {beside(loop(func(o *orch) error { Unbound.Start(o, ""); return nil })), then, now, "", named},
		"in the background": {func(o *orch) error { o.Background(loop(transfer)); return sleepsADay(o) }, then, later, "debit", named},
		"undone":            {beside(loop(inSaga(func(o *orch, _ *reprise.Saga) error { return waiting(o) }))), then, now, "pay -pay", named},
		"handed to a worker": {func(o *orch) error {
			work := reprise.NewChannel[none](9)
			o.Go(func(o *orch) {
				for errorOf(work.Receive(o)) == nil && transfer(o) == nil {
				}
			})
			loop(func(o *orch) error { return work.Send(o, none{}) })(o)
			return o.Canceled()
		}, then, later, "debit", named},
		"a coroutine for each": {func(o *orch) error {
			loop(func(o *orch) error { o.Go(func(o *orch) { _ = transfer(o) }); return nil })(o)
			return o.Canceled()
		}, then, later, "debit", named},
		"a received update": {beside(func(o *orch) {
			if asked, err := Pay.Receive(o).Await(o); err == nil {
				asked.Reply(none{}, nil)
				_ = transfer(o)
			}
		}), func(t *testing.T, c *client.Client) { pays(t, c); time.Sleep(time.Second); cancels(t, c) }, // the work has begun
			later, "debit", `the work of update "pay" was canceled before it had finished`},
		"the run fails": {func(o *orch) error { o.Go(loop(transfer)); return failAfter(o, 2*time.Second) }, approves, "Failed 11s declined", "debit", named},
		"a time limit": {func(o *orch) error { _ = o.Within(2*time.Second, beside(loop(transfer))); return nil },
			approves, "Completed 11s", "debit", named},

		"it is done":           {beside(loop(func(o *orch) error { return say(o, "a") })), then, now, "a", ""},
		"its last step ends":   {beside(loop(func(o *orch) error { return steps(o, "a") })), then, later, "a", ""},
		"it is shielded":       {beside(loop(func(o *orch) error { return o.Shielded(transfer) })), then, "Canceled 21s canceled", "debit credit", ""},
		"no event":             {beside(loop(transfer)), cancels, "Canceled 1s canceled", "", ""},
		"the run's own course": {inTurn(func(o *orch) error { return errorOf(Approved.Await(o)) }, waiting), then, now, "", ""},
		"a part of that course": {inTurn(func(o *orch) error { return errorOf(Approved.Await(o)) }, beside(func(o *orch) { _ = waiting(o) })),
			then, now, "", ""},
		"its own time limit": {beside(loop(func(o *orch) error { _ = o.Within(time.Second/2, sleepsADay); return nil })),
			then, now, "", ""},
	})
}

func TestSagaThatSucceedsDespiteACancellation(t *testing.T) {
	const stands = `activity "quick" may not have been undone activity "stubborn" may not have been undone`
	const now, later = "Canceled 1s canceled", "Canceled 10s canceled"
	ships := inSaga(func(o *orch, s *reprise.Saga) error {
		return errorOf(reprise.Step(o, s, Stubborn, Undo, "ship").Await(o))
	})
	tell(t, map[string]story{
		"in a helper":           {inTurn(ships, sleepsADay), cancels, later, "pay ship", stands},
		"in a scope":            {inTurn(func(o *orch) error { return o.Scope(ships) }, sleepsADay), cancels, later, "pay ship", stands},
		"inside another saga":   {inSaga(func(o *orch, _ *reprise.Saga) error { return inTurn(ships, sleepsADay)(o) }), cancels, later, "pay pay ship -pay", stands},
		"after an earlier saga": {inTurn(paid, ships, sleepsADay), cancels, later, "pay pay ship", stands},

		"a subscription ends between two rounds": {inTurn(paid, paid, sleepsADay), cancels, now, "pay pay", ""},
		"the run completes":                      {func(o *orch) error { _ = inTurn(ships, sleepsADay)(o); return nil }, cancels, "Completed 10s", "pay ship", ""},
		"it is a cleanup":                        {func(o *orch) error { return errors.Join(sleepsADay(o), o.Shielded(paid)) }, cancels, now, "pay", ""},
		"OnFailure undoes it": {func(o *orch) (err error) {
			var saga reprise.Saga
			defer saga.Compensate(o, &err)
			if err := ships(o); err != nil {
				return err
			}
			saga.OnFailure(o, "payment", func(o *orch) error { return errorOf(Undo.Call(o, "pay")) })
			return sleepsADay(o)
		}, cancels, later, "pay ship -pay", ""},
	})
}

// The starter is not told, so the start must show among what nobody has handled.
func TestDetachedStartWithAnIDInUse(t *testing.T) {
	simulated(t, func(t *testing.T, r *registry) {
		job := orchestrator(r, "job", func(o *orch, _ int) (none, error) { return none{}, sleepsADay(o) })
		starter := orchestrator(r, "starter", func(o *orch, _ none) (none, error) {
			_, first := job.StartDetached(o, 1, reprise.ChildID("job"))
			_, second := job.StartDetached(o, 2, reprise.ChildID("job"))
			return none{}, errors.Join(first, second)
		})
		c := start(t, r)
		get(run(t, c, starter, "a", none{}).Result(t.Context()))(t)
		time.Sleep(time.Minute) // the start reaches the other run
		var inputs []string
		for f, err := range c.DroppedEvents(t.Context(), "job") {
			must(t, err)
			inputs = append(inputs, string(f.Input))
		}
		expect(t, "dropped starts", inputs, "[2]")
		troubles := get(c.Overview(t.Context()))(t).Troubles
		expect(t, "the overview has it", len(troubles) == 1 && troubles[0].Kind == history.TroubleEvent, "true")
	})
}

// A rewind takes the call of the child out of its history. The effect is still in force.
func TestParentUndoesAChildThatWasRewound(t *testing.T) {
	simulated(t, func(t *testing.T, r *registry) {
		w := newOutage(r, asActivity)
		child := orchestrator(r, "child", func(o *orch, _ string) (none, error) {
			if err := o.Sleep(time.Second); err != nil {
				return none{}, err
			}
			return none{}, choose(w, func(o *orch) error { return w.do(o, "pay:A", "ship:A!") }, sleepsADay)(o)
		})
		order := orchestrator(r, "order", func(o *orch, _ none) (_ none, err error) {
			var saga reprise.Saga
			defer saga.Compensate(o, &err)
			return reprise.Step(o, &saga, child, w.refund, "A").Await(o)
		})
		c := start(t, r)
		h := run(t, c, order, "a", none{})
		time.Sleep(time.Minute) // the child has paid
		w.repaired.Store(true)
		must(t, c.RewindWith(t.Context(), "a", client.RewindOptions{Guard: &history.Guard{From: "pay"}, Undone: history.Undone("").AllowRepeats()}))
		time.Sleep(time.Minute) // the rewound child sleeps
		must(t, h.Cancel(t.Context()))
		time.Sleep(time.Hour) // the saga ends
		expect(t, describe(c, "a"), w.effects.all(), "[pay:A refund:A]")
	})
}

// The child has undone its own step, so the parent has not undone the child. A rewind must still redo that step.
func TestRewindRedoesAChildThatHasLeftNothing(t *testing.T) {
	simulated(t, func(t *testing.T, r *registry) {
		w := newOutage(r, asActivity)
		child := orchestrator(r, "child", func(o *orch, in string) (_ none, err error) {
			var saga reprise.Saga
			defer saga.Compensate(o, &err)
			if _, err := reprise.Step(o, &saga, w.steps["pay"], w.refund, in).Await(o); err != nil {
				return none{}, err
			}
			return Approved.Await(o)
		})
		order := orchestrator(r, "order", func(o *orch, _ none) (_ none, err error) {
			var saga reprise.Saga
			defer saga.Compensate(o, &err)
			if _, err := reprise.Step(o, &saga, child.With(reprise.ChildID("child")), w.refund, "A").Await(o); err != nil {
				return none{}, err
			}
			return none{}, w.do(o, "mail:done")
		})
		c := start(t, r)
		h := run(t, c, order, "a", none{})
		time.Sleep(time.Minute) // the child has paid
		must(t, h.Cancel(t.Context()))
		time.Sleep(time.Hour) // the saga ends
		expect(t, describe(c, "a"), w.effects.all(), "[pay:A refund:A]")
		must(t, c.RewindWith(t.Context(), "a", client.RewindOptions{Undone: history.RedoUndone.AllowRepeats()}))
		time.Sleep(10 * time.Second) // the child waits again
		raise(t, c, "child", Approved, none{})
		time.Sleep(time.Hour) // the run ends
		expect(t, describe(c, "a"), w.effects.all(), "[pay:A refund:A pay:A mail:done]")
	})
}
