//go:build long

package e2e

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/oidc"
	"github.com/reprise-run/reprise/internal/testing/oidctest"
	"github.com/reprise-run/reprise/worker"
)

// team has a person in a terminal, one in the console, a service with a JWT, and one with a static token. All its
// names begin with that of its task hub.
type team struct {
	*platform
	hub      string
	services []*service
	terminal command
	waiting  *node // "reprise wait" in that terminal
	browser  *http.Client
}

// brief makes nodes accept a token for only 15 seconds, including their leeway.
func brief(claims oidctest.Claims) oidctest.Claims {
	claims["iat"], claims["exp"] = -oidc.Leeway, 15*time.Second-oidc.Leeway
	return claims
}

func (p *platform) newTeam(hub string) *team {
	m := &team{platform: p, hub: hub}
	refresh := func() error {
		return swapFile(p.file(hub+".jwt"), p.issuer.Token(brief(oidctest.Claims{"sub": hub + "-jwt", "groups": hub})))
	}
	must(p.t, refresh())
	repeat(p.t, time.Second, refresh)
	m.services = []*service{m.newService(hub+"-jwt", hub+".jwt"), m.newService(hub+"-static", hub+".token")}
	m.signInToTerminal()
	m.signInToConsole()
	m.waiting = &node{name: hub + "'s wait", env: m.terminal.env}
	m.waiting.spawn(p.t, "wait", string(m.services[0].open))
	return m
}

func (m *team) signInToTerminal() {
	t, home := m.t, m.t.TempDir()
	m.terminal = m.command("REPRISE_TASK_HUB="+m.hub, "HOME="+home, "XDG_CONFIG_HOME="+home)
	m.issuer.SignsIn(brief(oidctest.Claims{"sub": m.hub + "-developer", "groups": m.hub}))
	login, link := &node{name: m.hub + "'s login", env: m.terminal.env}, ""
	login.spawn(t, "login", "--no-browser")
	eventually(t, "the command shows where to sign in", func() bool {
		link = regexp.MustCompile(`http://\S+\n`).FindString(login.stderr.String())
		return link != ""
	})
	if status := get(t, strings.TrimSpace(link), ""); status != http.StatusOK || login.end(t) != 0 {
		t.Fatalf("the sign-in failed; the browser got %d", status)
	}
}

func (m *team) signInToConsole() {
	jar, err := cookiejar.New(nil) // cookies ignore the port, so all nodes get them
	must(m.t, err)
	m.browser = &http.Client{Jar: jar, Timeout: limit}
	m.issuer.SignsIn(oidctest.Claims{"sub": m.hub + "-manager", "groups": m.hub})
	answer, err := m.browser.PostForm(m.web[m.nodes[0]]+"/sign-in", url.Values{"issuer": {m.issuer.URL}})
	must(m.t, err)
	defer answer.Body.Close()
	if page, err := getPage(m.t, m.browser, strings.TrimPrefix(answer.Header.Get("Refresh"), "0; url="), ""); page.status != http.StatusOK {
		m.t.Fatalf("sign in to the console: %+v, %v", page, err)
	}
}

// nodeOfWorker returns a node that a worker of the team is connected to.
func (m *team) nodeOfWorker() *node {
	workers, err := m.services[0].api.Workers(m.t.Context())
	if len(workers) == 0 {
		m.t.Fatalf("found no worker: %v", err)
	}
	return m.nodes[slices.IndexFunc(m.nodes, func(n *node) bool { return n.name == workers[0].Node })]
}

// finish ends the load and the open calls, and checks that the person in the terminal is still signed in.
func (m *team) finish() {
	for _, s := range m.services {
		s.finish()
	}
	if code := m.waiting.end(m.t); code != 0 {
		m.t.Errorf("%s: exit code %d", m.waiting.name, code)
	}
	m.terminal.run(m.t, "start", "nobody", "--id", "last").want(m.t, 0, "last\n")
	if person := "company:" + m.hub + "-developer"; !slices.ContainsFunc(m.nodes, func(n *node) bool {
		return strings.Contains(m.read(n.name, "data", "audit.log"), person)
	}) {
		m.t.Errorf("no audit log names %s", person)
	}
}

// service is a worker and its callers. Each of its sales has one AtMostOnce activity, which writes to the ledger.
type service struct {
	*platform
	name     string
	api      *client.Client
	sale     reprise.Orchestrator[history.InstanceID, int64] // returns the receipt
	progress reprise.Stream[string]
	till     reprise.Entity[int64] // counts the sales
	sales    atomic.Int64          // that callers have begun

	open    history.InstanceID // a sale whose activity runs until release is closed
	release chan struct{}
	ends    []func() // wait for the callers
}

