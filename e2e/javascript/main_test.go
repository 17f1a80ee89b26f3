//go:build long

package javascript

import (
	"context"
	"flag"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/internal/testing/heavy"
	"github.com/reprise-run/reprise/internal/testing/testcluster"
)

var (
	casesFlag = flag.String("cases", "", "TestCases runs only the cases whose name matches this pattern")
	slowFlag  = flag.Bool("slow", false, "TestCases also runs the cases that wait for half a minute")
	stormFlag = flag.Duration("storm", 12*time.Second, "how long TestStorm goes on at least")
	seedFlag  = flag.Uint64("seed", 0, "seed of the storm; 0: a new one")
)

func TestMain(m *testing.M) {
	// On a busy machine any operation may count as slow. Its entity waits this long if the node is killed then.
	tune := func(c *cluster.Config) { c.WorkerOperationTimeout = 30 * time.Second }
	testcluster.Main(map[string]func(){"node": func() { testcluster.RunNode(bind, tune) }})
	if _, err := open("."); err != nil {
		os.Exit(m.Run()) // each test reports that and starts no node, so do not wait for other packages
	}
	os.Exit(heavy.Run(m))
}

func project(t *testing.T) Project {
	t.Helper()
	return Open(t, "../..", "e2e/javascript")
}

// startCluster starts three node processes.
func startCluster(ctx context.Context, t *testing.T) *testcluster.Cluster {
	t.Helper()
	config := testcluster.Config{Dir: t.ArtifactDir(), Nodes: 3, Role: "node"}
	c, err := testcluster.Start(ctx, config)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := c.Died(); err != nil {
			t.Error(err)
		}
		c.Close()
	})
	if err := c.Balanced(ctx); err != nil {
		t.Fatal(err)
	}
	return c
}

// environment tells a JavaScript program the addresses of the nodes.
func environment(c *testcluster.Cluster) []string {
	return append(os.Environ(), "NODES="+strings.Join(c.APIAddrs(), ","))
}

// output runs a command, and returns all that it prints.
func output(t *testing.T, cmd *exec.Cmd) []byte {
	t.Helper()
	cmd.WaitDelay = time.Second // a child may hold the pipe
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v\n%s", cmd, err, out)
	}
	return out
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
