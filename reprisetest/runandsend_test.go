package reprisetest_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
)

var (
	basket       = reprise.NewOrchestrator[string, string]("basket")
	basketItem   = reprise.NewEvent[string]("item")
	basketRepeat = reprise.NewUpdate[int, string]("repeat")
	basketClose  = reprise.NewActivity[reprise.None, reprise.None]("basket.close", reprise.Local())
	inBasket     = client.WithID("b")
)

// baskets binds a run that adds items to its input. The item "." ends it, "…" does so with a turn of 200 ms, and ">"
// continues it as new. The update adds "u", and returns so many copies of the content.
func baskets() *reprise.Registry {
	r := reprise.NewRegistry()
	reprise.Bind(r, basketClose, func(context.Context, reprise.None) (reprise.None, error) {
		time.Sleep(200 * time.Millisecond) // simulated; makes the last turn long
		return reprise.None{}, nil
	})
	reprise.Bind(r, basket, func(o *reprise.Orchestration, content string) (string, error) {
		basketRepeat.Handle(o, func(n int) (string, error) {
			content += "u"
			return strings.Repeat(content, n), nil
		})
		for {
			switch item, err := basketItem.Await(o); {
			case err != nil || item == ".":
				return content, err
			case item == "…":
				_, err := basketClose.Call(o, reprise.None{})
				return content, err
			case item == ">":
				return "", basket.ContinueAsNew(o, content)
			default:
				content += item
			}
		}
	})
	return r
}

// putItem sends an item to the basket "b".
func putItem(t *testing.T, c *client.Client, input, item string, opts ...client.StartOption) client.Handle[string] {
	t.Helper()
	h, err := client.RunAndRaise(t.Context(), c, basket, input, basketItem, item, append([]client.StartOption{inBasket}, opts...)...)
	if err != nil {
		t.Fatal(err)
	}
	return h
}

// wantBasket ends a basket, and checks its content.
func wantBasket(t *testing.T, h client.Handle[string], want string) {
	t.Helper()
	wantKinds(t, client.Raise(t.Context(), h.Client(), h.ID(), basketItem, "."), nil)
	if got, err := h.Result(t.Context()); got != want || err != nil {
		t.Fatalf("the basket has %q, %v; want %q", got, err, want)
	}
}

func wantKinds(t *testing.T, err error, kinds ...error) {
	t.Helper()
	for _, kind := range kinds {
		if !errors.Is(err, kind) {
			t.Fatalf("got the error %v, want %v", err, kind)
		}
	}
}

func TestRunAndRaise(t *testing.T) {
	bothWays(t, func(t *testing.T, start starter) {
		n := start(t, baskets())
		c, ctx := n.Client(), t.Context()
		first := putItem(t, c, "1", "a")
		n.Crash()
		putItem(t, c, "2", ">", client.ReplaceExisting())
		wantBasket(t, putItem(t, c, "3", "b"), "1ab")

		for _, opt := range []client.StartOption{inBasket, client.UseExisting(), client.ReplaceExisting(history.Failed)} {
			_, err := client.RunAndRaise(ctx, c, basket, "4", basketItem, "c", inBasket, opt)
			wantKinds(t, err, client.ErrExists, client.ErrEnded)
		}
		for _, opt := range []client.StartOption{client.WithID(""), client.ReplaceExisting(history.Running)} {
			_, err := client.RunAndRaise(ctx, c, basket, "4", basketItem, "c", opt)
			wantKinds(t, err, client.ErrInvalid)
		}
		_, _, err := c.StartAndRaise(ctx, "basket", nil, "", nil, inBasket, client.ReplaceExisting())
		wantKinds(t, err, client.ErrInvalid)

		later := putItem(t, c, "5", "d", client.ReplaceExisting(), client.WithStartAt(time.Now().Add(time.Minute)))
		putItem(t, c, "6", "e")
		wantBasket(t, later, "5de")
		_, err = first.Result(ctx)
		wantKinds(t, err, client.ErrReplaced)
	})
}

func TestRunAndUpdate(t *testing.T) {
	bothWays(t, func(t *testing.T, start starter) {
		c, ctx := start(t, baskets()).Client(), t.Context()
		for _, want := range []string{"1u", "1uu"} {
			if _, got, err := client.RunAndUpdate(ctx, c, basket, "1", basketRepeat, 1, inBasket); got != want || err != nil {
				t.Fatalf("got %q, %v; want %q", got, err, want)
			}
		}
		wantBasket(t, client.Attach(c, basket, "b"), "1uu")
		_, _, err := client.RunAndUpdate(ctx, c, basket, "2", basketRepeat, 1, inBasket)
		wantKinds(t, err, client.ErrExists, client.ErrNotTaken)

		h, _, err := client.RunAndUpdate(ctx, c, basket, "3", reprise.NewUpdate[int, int]("unknown"), 1, inBasket, client.ReplaceExisting())
		wantKinds(t, err, client.ErrNoHandler)
		wantBasket(t, h, "3")
	})
}

func TestRunAndRaiseInQueue(t *testing.T) {
	bothWays(t, func(t *testing.T, start starter) {
		c, ctx := start(t, baskets()).Client(), t.Context()
		queued := client.InQueue(reprise.NewQueue("baskets", reprise.PerKey(1), reprise.MaxWaiting(1)), "k")
		first, second := putItem(t, c, "1", "a", queued), putItem(t, c, "2", "b", queued, client.WithID("waits"))
		_, err := client.RunAndRaise(ctx, c, basket, "3", basketItem, "c", queued, client.WithID("refused"))
		wantKinds(t, err, reprise.ErrQueueFull)
		_, err = c.Status(ctx, "refused")
		wantKinds(t, err, client.ErrNotFound)
		putItem(t, c, "4", "d", queued, client.WithID("waits"))
		wantBasket(t, first, "1a")
		wantBasket(t, second, "2bd")
		if _, got, err := client.RunAndUpdate(ctx, c, basket, "5", basketRepeat, 1, inBasket, queued, client.ReplaceExisting()); got != "5u" || err != nil {
			t.Fatalf("got %q, %v", got, err)
		}
	})
}

func TestRunAndRaisePrepared(t *testing.T) {
	bothWays(t, func(t *testing.T, start starter) {
		c, ctx := start(t, baskets()).Client(), t.Context()
		plain, err1 := client.PrepareRunAndRaise(ctx, c, basket, "1", basketItem, "a", inBasket)
		named, err2 := client.PrepareRaise(ctx, c.WithMessageID("m"), "b", basketItem, "b")
		wantKinds(t, errors.Join(err1, err2), nil)
		for _, row := range []string{"1", "1", "2"} {
			wantKinds(t, c.Deliver(ctx, plain, client.Receipt{ID: row, Sent: time.Now()}), nil)
			wantKinds(t, c.Deliver(ctx, named, client.Receipt{ID: "n" + row, Sent: time.Now()}), nil)
		}
		wantBasket(t, client.Attach(c, basket, "b"), "1aba")
	})
}
