package reprisetest_test

import (
	"errors"
	"fmt"
	"testing"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
)

func TestFailedSectionNamesItsChanges(t *testing.T) {
	type (
		orch    = reprise.Orchestration
		section = reprise.Section
	)
	account, errClosed := reprise.NewEntity[int]("account"), reprise.NewError("closed", "the account is closed")
	add := reprise.NewOperation[int, int](account, "add")
	ann, closed, fresh := account.Key("ann"), account.Key("closed"), account.Key("fresh")
	book := func(s *section, to reprise.EntityRef[int], cents int) error {
		_, err := reprise.Do(s, to, add, cents)
		return err
	}
	locked := func(fn func(*orch, *section) error) func(*orch) error {
		return func(o *orch) error {
			return reprise.Critical(o, reprise.Lock(ann, closed, fresh), func(s *section) error { return fn(o, s) })
		}
	}
	transfer := func(_ *orch, s *section) error { return errors.Join(book(s, ann, -10), book(s, closed, 10)) }
	const lost = `[operation "add" of @account@ann may not have been undone]`
	for name, c := range map[string]struct {
		code    func(*orch) error
		toCheck string
		balance int
	}{
		"half a transfer":   {locked(transfer), lost, 90},
		"the run completes": {func(o *orch) error { _ = locked(transfer)(o); return nil }, lost, 90},
		"side by side": {locked(func(o *orch, s *section) error {
			_, err := reprise.All(o, reprise.StartIn(s, closed, add, 10), reprise.StartIn(s, ann, add, -10))
			return err
		}), lost, 90},
		"an error of the code": {locked(func(_ *orch, s *section) error { return errors.Join(book(s, ann, -5), book(s, ann, -5), errClosed) }), lost, 90},
		"a read is no repair":  {locked(func(o *orch, s *section) error { return errors.Join(transfer(o, s), book(s, ann, 0)) }), lost, 90},
		"an operation that nobody awaits": {locked(func(_ *orch, s *section) error {
			reprise.StartIn(s, closed, add, 10)
			return book(s, ann, -10)
		}), `[operation "add" of @account@closed failed, and the code never looked at its error]`, 90},

		"it succeeds":            {locked(func(_ *orch, s *section) error { return errors.Join(book(s, ann, -10), book(s, fresh, 10)) }), "[]", 90},
		"it only reads":          {locked(func(_ *orch, s *section) error { return errors.Join(book(s, ann, 0), book(s, fresh, 0), errClosed) }), "[]", 100},
		"undone by hand":         {locked(func(o *orch, s *section) error { return errors.Join(transfer(o, s), book(s, ann, 10)) }), "[]", 100},
		"it records its failure": {locked(func(_ *orch, s *section) error { return errors.Join(book(s, closed, 10), book(s, fresh, 1)) }), "[]", 100},
		"a saga inside": {locked(func(o *orch, s *section) (err error) {
			var saga reprise.Saga
			defer saga.Compensate(o, &err)
			saga.OnFailure(o, "the withdrawal", func(*orch) error { return book(s, ann, 10) })
			return errors.Join(book(s, ann, -10), errClosed)
		}), "[]", 100},
		"a saga around it": {func(o *orch) (err error) {
			var saga reprise.Saga
			defer saga.Compensate(o, &err)
			saga.OnFailure(o, "the withdrawal", func(o *orch) error { _, err := add.Call(o, ann, 10); return err })
			return locked(transfer)(o)
		}, "[]", 100},
	} {
		t.Run(name, func(t *testing.T) {
			bothWays(t, func(t *testing.T, start starter) {
				r, move := reprise.NewRegistry(), reprise.NewOrchestrator[reprise.None, reprise.None]("move")
				reprise.Bind(r, add, func(e *reprise.EntityContext, balance *int, cents int) (int, error) {
					if e.Key() == "closed" {
						return 0, errClosed
					}
					*balance += cents
					return *balance, nil
				})
				reprise.Bind(r, move, func(o *orch, _ reprise.None) (reprise.None, error) {
					err := c.code(o)
					_ = o.Sleep(1) // a turn of its own, for a replay
					return reprise.None{}, err
				})
				cl := start(t, r).Client()
				if _, err := client.CallEntity(t.Context(), cl, ann, add, 100); err != nil {
					t.Fatal(err)
				}
				if _, err := client.Execute(t.Context(), cl, move, reprise.None{}, client.WithID("move")); errors.Is(err, reprise.ErrOutcomeUnknown) {
					t.Errorf("all outcomes are known, but: %v", err)
				}
				in, err := cl.Status(t.Context(), "move")
				if got := fmt.Sprint(in.ToCheck); err != nil || got != c.toCheck {
					t.Errorf("to check: %s, %v; want %s", got, err, c.toCheck)
				}
				if balance, err := client.CallEntity(t.Context(), cl, ann, add, 0); err != nil || balance != c.balance {
					t.Errorf("ann has %d, %v; want %d", balance, err, c.balance)
				}
			})
		})
	}
}
