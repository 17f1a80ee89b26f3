package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/examples/agent/model"
	"github.com/reprise-run/reprise/reprisetest"
)

// These tests run in simulated time. The one with a browser and kill -9 is in e2e/journeys.

func TestApproval(t *testing.T) {
	const sorry = "text: Here is where we are. I am sorry, that did not work, so I have changed nothing."
	for _, c := range []struct {
		name, decision, result, answer string
		refunds                        []string
	}{
		{"approved", "true", "Order 42 is refunded.", "text: Here is where we are. Order 42 is refunded. You will get a mail", []string{"42"}},
		{"refused", "false", "Error: a person has refused it", sorry, nil},
		{"unanswered", "", "Error: nobody has approved it in time", sorry, nil},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := start(t, &model.Mock{Limit: 10, Window: time.Second, Pace: slowly})
				s.put("acme/1", `"Please refund order 42."`, http.StatusAccepted)
				id := s.await("acme:1", "approval").ID
				s.put("acme/1/another-approval", "true", http.StatusAccepted)
				s.put("globex/1/"+id, "true", http.StatusNotFound)
				if c.decision != "" {
					s.put("acme/1/"+id, c.decision, http.StatusAccepted)
				}
				got, _ := s.output("acme:1")
				want := []string{
					"question: Please refund order 42.",
					"text: All right. Let me look up order 42.",
					"tool: find_order(42) → Order 42 is a lamp for 35 euros.",
					"text: Thank you for waiting. Order 42 is a lamp for 35 euros. I can refund it if a person agrees.",
					"approval: refund(42)",
					"decision: ",
					"tool: refund(42) → " + c.result,
					c.answer,
				}
				if !slices.EqualFunc(got, want, strings.HasPrefix) {
					t.Errorf("the output is\n%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
				}
				var refunds []string
				for _, order := range s.shop.refunds.Range {
					refunds = append(refunds, order.(string))
				}
				if !slices.Equal(refunds, c.refunds) {
					t.Errorf("refunded %q, want %q", refunds, c.refunds)
				}
				s.put("acme/1/"+id, "true", http.StatusConflict)
			})
		})
	}
}

func TestBrokenAnswerIsTakenBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var broken atomic.Bool
		s := start(t, &model.Mock{Limit: 10, Window: time.Second, Pace: func(ctx context.Context, said string) error {
			if strings.HasSuffix(said, "Let me ") && !broken.Swap(true) {
				return errors.New("overloaded")
			}
			return slowly(ctx, said)
		}})
		s.put("acme/1", `"Where is order 9?"`, http.StatusAccepted)
		got, retractions := s.output("acme:1")
		want := []string{
			"question: Where is order 9?",
			"text: Thank you for waiting. Let me look up order 9.",
			"tool: find_order(9) → Error: there is no order 9",
			"text: Here is where we are. I am sorry, that did not work, so I have changed nothing.",
		}
		if !slices.Equal(got, want) || retractions != 1 {
			t.Errorf("%d retractions, and the output %q; want 1 and %q", retractions, got, want)
		}
	})
}

func TestThreeRequestsForEachTenant(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var talking atomic.Int32
		goOn := make(chan struct{})
		s := start(t, &model.Mock{Limit: 10, Window: time.Second, Pace: func(ctx context.Context, said string) error {
			if strings.HasSuffix(said, "Hello? ") {
				talking.Add(1)
				select {
				case <-goOn:
				case <-ctx.Done():
				}
			}
			return nil
		}})
		for i := range 3 { // they wait for a person, so they need no place
			s.put(fmt.Sprint("acme/refund-", i), `"Refund order 7."`, http.StatusAccepted)
			s.await(reprise.InstanceID(fmt.Sprint("acme:refund-", i)), "approval")
		}
		for i := range 3 + 20 {
			s.put(fmt.Sprint("acme/", i), `"Hello?"`, http.StatusAccepted)
		}
		s.put("acme/0", `"Hello?"`, http.StatusAccepted) // a repeated request is no new run
		s.put("acme/one-too-many", `"Hello?"`, http.StatusTooManyRequests)
		s.put("globex/0", `"Hello?"`, http.StatusAccepted)
		time.Sleep(time.Minute) // simulated: all runs that may begin do so
		if n := talking.Load(); n != 3+1 {
			t.Errorf("%d requests run, want 3 of acme and 1 of globex", n)
		}
		close(goOn)
		for i := range 3 + 20 {
			s.output(reprise.InstanceID(fmt.Sprint("acme:", i)))
		}
	})
}

func TestProvidersLimit(t *testing.T) {
	for _, c := range []struct {
		name          string
		limit         int
		window        time.Duration
		tenants, busy int
	}{
		{"as agreed", 10, time.Second, 30, 0},
		{"lower than agreed", 5, time.Minute, 15, 2}, // one 429 for each full minute holds all tenants back
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := start(t, &model.Mock{Limit: c.limit, Window: c.window, Pace: slowly})
				for i := range c.tenants {
					s.put(fmt.Sprint(i, "/1"), `"Hello?"`, http.StatusAccepted)
				}
				for i := range c.tenants {
					s.output(reprise.InstanceID(fmt.Sprint(i, ":1")))
				}
				if busy := int(s.calls.Load()) - c.tenants; busy != c.busy {
					t.Errorf("the provider refused %d calls, want %d", busy, c.busy)
				}
			})
		})
	}
}

