package cluster

import (
	"context"
	"log/slog"
	"net/http"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/internal/certs"
	"github.com/reprise-run/reprise/internal/testing/certtest"
)

// The HTTP port uses TLS where others can listen.
func TestHTTPWithTLS(t *testing.T) {
	authority := certtest.New(t)
	files := authority.Node("n1")
	client, err := certs.Load(certs.Config{CA: authority.CA()})
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct{ host, works, fails string }{
		{"127.0.0.1", "http", "https"},
		{"0.0.0.0", "https", "http"},
	} {
		t.Run(c.host, func(t *testing.T) {
			node, err := Start(t.Context(), Config{
				Name: "n1", DataDir: "/data", PeerAddr: "127.0.0.1:0", GossipAddr: "127.0.0.1:0", HTTPAddr: c.host + ":0", Partitions: 1, FS: vfs.NewMem(),
				TLSCert: files.Cert, TLSKey: files.Key, TLSCA: files.CA, GossipKey: make([]byte, 32), Logger: slog.New(slog.DiscardHandler),
			}, reprise.NewRegistry())
			if err != nil {
				t.Fatal(err)
			}
			defer func() {
				if err := node.Stop(context.Background()); err != nil {
					t.Error(err)
				}
			}()
			_, port, _ := strings.Cut(strings.Replace(node.addrs.http, "[::]", "", 1), ":")
			status := func(scheme string) int {
				transport := &http.Transport{TLSClientConfig: client.Client(), DisableKeepAlives: true}
				answer, err := (&http.Client{Transport: transport}).Get(scheme + "://127.0.0.1:" + port + "/healthz")
				if err != nil {
					return 0
				}
				_ = answer.Body.Close()
				return answer.StatusCode
			}
			if got := status(c.works); got != http.StatusOK {
				t.Errorf("%s: status %d", c.works, got)
			}
			if got := status(c.fails); got == http.StatusOK {
				t.Errorf("%s works, too", c.fails)
			}
		})
	}
}
