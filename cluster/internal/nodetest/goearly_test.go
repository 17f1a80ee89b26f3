//go:build long

package nodetest

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/api/reprisev1"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/goworker"
	"github.com/reprise-run/reprise/internal/workerconn"
)

// course is the input of the orchestration "laps". Each lap is an activity of a second, which gets the result of the
// one before. It returns the time that it has seen after each.
type course struct {
	Laps    int
	Ballast int // bytes of each input and result
	Once    bool
	Then    string // what follows each lap: "local", "sleep", "stall", "compute", "panic", or a time limit such as "to-start"
}

var (
	laps     = reprise.NewOrchestrator[course, []time.Time]("laps")
	lap      = reprise.NewActivity[string, string]("lap")
	lapLocal = reprise.NewActivity[int, int]("lap-local", reprise.Local())
	// Both take 200 ms.
	dash      = reprise.NewActivity[int, int]("dash")
	dashChild = reprise.NewOrchestrator[int, int]("dash-child")
)

// lapCluster has three nodes without code, and one worker at c. Node a leads its instances.
type lapCluster struct {
	*testCluster
	worker  *testGoWorker
	book    ledger
	passed  atomic.Bool // the code has got beyond a lap
	stalled atomic.Bool
	lag     lag
}

// lag is how long each message of a worker's main connection takes.
type lag struct{ nanos atomic.Int64 }

func (l *lag) set(d time.Duration) { l.nanos.Store(int64(d)) }

func (l *lag) slowDown(cfg *goworker.Config) {
	connect := cfg.Connect
	cfg.Connect = func(ctx context.Context, serve func(workerconn.Stream) error) error {
		return connect(ctx, func(s workerconn.Stream) error { return serve(laggingStream{s, l}) })
	}
}

type laggingStream struct {
	workerconn.Stream
	*lag
}

func (s laggingStream) Send(m *reprisev1.WorkFrames) error {
	pass(time.Duration(s.nanos.Load()))
	return s.Stream.Send(m)
}

func lapBubble(t *testing.T, slots int, f func(*testing.T, *lapCluster)) {
	bubble(t, func(t *testing.T, w *testCluster) {
		c := &lapCluster{testCluster: w}
		w.plainNodes()
		c.worker = w.goWorker("w1", "c", c.code(), c.lag.slowDown, func(cfg *goworker.Config) { cfg.Limits[history.ActivityWork] = slots })
		pass(time.Second)
		f(t, c)
	})
}

func (c *lapCluster) code() *reprise.Registry {
	r := reprise.NewRegistry(reprise.WithLogger(slog.New(slog.DiscardHandler)))
	reprise.Bind(r, lap, func(_ context.Context, in string) (string, error) {
		c.book.write("lap %d of %d bytes", strings.Count(in, "+"), len(in))
		pass(time.Second)
		return strings.Replace(in, "-", "+", 1), nil
	})
	reprise.Bind(r, lapLocal, func(_ context.Context, n int) (int, error) {
		c.book.write("local %d", n)
		return n, nil
	})
	reprise.Bind(r, dash, func(context.Context, int) (int, error) {
		pass(200 * time.Millisecond)
		return 0, nil
	})
	reprise.Bind(r, dashChild, func(o *reprise.Orchestration, _ int) (int, error) { return 0, o.Sleep(200 * time.Millisecond) })
	reprise.Bind(r, laps, c.runLaps)
	return r
}

func (c *lapCluster) runLaps(o *reprise.Orchestration, in course) (seen []time.Time, err error) {
	sum.Handle(o, func(reprise.None) (int, error) { return len(seen), nil })
	var options []reprise.ActivityOption
	if in.Once {
		options = append(options, reprise.AtMostOnce())
	}
	text := strings.Repeat("-", in.Laps+in.Ballast)
	for i := 0; i < in.Laps && err == nil; i++ {
		if text, err = lap.Call(o, text, options...); err != nil {
			break
		}
		//reprisevet:ignore the test wants to see an episode that is not recorded
		c.passed.Store(true)
		switch seen = append(seen, o.Now()); in.Then {
		case "local":
			_, err = lapLocal.Call(o, i)
		case "sleep":
			err = o.Sleep(time.Second)
		case "to-start":
			_, err = dash.Call(o, 0, reprise.ScheduleToStart(500*time.Millisecond))
		case "to-close":
			_, err = dash.Call(o, 0, reprise.ScheduleToClose(700*time.Millisecond))
		case "child":
			_, err = dashChild.Call(o, 0, reprise.Timeout(700*time.Millisecond))
		case "stall":
			//reprisevet:ignore the test wants an episode that is slow
			c.stallOnce()
		case "compute":
			//reprisevet:ignore the test wants episodes that are slow
			pass(300 * time.Millisecond)
		case "panic":
			panic("out of breath")
		}
	}
	return seen, err
}

