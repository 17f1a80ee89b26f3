//go:build long

package durablehttp

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/history"
)

var provider = reprise.NewLimiter("provider", reprise.AtMost(20, time.Second), reprise.Burst(5), reprise.Units(1000, time.Minute))

// bothCalls runs a test with [Call] and with [Start].
func bothCalls(t *testing.T, test func(*testing.T, func(*reprise.Orchestration, Request) (Response, error))) {
	t.Run("Call", func(t *testing.T) { test(t, Call) })
	t.Run("Start", func(t *testing.T) {
		test(t, func(o *reprise.Orchestration, r Request) (Response, error) { return Start(o, r).Await(o) })
	})
}

func TestAttemptsAndPollsUseTheLimiter(t *testing.T) {
	bothCalls(t, func(t *testing.T, call func(*reprise.Orchestration, Request) (Response, error)) {
		e := serve(t,
			status(429, "", "Retry-After", "7"), status(429, ""), status(502, "", "Retry-After", "3"),
			status(202, "", "Location", "/job", "Retry-After", "2"), status(503, "", "Retry-After", "99999"), status(200, "done"))
		limit := Uses(provider, "acme")
		limit.Cost = 30
		var resp Response
		r := play(t, allowed(e), func(o *reprise.Orchestration) (err error) {
			resp, err = call(o, Request{URL: e.URL, Limit: limit})
			return err
		})
		if string(resp.Body) != "done" {
			t.Errorf("got %+v", resp)
		}
		if want := []time.Duration{7 * time.Second, time.Hour}; !slices.Equal(r.holds, want) {
			t.Errorf("held the limiter for %v, want %v", r.holds, want)
		}
		if want := []time.Duration{7 * time.Second, 2 * time.Second, 3 * time.Second, 2 * time.Second, time.Hour}; !slices.Equal(r.waits, want) {
			t.Errorf("waited %v, want %v", r.waits, want)
		}
		for i, cost := range []int64{30, 30, 30, 30, 0, 0} {
			want := history.LimiterUse{Limiter: "provider", Key: "acme", Cost: cost, Rates: provider.Rates()}
			if got := r.tasks[i].Options.Limiter; got == nil || *got != want {
				t.Errorf("request %d uses %+v, want %+v", i+1, got, want)
			}
		}
	})
}

func TestTheLastRefusalIsAResponse(t *testing.T) {
	body := strings.Repeat("slow down ", 20_000)
	e := serve(t, status(429, body, "Retry-After", "7", "X-Quota", "0"))
	for limit, holds := range map[*Limit]int{nil: 0, Uses(provider, ""): 1} {
		var resp Response
		r := play(t, allowed(e), func(o *reprise.Orchestration) (err error) {
			resp, err = Call(o, Request{URL: e.URL, Limit: limit, Retry: Retry{Attempts: 1}})
			return err
		})
		if resp.Status != 429 || string(resp.Body) != body || resp.Header.Get("X-Quota") != "0" || len(r.holds) != holds {
			t.Errorf("limit %v: status %d, %d bytes, %v, holds %v", limit, resp.Status, len(resp.Body), resp.Header, r.holds)
		}
	}
}

func TestAnInvalidLimitSendsNothing(t *testing.T) {
	bothCalls(t, func(t *testing.T, call func(*reprise.Orchestration, Request) (Response, error)) {
		e := serve(t, status(200, ""))
		for want, limit := range map[string]*Limit{
			"must be above 0": Uses(reprise.NewLimiter("zero", reprise.AtMost(0, 0)), ""),
			"a cost of 1001":  {Limiter: "provider", Rates: provider.Rates(), Cost: 1001},
			"limiter":         {},
		} {
			var err error
			play(t, allowed(e), func(o *reprise.Orchestration) error {
				_, err = call(o, Request{URL: e.URL, Limit: limit})
				return nil
			})
			if err == nil || !strings.Contains(err.Error(), want) || len(e.got()) > 0 {
				t.Errorf("got %v after %d requests, want %q", err, len(e.got()), want)
			}
		}
	})
}
