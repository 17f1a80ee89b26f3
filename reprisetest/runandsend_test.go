//go:build long

package reprisetest_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/reprisetest"
)

var (
	basketCode   = reprise.NewOrchestrator[string, string]("basket")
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
	reprise.Bind(r, basketCode, func(o *reprise.Orchestration, content string) (string, error) {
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
				return "", basketCode.ContinueAsNew(o, content)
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
	h, err := client.RunAndRaise(t.Context(), c, basketCode, input, basketItem, item, append([]client.StartOption{inBasket}, opts...)...)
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
		putItem(t, c, "2", ">", client.ReplaceExisting(history.Completed))
		wantBasket(t, putItem(t, c, "3", "b"), "1ab")

		for _, opt := range []client.StartOption{inBasket, client.StartOnce("b"), client.ReplaceExisting(history.Failed)} {
			_, err := client.RunAndRaise(ctx, c, basketCode, "4", basketItem, "c", inBasket, opt)
			wantKinds(t, err, client.ErrExists, client.ErrEnded)
		}
		for _, opt := range []client.StartOption{client.WithID(""), client.ReplaceExisting(history.Running)} {
			_, err := client.RunAndRaise(ctx, c, basketCode, "4", basketItem, "c", opt)
			wantKinds(t, err, client.ErrInvalid)
		}
		_, _, err := c.StartAndRaise(ctx, "basket", nil, "", nil, inBasket, client.ReplaceExisting(history.Completed))
		wantKinds(t, err, client.ErrInvalid)

		later := putItem(t, c, "5", "d", client.ReplaceExisting(history.Completed), client.WithStartAt(time.Now().Add(time.Minute)))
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
			if _, got, err := client.RunAndUpdate(ctx, c, basketCode, "1", basketRepeat, 1, inBasket); got != want || err != nil {
				t.Fatalf("got %q, %v; want %q", got, err, want)
			}
		}
		wantBasket(t, client.Attach(c, basketCode, "b"), "1uu")
		_, _, err := client.RunAndUpdate(ctx, c, basketCode, "2", basketRepeat, 1, inBasket)
		wantKinds(t, err, client.ErrExists, client.ErrNotTaken)

		h, _, err := client.RunAndUpdate(ctx, c, basketCode, "3", reprise.NewUpdate[int, int]("unknown"), 1, inBasket, client.ReplaceExisting(history.Completed))
		wantKinds(t, err, client.ErrNoHandler)
		wantBasket(t, h, "3")
	})
}

func TestRunAndRaiseInQueue(t *testing.T) {
	bothWays(t, func(t *testing.T, start starter) {
		c, ctx := start(t, baskets()).Client(), t.Context()
		queued := client.InQueue(reprise.NewQueue("baskets", reprise.PerKey(1), reprise.MaxWaiting(1)), "k")
		first, second := putItem(t, c, "1", "a", queued), putItem(t, c, "2", "b", queued, client.WithID("waits"))
		_, err := client.RunAndRaise(ctx, c, basketCode, "3", basketItem, "c", queued, client.WithID("refused"))
		wantKinds(t, err, reprise.ErrQueueFull)
		_, err = c.Status(ctx, "refused")
		wantKinds(t, err, client.ErrNotFound)
		putItem(t, c, "4", "d", queued, client.WithID("waits"))
		wantBasket(t, first, "1a")
		wantBasket(t, second, "2bd")
		if _, got, err := client.RunAndUpdate(ctx, c, basketCode, "5", basketRepeat, 1, inBasket, queued, client.ReplaceExisting(history.Completed)); got != "5u" || err != nil {
			t.Fatalf("got %q, %v", got, err)
		}
	})
}

