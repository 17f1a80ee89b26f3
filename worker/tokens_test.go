//go:build long

package worker_test

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/testing/dose"
)

// The steps are those of "Replace a token" in the manual.
func TestOpenCallsAndWorkersGoOnWithAReplacedToken(t *testing.T) {
	dose.FullOnly(t, "a node reads its access file only once a second")
	t.Parallel()
	file, tokenFile := filepath.Join(t.TempDir(), "access.yaml"), filepath.Join(t.TempDir(), "token")
	old, oldLine := caller("operate")
	next, nextLine := caller("operate")
	write(t, file, "callers:\n"+strings.Replace(oldLine, "name: ", "name: old-", 1)+nextLine)
	write(t, tokenFile, old)
	address := startNode(t, cluster.Config{AccessFile: file}).APIAddr()
	c, ctx := dial(t, address, client.WithTokenFile(tokenFile)), t.Context()

	began, replaced := make(chan struct{}), make(chan struct{})
	r := reprise.NewRegistry()
	reprise.Bind(r, greet, func(o *reprise.Orchestration, name string) (string, error) {
		return hello.Call(o, name, reprise.AtMostOnce())
	})
	reprise.Bind(r, hello, func(ctx context.Context, name string) (string, error) {
		close(began)
		<-replaced
		return name, ctx.Err()
	})
	w := start(t, c, r)
	var open sync.WaitGroup
	completes := func(what string, call func() (client.Instance, error)) {
		open.Go(func() {
			if in, err := call(); err != nil || in.Status != history.Completed {
				t.Errorf("%s: %v, %v", what, in.Status, err)
			}
		})
	}
	completes("execute", func() (client.Instance, error) { return c.Execute(ctx, "greet", []byte(`"ada"`), client.WithID("a")) })
	<-began
	completes("wait", func() (client.Instance, error) { return c.Wait(ctx, "a") })
	completes("watch", func() (in client.Instance, err error) {
		for in, err = range c.Watch(ctx, "a") {
		}
		return in, err
	})
	open.Go(func() {
		for _, err := range c.ReadStream(ctx, "a", "text") {
			t.Errorf("tail: %v", err)
		}
	})
	for in, err := range dial(t, address, client.WithToken(old)).Watch(ctx, "a") {
		if err == nil {
			write(t, tokenFile, next)
			time.Sleep(time.Second) // the time that the manual gives callers; nothing tells that the worker has shown it
			write(t, file, "callers:\n"+nextLine)
		} else if !errors.Is(err, client.ErrDenied) {
			t.Errorf("with a fixed token: %v, %v", in.Status, err)
		}
	}
	close(replaced)
	open.Wait()
	if n := w.logged("worker connected"); n != 1 {
		t.Errorf("the worker has connected %d times", n)
	}
}

func TestAWorkerWaitsForTheRouteOfItsProxy(t *testing.T) {
	for name, answer := range map[string]http.HandlerFunc{
		"404": http.NotFound,
		"404 as a status of gRPC": func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Type", "application/grpc")
			w.Header().Set("Grpc-Status", "12")
		},
	} {
		t.Run(name, func(t *testing.T) {
			var asked atomic.Int64
			proxy := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				if answer(w, r); strings.HasSuffix(r.URL.Path, "/Work") {
					asked.Add(1)
				}
			}))
			proxy.Config.Protocols = new(http.Protocols)
			proxy.Config.Protocols.SetUnencryptedHTTP2(true)
			proxy.Start()
			t.Cleanup(proxy.Close)
			w := start(t, dial(t, proxy.Listener.Addr().String()), greetings())
			until(t, "it has tried again", func() bool { return asked.Load() >= 3 && w.logged("a proxy") > 0 })
		})
	}
}
