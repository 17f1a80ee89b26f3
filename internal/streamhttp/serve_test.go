package streamhttp

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/reprise-run/reprise/history"
)

var errMissing, errDown = errors.New("missing"), errors.New("down\nevent: forged")

// fake has items, and then does what its functions say: first without waiting, then with.
type fake struct {
	items      []history.StreamItem
	now, later func(context.Context) error
	status     error
}

func fails(err error) func(context.Context) error { return func(context.Context) error { return err } }

func waits(ctx context.Context) error {
	<-ctx.Done()
	return ctx.Err()
}

func (f fake) serve(w http.ResponseWriter, r *http.Request) error {
	_, err := Serve(r.Context(), w, r, Stream{
		After: r.FormValue("after"), Final: r.FormValue("final"), Items: f.read,
		Status: func(context.Context) (history.Status, error) { return history.Failed, f.status },
		Explain: func(err error) Problem {
			if status, ok := map[error]int{errMissing: 404, errDown: 503}[err]; ok {
				return NewProblem(status, "known", err.Error())
			}
			return NewProblem(500, "other", err.Error())
		},
	})
	return err
}

func (f fake) read(ctx context.Context, read Read) iter.Seq2[history.StreamItem, error] {
	return func(yield func(history.StreamItem, error) bool) {
		from := slices.IndexFunc(f.items, func(it history.StreamItem) bool { return it.Cursor == read.After }) + 1
		for _, it := range f.items[from:] {
			if !(read.FinalOnly && it.Task != 0) && !yield(it, nil) {
				return
			}
		}
		if then := map[bool]func(context.Context) error{false: f.now, true: f.later}[read.Wait]; then != nil {
			yield(history.StreamItem{}, then(ctx))
		}
	}
}

var three = []history.StreamItem{
	{Cursor: "a", Value: history.Payload(`"<b>"`)},
	{Cursor: "b", Task: 3, Activity: "ask", Value: history.Payload(`1`)},
	{Cursor: "c", Task: 3, Retract: true},
}

const (
	eventA = "id: a\nevent: item\ndata: {\"task\":0,\"index\":0,\"value\":\"<b>\"}\n\n"
	eventB = "id: b\nevent: item\ndata: {\"task\":3,\"index\":0,\"activity\":\"ask\",\"value\":1}\n\n"
	eventC = "id: c\nevent: retract\ndata: {\"task\":3,\"index\":0}\n\n"
	again  = ": connect again: \"down\\nevent: forged\"\n\n"
)

func end(cursor string) string {
	return "id: " + cursor + ".end\nevent: end\ndata: {\"status\":\"Failed\"}\n\n"
}

