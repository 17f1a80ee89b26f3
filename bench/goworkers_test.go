package bench

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/internal/testing/testcluster"
	"github.com/reprise-run/reprise/worker"
)

var goWorkersFlag = flag.Int("goworkers", 0, "run the code in this many Go workers, and none in the nodes")

const (
	rolePlainNode = "plain node"
	roleGoWorkers = "go workers"
)

// fleet says what the process of the Go workers runs.
type fleet struct {
	Addresses []string
	Workers   int
	BadDay    bool
}

// goWorkers is the process of the Go workers of the current benchmark; nil without -goworkers.
var goWorkers *testcluster.Node

// runGoWorkers runs all workers in one process. Each has its own registry and its own client, which knows
// one address at first.
func runGoWorkers() {
	spec := testcluster.Self()
	var f fleet
	if err := json.Unmarshal([]byte(spec.Extra), &f); err != nil {
		testcluster.Fatal(err)
	}
	for i := range f.Workers {
		c, err := client.Dial([]string{f.Addresses[i%len(f.Addresses)]})
		if err != nil {
			testcluster.Fatal(err)
		}
		r := registryOf(bindAll)
		if f.BadDay {
			limitMails(r)
		}
		name := fmt.Sprint("w", i+1)
		go func() { // ends with the process
			err := worker.Run(context.Background(), c, r, worker.WithName(name))
			testcluster.Fatal(fmt.Errorf("worker %s has ended: %w", name, err))
		}()
	}
	testcluster.Serve(spec, nil, nil)
}

// startGoWorkers starts the workers, and waits until the cluster knows all of them.
func startGoWorkers(ctx context.Context, b *testing.B, c *testcluster.Cluster, api *client.Client) {
	extra, err := json.Marshal(fleet{c.APIAddrs(), *goWorkersFlag, strings.HasPrefix(b.Name(), "BenchmarkBadDay")})
	if err != nil {
		b.Fatal(err)
	}
	processes, err := testcluster.Start(ctx, testcluster.Config{Dir: dataDir(b), Nodes: 1, Role: roleGoWorkers, Extra: string(extra)})
	if err != nil {
		b.Fatal(err)
	}
	goWorkers = processes.Nodes[0]
	b.Cleanup(func() { processes.Close(); goWorkers = nil })
	for ; ; time.Sleep(50 * time.Millisecond) { // polls, because nothing announces a worker
		known, err := api.Workers(ctx)
		if err == nil {
			err = processes.Died()
		}
		if err != nil {
			b.Fatalf("wait for %d Go workers: %v", *goWorkersFlag, err)
		}
		if len(known) >= *goWorkersFlag {
			return
		}
	}
}

// readAll is [read], but counts the processor time of the workers with that of the client.
func readAll(ctx context.Context, c *testcluster.Cluster) (*reading, error) {
	r, err := read(ctx, c)
	if err != nil || !r.known {
		return r, err
	}
	r.workersCPU, err = workersCPU()
	r.own.CPU += r.workersCPU
	return r, err
}
