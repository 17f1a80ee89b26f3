//go:build long

package journeys

import (
	"bufio"
	"fmt"
	"io"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/oauth2/clientcredentials"

	"github.com/reprise-run/reprise/e2e/javascript"
	"github.com/reprise-run/reprise/internal/testing/dose"
	"github.com/reprise-run/reprise/internal/testing/releases"
)

// A real provider gives groups and addresses only through UserInfo, and several scopes in one text.
func TestClaimsOfAProvider(t *testing.T) {
	dose.ProofOnly(t, "starts three nodes, a provider and a browser")
	findBrowser(t)
	program, dir := releases.Program(t, "cmd/reprise"), t.TempDir()
	provider := javascript.StartProvider(t, "../..", `{"clients": [
		{"client_id": "people", "application_type": "native", "token_endpoint_auth_method": "none", "redirect_uris": ["http://127.0.0.1/sign-in", "http://127.0.0.1/callback"]},
		{"client_id": "robot", "client_secret": "s", "grant_types": ["client_credentials"], "response_types": [], "redirect_uris": []}],
		"claims": {"groups": ["groups"], "email": ["email", "email_verified"]}}`)
	must(t, os.WriteFile(filepath.Join(dir, "access.yaml"), fmt.Appendf(nil, `issuers:
  - {name: corp, url: %q, client-id: people, audience: reprise, scopes: groups, userinfo: true, split-claims: scope, grants: [
     {claims: {groups: shop, email: shop@example.com}, roles: {default: operate}}, {claims: {scope: a}, roles: {default: read}}]}
`, provider.URL), 0o600))
	nodes := startGuardedNodes(t, dir)

	b := browse(t, "http://"+nodes[0].HTTPAddr()+"/console/instances")
	b.click("button[name=issuer]")
	b.sees("h1", "Sign-in")
	eval[bool](b, "document.forms[0].login.value = document.forms[0].password.value = 'shop', true")
	b.click("button[type=submit]")
	b.sees("h1", "Authorize")
	b.click("button[type=submit]")
	b.sees("#start", "Start")
	b.open("http://" + nodes[1].HTTPAddr() + "/console/instances")
	b.sees("#start", "Start")

	command := func(node int, args ...string) *exec.Cmd {
		cmd := exec.CommandContext(t.Context(), program, args...)
		cmd.Env = []string{"HOME=" + dir, "REPRISE_ADDRESS=" + nodes[node].APIAddr()}
		return cmd
	}
	login := command(0, "login", "--no-browser")
	pipe, err := login.StderrPipe()
	must(t, err)
	must(t, login.Start())
	notes, link := bufio.NewReader(pipe), ""
	for !strings.Contains(link, provider.URL) {
		link, err = notes.ReadString('\n')
		must(t, err)
	}
	b.open(strings.TrimSpace(link))
	b.sees("h1", "Authorize")
	b.click("button[type=submit]")
	rest, err := io.ReadAll(notes)
	must(t, err)
	if err := login.Wait(); err != nil {
		t.Fatalf("login: %v: %s", err, rest)
	}
	printed, err := command(0, "token", "print").Output()
	must(t, err)
	alone, _, _ := strings.Cut(string(printed), "~")

	service := func(scopes ...string) string {
		config := clientcredentials.Config{ClientID: "robot", ClientSecret: "s", TokenURL: provider.URL + "/token", Scopes: scopes, EndpointParams: url.Values{"resource": {"urn:reprise"}}}
		token, err := config.Token(t.Context())
		must(t, err)
		return token.AccessToken
	}
	for _, row := range []struct{ name, token, want string }{
		{"the sign-in", string(printed), "no such instance"},
		{"its ID token alone", alone, "no usable claim email or groups"},
		{"two scopes", service("a", "b"), "no such instance"},
		{"other scopes", service("ab", "b"), "no grant"},
	} {
		file := filepath.Join(dir, "token")
		must(t, os.WriteFile(file, []byte(row.token), 0o600))
		if out, err := command(2, "status", "x", "--token-file", file).CombinedOutput(); !strings.Contains(string(out), row.want) {
			t.Errorf("%s: %v: %s", row.name, err, out)
		}
	}
}
