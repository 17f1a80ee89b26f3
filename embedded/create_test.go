//go:build long

package embedded_test

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"testing"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/embedded"
	"github.com/reprise-run/reprise/internal/testing/dose"
)

// A node that joins only itself gets its cluster from a client. Its names appear in the description and in links.
func TestCreateCluster(t *testing.T) {
	dose.FullOnly(t, "it waits for a node that does not come")
	node, err := embedded.Start(t.Context(), cluster.Config{
		Name: "n1", DataDir: t.TempDir(), Partitions: 1, Logger: slog.New(slog.DiscardHandler),
		APIAddr: "127.0.0.1:0", HTTPAddr: "127.0.0.1:0", Join: []string{"pods.test"},
		Advertise: "n1.test", AdvertiseAPIAddr: "127.0.0.1", AdvertiseHTTPAddr: ":8080",
		LookupHost: func(context.Context, string) ([]string, error) { return []string{"127.0.0.1"}, nil },
	}, reprise.NewRegistry())
	if err != nil {
		t.Fatal(err)
	}
	defer func() {
		if err := node.Stop(t.Context()); err != nil {
			t.Error(err)
		}
	}()
	c := node.Client()
	if _, err := c.CreateCluster(t.Context(), 0, nil); !errors.Is(err, client.ErrInvalid) {
		t.Errorf("no nodes: %v", err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	if _, err := c.CreateCluster(ctx, 2, func(string) { cancel() }); !errors.Is(err, context.Canceled) || !strings.Contains(err.Error(), "sees 1 of 2 nodes") {
		t.Errorf("two nodes: %v", err)
	}
	first, err := c.CreateCluster(t.Context(), 1, nil)
	if err != nil || !first.Created {
		t.Fatalf("%+v, %v", first, err)
	}
	if again, err := c.CreateCluster(t.Context(), 1, nil); err != nil || again != (client.Creation{ClusterID: first.ClusterID}) {
		t.Errorf("first %+v, then %+v, %v", first, again, err)
	}
	if err := node.Ready(t.Context()); err != nil {
		t.Fatal(err)
	}
	if d, err := c.Cluster(t.Context()); err != nil || d.ID != first.ClusterID || !strings.HasPrefix(d.Nodes[0].GossipAddress, "n1.test:") {
		t.Errorf("%+v, %v", d, err)
	}
	if url := node.ConsoleURL(); url != "http://n1.test:8080/console/" {
		t.Errorf("the console is at %s", url)
	}
}
