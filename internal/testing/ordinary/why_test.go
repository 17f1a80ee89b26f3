package ordinary

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
)

func TestWhyExplainsTheEndOfWork(t *testing.T) {
	slow, change := reprise.NewActivity[none, none]("slow"), reprise.NewUpdate[none, none]("change")
	handle := func(o *orch) error {
		change.Handle(o, func(none) (none, error) { return none{}, nil })
		return nil
	}
	sleep := func(o *orch) error { return o.Sleep(day) }
	call := func(opts ...reprise.ActivityOption) func(*orch) error {
		return func(o *orch) error { return errorOf(slow.Call(o, none{}, opts...)) }
	}
	const unknown = `the outcome of activity "slow" (task 1) is unknown`
	for name, c := range map[string]struct {
		code              func(*orch) error
		cancel, terminate bool
		has, lacks        string
	}{
		"ended handler":    {has: "timer", lacks: "update", code: func(o *orch) error { return errors.Join(o.Scope(handle), sleep(o)) }},
		"new handler":      {has: `update "change"`, code: func(o *orch) error { return errors.Join(o.Scope(handle), handle(o), sleep(o)) }},
		"canceled handler": {cancel: true, has: "slow", lacks: "update", code: func(o *orch) error { return errors.Join(handle(o), call()(o)) }},
		"nothing but an ended handler": {has: "deadlock", code: func(o *orch) (err error) {
			defer func() { err = fmt.Errorf("%v", recover()) }() // a parked run would fail the test
			return errors.Join(o.Scope(handle), o.WaitUntil(func() bool { return false }))
		}},
		"returned": {has: "the end of a block, which is canceled unless", lacks: "update", code: func(o *orch) error {
			o.Go(func(o *orch) { _ = call()(o) })
			return handle(o)
		}},
		"section": {cancel: true, has: "a critical section in its grace, which is canceled unless", code: func(o *orch) error {
			return reprise.Critical(o, reprise.Lock(purse), func(*reprise.Section) error { return call()(o) })
		}},
		"joined errors":              {has: `"one; two"`, code: func(*orch) error { return errors.Join(errors.New("one"), errors.New("two")) }},
		"terminated in a grace":      {cancel: true, terminate: true, has: unknown, code: call()},
		"terminated after a timeout": {terminate: true, has: unknown, code: call(reprise.Timeout(time.Second))},
		"terminated in a read":       {cancel: true, terminate: true, has: "Terminated", lacks: "Check", code: call(reprise.NoEffect())},
	} {
		t.Run(name, func(t *testing.T) {
			simulated(t, func(t *testing.T, r *registry) {
				newPurses(r)
				reprise.Bind(r, slow, func(context.Context, none) (none, error) { return none{}, spend(t.Context(), time.Minute) })
				order := orchestrator(r, "order", func(o *orch, _ none) (none, error) { return none{}, c.code(o) })
				cl := start(t, r)
				h := run(t, cl, order, "a", none{})
				if time.Sleep(time.Second); c.cancel {
					must(t, h.Cancel(t.Context()))
				}
				if time.Sleep(5 * time.Second); c.terminate {
					must(t, h.Terminate(t.Context(), ""))
				}
				time.Sleep(time.Second)
				got := strings.Join(get(cl.Why(t.Context(), "a"))(t).Sentences, " ")
				if !strings.Contains(got, c.has) || c.lacks != "" && strings.Contains(got, c.lacks) {
					t.Errorf("got %s; want %q and not %q", got, c.has, c.lacks)
				}
			})
		})
	}
}

func TestWhyTellsOfACancellationThatCameTooLate(t *testing.T) {
	simulated(t, func(t *testing.T, r *registry) {
		bindStory(r)
		ship := orchestrator(r, "ship", func(o *orch, _ none) (none, error) { return Stubborn.Call(o, "parcel") })
		c := start(t, r)
		h := run(t, c, ship, "story", none{})
		time.Sleep(time.Second) // simulated; the parcel is leaving
		cancels(t, c)
		get(h.Result(t.Context()))(t)
		expect(t, "why", get(c.Why(t.Context(), "story"))(t).Sentences[:2], "[story has ended: Completed. It was canceled, but its code has returned success anyway.]")
	})
}