func TestAnswers(t *testing.T) {
	const browser = "Accept: text/event-stream"
	for _, c := range []struct {
		name, request, header string
		fake                  fake
		status                int
		body                  string
	}{
		{"all", "GET /", "", fake{items: three}, 200, opening + eventA + eventB + eventC + end("c")},
		{"empty", "GET /", "", fake{}, 200, opening + end("")},
		{"after", "GET /?after=a", "", fake{items: three}, 200, opening + eventB + eventC + end("c")},
		{"the header counts more", "GET /?after=a", "Last-Event-ID: b", fake{items: three}, 200, opening + eventC + end("c")},
		{"the end was lost", "GET /", "Last-Event-ID: c", fake{items: three}, 200, opening + end("c")},
		{"the end was seen", "GET /", "Last-Event-ID: c.end", fake{items: three}, 204, ""},
		{"after an end and a rewind", "GET /?after=b.end", "", fake{items: three}, 200, opening + eventC + end("c")},
		{"final", "GET /?final=true", "", fake{items: three}, 200, opening + eventA + end("a")},
		{"bad final", "GET /?final=perhaps", "", fake{}, 400, `{"code":"invalid","message":"invalid request: final is \"perhaps\"; want true or false","reason":"invalid"}` + "\n"},
		{"missing", "GET /", browser, fake{now: fails(errMissing)}, 404, `{"code":"known","message":"missing","reason":"known"}` + "\n"},
		{"purged later", "GET /?after=b", "", fake{items: three, later: fails(errMissing)}, 200, opening + eventC + "event: failed\ndata: {\"code\":\"known\",\"message\":\"missing\",\"reason\":\"known\"}\n\n"},
		{"purged at the end", "GET /", "", fake{status: errMissing}, 200, opening + "id: .end\nevent: end\ndata: {}\n\n"},
		{"down at the end", "GET /", "", fake{status: errDown}, 200, opening + again},
		{"down", "GET /", "", fake{now: fails(errDown)}, 503, `{"code":"known","message":"down\nevent: forged","reason":"known"}` + "\n"},
		{"down for a browser", "GET /", browser, fake{now: fails(errDown)}, 200, opening + again},
		{"down later", "GET /", "", fake{later: fails(errDown)}, 200, opening + again},
		{"head", "HEAD /", "", fake{items: three, later: waits}, 200, opening},
	} {
		method, target, _ := strings.Cut(c.request, " ")
		w, r := httptest.NewRecorder(), httptest.NewRequest(method, target, nil)
		if name, value, ok := strings.Cut(c.header, ": "); ok {
			r.Header.Set(name, value)
		}
		err := c.fake.serve(w, r)
		if w.Code != c.status || w.Body.String() != c.body {
			t.Errorf("%s: got %d %q, want %d %q", c.name, w.Code, w.Body, c.status, c.body)
		}
		if whole := strings.Contains(c.body, "event: end") || c.status == 204 || method == "HEAD"; whole != (err == nil) {
			t.Errorf("%s: the error is %v", c.name, err)
		}
		if streams := w.Header().Get("Content-Type") == contentType && w.Header().Get("X-Accel-Buffering") == "no"; streams != (c.status == 200) {
			t.Errorf("%s: the headers are %v", c.name, w.Header())
		}
	}
}

// A rewind comes between the last item and the question for the status. The instance still runs then, or has ended again.
func TestRewindRightAfterTheEnd(t *testing.T) {
	for name, statuses := range map[string][]history.Status{"runs": {history.Running, history.Failed}, "has ended": {history.Failed}} {
		f, w := fake{items: three[:1]}, httptest.NewRecorder()
		_, err := Serve(t.Context(), w, httptest.NewRequest("GET", "/", nil), Stream{
			Items: func(ctx context.Context, read Read) iter.Seq2[history.StreamItem, error] { return f.read(ctx, read) },
			Status: func(context.Context) (status history.Status, _ error) {
				f.items, status, statuses = three, statuses[0], statuses[1:]
				return status, nil
			},
		})
		if want := opening + eventA + eventB + eventC + end("c"); err != nil || w.Body.String() != want {
			t.Errorf("%s: got %q, %v; want %q", name, w.Body, err, want)
		}
	}
}

func TestAnyValueIsOneLineOfJSON(t *testing.T) {
	for payload, want := range map[string]string{
		"{\r\n \"a\": 1\n}":           `{"a":1}`,
		"no JSON\n\nevent: end\r":     `"no JSON\n\nevent: end\r"`,
		"\"\xff\"":                    `{"base64":"Iv8i"}`,
		history.EncryptedPrefix + "x": `{"base64":"/0VOQ3g=","encrypted":true}`,
		"":                            `null`,
	} {
		w := httptest.NewRecorder()
		err := fake{items: []history.StreamItem{{Cursor: "a", Value: history.Payload(payload)}}}.serve(w, httptest.NewRequest("GET", "/", nil))
		if want := opening + "id: a\nevent: item\ndata: {\"task\":0,\"index\":0,\"value\":" + want + "}\n\n" + end("a"); err != nil || w.Body.String() != want {
			t.Errorf("%q: got %q, %v; want %q", payload, w.Body, err, want)
		}
	}
}

