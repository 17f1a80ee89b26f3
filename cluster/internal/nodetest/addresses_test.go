//go:build long

package nodetest

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/internal/peer"
	"github.com/reprise-run/reprise/internal/testing/dose"
)

// testNames is a resolver: it maps names to IP addresses, with spaces between them.
type testNames struct{ sync.Map }

func (n *testNames) lookup(_ context.Context, host string) ([]string, error) {
	if ip, ok := n.Load(host); ok {
		return strings.Fields(ip.(string)), nil
	}
	return nil, &net.DNSError{Err: "no such host", Name: host, IsNotFound: true}
}

func (r *realNodes) configure(name string, change func(*cluster.Config)) {
	c := r.configs[name]
	change(&c)
	r.configs[name] = c
}

func (r *realNodes) until(what string, ok func() bool) {
	r.w.t.Helper()
	for !ok() {
		select {
		case <-time.After(20 * time.Millisecond):
		case <-r.ctx.Done():
			r.w.t.Fatalf("%s does not become true", what)
		}
	}
}

func readyzOf(n *testNode) string {
	answer := httptest.NewRecorder()
	n.HTTPHandler().ServeHTTP(answer, httptest.NewRequest(http.MethodGet, "/readyz", nil))
	return answer.Body.String()
}

func portOf(addr string) string { return addr[strings.LastIndex(addr, ":"):] }

// forward passes TCP and UDP on from one address to another, as NAT does, until stop is called or the test ends.
// Gossip answers packets at the advertised address, so they need no way back.
func forward(t *testing.T, from, to string) (stop func()) {
	t.Helper()
	tcp, tcpErr := net.Listen("tcp", from)
	udp, udpErr := net.ListenPacket("udp", from)
	target, err := net.ResolveUDPAddr("udp", to)
	if err := errors.Join(tcpErr, udpErr, err); err != nil {
		t.Fatal(err)
	}
	// Errors below are lost traffic, with which nodes must cope.
	ctx, cancel := context.WithCancel(t.Context())
	var wg sync.WaitGroup
	wg.Go(func() {
		for b := make([]byte, 64<<10); ; {
			n, _, err := udp.ReadFrom(b)
			if err != nil {
				return
			}
			_, _ = udp.WriteTo(b[:n], target)
		}
	})
	wg.Go(func() {
		for {
			in, err := tcp.Accept()
			if err != nil {
				return
			}
			out, err := net.Dial("tcp", to)
			if err != nil {
				_ = in.Close()
				continue
			}
			context.AfterFunc(ctx, func() { _, _ = in.Close(), out.Close() })
			wg.Go(func() { _, _ = io.Copy(out, in); _ = out.Close() })
			wg.Go(func() { _, _ = io.Copy(in, out); _ = in.Close() })
		}
	})
	stop = func() {
		cancel()
		_, _ = tcp.Close(), udp.Close()
		wg.Wait()
	}
	t.Cleanup(stop)
	return stop
}

// TestBehindNAT: nodes are reached by names, at other addresses and ports than they listen on. One name
// resolves late, and then gets another address.
func TestBehindNAT(t *testing.T) {
	dose.FullOnly(t, "it waits for gossip in real time")
	if runtime.GOOS != "linux" {
		t.Skip("it needs several loopback addresses")
	}
	r, names := newRealNodes(t, "a", "b", "c"), new(testNames)
	var join []string
	for name := range r.configs {
		r.configure(name, func(c *cluster.Config) {
			c.BootstrapExpect, c.LookupHost, c.Advertise = 0, names.lookup, name+".test"
			c.AdvertiseAPIAddr, c.AdvertisePeerAddr, c.AdvertiseGossipAddr = ":81", portOf(freeAddr(t)), portOf(freeAddr(t))
			join = append(join, c.Advertise+c.AdvertiseGossipAddr)
		})
	}
	publish := func(name, ip string) (stop func()) {
		c := r.configs[name]
		peers, gossip := forward(t, ip+c.AdvertisePeerAddr, c.PeerAddr), forward(t, ip+c.AdvertiseGossipAddr, c.GossipAddr)
		names.Store(c.Advertise, ip)
		return func() { peers(); gossip() }
	}
	publish("a", "127.0.0.2")
	publish("b", "127.0.0.3")
	a, b, c := r.start("a", join...), r.start("b", join...), r.start("c", join...)
	if text := readyzOf(c); !strings.Contains(text, "the name to advertise c.test does not resolve") {
		t.Errorf("c says %q", text)
	}
	unpublish := publish("c", "127.0.0.4")
	if _, err := b.CreateCluster(r.ctx, 3); err != nil {
		t.Fatal(err)
	}
	r.ready("a", "b", "c")
	for name, config := range r.configs {
		m, _ := a.Members.Get(peer.NodeID(name))
		known, _ := a.Layouts.Current().Node(m.Name)
		if host := config.Advertise; m.APIAddr != host+":81" || m.PeerAddr != host+config.AdvertisePeerAddr || known.GossipAddr != host+config.AdvertiseGossipAddr {
			t.Errorf("a knows %s as %+v, and the layout as %+v", name, m, known)
		}
	}

	_, since := a.Members.IsAlive("c")
	publish("c", "127.0.0.5")
	unpublish()
	r.until("c is back at its new address", func() bool {
		alive, now := a.Members.IsAlive("c")
		return alive && now.After(since) && len(c.Members.Members()) == 3
	})
	r.stop("b")
	r.ready("a", "c")
}

