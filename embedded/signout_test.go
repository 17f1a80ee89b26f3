//go:build long

package embedded_test

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/reprise-run/reprise/cluster/access"
	"github.com/reprise-run/reprise/embedded"
	"github.com/reprise-run/reprise/internal/freeaddr"
)

// A load balancer may have sent each window of a browser to another node.
func TestSignOutEndsTheOtherWindows(t *testing.T) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	token, hash := access.NewToken()
	file := filepath.Join(t.TempDir(), "access.yaml")
	must(os.WriteFile(file, fmt.Appendf(nil, "callers: [{name: alice, token: %q, roles: {default: read}}]", hash), 0o600))
	gossip, err := freeaddr.Loopback()
	must(err)
	var nodes []*embedded.Node
	for i := range 2 {
		config := consoleConfig(t)
		config.Name, config.AccessFile, config.Join, config.BootstrapExpect = fmt.Sprint("n", i+1), file, []string{gossip}, 2
		if i == 0 {
			config.GossipAddr = gossip
		}
		node, err := embedded.Start(t.Context(), config, greeter())
		must(err)
		t.Cleanup(func() { _ = node.Stop(t.Context()) }) // at once, and it may report that
		nodes = append(nodes, node)
	}
	for _, node := range nodes {
		must(node.Ready(t.Context()))
	}
	post := func(path, form string, session *http.Cookie) *httptest.ResponseRecorder {
		w := visit(nodes[0].HTTPHandler(), "POST", path, form, func(r *http.Request) { r.AddCookie(session) })
		if w.Code != http.StatusSeeOther {
			t.Fatalf("%s: %d %s", path, w.Code, w.Body)
		}
		return w
	}
	signIn := func(before *http.Cookie) *http.Cookie {
		return post("/sign-in", "token="+token, before).Result().Cookies()[0]
	}
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()
	open := func(node *embedded.Node, session *http.Cookie, want int) io.Reader {
		t.Helper()
		r, err := http.NewRequestWithContext(ctx, "GET", node.ConsoleURL()+"instances", nil)
		must(err)
		r.Header.Set("Accept", "text/event-stream")
		r.AddCookie(session)
		answer, err := http.DefaultClient.Do(r)
		must(err)
		t.Cleanup(func() { _ = answer.Body.Close() })
		if kind := answer.Header.Get("Content-Type"); answer.StatusCode != want || want == http.StatusOK && kind != "text/event-stream" {
			t.Fatalf("the window gets %s, %s; want %d", answer.Status, kind, want)
		}
		return answer.Body
	}

	none := &http.Cookie{Name: "none"}
	first, otherBrowser := signIn(none), signIn(none)
	windows := []io.Reader{open(nodes[1], first, http.StatusOK)}
	second := signIn(first)
	windows = append(windows, open(nodes[0], second, http.StatusOK), open(nodes[1], second, http.StatusOK))
	post("/sign-out", "", second)
	for i, window := range windows {
		if _, err := io.Copy(io.Discard, window); ctx.Err() != nil {
			t.Fatalf("window %d is still live: %v", i, err)
		}
	}
	for _, node := range nodes {
		open(node, second, http.StatusUnauthorized) // it was on its way
		open(node, otherBrowser, http.StatusOK)
	}
}
