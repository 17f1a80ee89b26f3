//go:build long

package reprisetest_test

import (
	"errors"
	"testing"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
)

// An order that comes twice is charged once, unless the caller wants it again.
func TestOrderComesTwice(t *testing.T) {
	bothWays(t, func(t *testing.T, start starter) {
		r, charged := shop() // needs three attempts
		c := start(t, r).Client()
		place := func(opts ...client.StartOption) (client.Handle[string], error) {
			return client.Run(t.Context(), c, fulfil, order{"1", 500}, append(opts, client.WithID("o1"))...)
		}
		first, err := place()
		if err != nil {
			t.Fatal(err)
		}
		receipt, err := first.Result(t.Context())
		if err != nil {
			t.Fatal(err)
		}

		var exists *client.ExistsError
		if _, err := place(); !errors.Is(err, client.ErrExists) || !errors.As(err, &exists) || exists.Instance.Status != history.Completed {
			t.Errorf("started again: %v", err)
		}
		for _, opts := range [][]client.StartOption{{client.StartOnce("o1")}, {client.ReplaceExisting(history.Failed), client.StartOnce("o1")}} {
			same, err := place(opts...)
			if err != nil {
				t.Fatal(err)
			}
			if got, err := same.Result(t.Context()); got != receipt || err != nil {
				t.Errorf("the existing order: %q, %v; want %q", got, err, receipt)
			}
		}
		if n := charged.Load(); n != 3 {
			t.Errorf("%d attempts to charge, want 3", n)
		}

		again, err := place(client.ReplaceExisting(history.Completed))
		if err != nil {
			t.Fatal(err)
		}
		if _, err := again.Result(t.Context()); err != nil || charged.Load() != 4 {
			t.Errorf("replaced: %v after %d attempts", err, charged.Load())
		}
		if got, err := first.Result(t.Context()); !errors.Is(err, client.ErrReplaced) {
			t.Errorf("the first handle returned %q, %v", got, err)
		}
		if err := client.Raise(t.Context(), c, "o1", approved, true); !errors.Is(err, client.ErrEnded) {
			t.Errorf("event for an order that has ended: %v", err)
		}
	})
}

// A handle follows its orchestration when that continues as new.
func TestHandleOfALongRun(t *testing.T) {
	bothWays(t, func(t *testing.T, start starter) {
		rounds := reprise.NewOrchestrator[int, int]("rounds")
		r := reprise.NewRegistry()
		reprise.Bind(r, rounds, func(o *reprise.Orchestration, n int) (int, error) {
			if _, err := approved.Await(o); err != nil || n == 3 {
				return n, err
			}
			return 0, rounds.ContinueAsNew(o, n+1)
		})
		c := start(t, r).Client()
		h, err := client.Run(t.Context(), c, rounds, 1, client.WithID("r"))
		if err != nil {
			t.Fatal(err)
		}
		same, err := client.Run(t.Context(), c, rounds, 1, client.StartOnce("r"))
		if err != nil {
			t.Fatal(err)
		}
		for range 3 {
			if err := client.Raise(t.Context(), h.Client(), h.ID(), approved, true); err != nil {
				t.Fatal(err)
			}
		}
		for _, h := range []client.Handle[int]{h, same} {
			if got, err := h.Result(t.Context()); got != 3 || err != nil {
				t.Errorf("%d, %v", got, err)
			}
			if in, err := h.Status(t.Context()); err != nil || in.Status != history.Completed {
				t.Errorf("%v, %v", in.Status, err)
			}
		}
	})
}