func TestRunAndRaisePrepared(t *testing.T) {
	bothWays(t, func(t *testing.T, start starter) {
		c, ctx := start(t, baskets()).Client(), t.Context()
		plain, err1 := client.PrepareRunAndRaise(ctx, c, basketCode, "1", basketItem, "a", inBasket)
		named, err2 := client.PrepareRaise(ctx, c.WithMessageID("m"), "b", basketItem, "b")
		wantKinds(t, errors.Join(err1, err2), nil)
		for _, row := range []string{"1", "1", "2"} {
			wantKinds(t, c.Deliver(ctx, plain, client.Receipt{ID: row, Sent: time.Now()}), nil)
			wantKinds(t, c.Deliver(ctx, named, client.Receipt{ID: "n" + row, Sent: time.Now()}), nil)
		}
		wantBasket(t, client.Attach(c, basketCode, "b"), "1aba")
		wantKinds(t, c.Deliver(ctx, plain, client.Receipt{ID: "late", Sent: time.Now()}), client.ErrExists)
		if in, err := c.Status(ctx, "b"); err != nil || len(in.Untaken) != 1 {
			t.Errorf("want the late event in the status, got %v, %v", in.Untaken, err)
		}
	})
}

func TestRunAndUpdateDuringLastTurn(t *testing.T) {
	bothWays(t, func(t *testing.T, start starter) {
		c, ctx := start(t, baskets()).Client(), t.Context()
		for _, sender := range []*client.Client{c, c.WithMessageID("m")} {
			for _, late := range []time.Duration{50 * time.Millisecond, 195 * time.Millisecond} { // it is stored, or not
				id := client.WithID(history.InstanceID(fmt.Sprint(late, sender == c)))
				putItem(t, c, "1", "…", id)
				time.Sleep(late) // into the last turn
				_, _, err := client.RunAndUpdate(ctx, sender, basketCode, "2", basketRepeat, 1, id)
				wantKinds(t, err, client.ErrExists, client.ErrNotTaken)

				putItem(t, c, "3", "…", id, client.ReplaceExisting(history.Completed))
				time.Sleep(late) // likewise
				h, got, err := client.RunAndUpdate(ctx, sender, basketCode, "4", basketRepeat, 1, id, client.ReplaceExisting(history.Completed))
				if got != "4u" || err != nil {
					t.Fatalf("after %v: got %q, %v", late, got, err)
				}
				wantBasket(t, h, "4u")
			}
		}
	})
}

// The code has looked for an event and found none, so all later ones are for the next run.
func TestRunAndRaiseDuringLastTurn(t *testing.T) {
	bothWays(t, func(t *testing.T, start starter) {
		r, drain := baskets(), basketCode.Version("drain")
		reprise.Bind(r, drain, func(o *reprise.Orchestration, _ string) (string, error) {
			first, _, err1 := basketItem.TryReceive(o)
			second, _, err2 := basketItem.TryReceive(o)
			_, err3 := basketClose.Call(o, reprise.None{})
			return first + second, errors.Join(err1, err2, err3)
		})
		c, ctx := start(t, r).Client(), t.Context()
		h, err := client.RunAndRaise(ctx, c, drain, "", basketItem, "first", inBasket)
		wantKinds(t, err, nil)
		var callers sync.WaitGroup
		callers.Go(func() {
			if got, err := h.Result(ctx); got != "first" || err != nil {
				t.Errorf("the first run has %q, %v", got, err)
			}
		})
		for _, item := range []string{"a", "b", "a", "c"} {
			time.Sleep(40 * time.Millisecond) // one after the other, within the last turn
			callers.Go(func() {
				if _, err := client.RunAndRaise(ctx, c.WithMessageID(item), basketCode, "1", basketItem, item, inBasket, client.ReplaceExisting(history.Completed)); err != nil {
					t.Error(err)
				}
			})
		}
		callers.Wait()
		wantBasket(t, client.Attach(c, basketCode, "b"), "1abc")
	})
}

func TestRunAndRaiseCountsOnlyStarts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, ctx := startInNode(t, baskets()).Client(), t.Context()
		wantKinds(t, c.SetTaskHub(ctx, c.TaskHubName(), &history.HubSettings{Limits: history.HubLimits{StartsPerSecond: 2}}), nil)
		for _, id := range []history.InstanceID{"b", "b", "b", "second", "b"} {
			putItem(t, c, "", "a", client.WithID(id))
		}
		_, err := client.RunAndRaise(ctx, c, basketCode, "", basketItem, "a", client.WithID("third"))
		wantKinds(t, err, client.ErrLimited)
		wantBasket(t, client.Attach(c, basketCode, "b"), "aaaa")
	})
}

