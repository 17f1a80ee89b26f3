//go:build long

package server

import (
	"context"
	"errors"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httputil"
	"sync/atomic"
	"testing"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/api/reprisev1"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
)

// serveHTTP serves HTTP/2 without TLS at the address of the tunnel.
func (n *network) serveHTTP(handler http.HandlerFunc) {
	s := &http.Server{Handler: handler, Protocols: plainHTTP2()}
	l := n.listen(tunnel).listener
	go func() { _ = s.Serve(l) }() // ends with Close
	n.t.Cleanup(func() { _ = s.Close() })
}

func plainHTTP2() *http.Protocols {
	p := new(http.Protocols)
	p.SetUnencryptedHTTP2(true)
	return p
}

// proxy passes calls from the address of the tunnel to the address that choose returns. After the
// timeout, it ends a call with status 504, or with RST_STREAM if the answer has begun.
func (n *network) proxy(timeout time.Duration, choose func(*http.Request) string) *httputil.ReverseProxy {
	transport := &http.Transport{
		Protocols:   plainHTTP2(),
		DialContext: func(ctx context.Context, _, address string) (net.Conn, error) { return n.dial(ctx, address) },
	}
	p := &httputil.ReverseProxy{
		Transport: transport, FlushInterval: -1, ErrorLog: log.New(io.Discard, "", 0),
		Rewrite:      func(r *httputil.ProxyRequest) { r.Out.URL.Scheme, r.Out.URL.Host = "http", choose(r.In) },
		ErrorHandler: func(w http.ResponseWriter, _ *http.Request, _ error) { w.WriteHeader(http.StatusGatewayTimeout) },
	}
	n.t.Cleanup(transport.CloseIdleConnections)
	n.serveHTTP(func(w http.ResponseWriter, r *http.Request) {
		ctx, cancel := context.WithTimeout(r.Context(), timeout)
		defer cancel()
		stop := context.AfterFunc(ctx, func() { _ = r.Body.Close() }) // so that nobody waits for more of the request
		defer stop()
		p.ServeHTTP(w, r.WithContext(ctx))
	})
	return p
}

func toFirst(*http.Request) string { return firstAddr }

// ending is a node with an orchestration that ends at a time. It forgets a start after ten minutes.
type ending struct {
	*member
	at time.Time
}

func endsAfter(d time.Duration) ending {
	e := ending{newMember("ours", "unreachable:4001"), time.Now().Add(d)}
	e.wait = func(ctx context.Context, _ api.WaitRequest) (api.Instance, error) { return e.await(ctx) }
	e.start = func(r api.StartRequest) (api.StartAnswer, error) {
		if time.Since(r.Identity.Sent) > 10*time.Minute {
			return api.StartAnswer{}, api.ErrRequestExpired
		}
		return api.StartAnswer{Execution: "x", Started: true}, nil
	}
	e.execute = func(ctx context.Context, r api.StartRequest) (api.Instance, error) {
		if _, err := e.start(r); err != nil {
			return api.Instance{}, err
		}
		return e.await(ctx)
	}
	return e
}

func (e ending) await(ctx context.Context) (api.Instance, error) {
	select {
	case <-time.After(time.Until(e.at)):
		return api.Instance{Status: history.Completed}, nil
	case <-ctx.Done():
		return api.Instance{}, ctx.Err()
	}
}

func (e ending) Watch(ctx context.Context, r api.WatchRequest) (api.WatchAnswer, error) {
	if r.Seen == (api.Seen{}) {
		return api.WatchAnswer{Instance: api.Instance{Status: history.Running}, Seen: api.Seen{Epoch: 1}}, nil
	}
	in, err := e.await(ctx)
	return api.WatchAnswer{Instance: in}, err
}

func (e ending) Update(ctx context.Context, _ api.UpdateRequest) (api.UpdateReply, error) {
	_, err := e.await(ctx)
	return api.UpdateReply{}, err
}