func TestMiddlewareThatHidesFlush(t *testing.T) {
	w := httptest.NewRecorder()
	if err := (fake{}).serve(struct{ http.ResponseWriter }{w}, httptest.NewRequest("GET", "/", nil)); !errors.Is(err, errNoFlush) || w.Code != 500 {
		t.Errorf("got %d, %v", w.Code, err)
	}
}

// pipes is a listener for a bubble of synctest.
type pipes struct {
	conns chan net.Conn
	close func()
}

func (p pipes) Accept() (net.Conn, error) {
	if c, ok := <-p.conns; ok {
		return c, nil
	}
	return nil, net.ErrClosed
}

func (p pipes) Close() error { p.close(); return nil }
func (pipes) Addr() net.Addr { return &net.TCPAddr{} }

// connect starts a server with short timeouts, and sends a request. The channel gets the result of Serve.
func connect(t *testing.T, f fake) (*http.Server, net.Conn, chan error) {
	conns, served := make(chan net.Conn, 1), make(chan error, 1)
	server := &http.Server{
		ReadTimeout: time.Second, WriteTimeout: time.Second,
		Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { served <- f.serve(w, r) }),
	}
	ours, theirs := net.Pipe()
	conns <- theirs
	go func() { _ = server.Serve(pipes{conns, sync.OnceFunc(func() { close(conns) })}) }() // ends with Close
	t.Cleanup(func() { _, _ = server.Close(), ours.Close() })
	fmt.Fprint(ours, "GET / HTTP/1.1\r\nHost: a\r\n\r\n")
	return server, ours, served
}

func bodyOf(t *testing.T, conn net.Conn) io.Reader {
	answer, err := http.ReadResponse(bufio.NewReader(conn), nil)
	if err != nil {
		t.Fatal(err)
	}
	return answer.Body
}

func expect(t *testing.T, body io.Reader, want string) {
	t.Helper()
	got := make([]byte, len(want))
	if _, err := io.ReadFull(body, got); err != nil || string(got) != want {
		t.Fatalf("got %q, %v; want %q", got, err, want)
	}
}

func TestQuietStreamOutlivesTimeoutsUntilShutdown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server, conn, served := connect(t, fake{items: three[:1], later: waits})
		body := bodyOf(t, conn)
		expect(t, body, opening+eventA+strings.Repeat(": keep-alive\n\n", 20))
		stopped := make(chan error)
		go func() { stopped <- server.Shutdown(t.Context()) }()
		if rest, err := io.ReadAll(body); err != nil || string(rest) != ": connect again: \"the server is stopping\"\n\n" {
			t.Errorf("the rest is %q, %v", rest, err)
		}
		if err := errors.Join(<-stopped, <-served); !errors.Is(err, ErrShutdown) {
			t.Error(err)
		}
	})
}

func TestReaderThatLeavesIsNoError(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, conn, served := connect(t, fake{later: waits})
		expect(t, bodyOf(t, conn), opening)
		if err := errors.Join(conn.Close(), <-served); err != nil {
			t.Error(err)
		}
	})
}

// large has an item that no buffer of the server takes.
var large = fake{items: []history.StreamItem{{Cursor: "a", Value: history.Payload(strings.Repeat("1", 1<<16))}}, later: waits}

func TestStalledReaderIsDropped(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		if _, _, served := connect(t, large); <-served != nil { // the bubble fails if the handler waits for ever
			t.Error("a stalled reader is an error")
		}
	})
}

func TestStalledReaderDoesNotHoldShutdownUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server, _, _ := connect(t, large)
		synctest.Wait()
		ctx, cancel := context.WithTimeout(t.Context(), stallTimeout/4)
		defer cancel()
		if err := server.Shutdown(ctx); err != nil {
			t.Error(err)
		}
	})
}
