//go:build long

package reprisetest_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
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
	basket     = reprise.NewOrchestrator[int, string]("basket")
	closeUp    = reprise.NewActivity[closing, reprise.None]("close-up")
	putIn      = reprise.NewEvent[string]("Put")
	takenOut   = reprise.NewEvent[string]("out")
	basketSize = reprise.NewQuery[reprise.None, int]("size")
)

type closing struct {
	Takes time.Duration
	Keyed bool
}

// basketRun is the instance "b".
type basketRun struct {
	*site
	t      *testing.T
	handle client.Handle[string]
	closed atomic.Int32
}

func startBasket(t *testing.T, start starter, code func(*reprise.Orchestration, int) (string, error), opts ...reprisetest.Option) *basketRun {
	b, r := &basketRun{t: t}, reprise.NewRegistry()
	reprise.Bind(r, basket, code)
	reprise.Bind(r, closeUp, func(ctx context.Context, c closing) (reprise.None, error) {
		if c.Keyed {
			_ = reprise.Attempt(ctx)
		}
		b.closed.Add(1)
		time.Sleep(c.Takes) // makes the turn slow
		return reprise.None{}, nil
	})
	b.site = start(t, r, opts...)
	var err error
	b.handle, err = client.Run(t.Context(), b.Client(), basket, 0, client.WithID("b"))
	b.must(err)
	return b
}

func (b *basketRun) must(err error) {
	b.t.Helper()
	if err != nil {
		b.t.Fatal(err)
	}
}

func (b *basketRun) put(item string) error {
	return client.Raise(b.t.Context(), b.Client(), "b", putIn, item)
}

func (b *basketRun) untaken() (n int) {
	in, err := b.Client().Status(b.t.Context(), "b")
	b.must(err)
	for _, u := range in.Untaken {
		n += max(1, int(u.More))
	}
	return n
}

func (b *basketRun) ends(want string, untaken int) {
	b.t.Helper()
	if got, err := b.handle.Result(b.t.Context()); got != want || err != nil || b.untaken() != untaken {
		b.t.Errorf("got %q, %v with %d untaken events; want %q with %d", got, err, b.untaken(), want, untaken)
	}
}

// drain returns the events that are there, without their padding.
func drain(o *reprise.Orchestration, e reprise.Event[string]) (all string) {
	for {
		item, ok, _ := e.TryReceive(o)
		if !ok {
			return all
		}
		all += strings.TrimSpace(item)
	}
}

func TestEventInTheLastTurn(t *testing.T) {
	looks := map[string]func(*reprise.Orchestration){
		"TryReceive": func(o *reprise.Orchestration) { _ = o.Sleep(time.Minute); drain(o, putIn); drain(o, takenOut) },
		"Done":       func(o *reprise.Orchestration) { _ = o.Sleep(time.Minute); putIn.Receive(o).Done() },
		"timeout":    func(o *reprise.Orchestration) { _, _ = reprise.WithTimeout(o, time.Minute, putIn.Receive(o)) },
	}
	for name, look := range looks {
		for _, c := range []closing{{200 * time.Millisecond, false}, {200 * time.Millisecond, true}, {4 * time.Second, true}} {
			t.Run(fmt.Sprint(name, c), func(t *testing.T) {
				bothWays(t, func(t *testing.T, start starter) {
					b := startBasket(t, start, func(o *reprise.Orchestration, _ int) (string, error) {
						look(o)
						_, err := closeUp.Call(o, c, reprise.Local())
						return "", err
					})
					time.Sleep(time.Minute + 100*time.Millisecond) // into the last turn
					want, untaken := client.ErrEnded, 0
					if name == "timeout" && c.Takes > time.Second {
						want, untaken = nil, 1
					}
					if err := b.put("a"); !errors.Is(err, want) {
						t.Errorf("raise: %v", err)
					}
					if b.ends("", untaken); b.closed.Load() != 1 {
						t.Errorf("the local activity ran %d times", b.closed.Load())
					}
				})
			})
		}
	}
}

func TestNewLeaderKnowsOfTheLastLook(t *testing.T) {
	bothWays(t, func(t *testing.T, start starter) {
		b := startBasket(t, start, func(o *reprise.Orchestration, _ int) (string, error) {
			all := drain(o, putIn)
			_, err := closeUp.Call(o, closing{2 * time.Second, true}, reprise.Local())
			return all, err
		})
		time.Sleep(time.Second) // into the local activity
		b.Crash()
		if err := b.put("a"); !errors.Is(err, client.ErrEnded) {
			t.Errorf("raise: %v", err)
		}
		b.ends("", 0)
	})
}

