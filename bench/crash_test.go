package bench

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/testing/dose"
	"github.com/reprise-run/reprise/internal/testing/testcluster"
)

// crashDay is a number of culprits beside innocent activities.
type crashDay struct {
	culprits  int
	panics    bool          // in a goroutine; otherwise they call os.Exit
	payments  int           // innocent ones that run at most once
	paymentIn time.Duration // the time between two of them
}

// crashCall is the input of an orchestration that calls one activity at a time.
type crashCall struct {
	At      time.Time
	Payment bool
	Panics  bool
}

var (
	crashCaller = reprise.NewOrchestrator[crashCall, reprise.None]("bench.crash-caller")
	endsProcess = reprise.NewActivity[bool, reprise.None]("bench.ends-process", reprise.Retry(3, time.Second))
	payment     = reprise.NewActivity[reprise.None, reprise.None]("bench.payment", reprise.AtMostOnce())
)

func init() { badDayCode = append(badDayCode, bindCrashes) }

func bindCrashes(r *reprise.Registry) {
	reprise.Bind(r, crashCaller, func(o *reprise.Orchestration, c crashCall) (reprise.None, error) {
		if err := o.Sleep(c.At.Sub(o.Now())); err != nil {
			return reprise.None{}, err
		}
		if c.Payment {
			return payment.Call(o, reprise.None{})
		}
		return endsProcess.Call(o, c.Panics)
	})
	reprise.Bind(r, endsProcess, func(ctx context.Context, panics bool) (reprise.None, error) {
		if !panics {
			os.Exit(3)
		}
		go func() { panic("a bug in a goroutine") }()
		<-ctx.Done()
		return reprise.None{}, ctx.Err()
	})
	reprise.Bind(r, payment, func(context.Context, reprise.None) (reprise.None, error) {
		time.Sleep(time.Second) // the bank answers
		return reprise.None{}, nil
	})
}

// crashOutcome is what a crash day has cost.
type crashOutcome struct {
	deaths, failedPayments int
	heldAfter              time.Duration // 0: never
}

func (o crashOutcome) String() string {
	return fmt.Sprintf("%d deaths; all culprits held after %v (0: never); %d innocent activities that run at most once failed",
		o.deaths, o.heldAfter.Round(100*time.Millisecond), o.failedPayments)
}

// run starts the orchestrations, and waits until the last culprit is held and the payments have ended, or for a time.
func (d crashDay) run(tb testing.TB, c *testcluster.Cluster, api *client.Client, most time.Duration) (o crashOutcome) {
	begins := time.Now().Add(time.Second + time.Duration(d.culprits)*time.Millisecond) // all starts come first
	ctx, cancel := context.WithDeadline(tb.Context(), begins.Add(most))
	defer cancel()
	deaths := superviseNodes(ctx, c)
	var wg sync.WaitGroup
	var failed atomic.Int32
	for i := range d.payments {
		wg.Go(func() {
			id := history.InstanceID(fmt.Sprint("payment-", i))
			if _, err := client.Run(ctx, api, crashCaller, crashCall{At: begins.Add(time.Duration(i) * d.paymentIn), Payment: true}, client.WithID(id)); err != nil {
				tb.Error(err)
			}
			if in := pollInstance(ctx, api, id, func(in client.Instance) bool { return in.Status.Ended() }); in.Status == history.Failed {
				failed.Add(1)
			}
		})
	}
	culprit := func(i int) history.InstanceID { return history.InstanceID(fmt.Sprint("culprit-", i)) }
	var starts sync.WaitGroup
	for first := range min(d.culprits, 32) {
		starts.Go(func() {
			for i := first; i < d.culprits; i += 32 {
				if _, err := client.Run(ctx, api, crashCaller, crashCall{At: begins, Panics: d.panics}, client.WithID(culprit(i))); err != nil {
					tb.Error(err)
				}
			}
		})
	}
	starts.Wait()
	for _, i := range []int{0, d.culprits / 3, d.culprits / 2, d.culprits - 1} {
		pollInstance(ctx, api, culprit(i), func(in client.Instance) bool {
			return slices.ContainsFunc(in.Causes, func(c history.Cause) bool { return c.State == "held" })
		})
	}
	if ctx.Err() == nil {
		o.heldAfter = time.Since(begins)
	}
	wg.Wait()
	cancel()
	o.deaths, o.failedPayments = deaths(), int(failed.Load())
	return o
}

// pollInstance asks for an instance until ok, or until ctx ends. Nodes die meanwhile, so errors are expected.
func pollInstance(ctx context.Context, api *client.Client, id history.InstanceID, ok func(client.Instance) bool) client.Instance {
	for tick := time.Tick(time.Second); ; {
		if in, err := api.Status(ctx, id); err == nil && ok(in) {
			return in
		}
		select {
		case <-tick:
		case <-ctx.Done():
			return client.Instance{}
		}
	}
}

// superviseNodes starts each node again half a second after it has ended, until ctx ends. The returned function
// waits for that, and counts the deaths.
func superviseNodes(ctx context.Context, c *testcluster.Cluster) (deaths func() int) {
	var count atomic.Int32
	var wg sync.WaitGroup
	for _, n := range c.Nodes {
		alone := testcluster.Cluster{Nodes: []*testcluster.Node{n}}
		wg.Go(func() {
			for tick := time.Tick(20 * time.Millisecond); ctx.Err() == nil; <-tick {
				if alone.Died() != nil {
					count.Add(1)
					time.Sleep(500 * time.Millisecond)      // as a supervisor waits
					_ = errors.Join(n.Kill(), n.Start(ctx)) // it has ended already, and may end again at once
				}
			}
		})
	}
	return func() int {
		wg.Wait()
		return int(count.Load())
	}
}

// BenchmarkBadDayCrash has one activity, or thousands of one name, that end their processes.
func BenchmarkBadDayCrash(b *testing.B) {
	many := 2000
	if testing.Short() {
		many = 200
	}
	for _, day := range []struct {
		name string
		crashDay
	}{
		{"one", crashDay{culprits: 1, payments: 60, paymentIn: 250 * time.Millisecond}},
		{"release", crashDay{culprits: many, panics: true, payments: 60, paymentIn: 250 * time.Millisecond}},
	} {
		b.Run(day.name, func(b *testing.B) {
			c, api := startCluster(b)
			var o crashOutcome
			h := beside(b, c, func() { o = day.run(b, c, api, 40*time.Second) })
			h.report(b)
			b.ReportMetric(float64(o.deaths), "deaths")
			b.Log(o)
		})
	}
}

// An activity that calls os.Exit is held after at most five deaths of real processes.
func TestCulpritEndsFewProcesses(t *testing.T) {
	dose.ProofOnly(t, "it starts processes")
	c, err := testcluster.Start(t.Context(), testcluster.Config{Dir: t.TempDir(), Nodes: 3, Partitions: 4, Role: roleNode})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if err := c.Balanced(t.Context()); err != nil {
		t.Fatal(err)
	}
	api, err := client.Dial(c.APIAddrs())
	if err != nil {
		t.Fatal(err)
	}
	defer api.Close()
	if o := (crashDay{culprits: 1}).run(t, c, api, 2*time.Minute); o.heldAfter == 0 || o.deaths > 5 {
		t.Fatal(o)
	}
	if _, err := client.Execute(t.Context(), api, neighbour, newValue(1)); err != nil {
		t.Errorf("the service does not run again: %v", err)
	}
}
