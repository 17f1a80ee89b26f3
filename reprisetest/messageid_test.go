package reprisetest_test

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/internal/dose"
	"github.com/reprise-run/reprise/reprisetest"
)

func TestMessageIDOfEvent(t *testing.T) {
	bothWays(t, func(t *testing.T, start starter) {
		n := start(t, baskets())
		c, ctx := n.Client(), t.Context()
		raise := func(id string) error { return client.Raise(ctx, c.WithMessageID(id), "b", basketItem, id) }
		wantKinds(t, raise("a"), client.ErrNotFound)
		first := putItem(t, c.WithMessageID("s"), "1", "s")
		for _, id := range []string{"a", "a", "s", ">", "a", "ü"} {
			wantKinds(t, raise(id), nil)
		}
		n.Crash()
		wantKinds(t, c.WithMessageID("a").RaiseEvent(ctx, "b", "ITEM", nil), nil)
		wantBasket(t, first, "1saü")
		wantKinds(t, raise("a"), nil)
		wantKinds(t, raise("late"), client.ErrEnded)
		again := putItem(t, c.WithMessageID("s"), "2", "s", client.ReplaceExisting())
		if in, err := again.Status(ctx); err != nil || !in.Status.Ended() || len(in.Untaken) > 0 {
			t.Fatalf("it is %v with the events %v; %v", in.Status, in.Untaken, err)
		}

		_, err := c.Purge(ctx, "b")
		wantKinds(t, err, nil)
		next := putItem(t, c, "3", "b")
		wantKinds(t, raise("a"), nil)
		for _, err := range []error{raise(""), raise("\xff"), raise(strings.Repeat("x", 1025)), c.WithMessageID("t").Terminate(ctx, "b", nil)} {
			wantKinds(t, err, client.ErrInvalid)
		}
		wantBasket(t, next, "3b")
	})
}

func TestMessageIDOfUpdate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, ctx := reprisetest.Start(t, baskets(), reprisetest.Keep()).Client(), t.Context()
		update := func(id string, n int, want string, wantErr error) {
			t.Helper()
			got, err := client.Update(ctx, c.WithMessageID(id), "b", basketRepeat, n)
			if wantKinds(t, err, wantErr); got != want {
				t.Fatalf("got %.20q, want %.20q", got, want)
			}
		}
		first, _, err := client.RunAndUpdate(ctx, c.WithMessageID("small"), basketCode, "1", basketRepeat, 1, inBasket)
		wantKinds(t, err, nil)
		for range 2 {
			update("large", 30_000, strings.Repeat("1uu", 30_000), nil)
			update("small", 2, "1u", nil)
		}
		wantBasket(t, first, "1uu")
		for _, pause := range []time.Duration{dose.Of(12*time.Minute, 25*time.Hour), 2 * time.Minute} {
			time.Sleep(pause) // the second entry deletes the plain answers
			putItem(t, c, "2", "a", client.ReplaceExisting())
		}
		update("small", 1, "1u", nil)
		update("large", 1, "", client.ErrReplyGone)
		wantBasket(t, client.Attach(c, basketCode, "b"), "2aa")
		_, err = c.Purge(ctx, "b")
		wantKinds(t, err, nil)
		update("small", 1, "", client.ErrReplyGone)
	})
}

func TestMessageIDOfSignal(t *testing.T) {
	bothWays(t, func(t *testing.T, start starter) {
		r, log := reprise.NewRegistry(), reprise.NewEntity[string]("log")
		add := reprise.NewOperation[string, string](log, "add")
		reprise.Bind(r, add, func(_ *reprise.EntityContext, state *string, s string) (string, error) {
			*state += s
			return *state, nil
		})
		c, ctx := start(t, r).Client(), t.Context()
		for _, id := range []string{"a", "b", "a"} {
			wantKinds(t, client.Signal(ctx, c.WithMessageID(id), log.Key("k"), add, id), nil)
		}
		if got, err := client.CallEntity(ctx, c, log.Key("k"), add, "."); got != "ab." || err != nil {
			t.Errorf("got %q, %v", got, err)
		}
	})
}
