//go:build long

package main

import (
	"context"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/cmd/reprise/internal/cli"
	"github.com/reprise-run/reprise/durablehttp"
	"github.com/reprise-run/reprise/embedded"
	"github.com/reprise-run/reprise/worker"
)

var (
	oracle = reprise.NewLimiter("oracle", reprise.AtMost(1000, time.Hour), reprise.Burst(1000), reprise.Units(5000, time.Hour))
	// consult spends its input. With 429 it closes the limiter.
	consult      = reprise.NewActivity[int64, reprise.None]("consult", reprise.Uses(oracle), reprise.LimiterKey("eu"), reprise.Cost(100))
	consultation = reprise.NewOrchestrator[int64, reprise.None]("consultation")
	// fetch returns the status of a URL.
	fetch = reprise.NewOrchestrator[string, int]("fetch")
)

func bindConsult(r *reprise.Registry) {
	reprise.Bind(r, consult, func(ctx context.Context, units int64) (reprise.None, error) {
		if reprise.Spent(ctx, units); units == 429 {
			return reprise.None{}, reprise.HoldAll(reprise.NewError("refused", "status 429"), time.Hour)
		}
		return reprise.None{}, nil
	})
}

// openOracle starts a node with the orchestrators above, and with what bind adds.
func openOracle(t *testing.T, bind func(*reprise.Registry)) *client.Client {
	r := reprise.NewRegistry()
	bind(r)
	reprise.Bind(r, consultation, func(o *reprise.Orchestration, units int64) (reprise.None, error) { return consult.Call(o, units) })
	reprise.Bind(r, fetch, func(o *reprise.Orchestration, url string) (int, error) {
		resp, err := durablehttp.Call(o, durablehttp.Request{URL: url, Limit: durablehttp.Uses(oracle, "")})
		return resp.Status, err
	})
	n := orPanic(embedded.Start(t.Context(), cluster.Config{Name: "n", DataDir: t.TempDir(), APIAddr: "127.0.0.1:0", Partitions: 2, Logger: slog.New(slog.DiscardHandler)}, r))
	t.Cleanup(func() {
		if err := n.Stop(context.Background()); err != nil {
			t.Error(err)
		}
	})
	if err := n.Ready(t.Context()); err != nil {
		t.Fatal(err)
	}
	t.Setenv("REPRISE_ADDRESS", n.APIAddr())
	return n.Client()
}

// comesToSay repeats a command until it prints a text, and returns all that it has printed then.
func comesToSay(t *testing.T, line, want string) string {
	t.Helper()
	for tick, deadline := time.Tick(10*time.Millisecond), time.Now().Add(time.Minute); ; <-tick {
		got := try(t, "", strings.Fields(line)...)
		if strings.Contains(strings.Join(strings.Fields(got.stdout), " "), want) {
			return got.stdout
		}
		if time.Now().After(deadline) {
			t.Fatalf("%s: %+v, want %q", line, got, want)
		}
	}
}

func TestOperateRealLimiter(t *testing.T) {
	openOracle(t, bindConsult)
	has(t, exits(t, cli.ExitOK, "limiter list"), "has no limiters")
	exits(t, cli.ExitOK, "start consultation --input 30 --wait")
	has(t, exits(t, cli.ExitOK, "limiter list"), "oracle 1000 calls in 1h, bursts of 1000, 5000 units in 1h 0 open")
	comesToSay(t, "limiter show oracle", "eu 1 of 1000/1h 30 of 5000/1h 0 open")

	has(t, exits(t, cli.ExitOK, "limiter set oracle --at-most 1/h"), "Calls 1/1h (set by an operator; the code says 1000/1h)")
	exits(t, cli.ExitOK, "start consultation --input 30 --id run-1")
	has(t, comesToSay(t, "why run-1", "allows 1 call in 1h"), `limiter "oracle" for "eu"`)
	has(t, exits(t, cli.ExitOK, "limiter hold oracle --reason unpaid"), `closed until it is opened, by an operator: "unpaid"`)
	has(t, exits(t, cli.ExitOK, "limiter reset oracle"), "Calls 1000/1h", "closed until it is opened")
	comesToSay(t, "limiter show oracle", "eu 1 of 1000/1h 30 of 5000/1h 1 closed")
	has(t, exits(t, cli.ExitOK, "limiter open oracle --key eu"), "whole limiter is still closed")
	has(t, exits(t, cli.ExitOK, "limiter open oracle"), "Status open")
	exits(t, cli.ExitOK, "wait run-1")

	exits(t, cli.ExitOK, "limiter delete oracle")
	for _, command := range []string{"show", "reset", "hold", "open", "delete"} {
		has(t, exits(t, cli.ExitNotFound, "limiter "+command+" oracle"), `no limiter "oracle"`)
	}
}

