//go:build long

package e2e

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/reprise-run/reprise/internal/freeaddr"
	"github.com/reprise-run/reprise/internal/testing/oidctest"
)

// platform is a cluster as docs/deploy/setup.md makes it, with the world around it.
type platform struct {
	t        *testing.T
	dir      string // of "reprise init"
	nodes    []*node
	web      map[*node]string // the URL of the HTTP port
	proxy    string           // the address of the load balancer
	proxyLog journal
	admin    command

	issuer      *oidctest.Issuer
	firstAccess string              // the access file of "reprise init"
	hashes      map[string][]string // of static tokens, by task hub

	ledger    *ledger
	confirmed atomic.Int64 // effects whose receipt a caller has got
}

func newPlatform(t *testing.T, hubs ...string) *platform {
	p := &platform{
		t: t, dir: filepath.Join(t.TempDir(), "cluster"), issuer: oidctest.New(t), ledger: newLedger(t),
		web: map[*node]string{}, hashes: map[string][]string{},
	}
	args, servers := []string{"init", "--dir", p.dir, "--zones", "a,b,c,a,b"}, ""
	for i := range 5 {
		port, err := freeaddr.Ports(4)
		must(t, err)
		n := &node{name: fmt.Sprint("n", i+1), api: fmt.Sprint("127.0.0.1:", port), env: []string{"REPRISE_PARTITIONS=6"}}
		p.nodes, p.web[n], args = append(p.nodes, n), fmt.Sprint("http://127.0.0.1:", port+3), append(args, n.api)
		servers += fmt.Sprintf("    server %s %s port %d\n", n.name, n.api, port+3)
	}
	p.do(args...)
	p.firstAccess = p.read("n1", "access.yaml")
	for _, hub := range hubs {
		p.createToken(hub, hub+".token")
	}
	p.writeAccess()
	for _, n := range p.nodes {
		n.spawn(t, "server", "--config", p.file(n.name, "reprise.yaml"))
	}
	var err error
	p.proxy, err = freeaddr.Loopback()
	must(t, err)
	p.admin = p.command("REPRISE_TOKEN_FILE=" + p.file("admin", "admin.token"))
	p.do("cluster", "create", "--nodes", "5", "--timeout", limit.String(), "--address", p.nodes[0].api)
	for _, n := range p.nodes {
		eventually(t, n.name+" is ready", func() bool { return get(t, p.web[n]+"/readyz", "") == http.StatusOK })
	}
	p.startProxy(servers)
	p.awaitReplicas()
	return p
}

// startProxy runs the configuration of the manual with other servers, until the test ends.
func (p *platform) startProxy(servers string) {
	page, err := os.ReadFile("../docs/deploy/setup.md")
	must(p.t, err)
	found := regexp.MustCompile("(?s)```haproxy\n(.*?bind ):4001(.*?)    server n1 ").FindStringSubmatch(string(page))
	if found == nil {
		p.t.Fatal("the manual has no configuration of HAProxy")
	}
	checks := strings.Replace(found[2], " check-ssl ca-file /etc/haproxy/ca.crt", "", 1) // on loopback, the HTTP port has no TLS
	write(p.t, p.file("haproxy.cfg"), "global\n    maxconn 200\n"+found[1]+p.proxy+checks+servers)
	cmd := exec.Command("haproxy", "-db", "-f", p.file("haproxy.cfg"))
	cmd.Stderr = &p.proxyLog
	must(p.t, cmd.Start())
	p.t.Cleanup(func() {
		_, _ = cmd.Process.Kill(), cmd.Wait() // if it has ended before, calls have failed
		if p.t.Failed() {
			p.t.Logf("haproxy:\n%s", p.proxyLog.tail())
		}
	})
}

// command returns one that calls only the load balancer.
func (p *platform) command(env ...string) command {
	return command{env: append(env, "REPRISE_ADDRESS="+p.proxy, "REPRISE_GIVEN_ADDRESSES_ONLY=true", "REPRISE_TLS_CA="+p.file("admin", "ca.crt"))}
}

