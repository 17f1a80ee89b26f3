//go:build long

package reprisetest_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/api/historyfile"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/preflight"
	"github.com/reprise-run/reprise/reprisetest"
)

var (
	addItem  = reprise.NewUpdate[string, int]("add")
	contents = reprise.NewQuery[reprise.None, string]("contents")
	checkout = reprise.NewEvent[string]("checkout")
	errEmpty = reprise.NewError("empty", "an item needs a name")
)

// runCart collects items until the checkout, and then calls chore with their number.
func runCart(o *reprise.Orchestration, _ int) (string, error) {
	var items []string
	addItem.Check(o, func(item string) error {
		if item == "" {
			return errEmpty
		}
		return nil
	})
	addItem.Handle(o, func(item string) (int, error) { items = append(items, item); return len(items), nil })
	contents.Handle(o, func(reprise.None) (string, error) { return strings.Join(items, " "), nil })
	note, err := checkout.Await(o)
	if err != nil {
		return "", err
	}
	paid, err := chore.Call(o, len(items))
	return note + ": " + paid, err
}

func carts(opts ...reprise.RegistryOption) *reprise.Registry {
	r := reprise.NewRegistry(opts...)
	reprise.Bind(r, errand, runCart)
	reprise.Bind(r, chore, func(_ context.Context, n int) (string, error) { return fmt.Sprint("paid ", n), nil })
	return r
}

func fillCart(t *testing.T, c *client.Client, items ...string) {
	t.Helper()
	for _, item := range items {
		if _, err := client.Update(t.Context(), c, "e", addItem, item); err != nil {
			t.Fatal(err)
		}
	}
}

func checkOut(t *testing.T, c *client.Client, id reprise.InstanceID, note, want string) {
	t.Helper()
	if err := client.Raise(t.Context(), c, id, checkout, note); err != nil {
		t.Fatal(err)
	}
	wantResult(t, client.Attach(c, errand, id), want)
}

func TestUpdatesAndQueriesThroughKills(t *testing.T) {
	bothWays(t, func(t *testing.T, start starter) {
		s := start(t, carts(), brief, reprisetest.Keep())
		c := s.Client()
		begin(t, c, "e")
		fillCart(t, c, "tea")
		if _, err := client.Update(t.Context(), c, "e", addItem, ""); !errors.Is(err, errEmpty) {
			t.Errorf("an item without a name: %v", err)
		}
		s.killCode()
		fillCart(t, c, "milk")
		s.Crash()
		if n, err := client.Update(t.Context(), c, "e", addItem, "sugar"); n != 3 || err != nil {
			t.Errorf("the third item is number %d: %v", n, err)
		}
		wantContents := func(when string) {
			if got, err := client.Query(t.Context(), c, "e", contents, reprise.None{}); got != "tea milk sugar" || err != nil {
				t.Errorf("%s the checkout, the cart has %q: %v", when, got, err)
			}
		}
		wantContents("before")
		checkOut(t, c, "e", "now", "now: paid 3")
		wantContents("after")
	})
}

func TestKeptExecutionIsNotReplayed(t *testing.T) {
	bothWays(t, func(t *testing.T, start starter) {
		var runs atomic.Int64
		r := carts(reprise.WithOrchestratorInterceptor(func(next reprise.OrchestratorFunc) reprise.OrchestratorFunc {
			return func(c *reprise.OrchestrationCall, in history.Payload) (history.Payload, error) {
				//reprisevet:ignore it counts the replays
				runs.Add(1)
				return next(c, in)
			}
		}))
		c := start(t, r, brief, reprisetest.Keep()).Client()
		begin(t, c, "e")
		fillCart(t, c, slices.Repeat([]string{"tea"}, 20)...)
		checkOut(t, c, "e", "now", "now: paid 20")
		if runs.Load() != 1 {
			t.Errorf("the function began %d times", runs.Load())
		}
	})
}

