//go:build long

package httpapi_test

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/cluster/access"
	"github.com/reprise-run/reprise/cluster/httpapi"
	"github.com/reprise-run/reprise/internal/testing/dose"
)

// chatRegistry binds "chat". Its first attempt writes, and fails when fail is closed. Then it waits for an event.
func chatRegistry(fail chan struct{}) *reprise.Registry {
	r, tokens := reprise.NewRegistry(), reprise.NewStream[reprise.Raw]("tokens")
	ask := reprise.NewActivity[string, string]("ask", reprise.Retry(2, time.Millisecond))
	reprise.Bind(r, ask, func(ctx context.Context, _ string) (string, error) {
		if reprise.Attempt(ctx).Number > 1 {
			return "", tokens.Write(ctx, reprise.Raw("no\nJSON"))
		}
		err := tokens.Write(ctx, reprise.Raw("[1,\n2]"))
		select {
		case <-fail:
		case <-ctx.Done():
		}
		return "", errors.Join(err, reprise.NewError("refused", "cut off"))
	})
	reprise.Bind(r, reprise.NewOrchestrator[reprise.None, string]("chat"), func(o *reprise.Orchestration, _ reprise.None) (string, error) {
		if _, err := ask.Call(o, ""); err != nil {
			return "", err
		}
		return open.Await(o)
	})
	return r
}

// follow opens a stream. The function checks its next event or comment, and returns the ID.
func (a apiClient) follow(path string) (next func(want string) (id string)) {
	answer := must(http.DefaultClient.Do(must(http.NewRequestWithContext(a.t.Context(), "GET", a.base()+path, nil))))
	a.t.Cleanup(func() { _ = answer.Body.Close() })
	lines := bufio.NewScanner(answer.Body)
	return func(want string) (id string) {
		a.t.Helper()
		var got []string
		for lines.Scan() && (lines.Text() != "" || got == nil) {
			if line := lines.Text(); strings.HasPrefix(line, "id: ") {
				id = line[4:]
			} else if line != "" && line != ": keep-alive" && !strings.HasPrefix(line, "retry:") {
				got = append(got, line)
			}
		}
		if r := (reply{status: answer.StatusCode, body: strings.Join(got, " ")}); !r.is(200, want) {
			a.t.Fatalf("%s\n got %d %s\nwant %s", path, r.status, r.body, want)
		}
		return id
	}
}

func TestStreams(t *testing.T) {
	t.Parallel()
	fail := make(chan struct{})
	a := start(t, config(t, "n1"), chatRegistry(fail))
	const tokens, right = "/instances/a/streams/tokens", `event: item data: {"task":…,"index":0,"activity":"ask","value":"no\nJSON"}`
	a.want("GET "+tokens, 404, `…"not-found"}`)
	a.want("GET /instances/a/streams", 404, `…"not-found"}`)
	a.want("POST /orchestrators/chat/a", 202, "…")
	live, final := a.follow(tokens), a.follow(tokens+"?FINAL=true")
	first := live(`event: item data: {"task":…,"index":0,"activity":"ask","value":[1,2]}`)
	a.want("GET /instances/a/streams", 200, `[{"name":"tokens","items":1,"bytes":…,"openWriters":1}]`)
	a.want("GET "+tokens+"?after=nonsense", 400, `…"cursor"}`)
	a.want("GET "+tokens, 400, `…"cursor"}`, "Last-Event-ID: nonsense")
	a.want("GET "+tokens+"?final=perhaps", 400, `…"invalid"}`)
	a.want("GET /instances/a/streams/a%0Ab", 400, `…"invalid"}`)
	a.want("GET "+tokens, 403, "…", "Sec-Fetch-Site: cross-site")

	close(fail)
	for _, next := range []func(string) string{live, a.follow(tokens + "?after=" + first)} {
		next(`event: retract data: {"task":…,"index":0}`)
		next(right)
	}
	final(right)
	a.want(`POST /instances/a/raiseEvent/open "done"`, 202, "")
	end := live(`event: end data: {"status":"Completed"}`)
	a.want("GET "+tokens, 204, "", "Last-Event-ID: "+end)
	a.follow("/instances/a/streams/unwritten")(`event: end data: {"status":"Completed"}`)

	a.want("POST /orchestrators/chat/b", 202, "…")
	quiet := a.follow("/instances/b/streams/unwritten")
	a.node.HTTPAPI().(*httpapi.Handler).Stop(t.Context())
	quiet(`: connect again: "the server is stopping"`)
	a.want("GET "+tokens, 503, `…"stopping"}`)
	if got := a.do("GET "+tokens, "Accept: text/event-stream"); got.status != 200 || !strings.Contains(got.body, ": connect again") {
		t.Errorf("a browser would give up after %+v", got)
	}
}

func TestStreamEndsWithTheRoleOfItsReader(t *testing.T) {
	dose.FullOnly(t, "waits for real timers")
	t.Parallel()
	token, hash := access.NewToken()
	cfg := config(t, "n1")
	cfg.AccessFile = filepath.Join(t.TempDir(), "access.yaml")
	grant := func(roles string) {
		if err := os.WriteFile(cfg.AccessFile, fmt.Appendf(nil, "callers:\n- {name: alice, token: %q, roles: {%s}}", hash, roles), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	grant("default: operate")
	a := start(t, cfg, chatRegistry(nil))
	const tokens = "/instances/a/streams/tokens"
	a.want("POST /orchestrators/chat/a?code="+token, 202, "…")
	a.want("GET "+tokens, 401, "…")
	a.want("GET "+tokens+"?taskHub=other&code="+token, 403, "…role read…")
	next := a.follow(tokens + "?code=" + token)
	next("event: item …")
	grant("other: read")
	next(`event: failed data: {"code":"revoked","message":"…","reason":"revoked"}`)
}
