//go:build long

package console_test

import (
	"context"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/console"
	"github.com/reprise-run/reprise/reprisetest"
)

// withFaults runs a test without a cluster. If answer returns nil, the call has an empty result.
func withFaults(t *testing.T, answer client.Handler, test func(*site)) {
	synctest.Test(t, func(t *testing.T) {
		c, err := client.Dial([]string{"127.0.0.1:1"}, client.WithInterceptor(func(client.Handler) client.Handler { return answer }))
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		test(&site{t, c, console.New(c)})
	})
}

// noLeader answers like a cluster in which the partition of the instance "a" has no leader.
func noLeader(ctx context.Context, call *client.Call) error {
	if call.Operation == "changes" || call.Instance == "a" {
		<-ctx.Done()
	}
	return ctx.Err()
}

// follow opens the stream of a page. leave closes it, and returns all that was sent.
func (s *site) follow(view string) (leave func() string) {
	ctx, cancel := context.WithCancel(s.t.Context())
	w := httptest.NewRecorder()
	var stream sync.WaitGroup
	stream.Go(func() { s.handler.ServeHTTP(w, streamRequest(ctx, view)) })
	return func() string {
		cancel()
		stream.Wait()
		return w.Body.String()
	}
}

func streamRequest(ctx context.Context, view string) *http.Request {
	r := httptest.NewRequestWithContext(ctx, http.MethodGet, "http://localhost/admin/flows/"+view, nil)
	r.RemoteAddr = "127.0.0.1:1"
	r.Header.Set("Accept", "text/event-stream")
	return r
}

func TestWaitingPagesHoldNobodyUp(t *testing.T) {
	var gaveUp atomic.Int32
	withFaults(t, func(ctx context.Context, call *client.Call) error {
		err := noLeader(ctx, call)
		if err != nil {
			gaveUp.Add(1)
		}
		return err
	}, func(s *site) {
		for range 16 {
			defer s.follow("instance?id=a")()
		}
		time.Sleep(21 * time.Second) // without news, they read after 20 seconds
		s.expect(s.ask("act", url.Values{"id": {"@board@1"}, "operation": {"write"}}), http.StatusSeeOther, "")
		s.expect(s.ask("cluster", nil), http.StatusOK, "")
		if gaveUp.Load() > 0 {
			s.t.Error("the visitor has waited until live pages gave up")
		}
	})
}

func TestPageSaysThatItWaits(t *testing.T) {
	withFaults(t, noLeader, func(s *site) {
		leave := s.follow("instance?id=a")
		time.Sleep(25 * time.Second)
		if sent := leave(); !strings.Contains(sent, "slow to answer") {
			s.t.Errorf("sent %s", sent)
		}
	})
}

// The first update has only notices. A page that reconnects is still old then.
func TestOnlyAReadingMakesAPageFresh(t *testing.T) {
	withSite(t, func(s *site) {
		leave := s.follow("")
		s.must(nil)
		if sent := strings.Split(leave(), "\n\n"); strings.Contains(sent[0], `"fresh"`) || !strings.Contains(sent[1], `"fresh":true`) {
			s.t.Errorf("sent %.80q", sent)
		}
	})
}

// Shutdown waits for all handlers, and does not end their contexts.
func TestStreamEndsWithItsServer(t *testing.T) {
	withFaults(t, noLeader, func(s *site) {
		server := new(http.Server)
		ctx, cancel := context.WithTimeout(context.WithValue(s.t.Context(), http.ServerContextKey, server), time.Hour)
		defer cancel()
		var stream sync.WaitGroup
		stream.Go(func() { s.handler.ServeHTTP(httptest.NewRecorder(), streamRequest(ctx, "cluster")) })
		synctest.Wait()
		s.must(server.Shutdown(ctx))
		if stream.Wait(); ctx.Err() != nil {
			s.t.Error("the stream has outlived its server")
		}
	})
}

// The status of an instance describes only its first activities.
func TestLiveAttemptsOfAFanOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, part := reprise.NewRegistry(), reprise.NewActivity[bool, string]("part", reprise.Retry(2, time.Hour))
		reprise.Bind(r, part, func(_ context.Context, last bool) (string, error) {
			if last {
				time.Sleep(20 * time.Second)
				return "", reprise.NewError("refused", "the last one broke")
			}
			return "", reprise.NewError("refused", "no")
		})
		reprise.Bind(r, order, func(o *reprise.Orchestration, _ string) (string, error) {
			for range 30 {
				part.Start(o, false)
			}
			return part.Call(o, true)
		})
		c := reprisetest.Start(t, r).Client()
		s := &site{t, c, console.New(c)}
		s.start("a", `""`)
		leave := s.follow("instance?id=a&from=33")
		s.must(nil)
		if !strings.Contains(leave(), ": the last one broke") {
			t.Error("the page does not show the failed attempt")
		}
	})
}
