//go:build long

package embedded_test

import (
	"context"
	"errors"
	"io/fs"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/embedded"
)

func TestImportsAddNothingToTheDefaultMux(t *testing.T) {
	for _, path := range []string{"/debug/vars", "/debug/requests", "/debug/events"} {
		if _, pattern := http.DefaultServeMux.Handler(httptest.NewRequest("GET", path, nil)); pattern != "" {
			t.Errorf("http.DefaultServeMux serves %q", pattern)
		}
	}
}

// asUser makes the test act as the user with a home directory.
func asUser(t *testing.T, home string) {
	for _, name := range []string{"HOME", "XDG_CONFIG_HOME", "AppData"} {
		t.Setenv(name, home)
	}
}

func dial(t *testing.T, address string, options ...client.Option) *client.Client {
	t.Helper()
	c, err := client.Dial([]string{address}, options...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	return c
}

func filesIn(t *testing.T, dir string) (names []string) {
	t.Helper()
	if err := filepath.WalkDir(dir, func(name string, e fs.DirEntry, err error) error {
		if err == nil && !e.IsDir() {
			names = append(names, name)
		}
		return err
	}); err != nil {
		t.Fatal(err)
	}
	return names
}

func unnamed(t *testing.T) cluster.Config {
	embedded.UseFreeDefaultPort(t)
	return cluster.Config{Name: "n1", DataDir: t.TempDir(), Partitions: 1, Logger: slog.New(slog.DiscardHandler)}
}

func TestUnnamedPortAdmitsOnlyItsUser(t *testing.T) {
	home := t.TempDir()
	asUser(t, home)
	t.Run("while the node runs", func(t *testing.T) {
		node := greetItself(t, unnamed(t))
		if _, err := client.Execute(t.Context(), dial(t, node.APIAddr()), greet, "me"); err != nil {
			t.Errorf("the same user: %v", err)
		}
		if d, err := node.Admin().Describe(t.Context()); err != nil || d.Nodes[0].PeerAddress != "" {
			t.Errorf("the node has a port for other nodes, which demands no token: %+v, %v", d.Nodes, err)
		}

		asUser(t, t.TempDir())
		_, err := client.Run(t.Context(), dial(t, node.APIAddr()), greet, "stranger")
		if !errors.Is(err, client.ErrUnauthenticated) || !strings.Contains(err.Error(), "APIAddr") {
			t.Fatalf("another user: %v", err)
		}
		if _, err := client.Run(t.Context(), dial(t, node.APIAddr(), client.WithToken("rpt_guess")), greet, "guess"); !errors.Is(err, client.ErrUnauthenticated) {
			t.Errorf("a wrong token: %v", err)
		}
		files := filesIn(t, home)
		if len(files) != 1 || !strings.Contains(err.Error(), files[0]) {
			t.Fatalf("the user has the files %q, and the error is %v", files, err)
		}
		if info, err := os.Stat(files[0]); err != nil || runtime.GOOS != "windows" && info.Mode().Perm() != 0o600 {
			t.Errorf("the file: %v, %v", info, err)
		}
		if _, err := client.Execute(t.Context(), dial(t, node.APIAddr(), client.WithTokenFile(files[0])), greet, "guest"); err != nil {
			t.Errorf("another user with the file: %v", err)
		}
	})
	if left := filesIn(t, home); len(left) > 0 {
		t.Errorf("after the stop, the user has %q", left)
	}
}

// The address that a client dials may lead elsewhere, as a name or a tunnel does.
func TestTokenGoesOnlyToItsPort(t *testing.T) {
	asUser(t, t.TempDir())
	node := greetItself(t, unnamed(t))
	other := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if shown := r.Header.Get("Authorization"); shown != "" {
			t.Errorf("another port got %q", shown)
		}
		w.Header().Set("Content-Type", "application/grpc")
		w.Header().Set("Grpc-Status", "3")
		w.Header().Set("Grpc-Message", "this is another server")
	}))
	other.Config.Protocols = new(http.Protocols)
	other.Config.Protocols.SetUnencryptedHTTP2(true)
	other.Start()
	t.Cleanup(other.Close)
	c := dial(t, node.APIAddr(), client.WithDialOptions(), client.WithDialer(func(ctx context.Context, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "tcp", other.Listener.Addr().String())
	}))
	if _, err := c.Cluster(t.Context()); err == nil || !strings.Contains(err.Error(), "another server") {
		t.Errorf("the call has not reached the other server: %v", err)
	}
}

func TestUserWithoutAHomeGetsTheTokenFromTheDataDirectory(t *testing.T) {
	asUser(t, "")
	config := unnamed(t)
	node := greetItself(t, config)
	if _, err := client.Run(t.Context(), dial(t, node.APIAddr()), greet, "me"); !errors.Is(err, client.ErrUnauthenticated) {
		t.Errorf("without a token: %v", err)
	}
	c := dial(t, node.APIAddr(), client.WithTokenFile(filepath.Join(config.DataDir, "api.token")))
	if _, err := client.Execute(t.Context(), c, greet, "me"); err != nil {
		t.Error(err)
	}
}

// A node may get ports for other nodes later, and lose them while it has no peers.
func TestSingleNodeChangesItsPorts(t *testing.T) {
	asUser(t, t.TempDir())
	config := unnamed(t)
	for _, config.APIAddr = range []string{"127.0.0.1:0", "", "127.0.0.1:0"} {
		t.Run(config.APIAddr, func(t *testing.T) {
			if d, err := greetItself(t, config).Admin().Describe(t.Context()); err != nil || (d.Nodes[0].PeerAddress == "") != (config.APIAddr == "") {
				t.Errorf("%+v, %v", d.Nodes, err)
			}
		})
	}
}

func TestEnvironmentLeavesThePortUnnamed(t *testing.T) {
	defaults := cluster.Config{Name: "n1", DataDir: "data"}
	if c, err := embedded.ConfigFromEnvironment(defaults); err != nil || c.APIAddr+c.PeerAddr+c.GossipAddr != "" {
		t.Errorf("%+v, %v", c, err)
	}
	t.Setenv("REPRISE_API_ADDR", client.DefaultAddress)
	if c, err := embedded.ConfigFromEnvironment(defaults); err != nil || c.APIAddr != client.DefaultAddress || c.PeerAddr != "127.0.0.1:4002" {
		t.Errorf("%+v, %v", c, err)
	}
}
