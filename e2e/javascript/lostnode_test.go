//go:build long

package javascript

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/internal/testing/dose"
	"github.com/reprise-run/reprise/internal/testing/testcluster"
)

const payingWorker = `
import { Activity, Worker } from "./src/index.ts";

const { NODES, HTTP_URLS, BANK_URL } = process.env;
const Charge = new Activity("charge-slowly");
const worker = new Worker({ hostAddress: "ipv4:" + NODES, httpUrls: HTTP_URLS.split(",") });
worker.bind(Charge, async () => (await fetch(BANK_URL)).json());
worker.addNamedOrchestrator("pays-slowly", async function* (o) {
  return yield* Charge.call(o, null);
});
await worker.start();`

// The activities of our TypeScript package run once, although the node of their worker goes away. With -slow, they
// outlast the grace, and the node also goes without closing its connections.
func TestActivitiesOutliveTheirNode(t *testing.T) {
	dose.ProofOnly(t, "starts three nodes and Node.js")
	kill := (*testcluster.Node).Kill
	if !*slowFlag {
		loseNode(t, kill, 5*time.Second)
		return
	}
	t.Run("killed", func(t *testing.T) { loseNode(t, kill, 45*time.Second) })
	t.Run("frozen", func(t *testing.T) {
		loseNode(t, func(n *testcluster.Node) error { return n.Signal(syscall.SIGSTOP) }, 55*time.Second)
	})
}

func loseNode(t *testing.T, strike func(*testcluster.Node) error, runsOn time.Duration) {
	const orders = 12 // so that the node also leads some
	source := Open(t, "../..", "typescript")
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	c := startWith(ctx, t, testcluster.Config{Console: true})
	api, err := client.Dial(c.APIAddrs()[1:], client.WithPatience(time.Minute))
	must(t, err)
	defer api.Close()

	var charges atomic.Int32
	allBegun := make(chan struct{})
	held, answer := context.WithCancel(ctx)
	bank := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		n := charges.Add(1)
		if n == orders {
			close(allBegun)
		}
		<-held.Done()
		fmt.Fprint(w, n)
	}))
	defer bank.Close()
	defer answer()
	worker := exampleCommand(t.Context(), t, source, c, 0, workerconn, "--input-type=module", "--eval", payingWorker)
	worker.Env = append(worker.Env, "BANK_URL="+bank.URL)
	_, err = worker.StdinPipe()
	must(t, errors.Join(err, worker.Start()))
	t.Cleanup(func() { _ = worker.Wait() }) // the end of the test kills it

	pays := reprise.NewOrchestrator[int, int]("pays-slowly")
	var runs []client.Handle[int]
	for range orders {
		run, err := client.Run(ctx, api, pays, 0)
		must(t, err)
		runs = append(runs, run)
	}
	select {
	case <-allBegun:
	case <-ctx.Done():
		t.Fatalf("only %d charges have begun", charges.Load())
	}
	time.Sleep(5 * time.Second) // the other nodes learn of attempts that have run for a second
	must(t, strike(c.Nodes[0]))
	time.Sleep(runsOn) // the activities must outlast their node by that long
	answer()
	for _, run := range runs {
		if n, err := run.Result(ctx); err != nil || n > orders {
			t.Errorf("an order has the result of charge %d of %d: %v", n, orders, err)
		}
	}
	if n := charges.Load(); n != orders {
		t.Errorf("%d orders were charged %d times", orders, n)
	}
}
