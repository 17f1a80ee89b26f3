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
)

func workLocally(o *reprise.Orchestration, takes time.Duration) {
	_, _ = closeUp.Call(o, closing{takes, true}, reprise.Local())
}

func TestDoneAfterALocalActivity(t *testing.T) {
	bothWays(t, func(t *testing.T, start starter) {
		b := startBasket(t, start, func(o *reprise.Orchestration, _ int) (string, error) {
			next := putIn.Receive(o)
			if workLocally(o, time.Second); !next.Done() {
				return "", nil
			}
			return next.Await(o)
		})
		b.must(b.put("a"))
		b.ends("a", 0)
	})
}

func TestLooksInHandlersAndConditions(t *testing.T) {
	peek := reprise.NewUpdate[reprise.None, string]("peek")
	bothWays(t, func(t *testing.T, start starter) {
		b := startBasket(t, start, func(o *reprise.Orchestration, _ int) (string, error) {
			peek.Handle(o, func(reprise.None) (string, error) { return drain(o, putIn), nil })
			_ = o.WaitUntil(takenOut.Receive(o).Done)
			refused := func() (refused bool) {
				defer func() { refused = strings.Contains(fmt.Sprint(recover()), "TryReceive") }()
				_ = o.WaitUntil(func() bool { return drain(o, putIn) != "" })
				return false
			}()
			return fmt.Sprint(refused, drain(o, putIn)), nil
		})
		b.must(b.put("a"))
		if got, err := client.Update(t.Context(), b.Client(), "b", peek, reprise.None{}); got != "a" {
			t.Errorf("the handler took %q, %v", got, err)
		}
		b.Crash()
		b.must(b.put("b"))
		b.must(client.Raise(t.Context(), b.Client(), "b", takenOut, ""))
		b.ends("trueb", 0)
	})
}

func TestSteadyEventsStarveNothing(t *testing.T) {
	bothWays(t, func(t *testing.T, start starter) {
		b := startBasket(t, start, func(o *reprise.Orchestration, n int) (string, error) {
			basketSize.Handle(o, func(reprise.None) (int, error) { return n, nil })
			for ; n < 100; n++ {
				if drain(o, putIn)+drain(o, takenOut) == "" {
					if _, err := putIn.Await(o); err != nil {
						return "canceled", nil
					}
				}
				workLocally(o, 100*time.Millisecond)
			}
			return "starved", nil
		})
		var sender sync.WaitGroup
		defer sender.Wait()
		sender.Go(func() {
			for b.put("a") == nil {
				time.Sleep(30 * time.Millisecond) // a steady flow
			}
		})
		time.Sleep(time.Second) // into the loop
		if n, err := client.Query(t.Context(), b.Client(), "b", basketSize, reprise.None{}); n == 100 || err != nil {
			t.Errorf("the query got %d, %v", n, err)
		}
		b.must(b.handle.Cancel(t.Context()))
		if got, err := b.handle.Result(t.Context()); got != "canceled" {
			t.Errorf("got %q, %v", got, err)
		}
	})
}

func TestCodeThatNeverWaitsGetsItsEvent(t *testing.T) {
	bothWays(t, func(t *testing.T, start starter) {
		b := startBasket(t, start, func(o *reprise.Orchestration, n int) (all string, _ error) {
			for ; n < 10 && len(all) < 2; n++ {
				all += drain(o, putIn)
				workLocally(o, time.Second)
			}
			return all, nil
		})
		b.must(client.Raise(t.Context(), b.Client(), "b", takenOut, "waits in the inbox"))
		b.must(errors.Join(b.put("a"), b.put("b")))
		b.ends("ab", 1)
	})
}

// Wherever they begin, an event is either taken or refused.
func TestRewindsAndForksKnowOfTheLastLook(t *testing.T) {
	bothWays(t, func(t *testing.T, start starter) {
		var repaired atomic.Bool
		b := startBasket(t, start, func(o *reprise.Orchestration, _ int) (string, error) {
			all := drain(o, putIn) + drain(o, takenOut)
			if workLocally(o, time.Second); !repaired.Load() {
				return "", errors.New("a bug")
			}
			workLocally(o, time.Second)
			return all, nil
		})
		check := func(id history.InstanceID) {
			raised := client.Raise(t.Context(), b.Client(), id, putIn, "a")
			in, err := b.Client().Wait(t.Context(), id)
			b.must(err)
			if in.Status != history.Completed || (raised == nil) != (string(in.Output) == `"a"`) {
				t.Errorf("%s is %v with %s; raise: %v", id, in.Status, in.Output, raised)
			}
		}
		_, _ = b.handle.Result(t.Context())
		repaired.Store(true)
		for _, event := range []int{4, 6, 8} { // the turns after the first one
			id := history.InstanceID(fmt.Sprint("fork-", event))
			_, err := b.Client().ForkWith(t.Context(), "b", event, forkAs(id))
			b.must(err)
			check(id)
		}
		b.must(b.Client().Rewind(t.Context(), "b", ""))
		check("b")
	})
}