func (c *lapCluster) stallOnce() {
	if !c.stalled.Swap(true) {
		pass(900 * time.Millisecond)
	}
}

// begin starts an instance, and returns in the middle of its first lap.
func (c *lapCluster) begin(prefix string, in course) api.InstanceRef {
	c.t.Helper()
	ref := c.launch(c.nodes["a"], startOf("laps", c.idLedBy("a", prefix), in))
	pass(500 * time.Millisecond)
	return ref
}

// finish waits for an instance, and checks that it has seen the times that its history has, each after the end of its lap.
func (c *lapCluster) finish(ref api.InstanceRef) (seen []time.Time) {
	c.t.Helper()
	in := c.end("b", ref)
	if err := json.Unmarshal(in.Output, &seen); err != nil {
		c.t.Fatalf("%s is %v with %+v", ref.ID, in.Status, in.Failure)
	}
	page, err := c.nodes["b"].History(c.within(time.Minute), api.HistoryRequest{Instance: ref})
	if err != nil {
		c.t.Fatal(err)
	}
	var recorded []time.Time
	var turn, scheduled time.Time
	for _, e := range page.Events {
		switch e.Body.(type) {
		case history.OrchestratorStarted:
			if e.Time.Before(turn) {
				c.t.Errorf("a turn at %v follows one at %v", e.Time, turn)
			}
			turn = e.Time
		case *history.TaskScheduled:
			scheduled = turn
		case *history.TaskCompleted:
			if turn.Sub(scheduled) >= time.Second {
				recorded = append(recorded, turn)
			}
		}
	}
	if !slices.EqualFunc(seen, recorded, time.Time.Equal) {
		c.t.Errorf("the code has seen %v, and the history has %v", seen, recorded)
	}
	return seen
}

func (c *lapCluster) wantEarly(used, missed float64) {
	c.t.Helper()
	pass(2 * time.Second)
	got := gathered(c.t, c.nodes["a"])
	if u, m := got["reprise_early_episodes_total"], got["reprise_early_episodes_missed_total"]; u != used || m != missed {
		c.t.Errorf("%v early episodes were used and %v missed, want %v and %v", u, m, used, missed)
	}
}

func (c *lapCluster) wantBook(want ...string) {
	c.t.Helper()
	if got := c.book.read(); !slices.Equal(got, want) {
		c.t.Errorf("the ledger has %q, want %q", got, want)
	}
}

func (c *lapCluster) suspend(ref api.InstanceRef) {
	c.t.Helper()
	if err := c.nodes["a"].Suspend(c.within(time.Minute), api.SuspendRequest{Instance: ref}); err != nil {
		c.t.Fatal(err)
	}
}

func (c *lapCluster) resume(ref api.InstanceRef) {
	c.t.Helper()
	if err := c.nodes["a"].Resume(c.within(time.Minute), api.ResumeRequest{Instance: ref}); err != nil {
		c.t.Fatal(err)
	}
}

func TestStepTakesOneTrip(t *testing.T) {
	for _, ballast := range []int{0, 100_000} {
		lapBubble(t, 64, func(t *testing.T, c *lapCluster) {
			c.finish(c.begin("r", course{Laps: 3, Ballast: ballast}))
			c.wantEarly(3, 0)
			of := fmt.Sprintf(" of %d bytes", ballast+3)
			c.wantBook("lap 0"+of, "lap 1"+of, "lap 2"+of)
		})
	}
}

func TestResultOfAtMostOnceWaitsForNoEpisode(t *testing.T) {
	lapBubble(t, 64, func(t *testing.T, c *lapCluster) {
		c.finish(c.begin("r", course{Laps: 3, Ballast: 100_000, Once: true}))
		c.wantEarly(0, 0)
	})
}

func TestLeaderBacksOffAfterAMiss(t *testing.T) {
	lapBubble(t, 64, func(t *testing.T, c *lapCluster) {
		ref := c.begin("r", course{Laps: 50, Then: "stall"})
		if seen := c.finish(ref); len(seen) != 50 || len(c.book.read()) != 50 {
			t.Errorf("%d laps are recorded, and %d have run", len(seen), len(c.book.read()))
		}
		got := gathered(t, c.nodes["a"])
		if used := got["reprise_early_episodes_total"]; used == 0 || used > 25 {
			t.Errorf("%v of 50 laps had an early episode, want only the last ones", used)
		}
	})
}

