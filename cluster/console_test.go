package cluster

import (
	"net/http"
	"os"
	"path/filepath"
	"testing"

	"github.com/reprise-run/reprise/cluster/access"
	"github.com/reprise-run/reprise/cluster/internal/member/local"
	"github.com/reprise-run/reprise/internal/certs"
)

func TestConsoleURL(t *testing.T) {
	file := filepath.Join(t.TempDir(), "access.yaml")
	if err := os.WriteFile(file, []byte("callers: [{name: alice, certificate: alice}]"), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		addr, file string
		tls        *certs.Credentials
		want       string
	}{
		{"[::1]:0", "", &certs.Credentials{}, "http://[::1]:4004/console/"},
		{"n1.test:4004", file, &certs.Credentials{}, "https://n1.test:4004/console/"},
		{":4004", file, nil, "http://10.0.0.1:4004/console/"},
		{":4004", "", nil, ""},
	} {
		control, err := access.Open(access.Config{File: c.file})
		if err != nil {
			t.Fatal(err)
		}
		n := &Node{
			cfg: Config{HTTPAddr: c.addr}, access: control, secrets: &local.Secrets{TLS: c.tls}, console: http.NotFoundHandler(),
			addrs: addresses{http: "[::]:4004", gossip: "10.0.0.1:4003"},
		}
		if got := n.ConsoleURL(); got != c.want {
			t.Errorf("%s: %q, want %q", c.addr, got, c.want)
		}
	}
}
