//go:build long

package e2e

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"os/signal"
	"path/filepath"
	"slices"
	"sync"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/internal/testing/dose"
	"github.com/reprise-run/reprise/internal/testing/testcluster"
	"github.com/reprise-run/reprise/worker"
)

// fleetSizes are the numbers of workers in one round of the storm.
var fleetSizes = []int{3, 20, 0, 6}

// TestStormOfGoWorkers runs the orders on Go workers alone. Under constant load, it kills nodes, kills and stops
// workers, and scales between 0 and 20 of them.
func TestStormOfGoWorkers(t *testing.T) {
	dose.ProofOnly(t, "starts three nodes and about 35 workers")
	seed := cmp.Or(*seedFlag, dose.Seed(1))
	t.Logf("seed %d", seed)
	c, api, ledger := cluster(t, "plain node")
	f := newFleet(t, workerSpec{c.APIAddrs(), ledger.addr}, seed)
	nodes := storm{rand: rand.New(rand.NewPCG(seed, 0))}
	load := begin(t.Context(), api, *rateFlag/2, 200*time.Millisecond, "fleet") // slow steps, so that each kill hits some
	for range *roundsFlag {
		for _, size := range fleetSizes {
			var striking sync.WaitGroup
			striking.Go(func() {
				if err := nodes.strike(t.Context(), c); err != nil {
					t.Error(err)
				}
			})
			err := f.scale(t.Context(), size)
			if err == nil && size > 0 {
				err = f.replaceTwo(t.Context())
			}
			if striking.Wait(); err != nil || t.Failed() {
				t.Fatalf("the storm broke off at %d workers: %v", size, err)
			}
		}
	}
	starts := load.end()
	ctx, cancel := context.WithTimeout(t.Context(), patience+time.Duration(len(starts))*patiencePerOrder)
	defer cancel()
	v := judge(ctx, t, api, ledger, starts)
	ran := ledger.processes()
	t.Logf("%d kills of nodes; %d workers started, %d killed, %d stopped, %d ran activities", nodes.kills, f.started, f.kills, f.stops, ran)
	report(t, v, ledger, starts)
	if err := c.Died(); err != nil {
		t.Error(err)
	}
	if err := f.scale(ctx, 0); err != nil {
		t.Error(err)
	}
	if v.acked < 100 || ran < 6 {
		t.Error("void: too little happened")
	}
}

// workerSpec is what a worker process must know.
type workerSpec struct {
	Nodes  []string
	Ledger string
}

// runGoWorker is the role of a worker process. SIGTERM stops it.
func runGoWorker() {
	ctx, cancel := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer cancel()
	self := testcluster.Self()
	var spec workerSpec
	if err := json.Unmarshal([]byte(self.Extra), &spec); err != nil {
		testcluster.Fatal(err)
	}
	c, err := client.Dial(spec.Nodes)
	if err != nil {
		testcluster.Fatal(err)
	}
	name, r := filepath.Base(filepath.Dir(self.Dir)), reprise.NewRegistry()
	l := newLedgerClient(spec.Ledger, name)
	bind(r, l)
	bindBank(r, l)
	bindCrossing(r, l)
	go testcluster.Serve(self, nil, nil)
	if err := worker.Run(ctx, c, r, worker.WithName(name)); err != nil {
		testcluster.Fatal(err)
	}
}

// fleet is a changing set of worker processes. No worker comes back: each new one has a new name.
type fleet struct {
	dir, spec             string
	rand                  *rand.Rand
	workers               []*testcluster.Cluster // of one process each
	started, kills, stops int
}

func newFleet(t *testing.T, spec workerSpec, seed uint64) *fleet {
	text, err := json.Marshal(spec)
	if err != nil {
		t.Fatal(err)
	}
	f := &fleet{dir: t.ArtifactDir(), spec: string(text), rand: rand.New(rand.NewPCG(seed, 1))}
	t.Cleanup(func() {
		for _, w := range f.workers {
			w.Close()
		}
	})
	return f
}

// scale starts or ends workers until there are size of them. Of those that end, it kills every second one, and stops
// the others.
func (f *fleet) scale(ctx context.Context, size int) error {
	for len(f.workers) < size {
		f.started++
		dir := filepath.Join(f.dir, fmt.Sprint("w", f.started))
		w, err := testcluster.Start(ctx, testcluster.Config{Dir: dir, Nodes: 1, Role: "go worker", Extra: f.spec})
		if err != nil {
			return err
		}
		f.workers = append(f.workers, w)
	}
	var ending errgroup.Group
	for len(f.workers) > size {
		i := f.rand.IntN(len(f.workers))
		w := f.workers[i]
		f.workers = slices.Delete(f.workers, i, i+1)
		end := w.Nodes[0].Kill
		if f.kills > f.stops {
			end = w.Nodes[0].Stop
			f.stops++
		} else {
			f.kills++
		}
		ending.Go(func() error { return errors.Join(w.Died(), end()) })
	}
	return ending.Wait()
}

// replaceTwo lets the workers take work, and then kills one, stops one, and starts two.
func (f *fleet) replaceTwo(ctx context.Context) error {
	size := len(f.workers)
	if err := pause(ctx, time.Second); err != nil {
		return err
	}
	if err := f.scale(ctx, size-2); err != nil {
		return err
	}
	return f.scale(ctx, size)
}

// processes returns how many processes have written to the ledger.
func (l *ledger) processes() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	seen := map[string]bool{}
	for _, e := range l.effects {
		seen[e.Node] = true
	}
	return len(seen)
}
