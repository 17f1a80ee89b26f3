package main

import (
	"crypto/tls"
	"crypto/x509"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/cmd/reprise/internal/cli"
	"github.com/reprise-run/reprise/cmd/reprise/internal/nodes"
	"github.com/reprise-run/reprise/embedded"
	"github.com/reprise-run/reprise/internal/certs"
)

func textOf(t *testing.T, name string) string {
	t.Helper()
	text, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// No node starts here, so nothing calls these hosts. TestInit in e2e runs a cluster.
func TestInitForOtherHosts(t *testing.T) {
	unit, packaged := textOf(t, "../../packaging/reprise.service"), textOf(t, "../../packaging/reprise.yaml")
	inNewHome(t)
	const line = "init A.example.org no=192.0.2.2:5001 2001:db8::3 --zones a,1,c --load-balancer lb.example.org"
	if out := exits(t, cli.ExitOK, line); !strings.Contains(out, "/etc/reprise/") || !strings.Contains(out, "cluster create --nodes 3") {
		t.Errorf("the next steps are:\n%s", out)
	}
	if !strings.Contains(unit, "--config "+nodes.PackageConfigDir+"/reprise.yaml") {
		t.Error("the unit reads another file")
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM([]byte(textOf(t, "reprise-cluster/admin/ca.crt")))
	for name, want := range map[string]struct{ host, zone, api string }{
		"n1": {"a.example.org", "a", "0.0.0.0:4001"}, "no": {"192.0.2.2", "1", "0.0.0.0:5001"}, "n3": {"2001:db8::3", "c", "[::]:4001"},
	} {
		dir := "reprise-cluster/" + name + "/"
		t.Setenv("REPRISE_CONFIG", dir+"reprise.yaml")
		c, err := embedded.ConfigFromEnvironment(cluster.Config{})
		if err != nil || c.Validate() != nil || c.Name != name || c.Advertise != want.host || c.Zone != want.zone || c.APIAddr != want.api ||
			c.BootstrapExpect != 0 || strings.Join(c.Join, " ") != "a.example.org:4003 192.0.2.2:5003 [2001:db8::3]:4003" {
			t.Fatalf("%s: %+v, %v, %v", name, c, err, c.Validate())
		}
		for i, file := range []string{c.DataDir, c.TLSCert, c.TLSKey, c.TLSCA, c.GossipKeyFile, c.AccessFile} {
			if !strings.Contains(packaged, ": "+file+"\n") || i > 0 && textOf(t, dir+filepath.Base(file)) == "" {
				t.Errorf("%s is not the path of the packages, or is empty", file)
			}
		}
		pair, err := tls.LoadX509KeyPair(dir+"node.crt", dir+"node.key")
		if err != nil {
			t.Fatal(err)
		}
		if node, _ := certs.NodeOf(pair.Leaf); node != name || pair.Leaf.IsCA {
			t.Errorf("%s has the certificate of %q; it can sign: %v", name, node, pair.Leaf.IsCA)
		}
		for _, host := range []string{want.host, "lb.example.org", "127.0.0.1"} {
			if _, err := pair.Leaf.Verify(x509.VerifyOptions{DNSName: host, Roots: roots}); err != nil {
				t.Error(err)
			}
		}
	}

	if out := exits(t, cli.ExitOK, "access reprise-cluster/n3/access.yaml"); !strings.Contains(out, "*: metrics") ||
		textOf(t, "reprise-cluster/admin/metrics.token") == "" {
		t.Errorf("the first access rules are:\n%s", out)
	}

	token, key := textOf(t, "reprise-cluster/admin/admin.token"), textOf(t, "reprise-cluster/authority/ca.key")
	if out := exits(t, cli.ExitUsage, line); !strings.Contains(out, "it exists") || textOf(t, "reprise-cluster/authority/ca.key") != key {
		t.Errorf("a second run says %q", out)
	}
	copies := 0
	err := filepath.Walk("reprise-cluster", func(name string, info fs.FileInfo, err error) error {
		if err != nil {
			return err
		}
		if info.Mode().Perm()&0o077 != 0 && runtime.GOOS != "windows" { // it has no such modes
			t.Errorf("%s has the mode %v", name, info.Mode())
		}
		if !info.IsDir() {
			copies += strings.Count(textOf(t, name), strings.TrimSpace(token)) + strings.Count(textOf(t, name), key)
		}
		return nil
	})
	if err != nil || copies != 2 {
		t.Errorf("the token and the authority's key are in %d places, %v", copies, err)
	}
}

func TestInitLeavesNothingAfterAMistake(t *testing.T) {
	_, work := inNewHome(t)
	for args, want := range map[string]string{
		"":                              "want the name or IP address of each host",
		"a,b,c":                         "put spaces between hosts",
		"a b A":                         "overlap with those of n1",
		"localhost 127.0.0.1:4004":      "overlap with those of n1",
		"a localhost":                   "is loopback",
		"a N1=b":                        "two nodes are called N1",
		"admin=a":                       "cannot be called admin",
		"..=a":                          "cannot be called ..",
		"x/y=a":                         "node name",
		"=a":                            "is empty",
		"0.0.0.0":                       "at which others reach",
		"10.0.0.256":                    "want a host name",
		"https://a":                     "want a host name",
		"root@a":                        "want a host name",
		"a:65533":                       "want a port",
		"a b c --zones x,y":             "2 zones for 3 hosts",
		"a --load-balancer lb:443":      "without a port",
		"a --new-keys":                  "needs --renew",
		"--new-authority now":           "trust, sign and finish",
		"a --new-authority trust":       "only --dir",
		"--new-authority trust":         "read the authority",
		"a --dir .":                     "it exists",
		"a --dir=":                      "--dir is empty",
		"a --dir missing/below/cluster": "create a directory in",
	} {
		if got := exits(t, cli.ExitUsage, "init "+args); !strings.Contains(got, want) {
			t.Errorf("%s: got %q, want %q", args, got, want)
		}
	}
	if left, err := os.ReadDir(work); err != nil || len(left) > 0 {
		t.Errorf("left %v, %v", left, err)
	}
}
