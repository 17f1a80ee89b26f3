package access

import (
	"io"
	"net"
	"net/http"
	"strings"
	"testing"

	"github.com/reprise-run/reprise/api"
)

// Clients that stay silent cannot keep others out, and calls of known callers go on.
func TestSilentConnections(t *testing.T) {
	const most = 8
	c := open(t, Config{Connections: most})
	inner, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	mux := http.NewServeMux()
	web := Web{Control: c, Local: true}
	web.SignIn(mux)
	mux.HandleFunc("GET /healthz", func(http.ResponseWriter, *http.Request) {})
	mux.Handle("GET /slow", web.Guard(api.Need{Role: api.RoleRead, Where: api.Somewhere}, http.HandlerFunc(func(out http.ResponseWriter, r *http.Request) {
		_ = http.NewResponseController(out).Flush() // the client is there
		<-r.Context().Done()
	})))
	s := &http.Server{Handler: mux}
	served := make(chan error, 1)
	go func() { served <- s.Serve(c.Limit(inner)) }()
	defer func() {
		_ = s.Close()
		<-served
	}()
	known, err := http.Get("http://" + inner.Addr().String() + "/slow")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = known.Body.Close() }()
	var silent []net.Conn
	for range 3 * most {
		conn, err := net.Dial("tcp", inner.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = conn.Close() }()
		_, _ = io.WriteString(conn, "POST /sign-in HTTP/1.1\r\nHost: n1\r\nContent-Type: application/x-www-form-urlencoded\r\nContent-Length: 100\r\n\r\ntoken=") // or it is closed
		silent = append(silent, conn)
	}
	for _, conn := range silent[:2*most] { // each must have been closed
		_, _ = io.Copy(io.Discard, conn) // perhaps with a reset
	}
	probe := &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
	if r, err := probe.Get("http://" + inner.Addr().String() + "/healthz"); err != nil || r.StatusCode != http.StatusOK {
		t.Errorf("a health probe: %v, %v", r, err)
	}
	c.connections.mu.Lock()
	open, strangers := c.connections.open, c.connections.strangers.Len()
	c.connections.mu.Unlock()
	if open > most || strangers > most/2 || open <= strangers {
		t.Errorf("%d connections are open, %d of strangers", open, strangers)
	}
	_ = s.Close()
	if _, err := io.Copy(io.Discard, known.Body); err == nil || !strings.Contains(err.Error(), "EOF") {
		t.Errorf("the known caller was cut off earlier: %v", err)
	}
}
