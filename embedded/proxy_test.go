//go:build long

package embedded

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"os"
	"os/exec"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/internal/freeaddr"
	"github.com/reprise-run/reprise/internal/testing/dose"
)

func TestOwnClientIgnoresHTTPSProxy(t *testing.T) {
	dose.FullOnly(t, "it starts a process, because Go reads HTTPS_PROXY only once")
	if os.Getenv("REPRISE_TEST_BEHIND_PROXY") == "" {
		nobody, err := freeaddr.Loopback()
		if err != nil {
			t.Fatal(err)
		}
		cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$")
		cmd.Env = append(os.Environ(), "REPRISE_TEST_LONG=1", "REPRISE_TEST_BEHIND_PROXY=1", "HTTPS_PROXY=http://"+nobody, "NO_PROXY=", "no_proxy=")
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("%v\n%s", err, out)
		}
		return
	}
	config := cluster.Config{Name: "n1", DataDir: t.TempDir(), APIAddr: "127.0.0.1:0", Partitions: 1, Logger: slog.New(slog.DiscardHandler)}
	node, err := Start(t.Context(), config, reprise.NewRegistry())
	if err != nil {
		t.Fatal(err)
	}
	defer func() {
		if err := node.Stop(context.Background()); err != nil {
			t.Error(err)
		}
	}()
	if err := node.Ready(t.Context()); err != nil {
		t.Fatal(err)
	}
	// This address leads to loopback. But Go does not exempt it from the proxy, so it is like that of a pod.
	_, port, _ := net.SplitHostPort(node.APIAddr())
	describe := func(option client.Option) error {
		c, err := client.Dial([]string{net.JoinHostPort("0.0.0.0", port)}, option)
		if err != nil {
			t.Fatal(err)
		}
		_, err = c.Cluster(t.Context())
		return errors.Join(err, c.Close())
	}
	if err := describe(direct()); err != nil {
		t.Errorf("the node's client: %v", err)
	}
	if err := describe(client.WithPatience(100 * time.Millisecond)); !errors.Is(err, client.ErrUnavailable) {
		t.Errorf("another client: %v, want that it tries the proxy", err)
	}
}
