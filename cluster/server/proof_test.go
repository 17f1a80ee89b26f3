//go:build long

package server

import (
	"crypto/tls"
	"errors"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/internal/certs"
	"github.com/reprise-run/reprise/internal/testing/certtest"
)

// The addresses at which nodes listen, and one that leads to a node in another way.
const firstAddr, secondAddr, tunnel = "10.0.0.1:4001", "10.0.0.2:4001", "tunnel.test:4001"

// unproven is a node that does not know its cluster yet.
type unproven struct{ Backend }

func (unproven) ClusterID() string { return "" }

func (h *host) got(t *testing.T, want int64) {
	t.Helper()
	if got := h.backend.raised.Load(); got != want {
		t.Errorf("the node of cluster %q got %d events, want %d", h.backend.id, got, want)
	}
}

func (h *host) heardNothing(t *testing.T) {
	t.Helper()
	h.got(t, 0)
	if h.spoken.Load() {
		t.Errorf("the client began HTTP/2 with the node of cluster %q", h.backend.id)
	}
}

func TestLearnedAddressOfAnotherCluster(t *testing.T) {
	for name, c := range map[string]struct{ remoteIsUnproven, localIsUnproven bool }{
		"both prove it": {}, "only the local one": {true, false}, "only the remote one": {false, true}, "neither": {true, true},
	} {
		t.Run(name, func(t *testing.T) {
			inNetwork(t, func(t *testing.T, n *network) {
				serve := func(address, cluster string, unknown bool) *host {
					m := newMember(cluster, firstAddr)
					if unknown {
						return n.serveWith(address, unproven{m}, m, Config{})
					}
					return n.serve(address, m)
				}
				remote, local := serve(tunnel, "remote", c.remoteIsUnproven), serve(firstAddr, "local", c.localIsUnproven)
				cl := n.client(tunnel, client.WithToken("secret"))
				n.raise(cl, 50)
				remote.got(t, 50)
				remote.kill()
				if err := cl.RaiseEvent(t.Context(), "i", "paid", nil); !errors.Is(err, client.ErrUnavailable) {
					t.Errorf("without the tunnel: %v", err)
				}
				local.heardNothing(t)
			})
		})
	}
}

// The client calls the leader directly, until its address goes to a node of another cluster.
func TestLearnedAddressChangesItsCluster(t *testing.T) {
	inNetwork(t, func(t *testing.T, n *network) {
		ours := func() *member { return newMember("ours", firstAddr, secondAddr) }
		leading, given := n.serve(firstAddr, ours()), n.serve(secondAddr, ours())
		c := n.client(secondAddr, client.WithToken("secret"))
		n.raise(c, 50) // enough for a shared stream
		given.got(t, 1)
		leading.got(t, 49)

		other := n.serve(firstAddr, newMember("other", firstAddr))
		leading.kill()
		n.raise(c, 50)
		given.got(t, 51)
		other.heardNothing(t)

		back := n.serve(firstAddr, ours())
		time.Sleep(time.Minute) // simulated; the client tries the address again
		n.raise(c, 10)
		if back.backend.raised.Load() == 0 {
			t.Error("the client does not use the address again")
		}
	})
}

// The given address leads to a restored cluster, while a node of the old one still runs.
func TestGivenAddressChangesItsCluster(t *testing.T) {
	inNetwork(t, func(t *testing.T, n *network) {
		old := n.serve(firstAddr, newMember("old", firstAddr, secondAddr))
		given := n.serve(secondAddr, newMember("old", firstAddr, secondAddr))
		c := n.client(secondAddr)
		n.raise(c, 20)
		restored := n.serve(secondAddr, newMember("restored", firstAddr, secondAddr))
		given.kill()
		n.raise(c, 3) // the client connects again, and asks which cluster is there
		old.backend.raised.Store(0)
		restored.backend.raised.Store(0)
		n.raise(c, 20)
		restored.got(t, 20)
		old.got(t, 0)

		leading := n.serve(firstAddr, newMember("restored", firstAddr, secondAddr))
		time.Sleep(time.Minute) // simulated; the client tries the address again
		n.raise(c, 20)
		leading.got(t, 20)
	})
}

