//go:build long

package host

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/embedded"
	"github.com/reprise-run/reprise/encryption"
	"github.com/reprise-run/reprise/internal/layout"
)

// scripted is a guest whose frames a test writes by hand.
type scripted struct {
	t    *testing.T
	wire *guest // the other end of the pipes
	// calls has the attempts, facts and questions, in their order.
	calls   chan frame
	blocked atomic.Bool // it answers no ping
	pinged  atomic.Bool

	mu      sync.Mutex // guards the fields below
	last    int64
	answers map[int64]chan frame
}

const scriptPatience = time.Minute

// startEmptyNode starts a node that runs only the given Go code.
func startEmptyNode(t *testing.T, r *reprise.Registry) *embedded.Node {
	t.Helper()
	cfg := cluster.Config{Name: "n1", DataDir: t.TempDir(), APIAddr: "127.0.0.1:0", Partitions: 1, Logger: slog.New(slog.DiscardHandler)}
	node, err := embedded.Start(t.Context(), cfg, r)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := node.Stop(context.Background()); err != nil {
			t.Error(err)
		}
	})
	if err := node.Ready(t.Context()); err != nil {
		t.Fatal(err)
	}
	return node
}

// startScripted connects a guest to a host in this process.
func startScripted(t *testing.T, node *embedded.Node, payloadKey string) *scripted {
	t.Helper()
	hostIn, toHost := io.Pipe()
	fromHost, hostOut := io.Pipe()
	dial := func(s Settings) (c *client.Client, err error) {
		codec := reprise.JSON
		if s.PayloadKey != "" {
			if codec, err = encryption.FromText(s.PayloadKey); err != nil {
				return nil, err
			}
		}
		if c, err = client.Dial(s.Addresses, client.WithCodec(codec)); err == nil {
			context.AfterFunc(t.Context(), func() { _ = c.Close() }) // in the place of the exit
		}
		return c, err
	}
	go func() {
		_ = Run(t.Context(), Config{In: hostIn, Out: hostOut, Log: slog.New(slog.DiscardHandler), Dial: dial})
	}()
	s := newScripted(t, fromHost, toHost)
	if f := s.hello(layout.Release+".3", fmt.Sprintf(`{"addresses": [%q], "payloadKey": %q}`, node.APIAddr(), payloadKey)); f.Err != nil {
		t.Fatal(f.Err.Message)
	}
	return s
}

func newScripted(t *testing.T, in io.Reader, out io.Writer) *scripted {
	s := &scripted{t: t, wire: newGuest(nil, out), calls: make(chan frame, 100), answers: map[int64]chan frame{}}
	go func() {
		for r := bufio.NewReader(in); ; {
			switch f, err := readFrame(r); {
			case err != nil:
				return
			case f.Op == "ping":
				s.pinged.Store(true)
				s.block(s.blocked.Load())
			case f.Op == "drop":
			case f.To < 0:
				s.mu.Lock()
				s.answers[f.To] <- f
				s.mu.Unlock()
			default:
				s.calls <- f
			}
		}
	}()
	return s
}

func (s *scripted) block(blocked bool) {
	if s.blocked.Store(blocked); !blocked && s.pinged.Swap(false) {
		go s.wire.send(frame{Op: "pong"})
	}
}

func (s *scripted) hello(version, settings string) frame {
	s.t.Helper()
	s.wire.send(frame{Op: "hello", Version: version, body: bodyOf(settings)})
	return s.next("hello")
}

func bodyOf(text string) json.RawMessage {
	if text == "" {
		return nil
	}
	return json.RawMessage(text)
}

func (s *scripted) receive(from chan frame, op string) frame {
	s.t.Helper()
	select {
	case f := <-from:
		if f.Op != op {
			s.t.Fatalf("got %s %q with %+v; want %s", f.Op, f.Name, f.Err, op)
		}
		return f
	case <-time.After(scriptPatience):
		s.t.Fatalf("no %s has come", op)
		return frame{}
	}
}

// next returns the next frame that belongs to no request.
func (s *scripted) next(op string) frame {
	s.t.Helper()
	return s.receive(s.calls, op)
}

// answer sends frames in the talk of another one.
func (s *scripted) answer(to frame, all ...frame) {
	for _, f := range all {
		f.To = to.To
		s.wire.send(f)
	}
}

// underWay is a request without its reply.
type underWay struct {
	s       *scripted
	frame   frame
	answers chan frame
}

func (s *scripted) ask(name, params, body string) underWay {
	return s.askIn(frame{}, name, params, body)
}

func (s *scripted) askIn(attempt frame, name, params, body string) underWay {
	s.mu.Lock()
	s.last--
	a := underWay{s, frame{Op: "request", To: s.last, Name: name, Params: bodyOf(params), Attempt: attempt.To, body: bodyOf(body)}, make(chan frame, 4)}
	s.answers[s.last] = a.answers
	s.mu.Unlock()
	s.wire.send(a.frame)
	return a
}

func (a underWay) next(op string) frame {
	a.s.t.Helper()
	return a.s.receive(a.answers, op)
}

// value returns the body of a reply without an error.
func (a underWay) value() string {
	a.s.t.Helper()
	f := a.next("reply")
	if f.Err != nil {
		a.s.t.Fatalf("%s: %+v", a.frame.Name, f.Err)
	}
	return string(f.body)
}

func (a underWay) gives(want string) {
	a.s.t.Helper()
	if got := a.value(); got != want {
		a.s.t.Fatalf("%s gives %.200q; want %.200q", a.frame.Name, got, want)
	}
}

func (a underWay) fails(code string) *failure {
	a.s.t.Helper()
	f := a.next("reply")
	if f.Err == nil || f.Err.Code != code {
		a.s.t.Fatalf("%s gives %.200s and %+v; want the code %q", a.frame.Name, f.body, f.Err, code)
	}
	return f.Err
}

// serve returns when the worker is connected, with the address of its probe.
func (s *scripted) serve(options, bindings string) (serving underWay, health string) {
	s.t.Helper()
	serving = s.ask("serve", "", `{"healthAddress": "127.0.0.1:0", `+options+` "bindings": `+bindings+`}`)
	var about struct{ HealthAddress string }
	if err := json.Unmarshal(serving.next("item").body, &about); err != nil {
		s.t.Fatal(err)
	}
	return serving, about.HealthAddress
}

// job starts the job of an activity, and returns the request for its result.
func (s *scripted) job(id, activity, input string) underWay {
	s.t.Helper()
	s.ask("start", fmt.Sprintf(`{"name": "activity:%s", "id": %q}`, activity, id), input).gives(`"` + id + `"`)
	return s.ask("result", `{"id": "`+id+`"}`, "")
}

// awaitText repeats an operation until its answer has a text.
func (s *scripted) awaitText(operation, request, text string) {
	s.t.Helper()
	awaitAnswer(s.t, text, func() string { return s.ask("do", `{"name": "`+operation+`"}`, request).value() })
}

func infoOf(attempt frame, field string) any { return attempt.Info.(map[string]any)[field] }

func returnOf(value string) frame { return frame{Op: "return", body: bodyOf(value)} }

func awaitAnswer(t *testing.T, text string, get func() string) {
	t.Helper()
	for began := time.Now(); ; time.Sleep(20 * time.Millisecond) {
		if got := get(); strings.Contains(got, text) {
			return
		} else if time.Since(began) > scriptPatience {
			t.Fatalf("%q is not in %s", text, got)
		}
	}
}