func (m *team) newService(name, tokenFile string) *service {
	t := m.t
	api, err := client.Dial([]string{m.proxy}, client.WithGivenAddressesOnly(), client.WithTaskHub(history.TaskHub(m.hub)),
		client.WithTLSFiles("", "", m.file("admin", "ca.crt")), client.WithTokenFile(m.file(tokenFile)))
	must(t, err)
	var log journal
	t.Cleanup(func() {
		if must(t, api.Close()); t.Failed() {
			t.Logf("the worker of %s:\n%s", name, log.tail())
		}
	})
	s := &service{
		platform: m.platform, name: name, api: api, open: history.InstanceID(name + "-open"), release: make(chan struct{}),
		sale:     reprise.NewOrchestrator[history.InstanceID, int64](name + "-sale"),
		progress: reprise.NewStream[string](name + "-progress"), till: reprise.NewEntity[int64](name + "-till"),
	}
	inBackground(t, "the worker of "+name, func() error {
		return worker.Run(t.Context(), api, s.code(), worker.WithName(name), worker.WithProgram(name), worker.WithLogger(slog.New(slog.NewTextHandler(&log, nil))))
	})
	s.ends = append(s.ends, inBackground(t, "the open Execute of "+name, func() error { return s.sell(s.open) }))
	eventually(t, "the long activity runs", func() bool {
		streams, _ := api.Streams(t.Context(), s.open) // the instance may not exist yet
		return len(streams) > 0
	})
	s.ends = append(s.ends, inBackground(t, "the open Watch of "+name, s.watch), inBackground(t, "the open Read of "+name, s.tail))
	for caller := range 3 {
		n := 0
		s.ends = append(s.ends, repeat(t, 50*time.Millisecond, func() error {
			n++
			return s.sell(history.InstanceID(fmt.Sprint(name, "-", caller, "-", n)))
		}))
	}
	return s
}

func (s *service) code() *reprise.Registry {
	r, books := reprise.NewRegistry(), newLedgerClient(s.ledger.addr, s.name)
	limiter := reprise.NewLimiter(s.name+"-limiter", reprise.AtMost(1000, time.Second))
	charge := reprise.NewActivity[history.InstanceID, int64](s.name+"-charge", reprise.AtMostOnce(), reprise.Uses(limiter))
	count := reprise.NewOperation[int64, int64](s.till, s.name+"-count")
	reprise.Bind(r, s.sale, func(o *reprise.Orchestration, id history.InstanceID) (int64, error) {
		if _, err := count.Call(o, s.till.Key("all"), 1); err != nil {
			return 0, err
		}
		return charge.Call(o, id)
	})
	reprise.Bind(r, count, func(_ *reprise.EntityContext, sum *int64, n int64) (int64, error) {
		*sum += n
		return *sum, nil
	})
	reprise.Bind(r, charge, func(ctx context.Context, id history.InstanceID) (int64, error) {
		written, err := books.write(ctx, string(id))
		if err != nil {
			return 0, err
		}
		if id != s.open {
			return written.Receipt, pause(ctx, 500*time.Millisecond) // so that each step of the operator meets some
		}
		if err := s.progress.Write(ctx, "began"); err != nil {
			return 0, err
		}
		select {
		case <-s.release:
		case <-s.t.Context().Done():
		}
		return written.Receipt, s.progress.Write(ctx, "ended")
	})
	reprise.Schedule(r, s.name+"-schedule", s.sale, "", reprise.Cron(fmt.Sprintf("0 0 1 %d *", time.Now().AddDate(0, 6, 0).Month()))) // not during the test
	return r
}

// sell runs a sale, and compares its result with the ledger.
func (s *service) sell(id history.InstanceID) error {
	s.sales.Add(1)
	queue := reprise.NewQueue(s.name+"-queue", reprise.InAll(10))
	receipt, err := client.Execute(s.t.Context(), s.api, s.sale, id, client.WithID(id), client.InQueue(queue, s.name+"-customer"))
	if err != nil || !s.ledger.issued(receipt, string(id)) {
		return fmt.Errorf("%s has no receipt of the ledger: %d, %v", id, receipt, err)
	}
	s.confirmed.Add(1)
	return nil
}

func (s *service) watch() error {
	for in, err := range s.api.Watch(s.t.Context(), s.open) {
		if err != nil || in.Status == history.Completed {
			return err
		}
	}
	return fmt.Errorf("%s has not completed", s.open)
}

func (s *service) tail() error {
	var got []string
	for item, err := range client.Read(s.t.Context(), s.api, s.open, s.progress) {
		if err != nil {
			return err
		}
		got = append(got, item.Value)
	}
	if !slices.Equal(got, []string{"began", "ended"}) {
		return fmt.Errorf("got the items %q", got)
	}
	return nil
}

func (s *service) finish() {
	close(s.release)
	for _, end := range s.ends {
		end()
	}
	if counted, _, err := client.ReadEntity(s.t.Context(), s.api, s.till.Key("all")); counted != s.sales.Load() || counted < 20 {
		s.t.Errorf("%s has counted %d of %d sales, want all and at least 20: %v", s.name, counted, s.sales.Load(), err)
	}
}
