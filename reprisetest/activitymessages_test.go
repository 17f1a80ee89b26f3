//go:build long

package reprisetest_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/reprisetest"
)

var (
	coinJar        = reprise.NewEntity[int]("coinJar")
	coinJarDeposit = reprise.NewOperation[dueBill, int](coinJar, "deposit")
	coinJarTake    = reprise.NewOperation[int, int](coinJar, "take")
	coinJarPeek    = reprise.NewOperation[reprise.None, int](coinJar, "peek")
	coinJarOfAnn   = coinJar.Key("ann")
	errOnceMore    = errors.New("try again")
)

// bindSender binds the bank, and an orchestrator that calls send as an activity.
func bindSender(r *reprise.Registry, send func(ctx context.Context, c *client.Client, attempt int) (string, error), opts ...reprise.ActivityOption) reprise.Orchestrator[int, string] {
	reprise.Bind(r, coinJarDeposit, func(_ *reprise.EntityContext, balance *int, b dueBill) (int, error) {
		*balance += b.Cents
		return *balance, nil
	})
	reprise.Bind(r, coinJarTake, func(_ *reprise.EntityContext, balance *int, cents int) (int, error) {
		if *balance -= cents; *balance < 0 {
			return 0, errBounced
		}
		return *balance, nil
	})
	reprise.Bind(r, coinJarPeek, func(_ *reprise.EntityContext, balance *int, _ reprise.None) (int, error) { return *balance, nil })
	step, sender := reprise.NewActivity[int, string]("sender.send", opts...), reprise.NewOrchestrator[int, string]("sender")
	reprise.Bind(r, step, func(ctx context.Context, _ int) (string, error) {
		return send(ctx, client.From(ctx), reprise.AttemptWithoutKey(ctx).Number)
	})
	reprise.Bind(r, sender, func(o *reprise.Orchestration, _ int) (string, error) { return step.Call(o, 0) })
	return sender
}

func errOfFirstAttempt(attempt int) error {
	if attempt == 1 {
		return errOnceMore
	}
	return nil
}

func wantCoinJarBalance(t *testing.T, c *client.Client, want int) {
	t.Helper()
	if got, err := client.CallEntity(t.Context(), c, coinJarOfAnn, coinJarPeek, reprise.None{}); got != want || err != nil {
		t.Errorf("the balance is %d, want %d: %v", got, want, err)
	}
}

func TestRepeatedActivitySendsOnce(t *testing.T) {
	counter, added, raised := reprise.NewOrchestrator[int, int]("counter"), reprise.NewEvent[dueBill]("added"), reprise.NewUpdate[dueBill, int]("raised")
	underEachCodec(t, func(t *testing.T, codec reprise.Codec) {
		p := newPayments(reprise.WithCodec(codec))
		reprise.Bind(p.Registry, counter, func(o *reprise.Orchestration, sum int) (int, error) {
			raised.Handle(o, func(b dueBill) (int, error) { sum += b.Cents; return sum, nil })
			for {
				b, err := added.Await(o)
				if sum += b.Cents; err != nil || b.Cents == 0 {
					return sum, err
				}
			}
		})
		sender := bindSender(p.Registry, func(ctx context.Context, c *client.Client, attempt int) (string, error) {
			bill := func(cents int) dueBill { return dueBill{cents, time.Now()} }
			first, err1 := client.CallEntity(ctx, c, coinJarOfAnn, coinJarDeposit, bill(100))
			second, err2 := client.CallEntity(ctx, c, coinJarOfAnn, coinJarDeposit, bill(100))
			_, err3 := client.RunAndRaise(ctx, c, counter, 0, added, bill(1), client.WithID("counter"))
			_, err4 := client.Update(ctx, c, "counter", raised, bill(20))
			_, err5 := client.Execute(ctx, c, settleBill, bill(5))
			_, err6 := client.Execute(ctx, c, settleBill, bill(5))
			_, err7 := client.Execute(ctx, c, settleBill, bill(6), client.WithID("o6"))
			err := errors.Join(err1, err2, err3, err4, err5, err6, err7,
				client.Signal(ctx, c, coinJarOfAnn, coinJarDeposit, bill(3)), client.Raise(ctx, c, "counter", added, bill(300)))
			if err == nil && attempt == 1 {
				err = reprise.RetryAfter(errOnceMore, time.Hour) // longer than the answers to plain requests are remembered
			}
			return fmt.Sprint(first, second), err
		})
		n := reprisetest.Start(t, p.Registry)
		ctx, c := t.Context(), n.Client()
		h, err := client.Run(ctx, c, sender, 0)
		wantKinds(t, err, nil)
		time.Sleep(time.Minute) // simulated; the first attempt ends
		n.Crash()
		if got, err := h.Result(ctx); got != "100 200" || err != nil {
			t.Errorf("the second attempt has got %q, %v", got, err)
		}
		wantCoinJarBalance(t, c, 203)
		p.want(t, 5, 5, 6)
		wantKinds(t, client.Raise(ctx, c, "counter", added, dueBill{}), nil)
		if sum, err := client.Attach(c, counter, "counter").Result(ctx); sum != 321 || err != nil {
			t.Errorf("the messages add up to %d, %v", sum, err)
		}
	})
}