// The events wait behind the timer, and are too large for one turn.
func TestTryReceiveFindsStoredEvents(t *testing.T) {
	bothWays(t, func(t *testing.T, start starter) {
		b := startBasket(t, start, func(o *reprise.Orchestration, _ int) (all string, _ error) {
			basketSize.Handle(o, func(reprise.None) (int, error) { return len(all), nil })
			_, _ = reprise.WithTimeout(o, time.Minute, putIn.Receive(o))
			return drain(o, putIn), nil
		})
		time.Sleep(time.Second) // it waits
		b.must(b.Client().Suspend(t.Context(), "b", ""))
		time.Sleep(time.Minute) // the timer fires
		b.must(client.Raise(t.Context(), b.Client(), "b", takenOut, "x"))
		for _, item := range "abc" {
			b.must(b.put(string(item) + strings.Repeat(" ", 3<<20)))
		}
		b.must(b.put("d"))
		b.Crash()
		b.must(b.Client().Resume(t.Context(), "b", ""))
		b.ends("abcd", 1)
		if n, err := client.Query(t.Context(), b.Client(), "b", basketSize, reprise.None{}); n != 4 {
			t.Errorf("a replay took %d events: %v", n, err)
		}
	})
}

func TestDrainingCodeGetsAllAcknowledgedEvents(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := startBasket(t, startInNode, func(o *reprise.Orchestration, _ int) (all string, _ error) {
			for i := range 40 {
				_ = o.Sleep(100 * time.Millisecond)
				all += drain(o, putIn)
				_, _ = closeUp.Call(o, closing{50 * time.Millisecond, i%2 == 0}, reprise.Local())
			}
			return all, nil
		}, reprisetest.Nodes(3))
		var senders sync.WaitGroup
		var sent [3][]string
		for s := range sent {
			senders.Go(func() {
				for i := 0; b.put(fmt.Sprint(s, "-", i, ",")) == nil; i++ {
					sent[s] = append(sent[s], fmt.Sprint(s, "-", i))
					time.Sleep(37 * time.Millisecond) // meets each phase of the loop
				}
			})
		}
		time.Sleep(2 * time.Second) // into the loop
		b.Kill(b.Leader("b"))
		senders.Wait()
		all, err := b.handle.Result(t.Context())
		b.must(err)
		got := strings.Split(strings.TrimSuffix(all, ","), ",")
		slices.SortStableFunc(got, func(a, b string) int { return int(a[0]) - int(b[0]) })
		if want := slices.Concat(sent[:]...); !slices.Equal(got, want) {
			t.Errorf("took %v\nacknowledged %v", got, want)
		}
	})
}

func TestUntakenEventsStayAfterTheEnd(t *testing.T) {
	bothWays(t, func(t *testing.T, start starter) {
		b := startBasket(t, start, func(o *reprise.Orchestration, _ int) (string, error) {
			putIn.Receive(o) // and never looks at it
			_ = o.Sleep(100 * time.Millisecond)
			_, err := closeUp.Call(o, closing{Takes: 4 * time.Second}, reprise.Local())
			return "", err
		})
		n := 0
		for ; b.put("a") == nil; n++ {
			time.Sleep(30 * time.Millisecond) // a steady flow
		}
		b.Crash()
		b.ends("", n)
		late, err := client.PrepareRaise(t.Context(), b.Client(), "b", putIn, "from an outbox")
		b.must(err)
		for range 2 {
			if err := b.Client().Deliver(t.Context(), late, client.Receipt{ID: "row", Sent: time.Now()}); !errors.Is(err, client.ErrEnded) {
				t.Errorf("deliver: %v", err)
			}
		}
		b.ends("", n+1)
	})
}

func TestUntakenEventsStayAfterATermination(t *testing.T) {
	bothWays(t, func(t *testing.T, start starter) {
		b := startBasket(t, start, func(o *reprise.Orchestration, _ int) (string, error) { return takenOut.Await(o) })
		b.must(b.put("in the history"))
		b.must(b.Client().Suspend(t.Context(), "b", ""))
		for range history.MaxUntaken {
			b.must(b.put("in the inbox"))
		}
		b.must(b.Client().Terminate(t.Context(), "b", nil))
		if n := b.untaken(); n != history.MaxUntaken+1 {
			t.Errorf("%d untaken events", n)
		}
	})
}

