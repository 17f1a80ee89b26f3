package ordinary

import (
	"errors"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
)

// Somebody adds 50 to a shelf between the failure and the rewind.
func TestRewindLosesNoUpdate(t *testing.T) {
	stock := reprise.NewEntity[int]("stock")
	shelf, read := stock.Key("a"), reprise.NewOperation[string, int](stock, "read")
	set, add := reprise.NewOperation[int, none](stock, "set"), reprise.NewOperation[int, none](stock, "add")
	restock := func(o *orch, reader string, more int, between func() error) error {
		return reprise.Critical(o, reprise.Lock(shelf), func(s *reprise.Section) error {
			n, err := reprise.Do(s, shelf, read, reader)
			if err = errors.Join(err, between()); err != nil {
				return err
			}
			return errorOf(reprise.Do(s, shelf, set, n+more))
		})
	}
	nothing := func() error { return nil }
	ignoreSet := history.Decision{Choice: history.Ignore, Step: "set"}
	for name, c := range map[string]struct {
		code      func(*outage, *orch) error
		decisions []history.Decision
		want      string // whether the rewind is refused, the status, and the stock
	}{
		"a failure before the write": {func(w *outage, o *orch) error {
			return restock(o, "", 1, func() error { return w.do(o, "ship:1!") })
		}, nil, "[true Failed 50]"},
		"a failed call before the read": {func(w *outage, o *orch) error {
			return errors.Join(w.do(o, "ship:1!"), reprise.Critical(o, reprise.Lock(shelf), func(s *reprise.Section) error {
				return errors.Join(errorOf(reprise.Do(s, shelf, add, -1)), errorOf(reprise.Do(s, shelf, read, "")))
			}))
		}, nil, "[true Failed 50]"},
		"another input of the write": {func(w *outage, o *orch) error {
			return errors.Join(restock(o, "", choose(w, 1, 2), nothing), w.do(o, "ship:1!"))
		}, []history.Decision{ignoreSet}, "[false Failed 51]"},
		"another input of both": {func(w *outage, o *orch) error {
			return errors.Join(restock(o, choose(w, "old", "new"), choose(w, 1, 2), nothing), w.do(o, "ship:1!"))
		}, []history.Decision{ignoreSet, {Choice: history.KeepResult, Step: "read"}}, "[false Failed 51]"},
		"a read from outside": {func(w *outage, o *orch) error {
			if err := w.do(o, "ship:1!"); err != nil {
				return errors.Join(err, errorOf(read.Call(o, shelf, "")))
			}
			return restock(o, "", 1, nothing)
		}, []history.Decision{{Choice: history.RunAgain, Step: "ship"}, {Choice: history.Ignore, Step: "read"}}, "[false Failed 50]"},
		"an old section and a new one": {func(w *outage, o *orch) error {
			if err := errors.Join(restock(o, "", 1, nothing), w.do(o, "ship:1!")); err != nil {
				return err
			}
			return restock(o, "", 1, nothing)
		}, nil, "[false Completed 52]"},
	} {
		t.Run(name, func(t *testing.T) {
			simulated(t, func(t *testing.T, r *registry) {
				w := newOutage(r, asActivity)
				reprise.Bind(r, read, func(_ *reprise.EntityContext, n *int, _ string) (int, error) { return *n, nil })
				reprise.Bind(r, set, func(_ *reprise.EntityContext, n *int, to int) (none, error) { *n = to; return none{}, nil })
				reprise.Bind(r, add, func(_ *reprise.EntityContext, n *int, more int) (none, error) {
					if *n+more < 0 {
						return none{}, ErrDeclined
					}
					*n += more
					return none{}, nil
				})
				order := orchestrator(r, "order", func(o *orch, _ none) (_ none, err error) {
					var saga reprise.Saga
					defer saga.Compensate(o, &err)
					if _, err := reprise.Step(o, &saga, w.steps["pay"], w.refund, "A").Await(o); err != nil {
						return none{}, err
					}
					return none{}, c.code(w, o)
				})
				cl, ctx := start(t, r), within(t, time.Hour)
				run(t, cl, order, "a", none{})
				get(cl.Wait(ctx, "a"))(t)
				get(client.CallEntity(ctx, cl, shelf, add, 50))(t)
				w.repaired.Store(true)
				err := cl.RewindWith(ctx, "a", client.RewindOptions{Undone: history.RedoUndone, Guard: &history.Guard{Decisions: c.decisions}})
				time.Sleep(time.Minute) // of simulated time, until the run ends or parks
				expect(t, describe(cl, "a"), []any{errors.Is(err, client.ErrRefused), stateOf(t, cl), get(client.CallEntity(ctx, cl, shelf, read, ""))(t)}, c.want)
			})
		})
	}
}