// logText collects a log. It is safe for concurrent use.
type logText struct {
	mu   sync.Mutex
	text strings.Builder
}

func (l *logText) Write(b []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(b)
}

func (l *logText) count(s string) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return strings.Count(l.text.String(), s)
}

// TestNameToJoinDoesNotResolve: a single pod joins only itself, by the name of its service.
func TestNameToJoinDoesNotResolve(t *testing.T) {
	dose.FullOnly(t, "it waits for gossip in real time")
	r, names, log := newRealNodes(t, "a"), new(testNames), new(logText)
	r.configure("a", func(c *cluster.Config) {
		c.BootstrapExpect, c.LookupHost, c.Logger = 0, names.lookup, slog.New(slog.NewTextHandler(log, nil))
	})
	const warning = "the name to join pods.test does not resolve"
	join := "pods.test" + portOf(r.configs["a"].GossipAddr)
	a := r.start("a", join)
	r.until("/readyz has the name", func() bool { return strings.Contains(readyzOf(a), warning) })
	ctx, cancel := context.WithTimeout(r.ctx, time.Second)
	defer cancel()
	if c, err := a.CreateCluster(ctx, 1); err == nil || !strings.Contains(c.WaitsFor, join) {
		t.Errorf("create, although a cluster may be at that name: %+v, %v", c, err)
	}
	if got := log.count(`does not resolve; this node keeps trying" node=a name=pods.test`); got != 1 {
		t.Errorf("the log has the name %d times", got)
	}
	names.Store("pods.test", "127.0.0.1")
	if _, err := a.CreateCluster(r.ctx, 1); err != nil {
		t.Fatal(err)
	}

	// A member serves without the name, and warns until it resolves.
	r.ready("a")
	r.stop("a")
	names.Delete("pods.test")
	a = r.start("a", join)
	r.until("it is ready, and warns", func() bool { return strings.HasPrefix(readyzOf(a), "ok\n"+warning) })
	names.Store("pods.test", "127.0.0.1")
	r.until("the warning ends", func() bool { return readyzOf(a) == "ok\n" })
}

// The name of a service lists the pod itself, and one that it cannot reach. That one may have a cluster.
func TestCreateWaitsForAllAddressesOfAName(t *testing.T) {
	dose.FullOnly(t, "it waits for gossip in real time")
	r, names := newRealNodes(t, "a"), new(testNames)
	r.configure("a", func(c *cluster.Config) { c.BootstrapExpect, c.LookupHost = 0, names.lookup })
	names.Store("pods.test", "127.0.0.1 127.0.0.2")
	port := portOf(r.configs["a"].GossipAddr)
	a := r.start("a", "pods.test"+port)
	r.until("the request names the silent address", func() bool {
		err := a.Control.Bootstrap.Create(r.ctx, 1)
		if err == nil {
			t.Fatal("it has proposed a cluster")
		}
		return strings.Contains(err.Error(), "pods.test"+port+" at [127.0.0.2"+port+"]")
	})
	names.Store("pods.test", "127.0.0.1")
	if _, err := a.CreateCluster(r.ctx, 1); err != nil {
		t.Fatal(err)
	}
}