// do runs a command of the operator, which must succeed, and returns its output.
func (p *platform) do(args ...string) string {
	p.t.Helper()
	got := p.admin.run(p.t, args...)
	if got.code != 0 {
		p.t.Fatalf("%+v", got)
	}
	return strings.TrimSpace(got.stdout)
}

func (p *platform) createToken(hub, file string) {
	p.hashes[hub] = append(p.hashes[hub], p.do("token", "create", "--file", p.file(file)))
}

// writeAccess gives each task hub its static tokens, a group with its name, and a group that only reads.
func (p *platform) writeAccess() {
	callers, grants := p.firstAccess, ""
	for hub, hashes := range p.hashes {
		callers += fmt.Sprintf("  - {name: %[1]s-static, token: [%[2]s], roles: {%[1]s: operate}}\n", hub, strings.Join(hashes, ", "))
		grants += fmt.Sprintf("{claims: {groups: %[1]s}, roles: {%[1]s: operate}}, {claims: {groups: %[1]s-readers}, roles: {%[1]s: read}}, ", hub)
	}
	p.install("access.yaml", callers+fmt.Sprintf("issuers: [{name: company, url: %q, client-id: %s, grants: [%s]}]\n", p.issuer.URL, oidctest.Audience, grants))
}

// install replaces a file of all nodes.
func (p *platform) install(name, text string) {
	for _, n := range p.nodes {
		must(p.t, swapFile(p.file(n.name, name), text))
	}
}

// allLog makes a change, and waits until all nodes have logged the messages once more.
func (p *platform) allLog(change func(), messages ...string) {
	p.t.Helper()
	before := map[*node]int{}
	for _, n := range p.nodes {
		before[n] = len(n.stderr.String())
	}
	change()
	for _, n := range p.nodes {
		for _, m := range messages {
			eventually(p.t, n.name+" logs: "+m, func() bool { return strings.Contains(n.stderr.String()[before[n]:], m) })
		}
	}
}

// allAnswer shows tokens to all nodes. It does that in parallel, because each refusal takes a second.
func (p *platform) allAnswer(want int, tokens ...string) {
	var asking sync.WaitGroup
	defer asking.Wait()
	for _, n := range p.nodes {
		for i, token := range tokens {
			asking.Go(func() {
				if got, err := getPage(p.t, http.DefaultClient, p.web[n]+"/metrics", token); got.status != want {
					p.t.Errorf("%s answers token %d with %d, want %d: %.200s %v", n.name, i, got.status, want, got.text, err)
				}
			})
		}
	}
}

func (p *platform) awaitReplicas() {
	p.t.Helper()
	eventually(p.t, "each partition has a leader and three voters", func() bool {
		d := ask[description](p.t, p.admin, "cluster")
		whole := len(d.Nodes) == len(p.nodes)
		for _, part := range d.Partitions {
			whole = whole && part.Leader != "" && len(part.Replicas) >= 3
			for _, r := range part.Replicas {
				whole = whole && r.Voter && r.Reachable
			}
		}
		return whole
	})
}

func (p *platform) file(path ...string) string { return filepath.Join(p.dir, filepath.Join(path...)) }

func (p *platform) read(path ...string) string {
	text, err := os.ReadFile(p.file(path...))
	must(p.t, err)
	return string(text)
}

// swapFile replaces a file in one step.
func swapFile(name, text string) error {
	if err := os.WriteFile(name+".next", []byte(text), 0o600); err != nil {
		return err
	}
	return os.Rename(name+".next", name)
}

// inBackground fails the test if do fails before the test ends.
func inBackground(t *testing.T, what string, do func() error) (wait func()) {
	done := make(chan struct{})
	go func() {
		defer close(done)
		if err := do(); err != nil && t.Context().Err() == nil {
			t.Errorf("%s: %v", what, err)
		}
	}()
	t.Cleanup(func() { <-done })
	return func() {
		select {
		case <-done:
		case <-time.After(limit):
			t.Fatalf("%s does not end", what)
		}
	}
}

// repeat calls do in the background, with pauses. stop waits for the last call.
func repeat(t *testing.T, every time.Duration, do func() error) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	wait := inBackground(t, "a repeated call", func() (err error) {
		for err == nil && pause(ctx, every) == nil {
			err = do()
		}
		return err
	})
	return func() { cancel(); wait() }
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
