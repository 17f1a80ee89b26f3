//go:build long

package javascript

import (
	"context"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/reprise-run/reprise/internal/testing/testcluster"
)

// workerconn ends Node.js with its input. That ends when the test does, even if it is killed.
const workerconn = `--import=data:text/javascript,process.stdin.on("end", () => process.exit()).resume()`

// exampleCommand returns a program of examples/typescript that prefers one node.
func exampleCommand(ctx context.Context, t *testing.T, example Project, c *testcluster.Cluster, node int, args ...string) *exec.Cmd {
	var urls []string
	for _, n := range c.Nodes {
		urls = append(urls, strings.TrimSuffix(n.ConsoleURL(), "/console/"))
	}
	addrs := c.APIAddrs()
	cmd := example.Command(ctx, args...)
	cmd.Stderr = t.Output()
	cmd.Env = append(os.Environ(), "NODES="+strings.Join(slices.Concat(addrs[node:], addrs[:node]), ","), "HTTP_URLS="+strings.Join(urls, ","))
	return cmd
}
