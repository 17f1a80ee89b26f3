//go:build long

package main

import (
	"crypto/tls"
	"crypto/x509"
	"io"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/reprise-run/reprise/cmd/reprise/internal/cli"
	"github.com/reprise-run/reprise/cmd/reprise/internal/nodes"
	"github.com/reprise-run/reprise/internal/certs"
)

// nodeCertificate returns the certificate of a node, which must fit its key and the authority that clients have.
func nodeCertificate(t *testing.T, name string, now time.Time) *x509.Certificate {
	t.Helper()
	pair, err := tls.LoadX509KeyPair("reprise-cluster/"+name+"/node.crt", "reprise-cluster/"+name+"/node.key")
	if err != nil {
		t.Fatal(err)
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM([]byte(textOf(t, "reprise-cluster/admin/ca.crt")))
	if _, err := pair.Leaf.Verify(x509.VerifyOptions{Roots: roots, CurrentTime: now}); err != nil {
		t.Fatal(err)
	}
	if node, _ := certs.NodeOf(pair.Leaf); node != name {
		t.Errorf("%s has the certificate of %q", name, node)
	}
	return pair.Leaf
}

func TestInitAddsNodes(t *testing.T) {
	inNewHome(t)
	exits(t, cli.ExitOK, "init a.example.org b.example.org [2001:db8::3]:5001 --zones a,b,c --load-balancer lb.example.org,192.0.2.9")
	if err := os.RemoveAll("reprise-cluster/n2"); err != nil {
		t.Fatal(err)
	}
	for args, want := range map[string]string{
		"":                        "want the name or IP address",
		"d":                       "only one of n1 and n4 has a zone",
		"n3=d --zones a":          "two nodes are called n3",
		"a.example.org --zones a": "overlap with those of n1",
		"d --zones a --dir other": `a directory that "reprise init" has written`,
		"d --renew":               "takes no hosts",
	} {
		if got := exits(t, cli.ExitUsage, "init --add "+args); !strings.Contains(got, want) {
			t.Errorf("%s: got %q, want %q", args, got, want)
		}
	}
	if out := exits(t, cli.ExitOK, "init --add d.example.org e.example.org --zones b,a"); strings.Contains(out, "cluster create") || !strings.Contains(out, "n5 to e.example.org") {
		t.Errorf("the next steps are:\n%s", out)
	}
	if got := nodes.HostsIn(nodeCertificate(t, "n4", time.Now())); !slices.Equal(got, []string{"d.example.org", "localhost", "lb.example.org", "127.0.0.1", "192.0.2.9"}) {
		t.Errorf("the certificate is for %v", got)
	}
	for _, file := range []string{"ca.crt", "gossip.key", "access.yaml"} {
		if textOf(t, "reprise-cluster/n4/"+file) != textOf(t, "reprise-cluster/n3/"+file) {
			t.Errorf("n4 has another %s", file)
		}
	}
	const join = `join: ["a.example.org:4003", "[2001:db8::3]:5003", "d.example.org:4003", "e.example.org:4003"]`
	if got := textOf(t, "reprise-cluster/n4/reprise.yaml"); !strings.Contains(got, join) || !strings.Contains(got, `zone: "b"`) {
		t.Errorf("the settings are:\n%s", got)
	}
}

func TestInitRenewsCertificates(t *testing.T) {
	inNewHome(t)
	exits(t, cli.ExitOK, "init a.example.org 192.0.2.2 --load-balancer lb.example.org")
	key, now := textOf(t, "reprise-cluster/n2/node.key"), time.Now()
	exits(t, cli.ExitOK, "init --renew --load-balancer new.example.org")
	if got := nodes.HostsIn(nodeCertificate(t, "n2", now)); !slices.Equal(got, []string{"localhost", "lb.example.org", "new.example.org", "192.0.2.2", "127.0.0.1"}) {
		t.Errorf("the certificate is for %v", got)
	}

	var notes strings.Builder
	p, plan := &cli.Program{Stdout: io.Discard, Stderr: &notes}, nodes.ClusterPlan{Dir: "reprise-cluster"}
	// The first renewal comes after the certificates have expired, the second one in the last year of the authority.
	for _, c := range []struct{ after, end time.Duration }{{2 * nodes.NodeCertLife, 3 * nodes.NodeCertLife}, {nodes.AuthorityLife - time.Hour, nodes.AuthorityLife}} {
		if err := nodes.RenewCertificates(p, plan, now.Add(c.after)); err != nil {
			t.Fatal(err)
		}
		end := nodeCertificate(t, "n2", now.Add(c.after)).NotAfter
		if end.Sub(now.Add(c.end)).Abs() > 30*time.Minute || strings.Contains(notes.String(), "the authority expires") != (c.end == nodes.AuthorityLife) {
			t.Errorf("after %v, the certificate ends at %v; notes: %q", c.after, end, &notes)
		}
	}
	if err := nodes.RenewCertificates(p, plan, now.Add(nodes.AuthorityLife+time.Hour)); err == nil || !strings.Contains(err.Error(), "the authority expired") {
		t.Errorf("with an expired authority: %v", err)
	}
	if textOf(t, "reprise-cluster/n2/node.key") != key {
		t.Error("the key has changed")
	}

	exits(t, cli.ExitOK, "init x --dir other")
	before := textOf(t, "reprise-cluster/n1/node.crt")
	for _, c := range []struct{ file, want string }{{"node.key", "does not match"}, {"ca.crt", "does not accept"}, {"reprise.yaml", `the name "n1"`}} {
		if err := os.Rename("other/n1/"+c.file, "reprise-cluster/n2/"+c.file); err != nil {
			t.Fatal(err)
		}
		if got := exits(t, cli.ExitUsage, "init --renew"); !strings.Contains(got, c.want) || textOf(t, "reprise-cluster/n1/node.crt") != before {
			t.Errorf("with %s of another cluster: %q", c.file, got)
		}
	}
}
