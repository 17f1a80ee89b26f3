//go:build long

package main

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/cmd/reprise/internal/cli"
	"github.com/reprise-run/reprise/embedded"
	"github.com/reprise-run/reprise/internal/testing/oidctest"
)

// linkOpener opens the address for a sign-in when it is written.
type linkOpener struct{ t *testing.T }

func (o linkOpener) Write(text []byte) (int, error) {
	o.t.Logf("%s", text)
	if link := regexp.MustCompile(`http://127\S+/auth\S+`).Find(text); link != nil {
		answer, err := http.Get(string(link))
		if err != nil {
			o.t.Fatal(err)
		}
		defer answer.Body.Close()
	}
	return len(text), nil
}

func TestLogin(t *testing.T) {
	for _, name := range []string{"XDG_CONFIG_HOME", "HOME", "AppData"} {
		t.Setenv(name, t.TempDir())
	}
	file := filepath.Join(t.TempDir(), "access.yaml")
	provider := oidctest.New(t)
	rules := fmt.Sprintf(`issuers: [{name: company, url: %q, client-id: reprise, client-secret-file: lost, grants: [
  {claims: {sub: alice}, roles: {default: read, audit: read}},
  {claims: {groups: shop}, roles: {bills: work, orders: operate, stock: read}},
  {claims: {groups: robots}, roles: {bills: work}}]}]`, provider.URL)
	if err := os.WriteFile(file, []byte(rules), 0o600); err != nil {
		t.Fatal(err)
	}
	log, err := os.Create(file + ".log")
	if err != nil {
		t.Fatal(err)
	}
	defer log.Close()
	node, err := embedded.Start(t.Context(), cluster.Config{
		Name: "n1", DataDir: t.TempDir(), APIAddr: "127.0.0.1:0", HTTPAddr: "127.0.0.1:0", Partitions: 1, Logger: slog.New(slog.NewTextHandler(log, nil)), AccessFile: file,
	}, reprise.NewRegistry())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := node.Stop(context.Background()); err != nil {
			t.Error(err)
		}
	})
	t.Setenv("REPRISE_ADDRESS", node.APIAddr())
	says := func(line string, code int, want string) {
		t.Helper()
		if got := try(t, "", strings.Fields(line)...); got.code != code || !strings.Contains(got.stdout+got.stderr, want) {
			t.Errorf("%s: %+v, want exit code %d and %q", line, got, code, want)
		}
	}
	says("login --issuer other", cli.ExitUsage, `"company"`)
	says("login --device", cli.ExitRefused, "no device flow")
	says("login --no-browser --timeout 1s", cli.ExitTimeout, "--timeout")
	if code := run(t.Context(), []string{"login", "--no-browser"}, nil, io.Discard, linkOpener{t}); code != cli.ExitOK {
		t.Fatalf("login: exit code %d", code)
	}
	says("status x", cli.ExitNotFound, "no such instance")
	says("cancel x", cli.ExitRefused, "company:alice")
	says("token print", cli.ExitOK, "eyJ")
	says("logout", cli.ExitOK, "signed out")
	says("status x", cli.ExitRefused, "reprise login")
	says("token print", cli.ExitRefused, "not signed in")

	for group, want := range map[string]int{"guests": cli.ExitRefused, "robots": cli.ExitOK} {
		provider.SignsIn(oidctest.Claims{"sub": "bob", "groups": group})
		if code := run(t.Context(), []string{"login", "--no-browser"}, nil, io.Discard, linkOpener{t}); code != want {
			t.Errorf("login in the group %s: exit code %d, want %d", group, code, want)
		}
	}
	for _, row := range []struct{ person, group, query, want string }{
		{"alice", "", "", "200 /console/ "},
		{"bob", "shop", "", "200 /console/hubs "}, // he may read two
		{"bob", "shop", "?hub=default", "403 /console/?hub=default "},
		{"bob", "", "", "no usable claim groups"},
	} {
		r, err := http.NewRequest(http.MethodGet, "http://"+node.HTTPAddr()+"/console/"+row.query, nil)
		if err != nil {
			t.Fatal(err)
		}
		r.Header.Set("Authorization", "Bearer "+provider.Token(oidctest.Claims{"aud": "reprise", "sub": row.person, "groups": row.group}))
		answer, err := http.DefaultClient.Do(r)
		if err != nil {
			t.Fatal(err)
		}
		defer answer.Body.Close()
		body, err := io.ReadAll(answer.Body)
		if got := fmt.Sprintf("%d %s %s", answer.StatusCode, answer.Request.URL.RequestURI(), body); err != nil || !strings.Contains(got, row.want) {
			t.Errorf("%+v: %.300s, %v", row, got, err)
		}
	}
	if !strings.Contains(textOf(t, log.Name()), "without the client secret") {
		t.Error("the node does not warn of the missing client secret")
	}
}