func TestWaitsOutlastProxyTimeout(t *testing.T) {
	for name, wait := range map[string]func(context.Context, *client.Client) (client.Instance, error){
		"wait":    func(ctx context.Context, c *client.Client) (client.Instance, error) { return c.Wait(ctx, "i") },
		"execute": func(ctx context.Context, c *client.Client) (client.Instance, error) { return c.Execute(ctx, "o", nil) },
		"watch": func(ctx context.Context, c *client.Client) (last client.Instance, err error) {
			for in, err := range c.Watch(ctx, "i") {
				if err != nil {
					return in, err
				}
				last = in
			}
			return last, nil
		},
		"update": func(ctx context.Context, c *client.Client) (client.Instance, error) {
			_, err := c.AskUpdate(ctx, "i", "u", nil)
			return client.Instance{Status: history.Completed}, err
		},
	} {
		t.Run(name, func(t *testing.T) {
			for timeout, lasts := range map[time.Duration]time.Duration{500 * time.Millisecond: 20 * time.Second, 30 * time.Second: 15 * time.Minute} {
				inNetwork(t, func(t *testing.T, n *network) {
					e := endsAfter(lasts)
					n.serveWith(firstAddr, e, e.member, Config{})
					n.proxy(timeout, toFirst)
					c := n.client(tunnel)
					n.raise(c, 20) // enough for a shared stream
					if in, err := wait(t.Context(), c); err != nil || in.Status != history.Completed {
						t.Errorf("with a timeout of %v: %v, %v", timeout, in.Status, err)
					}
				})
			}
		})
	}
}

// A proxy can tell a node that waits from one that does not answer.
func TestWaitBeginsItsAnswer(t *testing.T) {
	inNetwork(t, func(t *testing.T, n *network) {
		e := endsAfter(time.Minute)
		n.serveWith(firstAddr, e, e.member, Config{})
		p := n.proxy(time.Second, toFirst)
		p.ErrorHandler = func(_ http.ResponseWriter, r *http.Request, err error) {
			t.Errorf("%s got no headers: %v", r.URL.Path, err)
		}
		if _, err := n.client(tunnel, client.WithGivenAddressesOnly()).Wait(t.Context(), "i"); err != nil {
			t.Error(err)
		}
	})
}

// A proxy that looks for a node for some seconds is not a node that waits.
func TestProxyWithoutNodes(t *testing.T) {
	for code, want := range map[int]error{
		http.StatusBadGateway: client.ErrUnavailable, http.StatusServiceUnavailable: client.ErrUnavailable,
		http.StatusGatewayTimeout: client.ErrUnavailable, http.StatusInternalServerError: client.ErrUnavailable,
		http.StatusRequestTimeout: client.ErrUnavailable, http.StatusOK: client.ErrUnavailable,
		http.StatusRequestEntityTooLarge: client.ErrTooLarge, http.StatusForbidden: client.ErrDenied,
	} {
		inNetwork(t, func(t *testing.T, n *network) {
			n.serveHTTP(func(w http.ResponseWriter, r *http.Request) {
				select {
				case <-time.After(3 * time.Second):
				case <-r.Context().Done():
				}
				w.WriteHeader(code)
			})
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			if _, err := n.client(tunnel).Wait(ctx, "i"); !errors.Is(err, want) {
				t.Errorf("status %d: %v, want %v", code, err, want)
			}
		})
	}
}

// Behind a load balancer, the shared stream leads to one node. Calls leave it when that node falls silent.
func TestSharedStreamToSilentNode(t *testing.T) {
	inNetwork(t, func(t *testing.T, n *network) {
		streamed, other := n.serve(firstAddr, newMember("ours", "unreachable:4001")), n.serve(secondAddr, newMember("ours", "unreachable:4001"))
		n.proxy(time.Hour, func(r *http.Request) string {
			if r.URL.Path == reprisev1.CallService_StreamCalls_FullMethodName {
				return firstAddr
			}
			return secondAddr
		})
		c := n.client(tunnel)
		n.raise(c, 20)
		streamed.got(t, 4)
		streamed.silent.Store(true)
		if err := c.RaiseEvent(t.Context(), "i", "paid", nil); err != nil {
			t.Error(err)
		}
		other.got(t, 17)
	})
}

func TestProxySeesAllCalls(t *testing.T) {
	inNetwork(t, func(t *testing.T, n *network) {
		n.serve(firstAddr, newMember("ours", firstAddr))
		var seen atomic.Int64
		n.proxy(time.Hour, func(*http.Request) string { seen.Add(1); return firstAddr })
		n.raise(n.client(tunnel, client.WithGivenAddressesOnly()), 50)
		if got := seen.Load(); got != 50 {
			t.Errorf("the proxy saw %d calls, want 50", got)
		}
	})
}
