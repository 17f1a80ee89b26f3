//go:build long

package reprisetest

import (
	"context"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/internal/testing/dose"
)

var (
	firstSeed = flag.Uint64("explore.seed", 1, "the first seed")
	seeds     = flag.Int("explore.seeds", 8, "how many seeds each correct program gets")
)

func wantParts(t *testing.T, report string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if !strings.Contains(report, part) {
			t.Fatalf("%q is missing in the report:\n%s", part, report)
		}
	}
}

func TestExploreReportsEndlessPanics(t *testing.T) {
	wantParts(t, explore(t, 1, func(t testing.TB) {
		r := reprise.NewRegistry()
		step := bindStep(r, "step", func(context.Context, string) { panic("no price list") }, reprise.RetryForever(10*time.Millisecond))
		runOrder(t, r, func(o *reprise.Orchestration) (string, error) { return step.Call(o, "") })
	}), "keeps panicking", "no price list")
}

func seedOf(t *testing.T, report string) (seed uint64) {
	t.Helper()
	if _, err := fmt.Sscanf(report, "the test fails with seed %d.", &seed); err != nil {
		t.Fatalf("%v: %s", err, report)
	}
	return seed
}

// fanOut starts two orders at the same time. Each has children that differ only in random
// IDs and inputs. It logs which activity of which child ran, and when.
func fanOut(t testing.TB) {
	r := reprise.NewRegistry()
	work := bindStep(r, "work", func(_ context.Context, in string) {
		who, _, _ := strings.Cut(in, " ")
		t.Log(who, time.Now().Format("04:05.0"))
	})
	part := reprise.NewOrchestrator[string, string]("part")
	reprise.Bind(r, part, func(o *reprise.Orchestration, in string) (string, error) {
		if _, err := reprise.All(o, work.Start(o, "a"+in), work.Start(o, "b"+in)); err != nil {
			return "", err
		}
		for _, d := range []time.Duration{time.Second, 20 * time.Second} { // the second counts from a restart
			if err := o.Sleep(d); err != nil {
				return "", err
			}
		}
		return work.Call(o, "c"+in)
	})
	order := reprise.NewOrchestrator[string, []string]("order")
	reprise.Bind(r, order, func(o *reprise.Orchestration, in string) ([]string, error) {
		return reprise.All(o, part.Start(o, in+"1 "+o.NewID()), part.Start(o, in+"2 "+o.NewID()))
	})
	c := Start(t, r).Client()
	var orders sync.WaitGroup
	for _, in := range []string{"x", "y"} {
		orders.Go(func() {
			if _, err := client.Execute(t.Context(), c, order, in); err != nil {
				t.Error(err)
			}
		})
	}
	orders.Wait()
}

func TestSeedRepeats(t *testing.T) {
	dose.FullOnly(t, "runs many times")
	e := &explorer{t: t, test: fanOut, maxDelay: time.Minute}
	if report := e.learn(); report != "" {
		t.Fatal(report)
	}
	steps := regexp.MustCompile(`(?m)\b[abc][xy][12] \S+$`)
	story := func(o outcome) string {
		if o.failed {
			t.Fatal(listFaults(o.faults), o.log)
		}
		return fmt.Sprint(listFaults(o.faults), steps.FindAllString(o.log, -1))
	}
	stories := map[string]bool{}
	for i := range uint64(*seeds) {
		seed := *firstSeed + i
		first := e.run(seeded(seed, e.usual.attempts))
		stories[story(first)] = true
		for _, p := range []plan{seeded(seed, e.usual.attempts), scripted(first.faults)} {
			if again := story(e.run(p)); again != story(first) {
				t.Errorf("seed %d:\n%s\nand then:\n%s", seed, story(first), again)
			}
		}
	}
	if len(stories) < *seeds/2 {
		t.Errorf("%d seeds gave only %d different runs", *seeds, len(stories))
	}
}

