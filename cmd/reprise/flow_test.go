//go:build long

package main

import (
	"context"
	"encoding/json"
	"html"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/cluster/server"
	"github.com/reprise-run/reprise/cmd/reprise/internal/cli"
	"github.com/reprise-run/reprise/console"
	"github.com/reprise-run/reprise/history"
)

// has checks that a text has all parts. Any run of spaces counts as one.
func has(t *testing.T, text string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if !strings.Contains(strings.Join(strings.Fields(text), " "), part) {
			t.Errorf("%q is not in:\n%s", part, text)
		}
	}
}

var hiddenField = regexp.MustCompile(`type="hidden" name="([^"]*)" value="([^"]*)"`)

// visitConsole gets a page of the console. With fields, it then confirms the dialog on that page.
func visitConsole(t *testing.T, c *client.Client, status int, view string, fields url.Values) string {
	t.Helper()
	ask := func(method, view string) *httptest.ResponseRecorder {
		r, w := httptest.NewRequest(method, "http://localhost/"+view, strings.NewReader(fields.Encode())), httptest.NewRecorder()
		r.RemoteAddr = "127.0.0.1:1"
		r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
		console.New(c).ServeHTTP(w, r)
		return w
	}
	w := ask(http.MethodGet, view)
	if fields != nil {
		for _, m := range hiddenField.FindAllStringSubmatch(w.Body.String(), -1) {
			fields.Set(m[1], html.UnescapeString(m[2]))
		}
		w = ask(http.MethodPost, "act")
	}
	page := w.Body.String()
	if w.Code != status || strings.Contains(page, "could not be rendered") || strings.Contains(page, "<blink") {
		t.Fatalf("%s: status %d, want %d:\n%s", view, w.Code, status, page)
	}
	_, page, _ = strings.Cut(page, "<main")
	return html.UnescapeString(page)
}

// fillQueue starts a node whose queue "runs" has one place for each key. The runs a, b and c have the key acme.
func fillQueue(t *testing.T) *client.Client {
	address := openRestaurant(t)
	t.Setenv("REPRISE_ADDRESS", address)
	c := orPanic(client.Dial([]string{address}))
	t.Cleanup(func() { _ = c.Close() })
	has(t, exits(t, cli.ExitOK, "queue list"), "has no queues")
	has(t, exits(t, cli.ExitOK, "queue set runs --per-key 1"), "no code has declared", "Per key 1 (set by an operator; the code says no limit)")
	for _, run := range [][2]string{{"a", "acme"}, {"b", "acme"}, {"c", "acme"}, {"d", ""}, {"e", "<blink>\u202e"}} {
		orPanic(c.Start(t.Context(), splitBill.Name(), []byte("1"), client.WithID(history.InstanceID(run[0])), client.InQueueNamed("runs", run[1])))
	}
	return c
}