func TestMessagesOfAnActivityAreNotLost(t *testing.T) {
	deposit := func(ctx context.Context, c *client.Client) error {
		_, err := client.CallEntity(ctx, c, coinJarOfAnn, coinJarDeposit, dueBill{Cents: 1})
		return err
	}
	for name, c := range map[string]struct {
		send    func(ctx context.Context, c *client.Client, attempt int) (string, error)
		opts    []reprise.ActivityOption
		balance int // with the 50 that come after the first attempt
	}{
		"it resumes": {balance: 56, send: func(ctx context.Context, c *client.Client, attempt int) (string, error) {
			row, err := reprise.Progress[int](ctx)
			for ; row < 6 && err == nil; row++ {
				if err = errors.Join(reprise.Heartbeat(ctx, row), deposit(ctx, c)); row == 3 && attempt == 1 {
					err = errOnceMore
				}
			}
			return "", err
		}},
		"it is local": {balance: 51, opts: []reprise.ActivityOption{reprise.Local()}, send: func(ctx context.Context, c *client.Client, attempt int) (string, error) {
			if err := deposit(ctx, c); err != nil || attempt > 1 {
				return "", err
			}
			return "", errOnceMore
		}},
		"it polls": {balance: 50, send: func(ctx context.Context, c *client.Client, _ int) (string, error) {
			if balance, err := client.CallEntity(ctx, c, coinJarOfAnn, coinJarPeek, reprise.None{}); err != nil || balance > 0 {
				return "", err
			}
			return "", errOnceMore
		}},
		"its call fails at first": {balance: 20, send: func(ctx context.Context, c *client.Client, _ int) (string, error) {
			if _, err := client.CallEntity(ctx, c, coinJarOfAnn, coinJarTake, 30); err != nil {
				return "", errOnceMore
			}
			return "", nil
		}},
		"it calls until it succeeds": {balance: 30, send: func(ctx context.Context, c *client.Client, attempt int) (string, error) {
			for {
				if _, err := client.CallEntity(ctx, c, coinJarOfAnn, coinJarTake, 20); err == nil {
					break
				}
				time.Sleep(time.Minute) // simulated; the money arrives
			}
			return "", errOfFirstAttempt(attempt)
		}},
	} {
		t.Run(name, func(t *testing.T) {
			bothWays(t, func(t *testing.T, start starter) {
				r := reprise.NewRegistry()
				sender := bindSender(r, c.send, append(c.opts, reprise.Retry(2, time.Minute))...)
				ctx, api := t.Context(), start(t, r).Client()
				h, err := client.Run(ctx, api, sender, 0)
				wantKinds(t, err, nil)
				time.Sleep(time.Second) // simulated; the first attempt ends
				wantKinds(t, client.Signal(ctx, api, coinJarOfAnn, coinJarDeposit, dueBill{Cents: 50}), nil)
				_, err = h.Result(ctx)
				wantKinds(t, err, nil)
				wantCoinJarBalance(t, api, c.balance)
			})
		})
	}
}

func TestCallWithMessageIDRunsOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := reprise.NewRegistry()
		bindSender(r, nil)
		nodes := reprisetest.Start(t, r, reprisetest.Nodes(3))
		ctx, c := t.Context(), nodes.Client()
		deposit := func(id string) (int, error) {
			return client.CallEntity(ctx, c.WithMessageID(id), coinJarOfAnn, coinJarDeposit, dueBill{Cents: 1})
		}
		for i, id := range []string{"a", "b", "a", "b"} {
			if got, err := deposit(id); got != 1+i%2 || err != nil {
				t.Errorf("call %d has got %d, %v", i, got, err)
			}
			victim := nodes.Leader(coinJarOfAnn.ID())
			nodes.Kill(victim)
			nodes.Restart(victim)
		}
		wantCoinJarBalance(t, c, 2)
		_, err := c.Purge(ctx, coinJarOfAnn.ID())
		wantKinds(t, err, nil)
		_, err = deposit("a")
		wantKinds(t, err, client.ErrReplyGone)
	})
}

