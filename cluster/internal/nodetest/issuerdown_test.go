//go:build long

package nodetest

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/oauth2"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/chans"
	"github.com/reprise-run/reprise/internal/testing/oidctest"
	"github.com/reprise-run/reprise/worker"
)

// issuedCluster has three nodes, and an issuer whose tokens last 20 seconds.
type issuedCluster struct {
	*theatre
	issuer  *oidctest.Issuer
	file    string
	failure atomic.Pointer[error] // of requests for tokens
	hangs   atomic.Bool           // these, whatever their context says
	begun   atomic.Int64
}

var beatingStep = reprise.NewActivity[int, int]("beating")

func callBeating(o *reprise.Orchestration, seconds int) (int, error) {
	return beatingStep.Call(o, seconds, reprise.AtMostOnce(), reprise.Timeout(time.Hour), reprise.HeartbeatTimeout(15*time.Second))
}

func issuerSays(status int) error {
	return &oauth2.RetrieveError{Response: &http.Response{StatusCode: status}}
}

func withIssuedTokens(t *testing.T, f func(*testing.T, *issuedCluster)) {
	c := &issuedCluster{issuer: oidctest.New(t), file: filepath.Join(t.TempDir(), "access.yaml")}
	bubble(t, func(t *testing.T, w *testCluster) {
		c.theatre = &theatre{testCluster: w, ports: map[string]theatrePort{}}
		c.grant("operate")
		w.configure = func(cfg *cluster.Config) { cfg.AccessFile = c.file }
		w.bind = func(r *reprise.Registry, _ string) {
			reprise.Bind(r, reprise.NewOrchestrator[int, int]("job-of-node"), callBeating)
		}
		w.three()
		c.open("b")
		c.open("c")
		f(t, c)
	})
}

func (c *issuedCluster) grant(role string) {
	rules := fmt.Appendf(nil, "issuers: [{name: corp, url: %q, audience: reprise, grants: {claims: {sub: alice}, roles: {default: %s}}}]", c.issuer.URL, role)
	if err := os.WriteFile(c.file, rules, 0o600); err != nil {
		c.t.Fatal(err)
	}
}

func (c *issuedCluster) failFor(d time.Duration, err error) {
	c.failure.Store(&err)
	time.AfterFunc(d, func() { c.failure.CompareAndSwap(&err, nil) })
}

func (c *issuedCluster) caller() *client.Client {
	return c.via("bc", client.WithTokenFrom(func(context.Context) (string, error) {
		if c.hangs.Load() {
			<-c.t.Context().Done()
		}
		if err := c.failure.Load(); err != nil {
			return "", *err
		}
		return c.issuer.Token(oidctest.Claims{"exp": 20 * time.Second}), nil
	}))
}

// work runs a worker whose orchestrator "job" has one activity with heartbeats, which must not run twice.
func (c *issuedCluster) work(ctx context.Context) error {
	r := reprise.NewRegistry()
	reprise.Bind(r, reprise.NewOrchestrator[int, int]("job"), callBeating)
	reprise.Bind(r, reprise.NewOrchestrator[int, int]("turn"), func(*reprise.Orchestration, int) (int, error) { return 0, nil })
	reprise.Bind(r, reprise.NewOrchestrator[int, int]("local"), func(o *reprise.Orchestration, seconds int) (int, error) {
		return beatingStep.Call(o, seconds, reprise.Local(), reprise.Timeout(time.Hour))
	})
	reprise.Bind(r, beatingStep, func(ctx context.Context, seconds int) (int, error) {
		for c.begun.Add(1); seconds > 0 && chans.Sleep(ctx, time.Second); seconds-- {
			if err := reprise.Heartbeat(ctx, seconds); err != nil {
				return 0, err
			}
		}
		return 0, ctx.Err()
	})
	return worker.Run(ctx, c.caller(), r, worker.WithName("w"), worker.WithProgram("1"), worker.WithLogger(slog.New(slog.DiscardHandler)))
}

// running starts a worker, and a job for each number of seconds.
func (c *issuedCluster) running(seconds ...int) (refs []api.InstanceRef) {
	ended := make(chan error, 1)
	go func() { ended <- c.work(c.t.Context()) }()
	c.t.Cleanup(func() { c.t.Log("the worker has ended with", <-ended) })
	for i, s := range seconds {
		refs = append(refs, c.launch(c.nodes["a"], startOf("job", c.idLedBy("a", fmt.Sprint("j", i)), s)))
	}
	c.until("all run", func() bool { return c.begun.Load() == int64(len(seconds)) })
	return refs
}

func (c *issuedCluster) wantCompleted(node string, refs ...api.InstanceRef) {
	c.t.Helper()
	for _, ref := range refs {
		if in := c.end(node, ref); in.Status != history.Completed {
			c.t.Errorf("%s is %v: %+v", ref.ID, in.Status, in.Failure)
		}
	}
}