func TestBadRequests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := start(t, &model.Mock{})
		s.put("acme/1", `no JSON`, http.StatusBadRequest)
		s.put("acme/1", `"`+strings.Repeat("long ", 4000)+`"`, http.StatusBadRequest)
		s.put("acme/"+strings.Repeat("1", 4000), `"Hello?"`, http.StatusBadRequest)
		s.put(strings.Repeat("a", 4000)+"/1", `"Hello?"`, http.StatusBadRequest)
		s.put("acme/1/a", `"yes"`, http.StatusBadRequest)
		s.put("acme/1/"+strings.Repeat("a", 4000), `true`, http.StatusBadRequest)
		s.put("acme/1/a", `true`, http.StatusNotFound)
	})
}

// The code that the docs show is the code of this program.
func TestDocs(t *testing.T) {
	read := func(name string) string {
		text, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		return strings.Join(strings.Fields(string(text)), " ")
	}
	source := read("agent.go") + read("http.go") + read("page.html")
	blocks := regexp.MustCompile("```(?:go|js) (.*?) ```").FindAllStringSubmatch(read("../../docs/develop/agents.md"), -1)
	if len(blocks) == 0 {
		t.Error("docs/develop/agents.md shows no code")
	}
	for _, block := range blocks {
		if !strings.Contains(source, block[1]) {
			t.Errorf("docs/develop/agents.md shows code that the example does not have: %s", block[1])
		}
	}
}

// service is the program, with a node and a mock in memory.
type service struct {
	t      *testing.T
	client *client.Client
	shop   shop
	calls  atomic.Int32 // that have reached the provider
}

func start(t *testing.T, mock *model.Mock) *service {
	s := &service{t: t}
	network := &pipes{conns: make(chan net.Conn), closed: make(chan struct{})}
	provider := &httptest.Server{Listener: network, Config: &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		s.calls.Add(1)
		mock.ServeHTTP(w, r)
	})}}
	provider.Start()
	t.Cleanup(provider.Close)
	llm := model.Client{URL: provider.URL, HTTP: &http.Client{Transport: &http.Transport{DialContext: network.dial}}}
	s.client = reprisetest.Start(t, register(llm, &s.shop)).Client()
	return s
}

func (s *service) put(path, body string, want int) {
	s.t.Helper()
	w := httptest.NewRecorder()
	routes(s.client).ServeHTTP(w, httptest.NewRequestWithContext(s.t.Context(), http.MethodPut, "/runs/"+path, strings.NewReader(body)))
	if w.Code != want {
		s.t.Errorf("PUT %.40s: status %d, want %d: %.200s", path, w.Code, want, w.Body)
	}
}

// await returns the first part of a kind.
func (s *service) await(id reprise.InstanceID, kind string) Part {
	s.t.Helper()
	for item, err := range client.Read(s.t.Context(), s.client, id, Output, client.FinalOnly()) {
		if err != nil {
			s.t.Fatal(err)
		}
		if item.Value.Kind == kind {
			return item.Value
		}
	}
	s.t.Fatalf("%s has ended without any %s", id, kind)
	return Part{}
}

// output follows a run until it has completed, and returns its output with the words joined.
func (s *service) output(id reprise.InstanceID) (lines []string, retractions int) {
	s.t.Helper()
	var items []client.Item[Part]
	for item, err := range client.Read(s.t.Context(), s.client, id, Output) {
		if err != nil {
			s.t.Fatal(err)
		}
		if items = item.Apply(items); item.Retract {
			retractions++
		}
	}
	in, err := s.client.Status(s.t.Context(), id)
	if err != nil {
		s.t.Fatal(err)
	}
	if err := s.client.Outcome(in); err != nil {
		s.t.Error(err)
	}
	for i, item := range items {
		if part := item.Value; part.Kind == "text" && items[i-1].Value.Kind == "text" {
			lines[len(lines)-1] += part.Text
		} else {
			lines = append(lines, part.Kind+": "+part.Text)
		}
	}
	return lines, retractions
}

// pipes is a listener in memory. A real network would stop the simulated time.
type pipes struct {
	conns  chan net.Conn
	closed chan struct{}
	once   sync.Once
}

func (p *pipes) dial(context.Context, string, string) (net.Conn, error) {
	near, far := net.Pipe()
	select {
	case p.conns <- far:
		return near, nil
	case <-p.closed:
		return nil, net.ErrClosed
	}
}

func (p *pipes) Accept() (net.Conn, error) {
	select {
	case conn := <-p.conns:
		return conn, nil
	case <-p.closed:
		return nil, net.ErrClosed
	}
}

func (p *pipes) Close() error   { p.once.Do(func() { close(p.closed) }); return nil }
func (p *pipes) Addr() net.Addr { return &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)} }
