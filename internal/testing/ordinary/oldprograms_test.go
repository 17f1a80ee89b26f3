package ordinary

// Programs that are correct under the old rules, and to which today's rules would give another meaning.

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/oldruns"
)

var (
	Changed = reprise.NewEvent[none]("changed")
	Noted   = reprise.NewEvent[string]("noted")
)

// oldProgram starts a program, sends it something after a second, and expects its result ten seconds later.
func oldProgram(t *testing.T, right string, bind func(*registry) func(*orch, none) (string, error), send func(*testing.T, *client.Client)) {
	underOldRules(t, func(t *testing.T, r *registry) {
		Old := orchestrator(r, "old", bind(r))
		c := start(t, r)
		h := run(t, c, Old, "old", none{})
		if time.Sleep(time.Second); send != nil {
			send(t, c)
		}
		result, _ := h.Result(within(t, 10*time.Second))
		expect(t, describe(c, "old"), result, right)
		time.Sleep(time.Minute) // activities end
	})
}

func TestOldStopBeforeABacklog(t *testing.T) {
	oldProgram(t, "stop", func(*registry) func(*orch, none) (string, error) {
		return func(o *orch, _ none) (string, error) {
			slept := o.Sleep(2 * time.Second)
			first, err := oldruns.Select(o, Changed.Receive(o), Noted.Receive(o))
			if err := errors.Join(slept, err); err != nil {
				return "", err
			}
			return []string{"stop", "work"}[first], nil
		}
	}, func(t *testing.T, c *client.Client) {
		raise(t, c, "old", Noted, "work")
		raise(t, c, "old", Changed, none{})
	})
}

func TestOldLoserOfFirstKeepsItsPlace(t *testing.T) {
	oldProgram(t, "ab", func(*registry) func(*orch, none) (string, error) {
		return func(o *orch, _ none) (string, error) {
			first := Noted.Receive(o)
			_, _ = reprise.First(o, first, o.Timer(time.Millisecond))
			both, err := reprise.All(o, first, Noted.Receive(o))
			return both[0] + both[1], err
		}
	}, func(t *testing.T, c *client.Client) { raise(t, c, "old", Noted, "a"); raise(t, c, "old", Noted, "b") })
}

func TestOldTimeoutLeavesASlowCleanupBehind(t *testing.T) {
	oldProgram(t, "went on", func(r *registry) func(*orch, none) (string, error) {
		Slow := orchestrator(r, "slow", func(o *orch, _ none) (none, error) {
			return none{}, o.Shielded(func(o *orch) error { return o.Sleep(day) })
		})
		return func(o *orch, _ none) (string, error) {
			_, _ = reprise.WithTimeout(o, time.Second, Slow.Start(o, none{}))
			return "went on", nil
		}
	}, nil)
}

func TestOldReturnEndsABackgroundActivity(t *testing.T) {
	oldProgram(t, "done", func(r *registry) func(*orch, none) (string, error) {
		renew := activity(r, "renew a lease", func(ctx context.Context, _ none) (none, error) { return none{}, spend(ctx, day) })
		return func(o *orch, _ none) (string, error) { renew.Start(o, none{}); return "done", o.Sleep(time.Second) }
	}, nil)
}

func TestOldHandlerThatAScopeHasSet(t *testing.T) {
	Set := reprise.NewUpdate[string, none]("set")
	oldProgram(t, "new", func(*registry) func(*orch, none) (string, error) {
		return func(o *orch, _ none) (value string, err error) {
			_ = o.Scope(func(o *orch) error {
				Set.Handle(o, func(v string) (none, error) { value = v; return none{}, nil })
				return nil
			})
			err = o.WaitUntil(func() bool { return value != "" })
			return value, err
		}
	}, func(t *testing.T, c *client.Client) { _, _ = client.Update(t.Context(), c, "old", Set, "new") })
}

func TestOldTimeLimitEndsACallAtOnce(t *testing.T) {
	oldProgram(t, "done", func(r *registry) func(*orch, none) (string, error) {
		a, advice := newAgency(r, 0), stubborn(r, "advice", 20*time.Second, &ledger[string]{})
		return func(o *orch, _ none) (_ string, err error) {
			var saga reprise.Saga
			defer saga.Compensate(o, &err)
			err = a.step(o, &saga, "room")
			_ = o.Within(time.Second, func(o *orch) error { return errorOf(advice.Call(o, "")) })
			return "done", err
		}
	}, nil)
}

// The undo needs the output of a step that is still running when another fails.
func TestOldUndoGetsTheOutputOfAParallelStep(t *testing.T) {
	oldProgram(t, "receipt", func(r *registry) func(*orch, none) (string, error) {
		var refunds ledger[reprise.Undo[none, string]]
		charge := activity(r, "charge", func(ctx context.Context, _ none) (string, error) { return "receipt", spend(ctx, 3*time.Second) })
		refund, fail := noting(r, "refund", 0, &refunds), declining(r, time.Second)
		refunded := activity(r, "refunded", func(context.Context, none) (string, error) { return refunds.all()[0].Output, nil })
		return func(o *orch, _ none) (string, error) {
			var saga reprise.Saga
			reprise.StepWithOutput(o, &saga, charge, refund, none{})
			_, err := fail.Call(o, none{})
			saga.Compensate(o, &err)
			return refunded.Call(o, none{})
		}
	}, nil)
}

func TestOldFunctionThatHasActedIsRefunded(t *testing.T) {
	underOldRules(t, story{code: func(o *orch) error {
		pay := func() error {
			if err := o.Shielded(func(o *orch) error { return steps(o, "charge") }); err != nil {
				return err
			}
			return steps(o, "receipt")
		}
		if err := pay(); err != nil && !errors.Is(err, reprise.ErrNotBegun) {
			return say(o, "refund")
		}
		return nil
	}, meanwhile: cancels, end: "Completed 10s", effects: "charge refund"}.run)
}
