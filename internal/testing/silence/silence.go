package silence

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// Store has the methods of a store of backups that move data.
type Store interface {
	Put(ctx context.Context, name string, data []byte) error
	Get(ctx context.Context, name string, offset, size int64) ([]byte, error)
}

const content = "0123456789"

// Run checks that a store asks again after a minute without progress, and waits for a slow answer. The transport
// that open gets has no socket: its connections are pipes.
func Run(t *testing.T, open func(*http.Transport) (Store, error)) {
	get := func(ctx context.Context, s Store) error {
		got, err := s.Get(ctx, "a", 0, int64(len(content)))
		if err == nil && string(got) != content {
			err = fmt.Errorf("read %q", got)
		}
		return err
	}
	put := func(ctx context.Context, s Store) error { return s.Put(ctx, "a", make([]byte, 1<<20)) }
	for name, c := range map[string]struct {
		request  func(context.Context, Store) error
		first    func(*http.Request, net.Conn) // serves the first request
		requests int32
		takes    time.Duration // at most
	}{
		"no answer":       {get, func(*http.Request, net.Conn) {}, 2, 90 * time.Second},
		"half an answer":  {get, func(r *http.Request, c net.Conn) { answer(r, c, 5, 0) }, 2, 90 * time.Second},
		"upload is stuck": {put, func(*http.Request, net.Conn) {}, 2, 90 * time.Second},
		"slow answer":     {get, func(r *http.Request, c net.Conn) { answer(r, c, len(content), 50*time.Second) }, 1, time.Hour},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var requests atomic.Int32
				s, err := open(&http.Transport{DialContext: func(context.Context, string, string) (net.Conn, error) {
					near, far := net.Pipe()
					go func() {
						defer far.Close()
						if r, err := http.ReadRequest(bufio.NewReader(far)); err == nil && requests.Add(1) == 1 {
							c.first(r, far)
						} else if err == nil {
							answer(r, far, len(content), 0)
						}
						<-t.Context().Done()
					}()
					return near, nil
				}})
				if err != nil {
					t.Fatal(err)
				}
				ctx, cancel := context.WithTimeout(t.Context(), c.takes)
				defer cancel()
				if err := c.request(ctx, s); err != nil || requests.Load() != c.requests {
					t.Errorf("after %d requests: %v", requests.Load(), err)
				}
			})
		})
	}
}

// answer answers as S3 and Azure do. It sends the content up to an offset, with a pause before each byte. A client that
// has gone gets nothing.
func answer(r *http.Request, to io.Writer, end int, pause time.Duration) {
	_, _ = io.Copy(io.Discard, r.Body)
	status, from := http.StatusOK, 0
	if r.Method == http.MethodPut {
		from = len(content)
		if r.Header.Get("x-ms-version") != "" {
			status = http.StatusCreated
		}
	} else if rest, ok := strings.CutPrefix(r.Header.Get("x-ms-range"), "bytes="); ok {
		from = int(rest[0] - '0')
	}
	_, _ = fmt.Fprintf(to, "HTTP/1.1 %d OK\r\nConnection: close\r\nLast-Modified: Sat, 01 Jan 2000 00:00:00 GMT\r\nContent-Length: %d\r\n\r\n", status, len(content)-from)
	for i := from; i < end; i++ {
		time.Sleep(pause) // simulated
		_, _ = io.WriteString(to, content[i:i+1])
	}
}