func TestEarlyEpisodeHasNoEffect(t *testing.T) {
	lapBubble(t, 64, func(t *testing.T, c *lapCluster) {
		ref := c.begin("r", course{Laps: 1, Then: "local"})
		c.lag.set(600 * time.Millisecond)
		if pass(600 * time.Millisecond); !c.passed.Load() {
			t.Fatal("the worker has run no early episode")
		}
		c.suspend(ref)
		c.lag.set(0)
		pass(5 * time.Second)
		if n, err := c.ask(c.nodes["b"], string(ref.ID), "sum"); n != 0 || err != nil {
			t.Errorf("a query sees %d laps, and none is recorded: %v", n, err)
		}
		c.wantBook("lap 0 of 1 bytes")
		c.resume(ref)
		c.finish(ref)
		c.wantBook("lap 0 of 1 bytes", "local 0")
	})
}

func TestLocalActivityBehindAStepRunsOnce(t *testing.T) {
	lapBubble(t, 64, func(t *testing.T, c *lapCluster) {
		c.finish(c.begin("r", course{Laps: 2, Then: "local"}))
		c.wantBook("lap 0 of 2 bytes", "local 0", "lap 1 of 2 bytes", "local 1")
		c.wantEarly(0, 1)
	})
}

func TestResultLeavesWithoutASlowEpisode(t *testing.T) {
	lapBubble(t, 64, func(t *testing.T, c *lapCluster) {
		c.finish(c.begin("r", course{Laps: 2, Then: "stall"}))
		c.wantBook("lap 0 of 2 bytes", "lap 1 of 2 bytes")
		c.wantEarly(0, 1)
	})
}

func TestSlowCodeRisksNoLongReplay(t *testing.T) {
	lapBubble(t, 64, func(t *testing.T, c *lapCluster) {
		c.finish(c.begin("r", course{Laps: 40, Then: "compute"}))
		c.wantEarly(0, 1)
	})
}

func TestPanicBehindAStepKeepsItsResult(t *testing.T) {
	lapBubble(t, 64, func(t *testing.T, c *lapCluster) {
		ref := c.begin("r", course{Laps: 2, Then: "panic"})
		c.until("the panic shows", func() bool {
			return strings.Contains(fmt.Sprintf("%+v", c.status(c.nodes["a"], ref).Causes), "out of breath")
		})
		pass(time.Minute)
		c.wantBook("lap 0 of 2 bytes")
	})
}

// Sleeps and time limits count from the time that the code has seen. So an episode that comes late must not start any.
func TestLateEpisodeShortensNoWait(t *testing.T) {
	for then, used := range map[string]float64{"": 1, "sleep": 0, "to-start": 0, "to-close": 0, "child": 0} {
		lapBubble(t, 64, func(t *testing.T, c *lapCluster) {
			ref := c.begin("r", course{Laps: 1, Then: then})
			c.lag.set(600 * time.Millisecond)
			pass(600 * time.Millisecond)
			c.lag.set(0)
			onItsWay := time.Now()
			if seen := c.finish(ref); used == 0 && seen[0].Before(onItsWay) {
				t.Errorf("%s counts from %v, but the result came after %v", then, seen[0], onItsWay)
			}
			c.wantEarly(used, 1-used)
		})
	}
}

func TestNewLeaderTakesOnlyTheResult(t *testing.T) {
	lapBubble(t, 64, func(t *testing.T, c *lapCluster) {
		ref := c.begin("r", course{Laps: 2, Ballast: 99_998})
		c.crash("a")
		c.finish(ref)
		c.wantBook("lap 0 of 100000 bytes", "lap 1 of 100000 bytes")
	})
}

// The worker has one slot. So the last attempts begin long after it has dropped their inputs.
func TestInputIsSentIfTheWorkerHasDroppedIt(t *testing.T) {
	lapBubble(t, 1, func(t *testing.T, c *lapCluster) {
		var refs []api.InstanceRef
		var want []string
		for i := range 40 {
			refs = append(refs, c.begin(fmt.Sprint("r", i, "-"), course{Laps: 1, Ballast: 10_000 + i}))
			want = append(want, fmt.Sprintf("lap 0 of %d bytes", 10_001+i))
		}
		for _, ref := range refs {
			c.finish(ref)
		}
		if got := slices.Sorted(slices.Values(c.book.read())); !slices.Equal(got, want) {
			t.Errorf("the ledger has %q", got)
		}
	})
}

