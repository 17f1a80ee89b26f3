//go:build long

package reprisetest_test

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/testing/dose"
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
		again := putItem(t, c.WithMessageID("s"), "2", "s", client.ReplaceExisting(history.Completed))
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
			update("large", 100_000, strings.Repeat("1uu", 100_000), nil)
			update("small", 2, "1u", nil)
		}
		wantBasket(t, first, "1uu")
		for _, pause := range []time.Duration{dose.Hunt(12*time.Minute, 25*time.Hour), 2 * time.Minute} {
			time.Sleep(pause) // the second entry deletes the plain answers
			putItem(t, c, "2", "a", client.ReplaceExisting(history.Completed))
		}
		update("small", 1, "1u", nil)
		update("large", 1, strings.Repeat("1uu", 100_000), nil)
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

// forgetAnswers lets the ten minutes of plain answers pass for the instance "b".
func forgetAnswers(t *testing.T, c *client.Client) {
	for _, pause := range []time.Duration{12 * time.Minute, 2 * time.Minute} {
		time.Sleep(pause) // simulated; the second entry deletes them
		_, err := client.Run(t.Context(), c, basketCode, "", inBasket)
		wantKinds(t, err, client.ErrExists)
	}
}

func TestMessageIDAfterRewind(t *testing.T) {
	for _, fails := range []string{"before it", "without a reply", "with a reply"} {
		t.Run(fails, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var repaired atomic.Bool
				r, step := reprise.NewRegistry(), reprise.NewActivity[int, string]("step")
				reprise.Bind(r, step, func(context.Context, int) (string, error) {
					time.Sleep(time.Second) // simulated; the repetition comes meanwhile
					if !repaired.Load() {
						return "", reprise.NewError("refused", "broken")
					}
					return "done", nil
				})
				reprise.Bind(r, basketCode, func(o *reprise.Orchestration, _ string) (string, error) {
					if fails == "before it" && !repaired.Load() {
						return "", errors.New("broken")
					}
					u, err := basketRepeat.Receive(o).Await(o)
					if err != nil {
						return "", err
					}
					out, err := step.Call(o, u.In)
					if err == nil || fails == "with a reply" {
						u.Reply(out, err)
					}
					return out, err
				})
				c, ctx := reprisetest.Start(t, r, reprisetest.Keep()).Client(), t.Context()
				send := func(want string) {
					t.Helper()
					_, got, err := client.RunAndUpdate(ctx, c.WithMessageID("m"), basketCode, "", basketRepeat, 1, inBasket, client.ReplaceExisting(history.Completed))
					if got != want || (err == nil) != (want != "") {
						t.Fatalf("got %q, %v; want %q", got, err, want)
					}
				}
				send("")
				repaired.Store(true)
				send("")
				wantKinds(t, c.RewindWith(ctx, "b", decide(history.Ignore, basketRepeat.Name())), nil) // it gets another reply
				send("done")
				if fails == "without a reply" {
					forgetAnswers(t, c)
				}
				send("done")
			})
		})
	}
}

func TestMessageIDWithoutHandler(t *testing.T) {
	bothWays(t, func(t *testing.T, start starter) {
		r := reprise.NewRegistry()
		reprise.Bind(r, basketCode, func(o *reprise.Orchestration, content string) (string, error) {
			if _, err := basketItem.Await(o); err != nil {
				return "", err
			}
			basketRepeat.Handle(o, func(int) (string, error) {
				content += "u"
				return content, nil
			})
			_, err := basketItem.Await(o)
			return content, err
		})
		n := start(t, r)
		c, ctx := n.Client(), t.Context()
		send := func(id, want string, wantErr error) {
			t.Helper()
			_, got, err := client.RunAndUpdate(ctx, c.WithMessageID(id), basketCode, "", basketRepeat, 1, inBasket, client.ReplaceExisting(history.Completed, history.Terminated))
			if wantKinds(t, err, wantErr); got != want {
				t.Fatalf("got %q, want %q", got, want)
			}
		}
		for _, id := range []string{"starts", "starts", "other"} {
			send(id, "", client.ErrNoHandler)
		}
		wantKinds(t, c.Terminate(ctx, "b", nil), nil)
		send("starts", "", client.ErrNoHandler)
		wantKinds(t, client.Raise(ctx, c, "b", basketItem, "no second run"), client.ErrEnded)
		send("next", "", client.ErrNoHandler)
		n.Crash()
		h := putItem(t, c, "", "deployed")
		for range 2 {
			send("other", "u", nil)
			send("next", "uu", nil)
		}
		wantBasket(t, h, "uu")
	})
}