func TestTerminationListsUnreadEvents(t *testing.T) {
	bothWays(t, func(t *testing.T, start starter) {
		b := startBasket(t, start, func(o *reprise.Orchestration, _ int) (string, error) {
			for range history.MaxUntaken + 1 {
				putIn.Receive(o) // and never looks at it
			}
			_, _ = putIn.Await(o)
			return takenOut.Await(o)
		})
		for range history.MaxUntaken + 3 {
			b.must(b.put("a"))
		}
		b.Crash()
		b.must(b.Client().Terminate(t.Context(), "b", nil))
		if n := b.untaken(); n != history.MaxUntaken+2 {
			t.Errorf("%d untaken events", n)
		}
	})
}

func TestTerminationKeepsTheDataOfEvents(t *testing.T) {
	bothWays(t, func(t *testing.T, start starter) {
		b := startBasket(t, start, func(o *reprise.Orchestration, _ int) (item string, err error) {
			basketSize.Handle(o, func(reprise.None) (int, error) { return len(item), nil })
			return putIn.Await(o)
		})
		c, ctx, item := b.Client(), t.Context(), strings.Repeat("a", 1000)
		_, err := client.Run(ctx, c, basket, 0, client.WithID("later"), client.WithStartAt(time.Now().Add(time.Hour)))
		b.must(errors.Join(err, c.Suspend(ctx, "b", "")))
		for _, id := range []history.InstanceID{"b", "later"} {
			b.must(errors.Join(client.Raise(ctx, c, id, putIn, item), c.Terminate(ctx, id, nil)))
			var data string
			for e, err := range c.History(ctx, id, "") {
				b.must(err)
				if raised, ok := e.Body.(*history.EventRaised); ok {
					data += string(raised.Input)
				}
			}
			if in, err := c.Status(ctx, id); len(in.Untaken) != 1 || data != `"`+item+`"` {
				t.Errorf("%s has %d bytes of events, and lists %v, %v", id, len(data), in.Untaken, err)
			}
			n, err := client.Query(ctx, c, id, basketSize, reprise.None{})
			if n != 0 || id == "b" && err != nil || id == "later" && !strings.Contains(fmt.Sprint(err), "terminated before") {
				t.Errorf("a replay of %s got %d bytes, %v", id, n, err)
			}
		}
	})
}

// The earlier run has taken some of the events later. Another run has the place in the queue, so no turn can follow.
func TestTerminationRightAfterARewind(t *testing.T) {
	bothWays(t, func(t *testing.T, start starter) {
		r, ctx := reprise.NewRegistry(), t.Context()
		reprise.Bind(r, basket, func(o *reprise.Orchestration, _ int) (string, error) {
			_, _ = putIn.Await(o)
			second := putIn.Receive(o)
			_ = o.Sleep(time.Minute)
			_, _ = second.Await(o)
			_, _ = putIn.Await(o)
			return "", errors.New("a bug")
		})
		b := &basketRun{site: start(t, r), t: t}
		c, queued := b.Client(), client.InQueue(reprise.NewQueue("q", reprise.InAll(1)), "")
		run, err := client.Run(ctx, c, basket, 0, client.WithID("b"), queued)
		b.must(err)
		for n := range history.MaxUntaken + 4 {
			b.must(b.put(strings.Repeat("a", n<<10)))
		}
		b.must(client.Raise(ctx, c, "b", takenOut, ""))
		time.Sleep(time.Second) // simulated; the history gets all of them
		b.must(errors.Join(c.Suspend(ctx, "b", ""), c.Resume(ctx, "b", "")))
		if _, err := run.Result(ctx); err == nil {
			t.Fatal("it has not failed")
		}
		_, err = client.Run(ctx, c, basket, 0, queued)
		failed, read := c.Status(ctx, "b")
		_, forked := c.ForkWith(ctx, "b", int(failed.HistoryEvents), forkAs("fork"))
		b.must(errors.Join(err, read, forked, c.Rewind(ctx, "b", "")))
		b.Crash()
		for _, id := range []history.InstanceID{"b", "fork"} {
			open, err := c.Status(ctx, id)
			b.must(errors.Join(err, c.Terminate(ctx, id, nil)))
			in, err := c.Status(ctx, id)
			if n := history.MaxUntaken; len(open.Untaken) != n+1 || open.Untaken[0] != in.Untaken[0] || open.Untaken[n] != in.Untaken[n] {
				t.Errorf("%s lists %v while it waits for its first turn", id, open.Untaken)
			}
			if u := in.Untaken; len(u) != history.MaxUntaken+1 || u[0].Bytes>>10 != 1 || u[history.MaxUntaken].More != 4 {
				t.Errorf("%s lists %v, %v", id, u, err)
			}
		}
	})
}

