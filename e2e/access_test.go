//go:build long

package e2e

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/reprise-run/reprise/cluster/access"
	"github.com/reprise-run/reprise/internal/freeaddr"
	"github.com/reprise-run/reprise/internal/testing/dose"
)

// TestAccess: a colleague gets the right to read, cannot do more, and loses it while the node runs.
func TestAccess(t *testing.T) {
	dose.ProofOnly(t, "builds the program")
	t.Parallel()
	dir := t.TempDir()
	file := filepath.Join(dir, "access.yaml")
	caller := func(name, roles string) (tokenFile, line string) {
		tokenFile = filepath.Join(dir, name+".token")
		hash := command{}.run(t, "token", "create", "--file", tokenFile)
		if hash.code != 0 {
			t.Fatalf("%+v", hash)
		}
		return tokenFile, fmt.Sprintf("- name: %s\n  token: %s\n  roles: {%s}\n", name, strings.TrimSpace(hash.stdout), roles)
	}
	operator, operatorLine := caller("operator", "default: operate")
	colleague, colleagueLine := caller("colleague", "default: read")
	write(t, file, "callers:\n"+operatorLine+colleagueLine)

	web, err := freeaddr.Loopback()
	if err != nil {
		t.Fatal(err)
	}
	n := newNode(t, "n1", "--samples", "--http", web, "--access-file", file)
	n.start(t)
	as := func(token string) command {
		return command{env: append(n.client().env, "REPRISE_TOKEN_FILE="+token)}
	}
	as(operator).run(t, "start", "hello", "--id", "order-42", "--input", `["Oslo"]`, "--wait").want(t, 0, `["Hello, Oslo!"]`+"\n")
	as(operator).run(t, "start", "nobody", "--id", "idle").want(t, 0, "idle\n")
	as(operator).run(t, "cluster", "remove", "n2").want(t, 5, "", "operator needs the role administer")
	as(colleague).run(t, "wait", "order-42").want(t, 0, `["Hello, Oslo!"]`+"\n")
	as(colleague).run(t, "start", "hello", "--id", "order-43").want(t, 5, "", `colleague needs the role operate in task hub "default"`)
	n.client().run(t, "wait", "order-42").want(t, 5, "", "needs a token or a client certificate")

	t.Run("HTTP", func(t *testing.T) {
		secret, err := os.ReadFile(colleague)
		if err != nil {
			t.Fatal(err)
		}
		for _, c := range []struct {
			path, token string
			want        int
		}{{"/readyz", "", 200}, {"/metrics", "", 401}, {"/metrics", string(secret), 200}} {
			if got := get(t, "http://"+web+c.path, strings.TrimSpace(c.token)); got != c.want {
				t.Errorf("%s, with a token: %v: status %d, want %d", c.path, c.token != "", got, c.want)
			}
		}
	})

	// The wait ends with the right, whether or not it has begun by then.
	waited := make(chan outcome, 1)
	go func() { waited <- as(colleague).run(t, "wait", "idle") }()
	write(t, file, "callers:\n"+operatorLine)
	(<-waited).want(t, 5, "")
	as(colleague).run(t, "status", "order-42").want(t, 5, "", "does not have this token")
	as(operator).run(t, "terminate", "idle").want(t, 0, "")

	n.stop(t)
	audit, err := os.ReadFile(filepath.Join(n.dir, "audit.log"))
	if err != nil {
		t.Fatal(err)
	}
	found := map[string]bool{}
	for line := range strings.Lines(string(audit)) {
		var r access.Record
		if err := json.Unmarshal([]byte(line), &r); err != nil {
			t.Fatalf("%v in %s", err, line)
		}
		found[strings.Join([]string{r.Caller, r.Instance + r.Node, r.Result}, " ")] = true
	}
	for _, want := range []string{"operator order-42 ok", "colleague order-43 denied", "operator n2 denied", "operator idle ok"} {
		if !found[want] {
			t.Errorf("the audit log has no record %q:\n%s", want, audit)
		}
	}
}

// get returns the status of an HTTP answer.
func get(t *testing.T, url, token string) int {
	t.Helper()
	page, err := getPage(t, http.DefaultClient, url, token)
	must(t, err)
	return page.status
}

type webPage struct {
	status int
	text   string
}

// getPage makes an HTTP request, with a token unless that is empty.
func getPage(t *testing.T, c *http.Client, url, token string) (webPage, error) {
	req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, url, nil)
	if err != nil {
		return webPage{}, err
	}
	if token != "" {
		req.Header.Set("Authorization", "Bearer "+token)
	}
	resp, err := c.Do(req)
	if err != nil {
		return webPage{}, err
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	return webPage{resp.StatusCode, string(text)}, err
}
