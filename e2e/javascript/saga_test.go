//go:build long

package javascript

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"os/exec"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/testing/dose"
	"github.com/reprise-run/reprise/internal/testing/testcluster"
)

var (
	sagaCalls  = []string{"reserve", "charge", "ship", "recall", "refund", "release"}
	sagaPoints = append([]string{"approval"}, sagaCalls...)

	completed = []history.Status{history.Completed}
	failed    = []history.Status{history.Failed}
	canceled  = []history.Status{history.Canceled}
)

// TestSaga runs the payment saga of examples/typescript on three nodes. Each order meets one fault at one point, and is
// rewound if it fails. A ledger outside the workers judges each end.
func TestSaga(t *testing.T) {
	dose.ProofOnly(t, "starts three nodes and Node.js")
	example := Open(t, "../..", "examples/typescript")
	ctx, cancel := context.WithTimeout(t.Context(), 4*time.Minute)
	defer cancel()
	play := func(t *testing.T, c *testcluster.Cluster, hub history.TaskHub, scene func(context.Context, *shop)) {
		s := openShop(ctx, t, example, c, hub)
		defer s.cases.Wait()
		scene(ctx, s)
	}
	config := testcluster.Config{Console: true}
	shared := startWith(ctx, t, config)

	// The cases mostly wait, and t.Parallel would run only one for each CPU.
	var scenes sync.WaitGroup
	defer scenes.Wait()
	for hub, scene := range map[history.TaskHub]func(context.Context, *shop){
		"calls": disturbCalls, "stop": stopWorker, "kill": killWorker, "naive": catchNaiveSaga,
	} {
		scenes.Go(func() { t.Run(string(hub), func(t *testing.T) { play(t, shared, hub, scene) }) })
	}
	t.Run("node", func(t *testing.T) { play(t, startWith(ctx, t, config), "node", killNode) })
}

func disturbCalls(ctx context.Context, s *shop) {
	s.startWorker("worker.ts")
	cancel := func(ctx context.Context, o *order) error { return client.Cancel(ctx, o.api, o.id) }
	s.try(ctx, sagaPoints, fault{name: "refused", first: refuses, later: refuses, ends: failed, atShip: failed})
	s.try(ctx, sagaCalls, fault{name: "503-once", first: unavailable, ends: completed, atShip: completed})
	s.try(ctx, sagaPoints, fault{name: "lost", first: hangsUp, ends: completed, atShip: failed})
	s.try(ctx, sagaCalls, fault{name: "lost-then-503", first: hangsUp, later: unavailable, ends: failed, atShip: failed})
	s.try(ctx, sagaCalls, fault{name: "timeout-then-503", first: staysSilent, later: unavailable, ends: failed, atShip: failed})
	s.try(ctx, sagaPoints, fault{name: "canceled", first: actsLate, strike: cancel, ends: canceled, atShip: slices.Concat(completed, canceled)})
	s.try(ctx, sagaCalls, fault{name: "canceled-in-silence", first: staysSilent, strike: cancel, ends: canceled, atShip: canceled})
}

// stopWorker is a deployment, which must fail no order.
func stopWorker(ctx context.Context, s *shop) {
	worker := s.startWorker("worker.ts")
	s.tryTogether(ctx, fault{name: "stopped", ends: completed, atShip: completed}, func() {
		must(s.t, worker.Process.Signal(syscall.SIGTERM))
		s.startWorker("worker.ts")
		time.Sleep(3 * time.Second) // the services are slow: a worker without a grace loses its calls after a second
	})
	must(s.t, worker.Wait())
}

func killWorker(ctx context.Context, s *shop) {
	worker := s.startWorker("worker.ts")
	s.tryTogether(ctx, fault{name: "killed", first: staysSilent, ends: completed, atShip: failed}, func() {
		must(s.t, worker.Process.Kill())
		s.startWorker("worker.ts")
	})
}

// killNode kills the node of the worker, which also leads a third of the partitions.
func killNode(ctx context.Context, s *shop) {
	s.startWorker("worker.ts")
	s.tryTogether(ctx, fault{name: "killed", ends: completed, atShip: slices.Concat(completed, failed)}, func() {
		must(s.t, s.cluster.Nodes[0].Kill())
	})
}