func TestActivityRepeatsARefusedUpdate(t *testing.T) {
	door, knock := reprise.NewOrchestrator[int, int]("door"), reprise.NewUpdate[int, int]("knock")
	synctest.Test(t, func(t *testing.T) {
		r := reprise.NewRegistry()
		reprise.Bind(r, door, func(o *reprise.Orchestration, _ int) (int, error) {
			closed := error(errBounced)
			knock.Check(o, func(int) error { return closed })
			knock.Handle(o, func(n int) (int, error) { return n, nil })
			closed = o.Sleep(30 * time.Second)
			return 0, o.Sleep(time.Hour)
		})
		sender := bindSender(r, func(ctx context.Context, c *client.Client, _ int) (string, error) {
			if _, err := client.Update(ctx, c, "door", knock, 1); err != nil {
				return "", errOnceMore
			}
			return "open", nil
		}, reprise.Retry(2, time.Minute))
		c := reprisetest.Start(t, r).Client()
		_, err := client.Run(t.Context(), c, door, 0, client.WithID("door"))
		wantKinds(t, err, nil)
		if got, err := client.Execute(t.Context(), c, sender, 0); got != "open" || err != nil {
			t.Errorf("the second attempt has got %q, %v", got, err)
		}
	})
}

// bindListener returns an orchestrator whose output is the data of the events "row" that have come within an hour.
func bindListener(r *reprise.Registry) reprise.Orchestrator[int, string] {
	listener, row := reprise.NewOrchestrator[int, string]("listener"), reprise.NewEvent[reprise.Raw]("row")
	reprise.Bind(r, listener, func(o *reprise.Orchestration, _ int) (string, error) {
		var all []string
		for {
			data, err := reprise.WithTimeout(o, time.Hour, row.Receive(o))
			if err != nil {
				return strings.Join(all, " "), nil
			}
			all = append(all, string(data))
		}
	})
	return listener
}

func TestActivityTellsItsMessagesApartByTheirBytes(t *testing.T) {
	underEachCodec(t, func(t *testing.T, codec reprise.Codec) {
		r := reprise.NewRegistry(reprise.WithCodec(codec))
		listener := bindListener(r)
		sender := bindSender(r, func(ctx context.Context, c *client.Client, attempt int) (string, error) {
			for _, name := range [][]string{{"ann", `{"sku1":0}`}, {"bob", "ann", `{"sku2":0}`, `{"sku1":0}`}}[attempt-1] {
				if err := client.Raise(ctx, c, "listener", reprise.NewEvent[reprise.Raw]("row"), reprise.Raw(name)); err != nil {
					return "", err
				}
			}
			return "", errOfFirstAttempt(attempt)
		}, reprise.Retry(2, time.Minute))
		ctx, c := t.Context(), reprisetest.Start(t, r).Client()
		h, err := client.Run(ctx, c, listener, 0, client.WithID("listener"))
		wantKinds(t, err, nil)
		_, err = client.Execute(ctx, c, sender, 0)
		wantKinds(t, err, nil)
		if got, err := h.Result(ctx); got != `ann {"sku1":0} bob {"sku2":0}` || err != nil {
			t.Errorf("the events were %q, %v", got, err)
		}
	})
}

func TestRefusedMessageOfAnActivityDoesNotCount(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := reprise.NewRegistry()
		listener := bindListener(r)
		sender := bindSender(r, func(ctx context.Context, c *client.Client, attempt int) (string, error) {
			for errors.Is(c.RaiseEvent(ctx, "listener", "row", []byte("1")), client.ErrNotFound) {
				if _, err := client.Run(ctx, c, listener, 0, client.WithID("listener")); err != nil {
					return "", err
				}
			}
			return "", errOfFirstAttempt(attempt)
		}, reprise.Retry(2, time.Minute))
		ctx, c := t.Context(), reprisetest.Start(t, r).Client()
		_, err := client.Execute(ctx, c, sender, 0)
		wantKinds(t, err, nil)
		if got, err := client.Attach(c, listener, "listener").Result(ctx); got != "1" || err != nil {
			t.Errorf("the events were %q, %v", got, err)
		}
	})
}