func TestSuspendedAfterALook(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := startBasket(t, startInNode, func(o *reprise.Orchestration, _ int) (string, error) {
			drain(o, putIn)
			workLocally(o, time.Second)
			workLocally(o, time.Second)
			return putIn.Await(o)
		})
		time.Sleep(900 * time.Millisecond) // into the first local activity
		b.must(b.Client().Suspend(t.Context(), "b", ""))
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if err := client.Raise(ctx, b.Client(), "b", putIn, "a"); !strings.Contains(fmt.Sprint(err), "suspended") {
			t.Errorf("raise: %v", err)
		}
		if answer, err := b.Client().Why(t.Context(), "b"); !strings.Contains(fmt.Sprint(answer), `refuses event "put"`) {
			t.Errorf("why: %v, %v", answer, err)
		}
		b.must(b.Client().Resume(t.Context(), "b", ""))
		b.must(b.put("b"))
		b.ends("b", 0)
	})
}

func TestNullIsNoData(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := startBasket(t, startInNode, func(o *reprise.Orchestration, _ int) (string, error) {
			_, asList := reprise.NewEvent[[]int]("put").Await(o)
			item, err := putIn.Await(o)
			return fmt.Sprint(asList == nil, item), err
		})
		for _, data := range []string{"null", "null", " null\n", "", `"null"`} {
			b.must(b.Client().RaiseEvent(t.Context(), "b", "put", history.Payload(data)))
		}
		b.ends("truenull", 3)
	})
}

func TestLateEventStartsTheNextRunAfterARewind(t *testing.T) {
	bothWays(t, func(t *testing.T, start starter) {
		var repaired atomic.Bool
		r, settle := reprise.NewRegistry(), reprise.NewActivity[string, string]("settle", reprise.Local())
		shopper := reprise.NewOrchestrator[string, reprise.None]("shopper")
		reprise.Bind(r, settle, func(_ context.Context, items string) (string, error) {
			if !repaired.Load() {
				return "", reprise.NewError("refused", "closed")
			}
			return items, nil
		})
		reprise.Bind(r, closeUp, func(ctx context.Context, _ closing) (reprise.None, error) {
			reprise.Attempt(ctx) // commits the look
			return reprise.None{}, nil
		})
		reprise.Bind(r, basketCode, func(o *reprise.Orchestration, _ string) (string, error) {
			items := drain(o, basketItem)
			workLocally(o, 0)
			return settle.Call(o, items)
		})
		reprise.Bind(r, shopper, func(o *reprise.Orchestration, item string) (reprise.None, error) {
			err := reprise.StartAndSend(o, basketCode, "", basketItem, item, reprise.ChildID("b"), reprise.ReplaceCompleted())
			return reprise.None{}, errors.Join(err, o.Sleep(time.Second))
		})
		c, ctx := start(t, r).Client(), t.Context()
		for _, item := range []string{"a", "b"} {
			_, err := client.Execute(ctx, c, shopper, item)
			wantKinds(t, err, nil)
		}
		repaired.Store(true)
		wantKinds(t, c.Rewind(ctx, "b", ""), nil)
		time.Sleep(time.Second) // of simulated time, until both runs have ended
		if got, err := client.Attach(c, basketCode, "b").Result(ctx); got != "b" {
			t.Errorf("the last run has %q, %v", got, err)
		}
	})
}

func TestSentEventsStarveNoTimerOrCancellation(t *testing.T) {
	for _, until := range []string{"timer", "cancellation"} {
		t.Run(until, func(t *testing.T) {
			bothWays(t, func(t *testing.T, start starter) {
				const events = 10
				b := startBasket(t, start, func(o *reprise.Orchestration, _ int) (string, error) {
					slept, noticed := false, false
					if until == "timer" {
						o.Go(func(o *reprise.Orchestration) { slept = o.Sleep(time.Second) == nil })
					}
					_ = o.Sleep(time.Millisecond)
					err := o.Shielded(func(s *reprise.Orchestration) error {
						for n := range events {
							_ = putIn.Send(s, "b", fmt.Sprint(n))
							workLocally(s, time.Second)
							item, ok, _ := putIn.TryReceive(s)
							if !ok {
								item, _ = putIn.Await(s)
							}
							if item != fmt.Sprint(n) {
								return fmt.Errorf("event %d is %q", n, item)
							}
							noticed = slept || o.Canceled() != nil
						}
						return nil
					})
					return fmt.Sprint(noticed), err
				})
				if until == "cancellation" {
					time.Sleep(time.Second) // into the loop
					b.must(b.handle.Cancel(t.Context()))
				}
				b.ends("true", 0)
			})
		})
	}
}