func TestOperateQueue(t *testing.T) {
	c := fillQueue(t)
	has(t, exits(t, cli.ExitOK, "queue list"), "runs open 3 2 3 1 (set) no limit")
	has(t, exits(t, cli.ExitOK, "queue show runs"), `"" full 1 0 1`, `<blink>\u202e full`, "acme full 1 2 1")
	has(t, exits(t, cli.ExitOK, "queue show runs --limit 2"), "PLACES acme full")
	has(t, exits(t, cli.ExitOK, "queue show runs --limit 1"), "queue show runs --from=backlog:0:")
	has(t, exits(t, cli.ExitOK, "queue show runs --limit 1 --from=backlog:0:"), `PLACES "" full`)
	has(t, exits(t, cli.ExitOK, "queue show runs --limit 1 --from=a"), "PLACES acme full")
	has(t, exits(t, cli.ExitOK, "queue show runs --key acme"), "running a", "number 1 b", "number 2 c")
	has(t, exits(t, cli.ExitOK, "why c"), `number 2 in queue "runs" for "acme"`, "is taken by a.", "queue set runs --key=acme --per-key N")
	has(t, visitConsole(t, c, http.StatusOK, "queues", nil), "./queue?name=runs")
	has(t, visitConsole(t, c, http.StatusOK, "queue?name=runs", nil), "3 running", "2 waiting", "empty-key=yes")
	has(t, visitConsole(t, c, http.StatusOK, "queue?name=runs&empty-key=yes", nil), "holder-d")
	has(t, visitConsole(t, c, http.StatusOK, "queue?name=runs&key=acme", nil), "holder-a", "waiter-c")
	has(t, visitConsole(t, c, http.StatusOK, "instance?id=c", nil), "as number 2")

	visitConsole(t, c, http.StatusSeeOther, "act?queue=runs&action=pause", url.Values{})
	has(t, exits(t, cli.ExitOK, "queue set runs --key acme --per-key 2"), "Status queue paused Running 1", "set for this key; others have 1")
	has(t, exits(t, cli.ExitOK, "queue resume runs --key acme"), "whole queue is still paused")
	has(t, visitConsole(t, c, http.StatusOK, "instance?id=c", nil), "Resume the queue")
	has(t, exits(t, cli.ExitOK, "queue resume runs"), "Status open")
	has(t, exits(t, cli.ExitOK, "queue show runs --key acme"), "running b", "number 1 c")

	const limits = "act?queue=runs&key=acme&action=limits"
	has(t, visitConsole(t, c, http.StatusOK, limits, nil), `name="per-key" value="2"`)
	has(t, visitConsole(t, c, http.StatusBadRequest, limits, url.Values{"per-key": {"0"}}), "pause the queue")
	visitConsole(t, c, http.StatusSeeOther, limits, url.Values{"max-waiting": {"7"}})
	has(t, exits(t, cli.ExitOK, "queue show runs --key acme"), "Per key 1 (", "Max waiting 7 (")
	has(t, exits(t, cli.ExitOK, "queue reset runs --key acme"), "Max waiting no limit")

	for line, code := range map[string]int{
		"queue show nothing": cli.ExitNotFound, "queue pause nothing": cli.ExitNotFound, "queue runs": cli.ExitUsage, "queue set runs": cli.ExitUsage,
		"queue set runs --per-key 0": cli.ExitUsage, "queue set runs --key a --in-all 1": cli.ExitUsage, "queue show runs --limit 0": cli.ExitUsage,
		"queue delete runs": cli.ExitRefused,
	} {
		exits(t, code, line)
	}
	orPanic(c.Queues().Change(t.Context(), history.QueueChange{Queue: "runs", Declared: &history.QueueLimits{PerKey: 1}}))
	has(t, exits(t, cli.ExitOK, "queue set runs --max-waiting 5"), "their instances then fail")
	exits(t, cli.ExitOK, "queue set typo --in-all 1")
	exits(t, cli.ExitOK, "queue delete typo")
	exits(t, cli.ExitNotFound, "queue show typo")
}

// oneProvider has a limiter with a key that is closed, and passes changes on.
type oneProvider struct {
	*backend
	changes chan history.LimiterChange
}

func (b oneProvider) Operations() api.Handlers {
	rates := history.Rates{Calls: history.Quota{Amount: 20, Window: time.Second}}
	hold := &history.Hold{Until: time.Date(2026, 12, 24, 14, 32, 10, 0, time.UTC), Instance: "run-9", Reason: "429 <blink>\x1b"}
	limiter := history.LimiterState{Name: "provider", Declared: rates, Rates: rates, Waiting: 4}
	h := b.backend.Operations()
	api.Bind(h, api.GetLimiter, func(context.Context, api.Call, history.LimiterQuery) (history.LimiterDetail, error) {
		return history.LimiterDetail{LimiterState: limiter, KeyStates: []history.LimiterKeyState{{Key: "eu", Rates: rates, Hold: hold, Calls: 12, Waiting: 4}}}, nil
	})
	api.Bind(h, api.ListLimiters, func(context.Context, api.Call, api.None) (api.LimiterList, error) {
		return api.LimiterList{Limiters: []history.LimiterState{limiter}}, nil
	})
	api.Bind(h, api.ChangeLimiter, func(_ context.Context, _ api.Call, c history.LimiterChange) (history.LimiterState, error) {
		b.changes <- c
		return limiter, nil
	})
	return h
}