// naiveWorker has a saga that undoes only the steps that it has seen succeed.
const naiveWorker = `
import { Activity, Worker } from "@reprise-run/durabletask";
import { registerCheckout } from "./checkout.ts";
import { connection, providerUrl } from "./settings.ts";
import { Shop } from "./shop.ts";

const worker = new Worker(connection);
registerCheckout(worker, new Shop(providerUrl));
worker.addNamedOrchestrator("naive", async function* (o, order) {
  const undos = [];
  try {
    for (const [step, undo] of [["reserve", "release"], ["charge", "refund"]]) {
      yield* new Activity(step, { attempts: 2 }).call(o, order);
      undos.unshift(undo);
    }
  } catch (error) {
    for (const undo of undos) yield* new Activity(undo).call(o, order);
    throw error;
  }
});
await worker.start();`

// catchNaiveSaga tests the judge.
func catchNaiveSaga(ctx context.Context, s *shop) {
	s.startWorker("--input-type=module", "--eval", naiveWorker)
	o := s.newOrder("charge", fault{name: "lost-then-503", first: hangsUp, later: unavailable})
	if got, want := o.ledger.judge(o.place(ctx, s.t, "naive"), ""), []string{"charge stays in force"}; !slices.Equal(got, want) {
		s.t.Errorf("the ledger objects to %q, want %q\n%v", got, want, o.ledger)
	}
}

// shop is a task hub with its own workers and services. One goroutine calls its methods.
type shop struct {
	t       *testing.T
	example Project
	cluster *testcluster.Cluster
	api     *client.Client
	url     string // of the services
	cents   int    // of the last order
	cases   sync.WaitGroup
	orders  sync.Map // by ID
	owners  sync.Map // see ledger
}

func openShop(ctx context.Context, t *testing.T, example Project, c *testcluster.Cluster, hub history.TaskHub) *shop {
	api, err := client.Dial(c.APIAddrs(), client.WithTaskHub(hub), client.WithPatience(time.Minute))
	must(t, err)
	t.Cleanup(func() { api.Close() })
	s := &shop{t: t, example: example, cluster: c, api: api}
	services := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if o, ok := s.orders.Load(r.FormValue("order")); ok {
			o.(*order).serve(ctx, w, r)
		} else {
			t.Errorf("nobody has ordered %s", r.URL)
		}
	}))
	t.Cleanup(services.Close)
	s.url = services.URL
	return s
}

func (s *shop) startWorker(args ...string) *exec.Cmd {
	cmd := exampleCommand(s.t.Context(), s.t, s.example, s.cluster, 0, append([]string{workerconn}, args...)...)
	cmd.Env = append(cmd.Env, "TASK_HUB="+string(s.api.TaskHubName()), "PROVIDER_URL="+s.url)
	_, err := cmd.StdinPipe()
	must(s.t, errors.Join(err, cmd.Start()))
	s.t.Cleanup(func() { _ = cmd.Wait() }) // the end of the test kills it
	return cmd
}

func (s *shop) newOrder(at string, f fault) *order {
	s.cents += 100
	o := &order{id: history.InstanceID(f.name + "-at-" + at), api: s.api, ledger: newLedger(s.cents, &s.owners), fault: f, at: at, struck: make(chan error, 1)}
	s.orders.Store(string(o.id), o)
	return o
}

// try starts a case for each point.
func (s *shop) try(ctx context.Context, points []string, f fault) {
	for _, at := range points {
		o := s.newOrder(at, f)
		s.cases.Go(func() { s.t.Run(string(o.id), func(t *testing.T) { o.check(ctx, t) }) })
	}
}

// tryTogether holds an order at each point, so that one strike hits them all. So -run cannot select one of them.
func (s *shop) tryTogether(ctx context.Context, f fault, strike func()) {
	var held atomic.Int32
	ready, over := make(chan struct{}), make(chan struct{})
	defer close(over)
	f.strike = func(context.Context, *order) error {
		if int(held.Add(1)) == len(sagaPoints) {
			close(ready)
		}
		<-over
		return nil
	}
	s.try(ctx, sagaPoints, f)
	select {
	case <-ready:
		strike()
	case <-ctx.Done():
		s.t.Fatalf("only %d orders have reached their points", held.Load())
	}
}