func TestStartAndSend(t *testing.T) {
	type order struct {
		Items           []string
		Replace, Queued bool
	}
	bothWays(t, func(t *testing.T, start starter) {
		r, shopper := baskets(), reprise.NewOrchestrator[order, reprise.None]("shopper")
		reprise.Bind(r, shopper, func(o *reprise.Orchestration, in order) (_ reprise.None, err error) {
			if _, err := basketCode.StartDetached(o, "", reprise.ReplaceCompleted()); err == nil || reprise.StartAndSend(o, basketCode, "", basketItem, "") == nil {
				return reprise.None{}, errors.New("wrong options were accepted")
			}
			opts := []reprise.ChildOption{reprise.ChildID("b")}
			if in.Replace {
				opts = append(opts, reprise.ReplaceCompleted())
			}
			if in.Queued {
				opts = append(opts, reprise.InQueue(reprise.NewQueue("baskets", reprise.PerKey(1), reprise.CancelOldest()), "k"))
			}
			for _, item := range in.Items {
				err = errors.Join(err, reprise.StartAndSend(o, basketCode, item+":", basketItem, item, opts...), o.Sleep(60*time.Millisecond))
			}
			return reprise.None{}, errors.Join(err, o.Sleep(time.Second))
		})
		n, long := start(t, r), strings.Repeat("x", 600) // too long to wait in memory
		c, ctx := n.Client(), t.Context()
		shop := func(in order) client.Handle[string] {
			_, err := client.Execute(ctx, c, shopper, in)
			wantKinds(t, err, nil)
			return client.Attach(c, basketCode, "b")
		}
		wantBasket(t, shop(order{Items: []string{"a", "b"}}), "a:ab")
		if got, err := shop(order{Items: []string{"c"}}).Result(ctx); got != "a:ab" || err != nil {
			t.Fatalf("the ended basket has %q, %v", got, err)
		}
		for _, queued := range []bool{false, true} {
			h := shop(order{Items: []string{"d", "…", long, "e", "f", "g"}, Replace: true, Queued: queued})
			n.Crash()
			wantBasket(t, h, long+":"+long+"efg")
			for e, err := range h.History(ctx) {
				if err != nil || e.HasNote() && e.Body.Kind() != history.KindOrchestratorStarted {
					t.Errorf("%s has a note; %v", history.Describe(e), err)
				}
			}
		}
	})
}

func TestStartAndSendSparesFailedRun(t *testing.T) {
	bothWays(t, func(t *testing.T, start starter) {
		var repaired atomic.Bool
		r, open := reprise.NewRegistry(), reprise.NewActivity[string, string]("open", reprise.Local())
		shopper := reprise.NewOrchestrator[[]string, reprise.None]("shopper")
		reprise.Bind(r, open, func(context.Context, string) (string, error) {
			time.Sleep(200 * time.Millisecond) // simulated; the second item arrives in the last turn
			if !repaired.Load() {
				return "", reprise.NewError("refused", "closed")
			}
			return "", nil
		})
		reprise.Bind(r, basketCode, func(o *reprise.Orchestration, content string) (string, error) {
			item, err := open.Call(o, "")
			for ; err == nil && item != "."; item, err = basketItem.Await(o) {
				content += item
			}
			return content, err
		})
		reprise.Bind(r, shopper, func(o *reprise.Orchestration, items []string) (_ reprise.None, err error) {
			for _, item := range items {
				err = errors.Join(err, reprise.StartAndSend(o, basketCode, "", basketItem, item, reprise.ChildID("b"), reprise.ReplaceCompleted()), o.Sleep(150*time.Millisecond))
			}
			return reprise.None{}, errors.Join(err, o.Sleep(time.Second))
		})
		n, items := start(t, r), []string{"a", "b", "c", strings.Repeat("x", 5000), "d"}
		c, ctx := n.Client(), t.Context()
		for round := 1; round <= 2; round++ { // the first rewind fails again
			_, err := client.Execute(ctx, c, shopper, items)
			wantKinds(t, err, nil)
			n.Crash()
			_, err = client.RunAndRaise(ctx, c, basketCode, "", basketItem, "refused", inBasket, client.ReplaceExisting(history.Completed))
			if wantKinds(t, err, client.ErrEnded); !strings.Contains(err.Error(), "Rewind") {
				t.Errorf("the refusal advises no rewind: %v", err)
			}
			if in, err := c.Status(ctx, "b"); err != nil || in.Status != history.Failed || len(in.Untaken) != round*len(items) {
				t.Fatalf("round %d: it is %v with %v; %v", round, in.Status, in.Untaken, err)
			}
			repaired.Store(round == 2)
			wantKinds(t, c.Rewind(ctx, "b", ""), nil)
		}
		wantBasket(t, client.Attach(c, basketCode, "b"), strings.Repeat(strings.Join(items, ""), 2))
	})
}

