//go:build long

package e2e

import (
	"encoding/json"
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/reprise-run/reprise/internal/freeaddr"
	"github.com/reprise-run/reprise/internal/testing/dose"
)

// TestInit follows the steps that "reprise init" prints. The nodes log all that they can, as JSON.
func TestInit(t *testing.T) {
	dose.ProofOnly(t, "builds the program and starts three nodes")
	t.Parallel()
	program(t) // the build must not count against the limit of the first command
	dir := filepath.Join(t.TempDir(), "our cluster")
	args := []string{"init", "--dir", dir, "--zones", "a,b,c"}
	for _, host := range []string{"localhost", "127.0.0.1", "localhost"} {
		port, err := freeaddr.Ports(4)
		if err != nil {
			t.Fatal(err)
		}
		args = append(args, fmt.Sprintf("%s:%d", host, port))
	}
	steps := command{}.run(t, args...)
	if steps.code != 0 || !strings.Contains(steps.stdout, "reprise cluster create --nodes 3") {
		t.Fatalf("%+v", steps)
	}
	var nodes []*node
	for _, name := range []string{"n1", "n2", "n3"} {
		n := &node{name: name, env: []string{"REPRISE_LOG_FORMAT=json", "REPRISE_LOG_LEVEL=debug", "GRPC_GO_LOG_SEVERITY_LEVEL=info"}}
		n.spawn(t, "server", "--config", filepath.Join(dir, name, "reprise.yaml"), "--samples")
		nodes = append(nodes, n)
	}
	sh := exec.CommandContext(t.Context(), "sh", "-c", `. "$0" && env | grep ^REPRISE_`, filepath.Join(dir, "admin", "env"))
	sh.Env = environment()
	variables, err := sh.Output()
	if err != nil {
		t.Fatal(err)
	}
	admin := command{env: strings.Split(strings.TrimSpace(string(variables)), "\n")}
	if created := admin.run(t, "cluster", "create", "--nodes", "3", "--timeout", limit.String()); created.code != 0 {
		t.Fatalf("%+v", created)
	}
	eventually(t, "all nodes vote and lead", func() bool { return ask[description](t, admin, "cluster").settled(3) })
	admin.run(t, "start", "hello", "--id", "a", "--input", `["Oslo"]`, "--wait").want(t, 0, `["Hello, Oslo!"]`+"\n")
	admin.run(t, "status", "a", "--token-file=").want(t, 5, "")

	port, err := freeaddr.Ports(4)
	if err != nil {
		t.Fatal(err)
	}
	for _, later := range [][]string{{"--add", fmt.Sprint("localhost:", port), "--zones", "a"}, {"--renew"}} {
		if got := (command{}).run(t, append([]string{"init", "--dir", dir}, later...)...); got.code != 0 {
			t.Fatalf("%+v", got)
		}
	}
	(&node{name: "n4"}).spawn(t, "server", "--config", filepath.Join(dir, "n4", "reprise.yaml"), "--samples")
	eventually(t, "the new node answers", func() bool {
		return admin.run(t, "status", "a", "--given-addresses-only", "--address", fmt.Sprint("localhost:", port)).code == 0
	})

	nodes[0].kill(t)
	admin.run(t, "start", "hello", "--input", `["Bern"]`, "--wait").want(t, 0, `["Hello, Bern!"]`+"\n")

	eventually(t, "n1 can be removed", func() bool { return admin.run(t, "cluster", "remove", "n1", "--keep-certificates").code == 0 })
	asN1 := []string{"status", "a", "--token-file=", "--tls-cert", filepath.Join(dir, "n1", "node.crt"), "--tls-key", filepath.Join(dir, "n1", "node.key")}
	for _, c := range []struct {
		args []string
		code int
		says string
	}{
		{[]string{"cluster", "remove", "n1", "--keep-certificates"}, 0, "n1 is removed."},
		{asN1, 0, "Oslo"},
		{[]string{"cluster", "remove", "n1"}, 0, "are revoked"},
		{asN1, 5, "was revoked"},
		{[]string{"cluster", "revoked"}, 0, "node n1"},
		{[]string{"cluster", "revoke", filepath.Join(dir, "n2", "node.crt")}, 5, "n2 uses the key"},
		{[]string{"cluster", "revoke", filepath.Join(dir, "n2", "ca.crt")}, 2, "is an authority"},
		{[]string{"cluster", "revoke", "--undo", filepath.Join(dir, "n1", "node.crt")}, 0, "can act as node n1"},
		{[]string{"cluster", "remove", "n1"}, 0, "are revoked"},
		{asN1, 5, "was revoked"},
		{[]string{"cluster", "revoke", "--undo", filepath.Join(dir, "n1", "node.crt")}, 0, "not revoked"},
		{asN1, 0, "Oslo"},
	} {
		if got := admin.run(t, c.args...); got.code != c.code || !strings.Contains(got.stdout+got.stderr, c.says) {
			t.Fatalf("%v: %+v", c.args, got)
		}
	}

	nodes[1].stop(t)
	log := nodes[1].stdout + nodes[1].stderr.String()
	for line := range strings.Lines(log) {
		var record struct{ Time, Level, Msg string }
		if err := json.Unmarshal([]byte(line), &record); err != nil || record.Time == "" || record.Level == "" || record.Msg == "" {
			t.Errorf("the log has %q: %v", line, err)
		}
	}
	for _, source := range []string{"started serving", "grpc: ", "raft", "memberlist"} {
		if !strings.Contains(log, source) {
			t.Errorf("the log has no line with %q", source)
		}
	}
}