func serveProvider(t *testing.T) (*client.Client, chan history.LimiterChange) {
	l, b := orPanic(net.Listen("tcp", "127.0.0.1:0")), oneProvider{&backend{}, make(chan history.LimiterChange, 1)}
	s := server.NewFor(b, server.Config{Logger: slog.New(slog.DiscardHandler)})
	go func() { _ = s.Serve(l) }() // ends with Stop
	t.Cleanup(func() { s.Stop(t.Context()) })
	t.Setenv("REPRISE_ADDRESS", l.Addr().String())
	c := orPanic(client.Dial([]string{l.Addr().String()}, client.WithGivenAddressesOnly()))
	t.Cleanup(func() { _ = c.Close() })
	return c, b.changes
}

func TestOperateLimiter(t *testing.T) {
	c, changes := serveProvider(t)
	has(t, exits(t, cli.ExitOK, "limiter list"), "provider 20 calls in 1s 4 open")
	has(t, exits(t, cli.ExitOK, "limiter show provider"), `eu 12 of 20/1s no limit 4 closed until 2026-12-24T14:32:10Z, after "429 <blink>\x1b" in run-9`)
	has(t, visitConsole(t, c, http.StatusOK, "limiters", nil), "20 calls in 1s")
	has(t, visitConsole(t, c, http.StatusOK, "limiter?name=provider", nil), "12 of 20/1s", "Closed")
	has(t, visitConsole(t, c, http.StatusOK, "limiter?name=provider&key=eu", nil), "Closed until", "./instance?id=run-9")

	got := func(what string, want history.LimiterChange) {
		t.Helper()
		want.Limiter = "provider"
		if got, want := string(orPanic(json.Marshal(<-changes))), string(orPanic(json.Marshal(want))); got != want {
			t.Errorf("%s:\n got %s\nwant %s", what, got, want)
		}
	}
	set := history.RateSettings{Calls: &history.Quota{Amount: 50, Window: time.Minute}, Units: &history.Quota{}, Burst: new(int64(5))}
	for _, want := range []struct {
		line, dialog string
		fields       url.Values
		change       history.LimiterChange
	}{
		{"set provider --at-most 50/m --units none --burst 5", "", nil, history.LimiterChange{Set: set}},
		{"", "rates", url.Values{"calls": {"50/m"}, "units": {"none"}, "burst": {"5"}}, history.LimiterChange{Reset: true, Set: set}},
		{"reset provider --key=", "rates&empty-key=yes", url.Values{}, history.LimiterChange{Key: new(""), Reset: true}},
		{"hold provider --for 1h --reason bill", "hold", url.Values{"for": {"1h"}, "reason": {"bill"}}, history.LimiterChange{Hold: true, HoldFor: time.Hour, Reason: "bill"}},
		{"open provider --key eu", "open&key=eu", url.Values{}, history.LimiterChange{Key: new("eu"), Open: true}},
		{"delete provider", "", nil, history.LimiterChange{Delete: true}},
	} {
		if want.line != "" {
			exits(t, cli.ExitOK, "limiter "+want.line)
			got(want.line, want.change)
		}
		if want.dialog != "" {
			visitConsole(t, c, http.StatusSeeOther, "act?limiter=provider&action="+want.dialog, want.fields)
			got(want.dialog, want.change)
		}
	}
	for _, line := range []string{"set provider", "set provider --at-most 20", "set provider --burst -1", "hold provider --for 0s", "hold"} {
		exits(t, cli.ExitUsage, "limiter "+line)
	}
}
