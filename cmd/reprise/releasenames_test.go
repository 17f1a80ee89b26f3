//go:build long

package main

import (
	"context"
	"errors"
	"html"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"sync"
	"testing"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/cmd/reprise/internal/cli"
	"github.com/reprise-run/reprise/console"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/worker"
)

func TestTheReleasesOfARunAreShownAndSelectIt(t *testing.T) {
	address := openRestaurant(t)
	c, err := client.Dial([]string{address})
	if err != nil {
		t.Fatal(err)
	}
	paint, brush := reprise.NewOrchestrator[int, int]("Paint"), reprise.NewActivity[int, int]("brush")
	runs, steps := reprise.NewRegistry(), reprise.NewRegistry()
	reprise.Bind(runs, paint, func(o *reprise.Orchestration, n int) (int, error) {
		if n == 0 {
			return 0, errors.New("no wall")
		}
		return brush.Call(o, n)
	})
	reprise.Bind(steps, brush, func(context.Context, int) (int, error) { return 0, reprise.NewError("refused", "dry") })
	ctx, stop := context.WithCancel(t.Context())
	var wg sync.WaitGroup
	for release, r := range map[string]*reprise.Registry{"v1": runs, "v2\n": steps} {
		wg.Go(func() {
			if err := worker.Run(ctx, c, r, worker.WithName("painter"), worker.WithProgram(release), worker.WithLogger(slog.New(slog.DiscardHandler))); err != nil {
				t.Error(err)
			}
		})
	}
	defer func() { stop(); wg.Wait(); _ = c.Close() }() // the test is over
	for _, n := range []string{"0", "1"} {
		id := history.InstanceID("p" + n)
		if _, err := c.Start(ctx, "Paint", []byte(n), client.WithID(id)); err != nil {
			t.Fatal(err)
		}
		if _, err := c.Wait(ctx, id); err != nil {
			t.Fatal(err)
		}
	}

	output := func(line string) string { return exits(t, cli.ExitOK, line+" --address "+address) }
	hasWords(t, output("status p1"), "Release v1 Other releases v2")
	hasWords(t, output("list --release v2 -o json"), `"p1"`, `"otherReleases"`)
	hasWords(t, output("why p1"), "Release v1 of your code", "ran on release v2")
	hasWords(t, output("timeline p1"), "failed, release v2", "attempt 1 on painter, release v2")
	hasWords(t, output("list --release v3"), "worker.WithProgram")
	for view, want := range map[string][]string{
		"instance?id=p1":              {`release=v1">v1</a>`, `release=v2">v2</a>`, "on painter, release v2"},
		"instances?release=v2":        {`name="release" value="v2"`, "p1"},
		"act?action=purge&release=v2": {"Changes 1 instance", `name="release" value="v2"`},
	} {
		r, w := httptest.NewRequest(http.MethodGet, "http://localhost/"+view, nil), httptest.NewRecorder()
		r.RemoteAddr = "127.0.0.1:1"
		console.New(c).ServeHTTP(w, r)
		hasWords(t, html.UnescapeString(w.Body.String()), want...)
	}
	exits(t, cli.ExitUsage, "purge --status failed --release= --address "+address)
	output("purge --release v2 --expect 1")
	hasWords(t, output("job list -o json"), "--release v2")
	t.Setenv("REPRISE_RELEASE", "0.5")
	hasWords(t, output("list --name Paint"), "p0", "REPRISE_RELEASE has no effect")
}
