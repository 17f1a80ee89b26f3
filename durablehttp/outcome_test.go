//go:build long

package durablehttp

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/internal/testing/oldrules"
)

func playUnder(t *testing.T, oldRules bool, cfg Config, fn func(*reprise.Orchestration) error) *run {
	t.Helper()
	r := &run{t: t, registry: reprise.NewRegistry(), now: began}
	if oldRules {
		r.registry = reprise.NewRegistry(oldrules.Option())
	}
	return r.play(cfg, fn)
}

func hangUp(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }

func TestOutcomeIsUnknownIfTheServerMayHaveActed(t *testing.T) {
	accepted := status(202, "", "Location", "/op")
	for name, c := range map[string]struct {
		answers           []answer
		get, noToken      bool
		unknown, succeeds bool
	}{
		"no answer":             {answers: []answer{hangUp}, unknown: true},
		"half an answer":        {answers: []answer{broken}, unknown: true},
		"broken, then busy":     {answers: []answer{broken, status(503, "")}, unknown: true},
		"gateway, then refused": {answers: []answer{status(504, ""), status(400, "")}, unknown: true},
		"too large":             {answers: []answer{status(200, strings.Repeat("1", 101))}, unknown: true},
		"no JSON":               {answers: []answer{status(200, "ok")}, unknown: true},
		"redirect fails":        {answers: []answer{status(303, "", "Location", "/receipt"), status(404, "")}, unknown: true},
		"poll fails":            {answers: []answer{accepted, status(401, "")}, unknown: true},
		"polls end":             {answers: []answer{accepted, broken}, unknown: true},
		"broken, then done":     {answers: []answer{broken, status(200, "1")}, succeeds: true},
		"server error":          {answers: []answer{status(500, "")}, unknown: true},
		"timeout of a proxy":    {answers: []answer{status(524, "")}, unknown: true},
		"busy, then declined":   {answers: []answer{status(503, ""), status(402, "")}, unknown: true},
		"declined":              {answers: []answer{status(429, ""), status(402, "")}},
		"never sent":            {answers: []answer{broken}, noToken: true},
		"only reads":            {answers: []answer{broken}, get: true},
	} {
		for _, old := range []bool{true, false} {
			s := serve(t, c.answers...)
			cfg, req := allowed(s), Request{Method: "POST", URL: s.URL, Retry: Retry{Attempts: 2}, Polling: Polling{MaxPolls: 1}}
			if cfg.MaxBodyBytes = 100; c.get {
				req.Method = "GET"
			}
			if c.noToken {
				req.TokenSource = "empty"
				cfg.TokenSources = map[string]TokenSource{"empty": Bearer(func(context.Context) (string, error) { return "", nil }, cfg.AllowedHosts...)}
			}
			var err error
			r := playUnder(t, old, cfg, func(o *reprise.Orchestration) error {
				_, err = JSON[int, int](o, req, 100)
				return nil
			})
			undone := err != nil && reprise.FailureOf(reprise.JSON, err).OutcomeUnclear()
			if (err == nil) != c.succeeds || errors.Is(err, reprise.ErrOutcomeUnknown) != c.unknown || undone != c.unknown {
				t.Errorf("%s, old rules %t: got %v; a saga undoes it: %v", name, old, err, undone)
			}
			if len(r.toCheck) > 1 || (len(r.toCheck) == 1) != (c.unknown && !old) {
				t.Errorf("%s, old rules %t: the status names %v", name, old, r.toCheck)
			}
		}
	}
}

func TestOutcomeIsNotHiddenByALaterResponse(t *testing.T) {
	for old, code := range map[bool]int{true: 409, false: 401} {
		s := serve(t, broken, status(code, ""))
		playUnder(t, old, allowed(s), func(o *reprise.Orchestration) error {
			var last *StatusError
			if _, err := Start(o, Request{Method: "POST", URL: s.URL}).Await(o); !errors.Is(err, reprise.ErrOutcomeUnknown) || !errors.As(err, &last) {
				t.Errorf("got %v", err)
			}
			return nil
		})
	}
}

func TestOutcomeOfACanceledOperation(t *testing.T) {
	for method, named := range map[string]int{"GET": 0, "POST": 1} {
		s := serve(t, status(202, "", "Location", "/op"))
		var inner, outer error
		r := playUnder(t, false, allowed(s), func(o *reprise.Orchestration) error {
			outer = o.Within(500*time.Millisecond, func(o *reprise.Orchestration) error {
				_, inner = Call(o, Request{Method: method, URL: s.URL})
				return inner
			})
			return nil
		})
		if !errors.Is(inner, reprise.ErrCanceled) || errors.Is(inner, reprise.ErrTimeout) || !errors.Is(outer, reprise.ErrTimeout) ||
			errors.Is(outer, reprise.ErrOutcomeUnknown) != (named > 0) || len(r.toCheck) != named {
			t.Errorf("%s: got %v inside and %v outside; the status names %v", method, inner, outer, r.toCheck)
		}
	}
}

func TestOutcomeOfAReadNeedsNoCheck(t *testing.T) {
	s := serve(t, func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() })
	var err error
	r := playUnder(t, false, allowed(s), func(o *reprise.Orchestration) error {
		_, err = Call(o, Request{URL: s.URL, Timeout: 20 * time.Millisecond, Retry: Retry{Attempts: 2}})
		return nil
	})
	if !errors.Is(err, reprise.ErrTimeout) || len(r.tasks) != 2 || len(r.toCheck) > 0 {
		t.Errorf("got %v after %d attempts; the status names %v", err, len(r.tasks), r.toCheck)
	}
}

func TestOneAttemptSendsOnceOnAReusedConnection(t *testing.T) {
	for name, req := range map[string]Request{
		"with a body": {Body: Body("100")},
		"without one": {},
		"its own key": {Header: http.Header{"Idempotency-Key": nil, "X-Idempotency-Key": {"mine"}}},
	} {
		s := serve(t, status(200, ""), hangUp, status(200, ""))
		req.Method, req.URL, req.Retry = "POST", s.URL, Retry{Attempts: 1}
		var err error
		play(t, allowed(s), func(o *reprise.Orchestration) error {
			if _, err := Call(o, req); err != nil {
				return err
			}
			_, err = Call(o, req)
			return nil
		})
		got := s.got()
		if len(got) != 2 || !errors.Is(err, reprise.ErrOutcomeUnknown) {
			t.Errorf("%s: two calls have sent %d requests; the second has returned %v", name, len(got), err)
		} else if h := got[1].Header; h.Get("Idempotency-Key")+h.Get("X-Idempotency-Key") == "" {
			t.Errorf("%s: the server got no key: %v", name, h)
		}
	}
}
