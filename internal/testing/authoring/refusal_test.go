package authoring_test

import (
	"slices"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/engine"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/testing/oldrules"
)

// The leader refuses a decision if the turn is too large. Whatever that decision is, the steps before it are undone.
func TestSagaIsUndoneWhateverIsRefused(t *testing.T) {
	a := accounts.Key("a")
	retries := func(o *reprise.Orchestration) error { _, err := fails.Call(o, "no", always); return err }
	for name, c := range map[string]struct {
		code  func(*reprise.Orchestration) error
		old   bool // it has the old rules
		after int  // so many of its decisions are not refused
	}{
		"activity":  {code: func(o *reprise.Orchestration) error { return errorOf(never.Call(o, reprise.None{})) }},
		"child":     {code: func(o *reprise.Orchestration) error { return errorOf(held.Call(o, 1)) }},
		"operation": {code: func(o *reprise.Orchestration) error { return errorOf(deposit.Call(o, a, 1)) }},
		"timer":     {code: func(o *reprise.Orchestration) error { return o.Sleep(time.Hour) }},
		"in a scope": {code: func(o *reprise.Orchestration) error {
			return o.Scope(func(o *reprise.Orchestration) error { return errorOf(never.Call(o, reprise.None{})) })
		}},
		"section": {code: func(o *reprise.Orchestration) error {
			return reprise.Critical(o, reprise.Lock(a), func(*reprise.Section) error { return nil })
		}},
		"section in a scope": {code: func(o *reprise.Orchestration) error {
			return o.Scope(func(o *reprise.Orchestration) error {
				return reprise.Critical(o, reprise.Lock(a), func(*reprise.Section) error { return nil })
			})
		}},
		"in a scope, under the old rules": {old: true, code: func(o *reprise.Orchestration) error {
			return o.Scope(func(o *reprise.Orchestration) error { return errorOf(never.Call(o, reprise.None{})) })
		}},
		"back-off": {code: retries, after: 1},
		"retry":    {code: retries, after: 2},
	} {
		t.Run(name, func(t *testing.T) {
			var options []reprise.RegistryOption
			if c.old {
				options = append(options, oldrules.Option())
			}
			r := with(func(o *reprise.Orchestration, _ int) (_ any, err error) {
				var saga reprise.Saga
				defer saga.Compensate(o, &err)
				if _, err := reprise.Step(o, &saga, fragilePay, fragileRefund, 1).Await(o); err != nil {
					return nil, err
				}
				return nil, c.code(o)
			}, options...)()
			past := begin(t, r, nil)
			for turn := 0; past[len(past)-1].Body.Kind() != history.KindExecutionCompleted; turn++ {
				var err error
				past, err = advanceWith(func(x *engine.Execution) {
					if x.SetFormatLevel(history.NewestLevel); turn == c.after {
						x.RefuseStart("too much")
					}
				}, r, past, outcomeOf(t, past[len(past)-1]))
				if err != nil {
					t.Fatal(err)
				}
			}
			refunded := slices.ContainsFunc(past, func(e history.Event) bool { return history.StepOf(e.Body) == fragileRefund.Name() })
			if failure := history.FailureIn(past[len(past)-1].Body); !refunded || failure == nil || failure.Type != history.FailureTooLarge {
				t.Errorf("refunded: %t; it ends with %+v", refunded, failure)
			}
		})
	}
}

// The function has succeeded while a step is pending, and the timer that limits the wait for that step is refused.
func TestSagaIsUndoneIfItsLastWaitIsRefused(t *testing.T) {
	r := with(func(o *reprise.Orchestration, _ int) (_ any, err error) {
		var saga reprise.Saga
		defer saga.Compensate(o, &err)
		reprise.Step(o, &saga, fragilePay, fragileRefund, 1)
		return nil, errorOf(double.Call(o, 1))
	})()
	newest := func(x *engine.Execution) { x.SetFormatLevel(history.NewestLevel) }
	past, err := advanceWith(func(x *engine.Execution) { newest(x); x.RefuseStart("too much") }, r, begin(t, r, nil), &history.TaskCompleted{TaskID: 2, Result: history.Payload("2")})
	if err == nil {
		past, err = advanceWith(newest, r, past, &history.TaskCompleted{TaskID: 1, Result: history.Payload("1")})
	}
	if last := past[len(past)-1]; err != nil || history.StepOf(last.Body) != fragileRefund.Name() {
		t.Errorf("it decides %s, %v; want the refund", history.Describe(last), err)
	}
}

// Release 0.6 must be able to replay what is written at its level.
func TestRefusedSectionIsNotCorrectedAtLevel7(t *testing.T) {
	r := with(func(o *reprise.Orchestration, _ int) (any, error) {
		return nil, o.Scope(func(o *reprise.Orchestration) error {
			o.Go(func(o *reprise.Orchestration) { _ = o.Sleep(time.Hour) })
			_, _ = double.Call(o, 1)
			return reprise.Critical(o, reprise.Lock(accounts.Key("a")), func(*reprise.Section) error { return nil })
		})
	})()
	for level, corrected := range map[int]bool{history.NewestLevel - 1: false, history.NewestLevel: true} {
		past, err := advanceWith(func(x *engine.Execution) { x.SetFormatLevel(level); x.RefuseStart("too much") }, r, begin(t, r, nil), &history.TaskCompleted{TaskID: 1, Result: history.Payload("2")})
		if got := len(patchesIn(past)) > 1; err != nil || got != corrected {
			t.Errorf("level %d has the patches %q, %v", level, patchesIn(past), err)
		}
	}
}

// outcomeOf lets a timer fire, and each activity succeed except fails.
func outcomeOf(t *testing.T, decision history.Event) history.Body {
	switch b := decision.Body.(type) {
	case *history.TimerCreated:
		return &history.TimerFired{TimerID: decision.ID, FireAt: b.FireAt}
	case *history.TaskScheduled:
		if b.Name == fails.Name() {
			return &history.TaskFailed{TaskID: decision.ID, Failure: &history.Failure{Message: "no"}}
		}
		return &history.TaskCompleted{TaskID: decision.ID, Result: history.Payload("1")}
	}
	t.Fatalf("the run stands still after %s", history.Describe(decision))
	return nil
}