func TestIssuerDownWhileActivitiesRun(t *testing.T) {
	withIssuedTokens(t, func(t *testing.T, c *issuedCluster) {
		refs := c.running(80, 120)
		c.failFor(90*time.Second, issuerSays(http.StatusServiceUnavailable))
		pass(55 * time.Second)
		turn := c.launch(c.nodes["b"], startOf("turn", "turn", 0))
		refs = append(refs, turn, c.launch(c.nodes["b"], startOf("job-of-node", "late", 1)))
		c.crash("a")
		pass(34 * time.Second)
		if status := c.status(c.nodes["b"], turn).Status; status == history.Completed || c.begun.Load() != 2 {
			t.Errorf("with an expired token, a new run is %v, and %d activities have begun", status, c.begun.Load())
		}
		if pass(20 * time.Second); c.begun.Load() != 3 {
			t.Errorf("with a new token, %d activities have begun", c.begun.Load())
		}
		c.wantCompleted("b", refs...)
	})
}

func TestIssuerDownWhileAWorkerMoves(t *testing.T) {
	for name, begin := range map[string]func(*issuedCluster){
		"503":     func(c *issuedCluster) { c.failFor(45*time.Second, issuerSays(http.StatusServiceUnavailable)) },
		"unclear": func(c *issuedCluster) { c.failFor(45*time.Second, errors.New("unclear")) },
		"hangs":   func(c *issuedCluster) { c.hangs.Store(true); pass(11 * time.Second) },
	} {
		t.Run(name, func(t *testing.T) {
			withIssuedTokens(t, func(t *testing.T, c *issuedCluster) {
				refs := c.running(40)
				begin(c)
				c.kill(c.nodeOfWorker("a", "w"))
				c.wantCompleted("a", refs...)
			})
		})
	}
}

func TestIssuerDownTwiceDuringOneStep(t *testing.T) {
	withIssuedTokens(t, func(t *testing.T, c *issuedCluster) {
		c.running(1)
		long := c.launch(c.nodes["a"], startOf("local", "long", 180))
		for n := range int64(2) {
			c.failFor(time.Minute, issuerSays(http.StatusServiceUnavailable))
			pass(55 * time.Second)
			c.launch(c.nodes["a"], startOf("job", c.idLedBy("a", fmt.Sprint("late", n)), 1))
			pass(4 * time.Second)
			before := c.begun.Load()
			if pass(20 * time.Second); before != 2+n || c.begun.Load() != 3+n {
				t.Errorf("outage %d: %d activities had begun before its end, and %d after it", n, before, c.begun.Load())
			}
		}
		c.wantCompleted("a", long)
	})
}

func TestIssuerDownKeepsNoWorkerForEver(t *testing.T) {
	for name, end := range map[string]func(*issuedCluster){
		"revoked":  func(c *issuedCluster) { c.grant("read"); pass(3 * time.Second) },
		"too long": func(*issuedCluster) { pass(15 * time.Minute) },
	} {
		withIssuedTokens(t, func(t *testing.T, c *issuedCluster) {
			c.running(3000)
			c.failFor(time.Hour, issuerSays(http.StatusServiceUnavailable))
			pass(time.Minute)
			before := c.nodeOfWorker("a", "w")
			if end(c); before == "" || c.nodeOfWorker("a", "w") != "" {
				t.Errorf("%s: the worker was at %q, and is at %q", name, before, c.nodeOfWorker("a", "w"))
			}
		})
	}
}

func TestIssuerDownAtTheStart(t *testing.T) {
	withIssuedTokens(t, func(t *testing.T, c *issuedCluster) {
		for _, row := range []struct {
			err        error
			lasts      time.Duration
			call, work error
		}{
			{issuerSays(http.StatusServiceUnavailable), time.Second, client.ErrNotFound, nil},
			{issuerSays(http.StatusServiceUnavailable), 15 * time.Second, client.ErrIssuerDown, nil},
			{client.ErrIssuerDown, 15 * time.Second, client.ErrUnauthenticated, nil},
			{issuerSays(http.StatusUnauthorized), time.Second, client.ErrUnauthenticated, client.ErrUnauthenticated},
			{errors.New("unclear"), time.Second, client.ErrUnauthenticated, nil},
			{errors.New("unclear"), 15 * time.Second, client.ErrUnauthenticated, client.ErrUnauthenticated},
		} {
			c.failFor(row.lasts, row.err)
			if _, err := c.caller().Status(t.Context(), "none"); !errors.Is(err, row.call) {
				t.Errorf("%v: a call ends with %v", row, err)
			}
			c.failFor(row.lasts, row.err)
			if err := c.work(c.within(row.lasts + 3*time.Second)); !errors.Is(err, row.work) {
				t.Errorf("%v: a worker ends with %v", row, err)
			}
		}
	})
}