func TestRefusedChildLeavesNoReplies(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, parent := baskets(), reprise.NewOrchestrator[string, string]("parent")
		full := reprise.InQueue(reprise.NewQueue("q", reprise.PerKey(1), reprise.RefuseWhenFull()), "k")
		reprise.Bind(r, parent, func(o *reprise.Orchestration, round string) (string, error) {
			if round == "first" {
				return basketCode.Call(o, "", reprise.ChildID("b"))
			}
			if _, err := basketCode.StartDetached(o, "", full); err != nil {
				return "", err
			}
			return basketCode.Call(o, "", reprise.ChildID("b"), full)
		})
		c, ctx := reprisetest.Start(t, r, reprisetest.Keep()).Client(), t.Context()
		h, err := client.Run(ctx, c, parent, "first", client.WithID("p"))
		wantKinds(t, err, nil)
		time.Sleep(time.Second) // simulated; the child begins
		_, err = client.Update(ctx, c.WithMessageID("m"), "b", basketRepeat, 1)
		wantKinds(t, errors.Join(err, client.Raise(ctx, c, "b", basketItem, ".")), nil)
		_, err = h.Result(ctx)
		wantKinds(t, err, nil)
		_, err = client.Execute(ctx, c, parent, "second", client.WithID("p"), client.ReplaceExisting(history.Completed))
		wantKinds(t, err, reprise.ErrQueueFull)
		putItem(t, c, "", "a")
		forgetAnswers(t, c)
		_, err = client.Update(ctx, c.WithMessageID("m"), "b", basketRepeat, 1)
		wantKinds(t, err, client.ErrReplyGone)
	})
}

// The update has had its effect before a rewind gives it to code without a handler.
func TestRewoundUpdateGoesToNoOtherRun(t *testing.T) {
	for _, then := range []string{"ends", "continues as new", "gets a repetition"} {
		for _, rules := range eachRules {
			t.Run(then+"/"+string(rules), func(t *testing.T) { rewindPastAnUpdate(t, rules, then) })
		}
	}
}

func rewindPastAnUpdate(t *testing.T, rules rules, then string) {
	want := client.ErrNoHandler
	if rules == newRules && then != "continues as new" { // an update that had a reply waits until the code takes it
		want = client.ErrEnded
	}
	synctest.Test(t, func(t *testing.T) {
		var rolledBack atomic.Bool
		var charges atomic.Int32
		r, step := rules.registry(), reprise.NewActivity[int32, string]("step")
		reprise.Bind(r, step, func(_ context.Context, n int32) (string, error) {
			if charges.Add(n) == 0 {
				return "", reprise.NewError("refused", "broken")
			}
			return "", nil
		})
		reprise.Bind(r, basketCode, func(o *reprise.Orchestration, in string) (_ string, failure error) {
			if in == "first" && then == "continues as new" {
				waiting := step.Start(o, 0)
				if rolledBack.Load() {
					basketRepeat.Receive(o) // and leaves it to the next execution
				}
				if _, failure = waiting.Await(o); rolledBack.Load() {
					return "", basketCode.ContinueAsNew(o, "")
				}
			} else if in == "first" {
				_, failure = step.Call(o, 0)
			}
			if rolledBack.Load() {
				return "", o.Sleep(time.Second / 2)
			}
			u, err := basketRepeat.Receive(o).Await(o)
			if err == nil {
				_, err = step.Call(o, 1)
				u.Reply("", failure)
			}
			return "", errors.Join(err, failure)
		})
		c, ctx := reprisetest.Start(t, r, reprisetest.Keep()).Client(), t.Context()
		send := func() error {
			time.Sleep(time.Second) // simulated; the run gets as far as it can
			rolledBack.Store(false)
			_, _, err := client.RunAndUpdate(ctx, c.WithMessageID("m"), basketCode, "", basketRepeat, 1, inBasket, client.ReplaceExisting(history.Completed))
			return err
		}
		_, err := client.Run(ctx, c, basketCode, "first", inBasket)
		if wantKinds(t, err, nil); send() == nil {
			t.Fatal("the update has not failed")
		}
		rolledBack.Store(true)
		wantKinds(t, c.RewindWith(ctx, "b", decide(history.Ignore, step.Name(), basketRepeat.Name())), nil)
		for i := 0; i < 2 && then == "gets a repetition"; i++ {
			time.Sleep(time.Millisecond) // simulated; a repetition needs a later time
			_, err := client.Update(ctx, c.WithMessageID("m"), "b", basketRepeat, 1)
			wantKinds(t, err, want)
		}
		if err := send(); !errors.Is(err, want) || charges.Load() != 1 {
			t.Errorf("got %v and %d charges", err, charges.Load())
		}
	})
}