func TestEarlyEpisodesCountAsTurns(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		w.plainNodes()
		var turns, tooMany atomic.Int32
		r, all := reprise.NewRegistry(), make(chan struct{})
		turn := func() {
			if turns.Add(1) > 2 {
				tooMany.Add(1)
			}
			pass(50 * time.Millisecond)
			turns.Add(-1)
		}
		reprise.Bind(r, dash, func(context.Context, int) (int, error) { <-all; return 0, nil })
		reprise.Bind(r, dashChild, func(o *reprise.Orchestration, _ int) (int, error) {
			_, err := dash.Call(o, 0)
			//reprisevet:ignore the test counts the episodes that run
			turn()
			return 0, err
		})
		w.goWorker("w1", "c", r, func(cfg *goworker.Config) { cfg.Limits[history.OrchestratorWork] = 2 })
		var refs []api.InstanceRef
		for i := range 20 {
			refs = append(refs, w.launch(w.nodes["a"], startOf("dash-child", fmt.Sprint("r", i), 0)))
		}
		pass(time.Second)
		close(all)
		for _, ref := range refs {
			w.end("a", ref)
		}
		if n := tooMany.Load(); n > 0 {
			t.Errorf("%d turns have exceeded the limit of 2", n)
		}
	})
}

// slowLink carries 100 MB a second to the worker.
type slowLink struct{ workerconn.Stream }

func (s slowLink) Recv() (*reprisev1.WorkFrames, error) {
	m, err := s.Stream.Recv()
	for _, f := range m.GetFrames() {
		pass(time.Duration(len(f.GetBody())) * 10)
	}
	return m, err
}

func TestDroppedInputsWaitForRoomOnTheConnection(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		w.configure = func(cfg *cluster.Config) { cfg.Memory = 8 << 30 }
		w.bindsNothing = true
		w.start("a", 1)
		w.ready()
		var begun, connections atomic.Int32
		r := reprise.NewRegistry()
		reprise.Bind(r, lap, func(context.Context, string) (string, error) {
			begun.Add(1)
			pass(time.Second)
			return "", nil
		})
		reprise.Bind(r, dashChild, func(o *reprise.Orchestration, n int) (int, error) {
			var all []reprise.Future[string]
			for range n {
				all = append(all, lap.Start(o, strings.Repeat("x", 1<<20)))
			}
			_, err := reprise.All(o, all...)
			return 0, err
		})
		w.goWorker("w1", "a", r, func(cfg *goworker.Config) {
			connect := cfg.Connect
			cfg.Limits[history.ActivityWork] = 128
			cfg.Connect = func(ctx context.Context, serve func(workerconn.Stream) error) error {
				return connect(ctx, func(s workerconn.Stream) error { connections.Add(1); return serve(slowLink{s}) })
			}
		})
		w.limitHub(history.HubLimits{ConcurrentActivities: 1})
		ref := w.launch(w.nodes["a"], startOf("dash-child", "fan", 100))
		pass(15 * time.Second) // the worker drops the inputs
		w.limitHub(history.HubLimits{})
		if in := w.end("a", ref); in.Status != history.Completed || connections.Load() != 1 || begun.Load() != 100 {
			t.Errorf("%v after %d connections and %d functions", in.Status, connections.Load(), begun.Load())
		}
	})
}

func TestLocalActivitiesDoNotCountAsReplay(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		w.plainNodes()
		r := reprise.NewRegistry()
		reprise.Bind(r, lapLocal, func(context.Context, int) (int, error) { pass(300 * time.Millisecond); return 0, nil })
		reprise.Bind(r, dash, func(context.Context, int) (int, error) { return 0, nil })
		reprise.Bind(r, dashChild, func(o *reprise.Orchestration, _ int) (_ int, err error) {
			for i := 0; i < 10 && err == nil; i++ {
				_, err = lapLocal.Call(o, 0)
			}
			for i := 0; i < 20 && err == nil; i++ {
				_, err = dash.Call(o, 0)
			}
			return 0, err
		})
		w.goWorker("w1", "c", r)
		w.run(w.nodes["a"], w.nodes["a"], startOf("dash-child", w.idLedBy("a", "r"), 0))
		(&lapCluster{testCluster: w}).wantEarly(20, 0)
	})
}