func TestVersionsAndContinueAsNew(t *testing.T) {
	bothWays(t, func(t *testing.T, start starter) {
		r := reprise.NewRegistry()
		reprise.Bind(r, errand.Version("1"), func(o *reprise.Orchestration, n int) (string, error) {
			return "", errand.ContinueAsNew(o, n+1, reprise.NextVersion("2"))
		})
		reprise.Bind(r, errand.Version("2"), func(_ *reprise.Orchestration, n int) (string, error) { return fmt.Sprint("two after ", n), nil })
		reprise.Bind(r, errand, func(*reprise.Orchestration, int) (string, error) { return "any other", nil })
		c := start(t, r, brief).Client()
		for version, want := range map[string]string{"1": "two after 1", "2": "two after 0", "3": "any other"} {
			wantResult(t, begin(t, c, reprise.InstanceID("e"+version), client.WithVersion(version)), want)
		}
	})
}

func TestDeclaredScheduleRunsThroughAKill(t *testing.T) {
	bothWays(t, func(t *testing.T, start starter) {
		r := errands(func(context.Context, int) (string, error) { return "done", nil })
		reprise.Schedule(r, "minutely", errand, 0, reprise.Cron("* * * * *"))
		s := start(t, r, brief)
		first := time.Now().Truncate(time.Minute).Add(time.Minute)
		time.Sleep(time.Until(first.Add(10 * time.Second)))
		s.killCode()
		time.Sleep(time.Until(first.Add(150 * time.Second)))
		v, err := s.Client().Schedules().Get(t.Context(), "minutely")
		if err != nil || v.Started != 3 || v.Failed != 0 || len(v.Running) != 0 {
			t.Errorf("%v; the schedule is %+v", err, v)
		}
	})
}

func TestInterceptorsAndTraces(t *testing.T) {
	bothWays(t, func(t *testing.T, start starter) {
		const traceID = "0af7651916cd43dd8448eb211c80319c"
		// sign adds a name to a result, if its trace is that of the start.
		sign := func(name string, trace history.Trace, out history.Payload, err error) (history.Payload, error) {
			if err != nil || !strings.Contains(trace.Parent, traceID) {
				return nil, fmt.Errorf("the %s has the trace %q: %w", name, trace.Parent, err)
			}
			return fmt.Appendf(nil, `%s %s"`, out[:len(out)-1], name), nil
		}
		r := reprise.NewRegistry(
			reprise.WithOrchestratorInterceptor(func(next reprise.OrchestratorFunc) reprise.OrchestratorFunc {
				return func(c *reprise.OrchestrationCall, in history.Payload) (history.Payload, error) {
					out, err := next(c, in)
					return sign("orchestrator", c.Trace(), out, err)
				}
			}),
			reprise.WithActivityInterceptor(func(next reprise.ActivityHandler) reprise.ActivityHandler {
				return func(ctx context.Context, in history.Payload) (history.Payload, error) {
					out, err := next(ctx, in)
					return sign("activity", reprise.Attempt(ctx).Trace, out, err)
				}
			}),
			reprise.WithEntityInterceptor(func(next reprise.OperationHandler) reprise.OperationHandler {
				return func(e *reprise.EntityContext, in history.Payload) (history.Payload, error) {
					out, err := next(e, in)
					return sign("entity", e.Trace(), out, err)
				}
			}))
		echo := reprise.NewOperation[string, string](accounts, "echo")
		reprise.Bind(r, echo, func(_ *reprise.EntityContext, _ *account, text string) (string, error) { return text, nil })
		reprise.Bind(r, chore, func(context.Context, int) (string, error) { return "by", nil })
		reprise.Bind(r, errand, func(o *reprise.Orchestration, n int) (string, error) {
			text, err := chore.Call(o, n)
			if err != nil {
				return "", err
			}
			return echo.Call(o, accounts.Key("a"), text)
		})
		trace := client.WithTrace(history.Trace{Parent: "00-" + traceID + "-b7ad6b7169203331-01"})
		wantResult(t, begin(t, start(t, r, brief).Client(), "e", trace), "by activity entity orchestrator")
	})
}

