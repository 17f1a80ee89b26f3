//go:build long

package worker_test

import (
	"context"
	"crypto/tls"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"testing"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/embedded"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/freeaddr"
	"github.com/reprise-run/reprise/internal/testing/dose"
	"github.com/reprise-run/reprise/worker"
)

func TestSpansGoToAWorkerOfTheirTaskHub(t *testing.T) {
	node := startNode(t, cluster.Config{})
	c := dial(t, node.APIAddr())
	var mu sync.Mutex
	var got []string
	record := func(by string) worker.Option {
		return worker.WithSpans(func(s history.Span) {
			mu.Lock()
			defer mu.Unlock()
			got = append(got, by+": "+string(s.Kind)+" "+s.Name)
		})
	}
	start(t, c, greetings(), record("default"))
	start(t, c, greetings(), record("default"))
	other := start(t, c.InTaskHub("other"), greetings(), record("other"))
	until(t, "the other one serves", func() bool { return other.Serving() == nil })
	trace := client.WithTrace(history.Trace{Parent: "00-0123456789abcdef0123456789abcdef-0123456789abcdef-01"})
	if text, err := client.Execute(t.Context(), c, greet, "ada", trace); text != "hello ada" || err != nil {
		t.Fatal(text, err)
	}
	until(t, "the spans are there", func() bool {
		mu.Lock()
		defer mu.Unlock()
		return len(got) >= 2
	})
	mu.Lock()
	defer mu.Unlock()
	if slices.Sort(got); !slices.Equal(got, []string{"default: activity hello", "default: orchestration greet"}) {
		t.Error(got)
	}
}

func TestOnlyOneSideUsesTLS(t *testing.T) {
	w := start(t, dial(t, startNode(t, cluster.Config{}).APIAddr(), client.WithTLS(&tls.Config{})), greetings())
	if <-w.ended; !errors.Is(w.err, client.ErrTLS) {
		t.Errorf("got %v, want %v", w.err, client.ErrTLS)
	}
}

func TestWorkersSpreadAndOutlastTheOnlyGivenNode(t *testing.T) {
	dose.FullOnly(t, "starts three nodes and many workers")
	var gossip []string
	for range 3 {
		address, err := freeaddr.Loopback()
		if err != nil {
			t.Fatal(err)
		}
		gossip = append(gossip, address)
	}
	var nodes []*embedded.Node
	var stops []func()
	for i, name := range []string{"n1", "n2", "n3"} {
		node, err := embedded.Start(t.Context(), cluster.Config{
			Name: name, DataDir: t.TempDir(), APIAddr: "127.0.0.1:0", GossipAddr: gossip[i], Join: gossip,
			BootstrapExpect: 3, Partitions: 1, Logger: slog.New(slog.DiscardHandler),
		}, reprise.NewRegistry())
		if err != nil {
			t.Fatal(err)
		}
		stop := sync.OnceFunc(func() {
			if err := node.Stop(context.Background()); err != nil {
				t.Error(err)
			}
		})
		t.Cleanup(stop)
		nodes, stops = append(nodes, node), append(stops, stop)
	}
	for _, node := range nodes {
		if err := node.Ready(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	at := func() map[string]int {
		count := map[string]int{}
		for _, w := range nodes[2].Hosts().KnownWorkers(history.DefaultTaskHub) {
			count[w.Node]++
		}
		return count
	}
	c, started := dial(t, nodes[0].APIAddr()), 0
	until(t, "each node has a worker", func() bool {
		count := at()
		if count["n1"]+count["n2"]+count["n3"] == started && len(count) < 3 {
			start(t, c, greetings())
			started++
		}
		return len(count) == 3
	})
	stops[0]()
	until(t, "all are at the other nodes", func() bool { return at()["n2"]+at()["n3"] == started })
	if text, err := client.Execute(t.Context(), c, greet, "ada"); text != "hello ada" || err != nil {
		t.Error(text, err)
	}
}