func TestTerminationCountsNoUpdates(t *testing.T) {
	bothWays(t, func(t *testing.T, start starter) {
		b := startBasket(t, start, func(o *reprise.Orchestration, _ int) (string, error) {
			basketRepeat.Receive(o) // no code awaits it, so both updates wait
			return takenOut.Await(o)
		})
		for range history.MaxUntaken {
			b.must(b.put("a"))
		}
		for range 2 {
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			_, _ = client.Update(ctx, b.Client(), "b", basketRepeat, 1)
			cancel()
		}
		b.Crash()
		before := b.untaken()
		b.must(b.Client().Terminate(t.Context(), "b", nil))
		if n := b.untaken(); before != n+2 || n != history.MaxUntaken {
			t.Errorf("%d are untaken before the end, and %d after it", before, n)
		}
	})
}

func TestTerminationRightAfterAFork(t *testing.T) {
	bothWays(t, func(t *testing.T, start starter) {
		b := startBasket(t, start, func(o *reprise.Orchestration, _ int) (string, error) {
			_ = o.Sleep(time.Minute)
			_, err := closeUp.Call(o, closing{time.Second, true}, reprise.Local()) // the fork begins in the pause before it
			return "", err
		})
		defer time.Sleep(time.Second) // until the abandoned activity returns
		c, ctx := b.Client(), t.Context()
		b.must(b.put(strings.Repeat("a", 100<<10)))
		b.ends("", 1)
		in, err := c.Status(ctx, "b")
		b.must(err)
		_, err = c.ForkWith(ctx, "b", int(in.HistoryEvents), forkAs("fork"))
		b.must(errors.Join(err, c.Terminate(ctx, "fork", nil)))
		if in, err := c.Status(ctx, "fork"); len(in.Untaken) != 1 {
			t.Errorf("it lists %v, %v", in.Untaken, err)
		}
	})
}

// The rewind goes back to a look. Some events are in the last turn, and others were stored while it ran.
func TestRewindBringsEventsBack(t *testing.T) {
	bothWays(t, func(t *testing.T, start starter) {
		var repaired atomic.Bool
		b := startBasket(t, start, func(o *reprise.Orchestration, _ int) (string, error) {
			_, _ = closeUp.Call(o, closing{Takes: time.Second}, reprise.Local())
			if all := drain(o, putIn); repaired.Load() {
				return all + drain(o, takenOut), nil
			}
			_, _ = closeUp.Call(o, closing{Takes: 2 * time.Second}, reprise.Local())
			return "", errors.New("a bug")
		})
		b.must(errors.Join(b.put("a"), b.put("b")))
		time.Sleep(time.Second) // into the last turn
		for _, item := range []string{"x" + strings.Repeat(" ", 100<<10), "y"} {
			b.must(client.Raise(t.Context(), b.Client(), "b", takenOut, item))
		}
		if _, err := b.handle.Result(t.Context()); err == nil {
			t.Fatal("it has not failed")
		}
		repaired.Store(true)
		b.must(b.Client().RewindWith(t.Context(), "b", decide(history.Ignore, closeUp.Name())))
		b.ends("abxy", 0)
	})
}

func TestDoneSkipsEventsWithoutData(t *testing.T) {
	bothWays(t, func(t *testing.T, start starter) {
		b := startBasket(t, start, func(o *reprise.Orchestration, _ int) (string, error) {
			_ = o.Sleep(time.Minute)
			done := putIn.Receive(o).Done()
			rest := drain(o, putIn)
			return fmt.Sprintln(done, rest, putIn.Receive(o).Done()), nil
		})
		for range 3 {
			b.must(b.Client().RaiseEvent(t.Context(), "b", "put", nil))
		}
		b.must(errors.Join(b.put("a"), b.put("b")))
		b.ends("true b false\n", 3)
	})
}

func TestQueryWaitsForTheNextExecution(t *testing.T) {
	bothWays(t, func(t *testing.T, start starter) {
		b := startBasket(t, start, func(o *reprise.Orchestration, round int) (string, error) {
			basketSize.Handle(o, func(reprise.None) (int, error) { return round, nil })
			if _, _ = closeUp.Call(o, closing{Takes: 100 * time.Millisecond}, reprise.Local()); round < 3 {
				return "", basket.ContinueAsNew(o, round+1)
			}
			return drain(o, putIn), o.Sleep(time.Second)
		})
		b.must(b.put("a"))
		if round, err := client.Query(t.Context(), b.Client(), "b", basketSize, reprise.None{}); round != 3 {
			t.Errorf("got %d, %v", round, err)
		}
		b.ends("a", 0)
	})
}