// The test runs itself in another process, where it fails, and follows the advice of the report.
func TestExploreSaysHowToRepeat(t *testing.T) {
	dose.FullOnly(t, "explores twice, in other processes")
	const child = "REPRISETEST_CHILD"
	if os.Getenv(child) != "" {
		t.Run("a (b)", func(t *testing.T) { Explore(t, func(t testing.TB) { compensateWithoutKey(t, false) }) })
		return
	}
	report := regexp.MustCompile(`(?s)the test fails with seed.*To repeat it: (\S+) go test -run '(.*)'`)
	run := func(seed, pattern string) []string {
		cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.run", pattern)
		cmd.Env = append(os.Environ(), child+"=1", seed)
		out, err := cmd.CombinedOutput()
		found := report.FindStringSubmatch(string(out))
		if err == nil || found == nil {
			t.Fatalf("%v: %s", err, out)
		}
		return found
	}
	first := run(seedVariable+"=1", t.Name())
	if again := run(first[1], first[2]); again[0] != first[0] {
		t.Errorf("first:\n%s\nthen:\n%s", first[0], again[0])
	}
}

// A correct program passes, with tight time limits, retries, an entity, an event, and a crash of its own.
func TestExplorePassesCorrectProgram(t *testing.T) {
	t.Setenv(seedVariable, fmt.Sprint(*firstSeed))
	Explore(t, func(t testing.TB) {
		r := reprise.NewRegistry()
		var fences sync.Map
		slow := bindStep(r, "slow", func(ctx context.Context, _ string) {
			if _, twice := fences.LoadOrStore(reprise.Attempt(ctx).Fence, true); twice {
				t.Error("two attempts have the same fence")
			}
			time.Sleep(9 * time.Second)
		})
		shaky := reprise.NewActivity[string, string]("shaky", reprise.Retry(2, time.Second), reprise.Timeout(time.Second))
		reprise.Bind(r, shaky, func(ctx context.Context, in string) (string, error) {
			if reprise.Attempt(ctx).Number == 1 {
				return "", reprise.NewError("refused", "busy")
			}
			return in, nil
		})
		counter := reprise.NewEntity[int]("counter")
		add := reprise.NewOperation[int, int](counter, "add")
		reprise.Bind(r, add, func(_ *reprise.EntityContext, sum *int, n int) (int, error) { *sum += n; return *sum, nil })
		amount, order := reprise.NewEvent[int]("amount"), reprise.NewOrchestrator[none, int]("order")
		reprise.Bind(r, order, func(o *reprise.Orchestration, _ none) (int, error) {
			if _, err := reprise.All(o, shaky.Start(o, "a"),
				slow.Start(o, "b", reprise.Timeout(10*time.Second)), slow.Start(o, "c", reprise.HeartbeatTimeout(10*time.Second))); err != nil {
				return 0, err
			}
			n, err := amount.Receive(o).Await(o)
			if err != nil {
				return 0, err
			}
			return add.Call(o, counter.Key("all"), n)
		})
		node := Start(t, r, Patience(time.Hour))
		h, err := client.Run(t.Context(), node.Client(), order, none{}, client.WithID("o1"))
		if err != nil {
			t.Fatal(err)
		}
		if err := client.Raise(t.Context(), node.Client(), "o1", amount, 7); err != nil {
			t.Fatal(err)
		}
		time.Sleep(12 * time.Second)
		node.Crash()
		if sum, err := h.Result(t.Context()); sum != 7 || err != nil {
			t.Errorf("got %d, %v", sum, err)
		}
	}, Runs(2**seeds))
}

// ranTwice runs one activity, and reports whether a fault has repeated it.
func ranTwice(t testing.TB) bool {
	r := reprise.NewRegistry()
	var runs atomic.Int32
	step := bindStep(r, "step", func(context.Context, string) { runs.Add(1) })
	runOrder(t, r, func(o *reprise.Orchestration) (string, error) { return step.Call(o, "") })
	return runs.Load() > 1
}

