//go:build long

package main

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/cluster/access"
	"github.com/reprise-run/reprise/cmd/reprise/internal/cli"
	"github.com/reprise-run/reprise/embedded"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/freeaddr"
	"github.com/reprise-run/reprise/internal/testing/certtest"
	"github.com/reprise-run/reprise/internal/testing/dose"
)

// TestDocumentedProxies runs the configurations of docs/deploy/proxies.md, with idle timeouts of a second.
func TestDocumentedProxies(t *testing.T) {
	dose.ProofOnly(t, "it starts nginx and haproxy, and waits for their timeouts")
	for _, program := range []string{"nginx", "haproxy"} {
		if _, err := exec.LookPath(program); err != nil && os.Getenv("CI") == "" {
			t.Skipf("the test needs %s: %v", program, err)
		}
	}
	page, err := os.ReadFile("../../docs/deploy/proxies.md")
	if err != nil {
		t.Fatal(err)
	}
	configs := regexp.MustCompile("(?s)```(nginx|haproxy)\n(.*?)```").FindAllStringSubmatch(string(page), -1)
	if len(configs) != 3 {
		t.Fatalf("the page has %d configurations, want 3", len(configs))
	}
	dir, node := startGuardedNode(t)
	var all sync.WaitGroup
	defer all.Wait()
	for _, config := range configs {
		address := startProxy(t, config[1], config[2], dir, node)
		all.Go(func() { t.Run(config[1], func(t *testing.T) { callThrough(t, address, dir) }) })
	}
}

var (
	slowOrder = reprise.NewOrchestrator[string, int]("slow")
	slowReply = reprise.NewUpdate[int, int]("reply")
)

// slowOrders has orchestrations and an update that are idle for several timeouts of the proxies.
func slowOrders() *reprise.Registry {
	r := reprise.NewRegistry()
	reprise.Bind(r, slowOrder, func(o *reprise.Orchestration, in string) (int, error) {
		asked, err := slowReply.Receive(o).Await(o)
		if err != nil {
			return 0, err
		}
		err = o.Sleep(2500 * time.Millisecond)
		asked.Reply(asked.In+1, err)
		return len(in), o.Sleep(1500 * time.Millisecond)
	})
	reprise.Bind(r, reprise.NewOrchestrator[reprise.None, int]("nap"), func(o *reprise.Orchestration, _ reprise.None) (int, error) {
		return 0, o.Sleep(3 * time.Second)
	})
	return r
}

// startGuardedNode starts a node with TLS and an access file. dir has the files for the proxy and the client.
func startGuardedNode(t *testing.T) (dir, address string) {
	dir = t.TempDir()
	authority := certtest.New(t)
	own, proxy := authority.Node("n1", "nodes.example.org", "127.0.0.1"), authority.Node("proxy")
	token, hash := access.NewToken()
	read := func(name string) string {
		data, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		return string(data)
	}
	for name, text := range map[string]string{
		"ca.crt": read(own.CA), "proxy.crt": read(proxy.Cert), "proxy.key": read(proxy.Key), "proxy.pem": read(proxy.Cert) + read(proxy.Key),
		"token": token, "access.yaml": `callers: [{name: me, token: "` + hash + `", roles: {"*": operate}}]`,
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	node, err := embedded.Start(t.Context(), cluster.Config{
		Name: "n1", DataDir: t.TempDir(), APIAddr: "127.0.0.1:0", Partitions: 1, Logger: slog.New(slog.DiscardHandler),
		TLSCert: own.Cert, TLSKey: own.Key, TLSCA: own.CA, GossipKey: make([]byte, 32), AccessFile: filepath.Join(dir, "access.yaml"),
	}, slowOrders())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := node.Stop(context.Background()); err != nil {
			t.Error(err)
		}
	})
	if err := node.Ready(t.Context()); err != nil {
		t.Fatal(err)
	}
	return dir, node.APIAddr()
}

// startProxy runs a proxy in front of the node until the test ends, and returns its address.
func startProxy(t *testing.T, program, config, dir, node string) string {
	address, err := freeaddr.Loopback()
	if err != nil {
		t.Fatal(err)
	}
	config = strings.NewReplacer(
		"10.0.0.9:443", address, "10.0.0.1:4001", node, "10.0.0.2:4001", node, "10.0.0.3:4001", node, "/etc/reprise", dir, " 60s", " 1s",
		" max_fails=0", "", // the Go client must also work with the default
	).Replace(config)
	own := t.TempDir()
	file := filepath.Join(own, "config")
	args := []string{"-db", "-f", file}
	if program == "nginx" {
		args = []string{"-p", own, "-e", "stderr", "-c", file}
		config = "daemon off; master_process off; pid pid; events {} http { access_log off; client_body_temp_path body;\n" +
			"proxy_temp_path proxy; fastcgi_temp_path fastcgi; uwsgi_temp_path uwsgi; scgi_temp_path scgi;\n" + config + "}"
	} else {
		config = "global\n    maxconn 100\n" + config
	}
	if err := os.WriteFile(file, []byte(config), 0o600); err != nil {
		t.Fatal(err)
	}
	cmd := exec.CommandContext(t.Context(), program, args...)
	cmd.Stderr = t.Output()
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = cmd.Wait() }) // the context has killed it
	return address                       // clients repeat their calls until it listens
}

// callThrough makes all kinds of calls that wait, at the same time.
func callThrough(t *testing.T, address, dir string) {
	ca, token := filepath.Join(dir, "ca.crt"), filepath.Join(dir, "token")
	onlyProxy := client.WithDialer(func(ctx context.Context, to string) (net.Conn, error) {
		if to != address {
			return nil, errors.New("only the proxy is reachable")
		}
		return new(net.Dialer).DialContext(ctx, "tcp", to)
	})
	c, err := client.Dial([]string{address}, client.WithTLSFiles("", "", ca), client.WithTokenFile(token), onlyProxy)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	for range 20 { // enough for a shared stream
		if _, err := c.Status(t.Context(), "none"); !errors.Is(err, client.ErrNotFound) {
			t.Fatal(err)
		}
	}
	const size = 2 << 20
	h, err := client.Run(t.Context(), c, slowOrder, strings.Repeat("x", size))
	if err != nil {
		t.Fatal(err)
	}
	var all sync.WaitGroup
	defer all.Wait()
	for _, line := range []string{"watch " + string(h.ID()), "wait " + string(h.ID()), "start nap --wait"} {
		all.Go(func() {
			args := append(strings.Fields(line), "--given-addresses-only", "--address", address, "--tls-ca", ca, "--token-file", token)
			if got := try(t, "", args...); got.code != cli.ExitOK {
				t.Errorf("%s: exit code %d: %s", line, got.code, got.stderr)
			}
		})
	}
	all.Go(func() {
		if got, err := client.Update(t.Context(), c, h.ID(), slowReply, 1); got != 2 || err != nil {
			t.Errorf("update: %d, %v", got, errors.Join(err, h.Terminate(t.Context(), "so that the others do not wait")))
		}
	})
	all.Go(func() {
		for _, err := range c.Changes(t.Context()) {
			in, readErr := c.Status(t.Context(), h.ID())
			if err := errors.Join(err, readErr); err != nil {
				t.Errorf("changes: %v", err)
				return
			}
			if in.Status == history.Completed {
				return
			}
		}
	})
	if got, err := h.Result(t.Context()); got != size || err != nil {
		t.Errorf("result: %d, %v", got, err)
	}
}
