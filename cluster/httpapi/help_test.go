//go:build long

package httpapi_test

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/cluster/httpapi"
	"github.com/reprise-run/reprise/embedded"
)

var (
	upper  = reprise.NewActivity[string, string]("upper")
	shout  = reprise.NewOrchestrator[string, string]("shout")
	parent = reprise.NewOrchestrator[string, string]("parent")
	gate   = reprise.NewOrchestrator[*string, string]("gate")
	open   = reprise.NewEvent[string]("open")
	note   = reprise.NewEntity[string]("note")
	write  = reprise.NewOperation[string, string](note, "write")
)

// registry binds the code of the tests. The activity fails the first time that it gets an input with "bad".
func registry(failed *sync.Map) *reprise.Registry {
	r := reprise.NewRegistry()
	reprise.Bind(r, upper, func(_ context.Context, s string) (string, error) {
		if _, again := failed.LoadOrStore(s, true); !again && strings.Contains(s, "bad") {
			return "", reprise.NewError("refused", "out of capitals")
		}
		return strings.ToUpper(s), nil
	})
	reprise.Bind(r, shout, func(o *reprise.Orchestration, s string) (string, error) { return upper.Call(o, s) })
	reprise.Bind(r, parent, func(o *reprise.Orchestration, s string) (string, error) {
		if err := o.Sleep(time.Millisecond); err != nil {
			return "", err
		}
		return shout.Call(o, s)
	})
	reprise.Bind(r, gate, func(o *reprise.Orchestration, _ *string) (string, error) {
		if err := o.SetCustomStatus([]int{1}); err != nil {
			return "", err
		}
		said, err := open.Await(o)
		if said == "fail" {
			return "", errors.New(said)
		}
		return said, err
	})
	reprise.Bind(r, write, func(_ *reprise.EntityContext, state *string, s string) (string, error) {
		*state += s
		return *state, nil
	})
	return r
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func config(t *testing.T, name string) cluster.Config {
	return cluster.Config{
		Name: name, DataDir: t.TempDir(), APIAddr: "127.0.0.1:0", HTTPAddr: "127.0.0.1:0", Partitions: 3, Logger: slog.New(slog.DiscardHandler),
	}
}

// api calls the HTTP port of a node, or a handler if it has one.
type apiClient struct {
	t       *testing.T
	node    *embedded.Node
	handler http.Handler
}

func start(t *testing.T, cfg cluster.Config, r *reprise.Registry) apiClient {
	a := apiClient{t: t, node: must(embedded.Start(t.Context(), cfg, r))}
	a.node.HTTPAPI().(*httpapi.Handler).WaitForNoWorker()
	t.Cleanup(a.kill)
	return a
}

// kill ends the node as a crash does.
func (a apiClient) kill() {
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	if err := errors.Join(a.node.Node.Stop(ctx), a.node.Stop(ctx)); err != nil {
		a.t.Log(err)
	}
}

func (a apiClient) base() string { return "http://" + a.node.HTTPAddr() + httpapi.Path }

type reply struct {
	status int
	header http.Header
	body   string
}

// do sends "METHOD URL BODY". A URL without a host is below the base path.
func (a apiClient) do(request string, headers ...string) reply {
	a.t.Helper()
	method, rest, _ := strings.Cut(request, " ")
	target, body, _ := strings.Cut(rest, " ")
	if strings.HasPrefix(target, "/") {
		target = a.base() + target
	}
	r := httptest.NewRequest(method, target, strings.NewReader(body))
	r.Header.Set("Content-Type", "application/json")
	for _, h := range headers {
		name, value, _ := strings.Cut(h, ": ")
		if name == "Content-Type" {
			r.Header.Del(name)
		}
		r.Header.Add(name, value)
	}
	r.Host = cmp.Or(r.Header.Get("Host"), r.Host)
	var got *http.Response
	if a.handler != nil {
		w := httptest.NewRecorder()
		a.handler.ServeHTTP(w, r)
		got = w.Result()
	} else {
		r.RequestURI = ""
		got = must(http.DefaultClient.Do(r))
	}
	defer got.Body.Close()
	httpapi.CheckDescribed(a.t, r, got.StatusCode)
	return reply{got.StatusCode, got.Header, strings.TrimSpace(string(must(io.ReadAll(got.Body))))}
}

// is reports whether a reply has the status and the body. In the body, … stands for any text, and TIME
// for a time.
func (r reply) is(status int, body string) bool {
	pattern := strings.NewReplacer("…", ".*", "TIME", `"[-0-9]{10}T[:.0-9]+Z"`).Replace(regexp.QuoteMeta(body))
	return r.status == status && regexp.MustCompile("^"+pattern+"$").MatchString(r.body)
}

func (a apiClient) want(request string, status int, body string, headers ...string) reply {
	a.t.Helper()
	got := a.do(request, headers...)
	if !got.is(status, body) {
		a.t.Errorf("%.200s %q\n got %d %.2000s\nwant %d %s", request, headers, got.status, got.body, status, body)
	}
	return got
}

// poll repeats a request until it gets a reply, as callers of this API do.
func (a apiClient) poll(request string, status int, body string) {
	a.t.Helper()
	over := time.After(time.Minute)
	for got := a.do(request); !got.is(status, body); got = a.do(request) {
		select {
		case <-over:
			a.t.Fatalf("%s\n got %d %s\nwant %d %s", request, got.status, got.body, status, body)
		case <-time.After(5 * time.Millisecond):
		}
	}
}

// pages returns how many items a list has, whose pages have at most one.
func (a apiClient) pages(request string) (items int) {
	a.t.Helper()
	for token := "null"; token != ""; {
		got := a.want(request, 200, "[…]", "x-ms-continuation-token: "+token)
		var page []any
		if err := json.Unmarshal([]byte(got.body), &page); err != nil || len(page) > 1 || items > 100 {
			a.t.Fatalf("%s after %d items: %s, %v", request, items, got.body, err)
		}
		items, token = items+len(page), got.header.Get("x-ms-continuation-token")
	}
	return items
}