// Runs are nearly always in their last turn, while orchestrations of several partitions send to them.
func TestStartAndSendThroughKills(t *testing.T) {
	const letters, senders = "abcdefghijklmnopqrstuvwxyz", "1234"
	synctest.Test(t, func(t *testing.T) {
		r, seen := baskets(), reprise.NewEntity[string]("seen")
		add := reprise.NewOperation[string, reprise.None](seen, "add")
		drain, send := reprise.NewOrchestrator[string, reprise.None]("drain"), reprise.NewOrchestrator[string, reprise.None]("send")
		reprise.Bind(r, add, func(_ *reprise.EntityContext, all *string, s string) (reprise.None, error) {
			*all += s
			return reprise.None{}, nil
		})
		reprise.Bind(r, drain, func(o *reprise.Orchestration, _ string) (reprise.None, error) {
			for {
				item, ok, err := basketItem.TryReceive(o)
				if ok {
					err = add.Signal(o, seen.Key(item[:1]), item[1:])
				}
				if err != nil {
					return reprise.None{}, err
				}
				if !ok {
					return basketClose.Call(o, reprise.None{})
				}
			}
		})
		reprise.Bind(r, send, func(o *reprise.Orchestration, from string) (_ reprise.None, err error) {
			for i, letter := range letters {
				err = errors.Join(err, reprise.StartAndSend(o, drain, "", basketItem, from+string(letter), reprise.ChildID("b"), reprise.ReplaceCompleted()))
				err = errors.Join(err, o.Sleep(time.Duration(i%7)*97*time.Millisecond))
			}
			return reprise.None{}, err
		})
		n := reprisetest.Start(t, r, reprisetest.Nodes(3))
		c, ctx := n.Client(), t.Context()
		for _, from := range senders {
			_, err := client.Run(ctx, c, send, string(from), client.WithID(history.InstanceID(from)))
			wantKinds(t, err, nil)
		}
		for range 2 {
			time.Sleep(time.Second) // some runs end meanwhile
			leader := n.Leader("b")
			n.Kill(leader)
			n.Restart(leader)
		}
		for _, from := range senders {
			var got string
			var err error
			for tries := 0; tries < 120 && err == nil && !strings.HasSuffix(got, "z"); tries++ {
				time.Sleep(time.Second) // a signal has no answer to wait for
				got, _, err = client.ReadEntity(ctx, c, seen.Key(string(from)))
			}
			if got != letters || err != nil {
				t.Errorf("from sender %c came %q, %v", from, got, err)
			}
		}
	})
}

func TestTheFirstTurnSeesItsUpdateAmongSeveralReleases(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		quote, ask := reprise.NewOrchestrator[int, int]("quote"), reprise.NewUpdate[int, int]("ask")
		release := func(own string) *reprise.Registry {
			r := reprise.NewRegistry()
			reprise.Bind(r, reprise.NewActivity[int, int](own), func(context.Context, int) (int, error) { return 0, nil })
			reprise.Bind(r, quote, func(o *reprise.Orchestration, _ int) (int, error) {
				ask.Handle(o, func(n int) (int, error) { return n, nil })
				return reprise.NewEvent[int]("end").Await(o)
			})
			return r
		}
		s := startInWorker(t, release("old"))
		(&site{Node: s.Node, host: "w2"}).runWorker(t, release("new"))
		time.Sleep(time.Second) // the worker connects
		run, _, err := client.RunAndUpdate(t.Context(), s.Client(), quote, 0, ask, 7)
		succeeds(t, err)
		turns := 0
		for e, err := range s.Client().History(t.Context(), run.ID(), "") {
			if succeeds(t, err); e.Body.Kind() == history.KindOrchestratorStarted {
				turns++
			}
		}
		if turns != 1 {
			t.Errorf("the start and its update took %d turns", turns)
		}
	})
}