func TestExploreReportsEachWayToFail(t *testing.T) {
	dose.FullOnly(t, "needs many runs")
	helper := func(t testing.TB) { t.Helper(); t.Fatal("broken") }
	// A goroutine that hangs keeps its node in memory. That node points to objects that are back in pools, and
	// through them to every later node of this process. Two collections empty the pools.
	defer func() { runtime.GC(); runtime.GC() }()
	_, _, line, _ := runtime.Caller(0)
	for name, c := range map[string]struct {
		fail func(testing.TB)
		want string
	}{
		"fatal":   {func(t testing.TB) { helper(t); t.Log("went on") }, fmt.Sprintf("explore_test.go:%d: broken\nTo repeat", line+5)},
		"panic":   {func(testing.TB) { panic("broken") }, "panic: broken"},
		"cleanup": {func(t testing.TB) { t.Cleanup(func() { t.Fatal("broken") }) }, "broken"},
		"goexit":  {func(testing.TB) { runtime.Goexit() }, "called runtime.Goexit"},
		"hang":    {func(testing.TB) { select {} }, "the test has not ended"},
		"leak":    {func(testing.TB) { go func() { select {} }() }, "blocked goroutines remain"},
	} {
		t.Run(name, func(t *testing.T) {
			var got, want []string
			report := explore(t, 1, func(t testing.TB) {
				want = append(want, "context canceled", "first")
				t.Cleanup(func() { got = append(got, "first") })
				t.Cleanup(func() { got = append(got, fmt.Sprint(t.Context().Err())) })
				if ranTwice(t) {
					c.fail(t)
				}
			}, MaxDelay(0))
			wantParts(t, report, "Faults needed (1 of", c.want)
			if !slices.Equal(got, want) {
				t.Errorf("cleanups: got %v, want %v", got, want)
			}
		})
	}
}

func TestExploreDoesNotBlameFaults(t *testing.T) {
	for name, c := range map[string]struct {
		fails func(run, doubled int) bool
		want  string
	}{
		"always":            {func(_, _ int) bool { return true }, "the test fails without faults"},
		"first run":         {func(run, _ int) bool { return run == 1 }, "flaky: without faults"},
		"second run":        {func(run, _ int) bool { return run == 2 }, "flaky: without faults"},
		"later runs":        {func(run, _ int) bool { return run > 5 }, "flaky: without faults"},
		"once with a fault": {func(_, doubled int) bool { return doubled == 1 }, "flaky: with these faults"},
	} {
		t.Run(name, func(t *testing.T) {
			runs, doubles := 0, 0
			wantParts(t, explore(t, 1, func(t testing.TB) {
				runs++
				doubled := 0
				if ranTwice(t) {
					doubles++
					doubled = doubles
				}
				if c.fails(runs, doubled) {
					t.Error("broken")
				}
			}, MaxDelay(0)), c.want, "broken")
		})
	}
}

func TestExploreRefusesToTestNothing(t *testing.T) {
	wantParts(t, explore(t, 1, func(testing.TB) {}), "ran no activity")
	wantParts(t, explore(t, 1, fanOut, Runs(0)), "Runs is 0")
}

func TestExploreSkips(t *testing.T) {
	t.Run("skipped", func(t *testing.T) {
		Explore(t, func(t testing.TB) { t.Skip("not today") })
		t.Error("the test went on")
	})
}

// No single fault can be left out here, but two together can.
func TestShrinkFindsSmallestSubset(t *testing.T) {
	run := func(faults []fault) outcome {
		var places string
		for _, f := range faults {
			places += f.place
		}
		return outcome{failed: places == "abcd" || places == "bd", log: places, faults: faults}
	}
	if got := shrink(run([]fault{{place: "a"}, {place: "b"}, {place: "c"}, {place: "d"}}), run); got.log != "bd" {
		t.Errorf("got %q", got.log)
	}
}