// The first run fails. The second attempt replaces it, and the third one must not repeat what has completed.
func TestActivityReplacesItsFailedRun(t *testing.T) {
	for name, opts := range map[string][]client.StartOption{
		"any that has ended": {client.WithID("export"), client.ReplaceExisting(history.Completed, history.Failed)},
		"without an ID":      {client.ReplaceExisting(history.Failed)},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r, runs := reprise.NewRegistry(), 0
				export, write := reprise.NewOrchestrator[int, int]("export"), reprise.NewActivity[int, int]("export.write")
				reprise.Bind(r, export, func(o *reprise.Orchestration, _ int) (int, error) { return write.Call(o, 0) })
				reprise.Bind(r, write, func(context.Context, int) (int, error) {
					if runs++; runs == 1 {
						return 0, reprise.NonRetryable(errBounced)
					}
					return runs, nil
				})
				sender := bindSender(r, func(ctx context.Context, c *client.Client, attempt int) (string, error) {
					run, err := client.Execute(ctx, c, export, 0, opts...)
					if attempt < 3 {
						return "", errOnceMore
					}
					return fmt.Sprint(run, err), nil
				}, reprise.Retry(3, time.Minute))
				if got, err := client.Execute(t.Context(), reprisetest.Start(t, r).Client(), sender, 0); got != "2 <nil>" || err != nil {
					t.Errorf("the last attempt has got %q, %v", got, err)
				}
			})
		})
	}
}

// The first attempt asks in vain until its request takes effect, and then fails. The second one succeeds at once.
func TestRepeatedPollTakesEffectOnce(t *testing.T) {
	tryTake := reprise.NewOperation[int, bool](coinJar, "tryTake")
	till, pay := reprise.NewOrchestrator[int, int]("till"), reprise.NewUpdate[int, int]("pay")
	update := func(ctx context.Context, c *client.Client) bool {
		_, err := client.Update(ctx, c, "till", pay, 20)
		return err == nil
	}
	for name, ask := range map[string]func(context.Context, *client.Client) bool{
		"a call that only reads": func(ctx context.Context, c *client.Client) bool {
			took, _ := client.CallEntity(ctx, c, coinJarOfAnn, tryTake, 20)
			return took
		},
		"a refused update":            update,
		"an update without a handler": update,
		"a refused update with a start": func(ctx context.Context, c *client.Client) bool {
			_, _, err := client.RunAndUpdate(ctx, c, till, 0, pay, 20, client.StartOnce("till"))
			return err == nil
		},
	} {
		t.Run(name, func(t *testing.T) {
			bothWays(t, func(t *testing.T, start starter) {
				r := reprise.NewRegistry()
				reprise.Bind(r, tryTake, func(_ *reprise.EntityContext, balance *int, cents int) (bool, error) {
					if *balance < cents {
						return false, nil
					}
					*balance -= cents
					return true, nil
				})
				reprise.Bind(r, till, func(o *reprise.Orchestration, paid int) (int, error) {
					closed := error(errBounced)
					if strings.HasSuffix(name, "handler") {
						closed = o.Sleep(30 * time.Second)
					}
					pay.Check(o, func(int) error { return closed })
					pay.Handle(o, func(cents int) (int, error) { paid += cents; return paid, nil })
					closed = o.Sleep(30 * time.Second)
					err := o.Sleep(3 * time.Minute)
					return paid, err
				})
				sender := bindSender(r, func(ctx context.Context, c *client.Client, attempt int) (string, error) {
					for !ask(ctx, c) && ctx.Err() == nil {
						time.Sleep(20 * time.Second) // simulated; the money arrives, or the till opens
					}
					return "", errOfFirstAttempt(attempt)
				}, reprise.Retry(2, time.Minute))
				ctx, c := t.Context(), start(t, r).Client()
				if !strings.HasSuffix(name, "start") {
					_, err := client.Run(ctx, c, till, 0, client.WithID("till"))
					wantKinds(t, err, nil)
				}
				h, err := client.Run(ctx, c, sender, 0)
				wantKinds(t, err, nil)
				time.Sleep(30 * time.Second) // simulated; the first attempt asks twice
				wantKinds(t, client.Signal(ctx, c, coinJarOfAnn, coinJarDeposit, dueBill{Cents: 50}), nil)
				_, err = h.Result(ctx)
				wantKinds(t, err, nil)
				paid, err := client.Attach(c, till, "till").Result(ctx)
				wantKinds(t, err, nil)
				wantCoinJarBalance(t, c, 30+paid)
			})
		})
	}
}
