//go:build long

package reprisetest_test

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
)

// Parallel calls with one document are more than a turn holds. They succeed, also after a crash, a rewind and a fork.
func TestParallelCallsWithOneDocument(t *testing.T) {
	var text strings.Builder
	for text.Len() < 1e6 {
		text.WriteString(rand.Text())
	}
	review := reprise.NewOrchestrator[reprise.None, int]("review")
	activity := reprise.NewActivity[reprise.Raw, int]("ask")
	child := reprise.NewOrchestrator[reprise.Raw, int]("child")
	reader := reprise.NewEntity[int]("reader")
	read := reprise.NewOperation[reprise.Raw, int](reader, "read")
	for _, c := range []struct {
		kind        string
		calls, size int
	}{{"activities", 40, 1e6}, {"coroutines", 70, 1e6}, {"children", 40, 1e6}, {"children", 130, 2e5}, {"entities", 40, 1e6}} {
		t.Run(fmt.Sprint(c.calls, " ", c.kind), func(t *testing.T) {
			document := text.String()[:c.size]
			bothWays(t, func(t *testing.T, start starter) {
				var broken atomic.Bool
				answer := func(in reprise.Raw) (int, error) {
					if string(in[3:]) != document {
						t.Errorf("call %s has got another document", in[:3])
					}
					if string(in[:3]) == "035" && broken.Load() {
						return 0, reprise.NewError("refused", "the model is busy")
					}
					return 1, nil
				}
				r := reprise.NewRegistry()
				reprise.Bind(r, activity, func(_ context.Context, in reprise.Raw) (int, error) { return answer(in) })
				reprise.Bind(r, child, func(_ *reprise.Orchestration, in reprise.Raw) (int, error) { return answer(in) })
				reprise.Bind(r, read, func(_ *reprise.EntityContext, _ *int, in reprise.Raw) (int, error) { return answer(in) })
				reprise.Bind(r, review, func(o *reprise.Orchestration, _ reprise.None) (sum int, err error) {
					all := make([]reprise.Future[int], c.calls)
					var started reprise.WaitGroup
					for i := range all {
						switch in := reprise.Raw(fmt.Appendf(nil, "%03d%s", i, document)); c.kind {
						case "activities":
							all[i] = activity.Start(o, in)
						case "coroutines":
							started.Go(o, func(o *reprise.Orchestration) { all[i] = activity.Start(o, in) })
						case "children":
							all[i] = child.Start(o, in)
						case "entities":
							all[i] = read.Start(o, reader.Key(fmt.Sprint(i%4)), in)
						}
					}
					err = started.Wait(o)
					for _, f := range all {
						n, failed := f.Await(o)
						sum, err = sum+n, errors.Join(err, failed)
					}
					return sum, err
				})
				n, ctx := start(t, r), t.Context()
				must := func(err error) {
					t.Helper()
					if err != nil {
						t.Fatal(err)
					}
				}
				// verify returns the position of the first pause.
				verify := func(id history.InstanceID) (pause int) {
					t.Helper()
					if sum, err := client.Attach(n.Client(), review, id).Result(ctx); err != nil || sum != c.calls {
						t.Fatalf("%s has ended with %d, %v", id, sum, err)
					}
					inputs, position := 0, 0
					for e, err := range n.Client().History(ctx, id, "") {
						must(err)
						if position++; pause == 0 && history.IsTurnFull(e.Body) {
							pause = position
						}
						if p := history.PayloadOf(e.Body); len(p) > 3 && string(p[3:]) == document {
							inputs++
						}
					}
					if inputs != c.calls {
						t.Fatalf("the history of %s has %d whole inputs", id, inputs)
					}
					return pause
				}
				broken.Store(c.size == 1e6) // so many small inputs are beyond the limits of a fork
				h, err := client.Run(ctx, n.Client(), review, reprise.None{}, client.WithID("review"))
				must(err)
				if !broken.Load() {
					verify("review")
					return
				}
				if _, err := h.Result(ctx); err == nil || errors.Is(err, reprise.ErrTooLarge) {
					t.Fatalf("want the error of the model, got %v", err)
				}
				n.Crash()
				broken.Store(false)
				must(n.Client().RewindWith(ctx, "review", decide(history.RunAgain, activity.Name(), child.Name(), read.Name())))
				pause := verify("review")
				if hub, err := n.Client().TaskHub(ctx); err != nil || c.kind != "children" && hub.Bytes > 2*1.1e6 { // with the execution before the rewind
					t.Errorf("%d bytes are stored: %v", hub.Bytes, err)
				}
				if c.kind != "entities" { // a fork cannot wait for an entity
					_, err = n.Client().ForkWith(ctx, "review", pause+1, forkAs("fork"))
					must(err)
					verify("fork")
				}
			})
		})
	}
}

// Two updates each need several turns. Queries see no half of a handler, and events get to the next execution.
func TestMessagesAroundFullTurns(t *testing.T) {
	ask, spread := reprise.NewActivity[reprise.Raw, int]("ask"), reprise.NewUpdate[int, int]("spread")
	document := make(reprise.Raw, 5<<20)
	bothWays(t, func(t *testing.T, start starter) {
		var asked atomic.Int32
		r := reprise.NewRegistry()
		reprise.Bind(r, ask, func(context.Context, reprise.Raw) (int, error) { asked.Add(1); return 0, nil })
		reprise.Bind(r, basket, func(o *reprise.Orchestration, round int) (string, error) {
			if round > 0 {
				return drain(o, putIn), nil
			}
			var all []reprise.Future[int]
			basketSize.Handle(o, func(reprise.None) (int, error) { return len(all), nil })
			spread.Handle(o, func(n int) (int, error) {
				for range n {
					all = append(all, ask.Start(o, document))
				}
				return n, nil
			})
			_ = o.Sleep(time.Minute)
			if _, err := reprise.All(o, all...); err != nil {
				return "", err
			}
			return "", basket.ContinueAsNew(o, 1)
		})
		c, ctx := start(t, r).Client(), t.Context()
		h, err := client.Run(ctx, c, basket, 0)
		if err != nil {
			t.Fatal(err)
		}
		var callers sync.WaitGroup
		for range 2 {
			callers.Go(func() {
				if n, err := client.Update(ctx, c, h.ID(), spread, 8); n != 8 || err != nil {
					t.Errorf("the update returns %d, %v", n, err)
				}
			})
		}
		for _, item := range []string{"a", "b", "c"} {
			n, err := client.Query(ctx, c, h.ID(), basketSize, reprise.None{})
			if err := errors.Join(err, client.Raise(ctx, c, h.ID(), putIn, item)); err != nil || n%8 != 0 {
				t.Errorf("a query sees %d calls: %v", n, err)
			}
		}
		callers.Wait()
		if got, err := h.Result(ctx); got != "abc" || err != nil || asked.Load() != 16 {
			t.Errorf("got %q after %d calls: %v", got, asked.Load(), err)
		}
	})
}