func TestSilentLearnedAddress(t *testing.T) {
	inNetwork(t, func(t *testing.T, n *network) {
		ours := func() *member { return newMember("ours", firstAddr, secondAddr) }
		leading, balancer := n.serve(firstAddr, ours()), n.serve(tunnel, ours()) // nothing is at the second address
		leading.silent.Store(true)
		c := n.client(tunnel)
		n.raise(c, 100)
		balancer.got(t, 100)

		// An address that falls silent later delays only the call that finds it out.
		leading.silent.Store(false)
		time.Sleep(time.Minute) // simulated; the client tries the address again
		n.raise(c, 30)
		leading.got(t, 30)
		leading.silent.Store(true)
		if err := c.RaiseEvent(t.Context(), "i", "paid", nil); err != nil {
			t.Fatal(err)
		}
		n.raise(c, 200)
		balancer.got(t, 301)

		// An idle client finds it out without a call.
		leading.silent.Store(false)
		time.Sleep(time.Minute) // simulated; the client tries the address again
		n.raise(c, 30)
		leading.got(t, 60)
		leading.silent.Store(true)
		time.Sleep(time.Minute) // simulated
		n.raise(c, 10)
		balancer.got(t, 311)
	})
}

func TestClientStaysAtGivenAddresses(t *testing.T) {
	for name, option := range map[string]client.Option{
		"on request":             client.WithGivenAddressesOnly(),
		"with its own transport": client.WithDialOptions(grpc.WithTransportCredentials(insecure.NewCredentials())),
	} {
		t.Run(name, func(t *testing.T) {
			inNetwork(t, func(t *testing.T, n *network) {
				leading, proxy := n.serve(firstAddr, newMember("ours", firstAddr)), n.serve(tunnel, newMember("ours", firstAddr))
				n.raise(n.client(tunnel, option), 50)
				proxy.got(t, 50)
				leading.heardNothing(t)
			})
		})
	}
}

// Each certificate has only the DNS name of its node, and the cluster names IP addresses.
func TestFailoverWithDNSNames(t *testing.T) {
	for _, c := range []struct {
		name      string
		second    func(ours, others *certtest.Authority) certs.Config
		failsOver bool
	}{
		{"a node", func(ours, _ *certtest.Authority) certs.Config { return ours.Node("n2", "n2.test") }, true},
		{"a client's certificate", func(ours, _ *certtest.Authority) certs.Config { return ours.Client("alice") }, false},
		{"another authority", func(_, others *certtest.Authority) certs.Config { return others.Node("n2", "n2.test", "10.0.0.2") }, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			inNetwork(t, func(t *testing.T, n *network) {
				ours := certtest.New(t)
				load := func(files certs.Config) *certs.Credentials {
					loaded, err := certs.Load(files)
					if err != nil {
						t.Fatal(err)
					}
					return loaded
				}
				serve := func(address string, files certs.Config) *host {
					m := newMember("ours", firstAddr, secondAddr)
					return n.serveWith(address, m, m, Config{TLS: load(files).Server(tls.NoClientCert, "h2")})
				}
				given := serve("n1.test:4001", ours.Node("n1", "n1.test"))
				serve(secondAddr, c.second(ours, certtest.New(t)))
				clients := []*client.Client{
					n.client("n1.test:4001", client.WithTLSFiles("", "", ours.CA())),
					n.client("n1.test:4001", client.WithTLS(load(certs.Config{CA: ours.CA()}).Client())),
				}
				for _, cl := range clients {
					n.raise(cl, 1)
				}
				given.kill()
				for _, cl := range clients {
					if err := cl.RaiseEvent(t.Context(), "i", "paid", nil); (err == nil) != c.failsOver {
						t.Errorf("after the given node has died: %v", err)
					}
				}
				// At a given address, the certificate must still name the host.
				if err := n.client(secondAddr, client.WithTLSFiles("", "", ours.CA())).RaiseEvent(t.Context(), "i", "paid", nil); err == nil {
					t.Error("a certificate without the given host was accepted")
				}
			})
		})
	}
}