// A rewind runs only what has failed again, although no payload has the same bytes twice.
func TestRewindAfterARepair(t *testing.T) {
	bothWays(t, func(t *testing.T, start starter) {
		var repaired atomic.Bool
		var calls [2]atomic.Int64
		r := reprise.NewRegistry(reprise.WithCodec(reprisetest.SaltedCodec))
		reprise.Bind(r, errand, func(o *reprise.Orchestration, _ int) (string, error) {
			first, failed := chore.Call(o, 0)
			second, err := chore.Call(o, 1)
			return first + second, errors.Join(failed, err)
		})
		reprise.Bind(r, chore, func(_ context.Context, n int) (string, error) {
			if calls[n].Add(1); n == 0 && !repaired.Load() {
				return "", errEmpty
			}
			return fmt.Sprint(n), nil
		})
		c := start(t, r, brief, reprisetest.Keep()).Client()
		h := begin(t, c, "e")
		if _, err := h.Result(t.Context()); !errors.Is(err, errEmpty) {
			t.Fatalf("before the repair: %v", err)
		}
		repaired.Store(true)
		if err := c.RewindWith(t.Context(), "e", decide(history.RunAgain, chore.Name())); err != nil {
			t.Fatal(err)
		}
		wantResult(t, h, "01")
		if calls[0].Load() != 2 || calls[1].Load() != 1 {
			t.Errorf("the activities ran %d and %d times", calls[0].Load(), calls[1].Load())
		}
	})
}

func TestForkGoesItsOwnWay(t *testing.T) {
	bothWays(t, func(t *testing.T, start starter) {
		c := start(t, carts(), brief, reprisetest.Keep()).Client()
		begin(t, c, "e")
		fillCart(t, c, "tea")
		in, err := c.Status(t.Context(), "e")
		if err != nil {
			t.Fatal(err)
		}
		fillCart(t, c, "milk")
		if _, err := c.ForkWith(t.Context(), "e", int(in.HistoryEvents), forkAs("fork")); err != nil { // the step with the milk
			t.Fatal(err)
		}
		checkOut(t, c, "fork", "there", "there: paid 1")
		checkOut(t, c, "e", "here", "here: paid 2")
	})
}

func TestPreflightSeesOpenInstances(t *testing.T) {
	bothWays(t, func(t *testing.T, start starter) {
		c := start(t, carts(), brief).Client()
		begin(t, c, "e")
		fillCart(t, c, "tea")
		if report, err := preflight.Run(t.Context(), c, carts()); report.Instances != 1 || report.WouldPark != 0 || err != nil {
			t.Errorf("with the same code: %v, %v", report, err)
		}
		other := errands(func(context.Context, int) (string, error) { return "", nil })
		if report, err := preflight.Run(t.Context(), c, other); report.WouldPark != 1 {
			t.Errorf("with other code: %v, %v", report, err)
		}
	})
}

// These are the steps of "reprise repro", and of the test that it writes.
func TestFailureCanBeReproduced(t *testing.T) {
	bothWays(t, func(t *testing.T, start starter) {
		broken := errands(func(context.Context, int) (string, error) { return "", errEmpty })
		c := start(t, broken, brief).Client()
		begin(t, c, "e")
		in, err := c.Wait(t.Context(), "e")
		if err != nil || in.OnWorker { // the command refuses the histories of other languages
			t.Fatalf("%+v, %v", in, err)
		}
		path := filepath.Join(t.TempDir(), "e.json")
		file, err := os.Create(path)
		if err != nil {
			t.Fatal(err)
		}
		origin := historyfile.Origin{TaskHub: history.DefaultTaskHub, Instance: "e"}
		if err := errors.Join(historyfile.Write(file, origin, c.History(t.Context(), "e", in.Execution)), file.Close()); err != nil {
			t.Fatal(err)
		}
		v := &verdict{TB: t}
		if reprisetest.Reproduce(v, broken, path); len(v.failures) != 1 || !strings.Contains(v.failures[0], errEmpty.Error()) {
			t.Errorf("with the broken code, the test heard %q", v.failures)
		}
		repaired := reprise.NewRegistry()
		reprise.Bind(repaired, errand, func(o *reprise.Orchestration, n int) (string, error) {
			_, err := chore.Call(o, n)
			return fmt.Sprint("forgiven: ", err), nil
		})
		reprisetest.Reproduce(t, repaired, path)
	})
}
