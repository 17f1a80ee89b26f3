package exampletest

import (
	"context"
	"path/filepath"
	"strings"
	"testing"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/examples/internal/outside"
	"github.com/reprise-run/reprise/internal/testing/testcluster"
	"github.com/reprise-run/reprise/worker"
)

// StartWithWorkers starts nodes without code, and n processes that run the code as Go workers.
func StartWithWorkers(t *testing.T, world *Server, n int) (*Cluster, []*testcluster.Node) {
	t.Helper()
	c := start(t, world, "server")
	workers, err := testcluster.Start(Context(t), testcluster.Config{
		Dir: filepath.Join(t.ArtifactDir(), "workers"), Nodes: n, Role: "worker",
		Extra: world.URL() + " " + strings.Join(c.APIAddrs(), " "),
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(workers.Close)
	return c, workers.Nodes
}

func runWorker(bind func(*reprise.Registry, outside.World)) {
	spec, r := testcluster.Self(), reprise.NewRegistry()
	world, nodes, _ := strings.Cut(spec.Extra, " ")
	name := "worker-" + spec.Name
	bind(r, outside.World{URL: world, Node: name})
	c, err := client.Dial(strings.Fields(nodes))
	if err != nil {
		testcluster.Fatal(err)
	}
	go testcluster.Serve(spec, nil, nil)
	testcluster.Fatal(worker.Run(context.Background(), c, r, worker.WithName(name))) // only a kill ends it
}