func TestPrepareLimiterBeforeItsFirstUse(t *testing.T) {
	openOracle(t, bindConsult)
	has(t, exits(t, cli.ExitOK, "limiter set oracel --at-most 5/s"), "no code has declared", "limiter delete oracel")
	has(t, exits(t, cli.ExitNotFound, "limiter hold oracle"), "--create")
	has(t, exits(t, cli.ExitOK, "limiter hold oracle --create --for 1h"), "no code has declared", "Status closed until 2")
	exits(t, cli.ExitOK, "start consultation --input 30 --id run-1")
	comesToSay(t, "why run-1", `limiter "oracle" for "eu" is closed until 2`)
	has(t, exits(t, cli.ExitOK, "limiter show oracle"), "eu 0 of 1000/1h")
}

func TestGoWorkerCorrectsAndClosesLimiter(t *testing.T) {
	c, r := openOracle(t, func(*reprise.Registry) {}), reprise.NewRegistry()
	bindConsult(r)
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	running.Go(func() {
		if err := worker.Run(t.Context(), c, r, worker.WithLogger(slog.New(slog.DiscardHandler))); err != nil {
			t.Error(err)
		}
	})
	exits(t, cli.ExitOK, "start consultation --input 429 --id run-9")
	comesToSay(t, "limiter show oracle", "eu 1 of 1000/1h 429 of 5000/1h 0 closed until")
	has(t, exits(t, cli.ExitOK, "limiter list"), "open, 1 key closed")
	has(t, visitConsole(t, c, http.StatusOK, "limiters", nil), "1 key closed")
	has(t, visitConsole(t, c, http.StatusOK, "limiter?name=oracle", nil), "1 key closed", "Open all keys")
	exits(t, cli.ExitOK, "start consultation --input 1 --id run-10")
	has(t, comesToSay(t, "why run-10", `after "status 429" in run-9`), `limiter "oracle" for "eu" is closed until 2`, "limiter open oracle --key=eu")
	exits(t, cli.ExitOK, "limiter open oracle --key=eu")
	exits(t, cli.ExitOK, "wait run-10")
}

func TestRetryAfterOfOneRequestHoldsTheOthers(t *testing.T) {
	var calls atomic.Int32
	provider := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if calls.Add(1) == 1 {
			w.Header().Set("Retry-After", "3600")
			w.WriteHeader(http.StatusTooManyRequests)
		}
	}))
	defer provider.Close()
	c := openOracle(t, func(r *reprise.Registry) {
		own := []string{provider.Listener.Addr().String()}
		if err := durablehttp.Bind(r, durablehttp.Config{AllowedHosts: own, AllowPrivate: own}); err != nil {
			t.Fatal(err)
		}
	})
	orPanic(client.Run(t.Context(), c, fetch, provider.URL, client.WithID("run-9")))
	comesToSay(t, "limiter list", "0 closed until") // without keys, the hold of the empty one is that of the limiter
	has(t, exits(t, cli.ExitOK, "limiter show oracle"), "Status closed until")
	has(t, visitConsole(t, c, http.StatusOK, "limiters", nil), "Closed")
	has(t, visitConsole(t, c, http.StatusOK, "limiter?name=oracle", nil), "Closed until", "./instance?id=run-9")
	orPanic(client.Run(t.Context(), c, fetch, provider.URL, client.WithID("run-10")))
	has(t, comesToSay(t, "why run-10", `after "status 429 Too Many Requests" in run-9`), "is closed until 2")
	if n := calls.Load(); n != 1 {
		t.Errorf("the provider has had %d calls, though it has asked for a pause after the first", n)
	}
	exits(t, cli.ExitOK, "limiter open oracle")
	has(t, exits(t, cli.ExitOK, "wait run-10"), "200")
	if n := calls.Load(); n != 2 {
		t.Errorf("the provider has had %d calls; run-9 should wait for its own Retry-After", n)
	}
}
