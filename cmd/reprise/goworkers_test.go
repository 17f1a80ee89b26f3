//go:build long

package main

import (
	"context"
	"fmt"
	"html"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/cmd/reprise/internal/cli"
	"github.com/reprise-run/reprise/cmd/reprise/internal/instances"
	"github.com/reprise-run/reprise/console"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/worker"
)

func hasWords(t *testing.T, got string, want ...string) {
	t.Helper()
	for _, text := range want {
		if !strings.Contains(strings.Join(strings.Fields(got), " "), text) {
			t.Errorf("%q is missing in %s", text, got)
		}
	}
}

// All tools show a Go worker with its release and labels.
func TestGoWorkersAreShown(t *testing.T) {
	address := openRestaurant(t)
	c, err := client.Dial([]string{address})
	if err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(t.Context())
	paint, brush := reprise.NewOrchestrator[int, int]("Paint"), reprise.NewActivity[int, int]("brush")
	r, begun := reprise.NewRegistry(), make(chan struct{}, 1)
	reprise.Bind(r, paint.Version("2"), func(o *reprise.Orchestration, n int) (int, error) { return brush.Call(o, n) })
	reprise.Bind(r, brush, func(context.Context, int) (int, error) {
		begun <- struct{}{}
		<-ctx.Done()
		return 0, nil
	})
	var wg sync.WaitGroup
	wg.Go(func() {
		if err := worker.Run(ctx, c, r, worker.WithName("painter"), worker.WithProgram("1.7"), worker.WithActivities(8),
			worker.WithLabels(map[string]string{"gpu": "yes"}), worker.WithLogger(slog.New(slog.DiscardHandler))); err != nil {
			t.Error(err)
		}
	})
	defer func() { stop(); wg.Wait(); _ = c.Close() }() // the test is over
	if _, err := c.Start(ctx, "Paint", []byte("1"), client.WithID("p1"), client.WithVersion("2")); err != nil {
		t.Fatal(err)
	}
	<-begun

	output := func(line string) string { return exits(t, cli.ExitOK, line+" --address "+address) }
	for !strings.Contains(output("why p1"), "has been running") { // the leader may hear of it later than the worker
		time.Sleep(10 * time.Millisecond)
	}
	hasWords(t, output("workers"), "painter n 1.7 ready", "1/8", "Workers: 1 of release 1.7 with gpu=yes", "orchestrators: Paint@2; activities: brush")
	hasWords(t, output("workers -o json"), `"program": "1.7"`, `"state": "ready"`, `"gpu": "yes"`, `"Paint": [ "2" ]`, `"running": 1, "limit": 8`)
	hasWords(t, output("now"), "Workers: 1 of release 1.7 with gpu=yes")
	hasWords(t, output("now -o json"), `"goWorkers": [ { "program": "1.7"`)
	hasWords(t, output("why p1"), `on worker "painter"`, "release 1.7 and the labels gpu=yes")
	hasWords(t, output("why p1 -o json"), `"onGoWorker": true, "worker": "painter"`)
	hasWords(t, output("start other"), "no node or worker has code")
	if got := output("start Paint --version 3 --id p2"); got != "p2\n" {
		t.Errorf("a start for a Go worker prints %q", got)
	}
	hasWords(t, output("releases"), "There is no canary", "1.7 1 1 0.0% (0 of 1) no: it has open runs")
	hasWords(t, output("canary 1.8 12.5%"), "The canary 1.8 gets 12.5% of the new runs. It stops itself", `no worker of release "1.8" is connected yet`)
	hasWords(t, output("releases -o json"), `"release": "1.8", "percent": 12.5, "autoStop": true`, `"needed": "it has open runs"`)
	for _, wrong := range []string{"canary", "canary 1.8", "canary 1.8 101", "canary 1.8 NaN", "canary 1.8 5 --end"} {
		exits(t, cli.ExitUsage, wrong+" --address "+address)
	}
	visitConsole(t, c, http.StatusOK, "act?action=canary", url.Values{"release": {"1.8"}, "percent": {"30"}})
	for view, want := range map[string][]string{
		"releases":       {"The canary 1.8 gets 30%", "No: it has open runs", "End the canary"},
		"":               {"Workers</a>: 1 of release 1.7 with gpu=yes"},
		"code":           {"Release 1.7", "Labels gpu=yes", "<td>painter", "1 of 8", `<td>brush<td><a href="#workers">1 worker`},
		"instance?id=p1": {`on worker "painter"`},
	} {
		r, w := httptest.NewRequest(http.MethodGet, "http://localhost/"+view, nil), httptest.NewRecorder()
		r.RemoteAddr = "127.0.0.1:1"
		console.New(c).ServeHTTP(w, r)
		hasWords(t, html.UnescapeString(w.Body.String()), want...)
	}
	output("canary 1.8 20 --auto-stop=false")
	if got := output("canary 1.8 40"); !strings.Contains(got, "gets 40%") || strings.Contains(got, "stops itself") {
		t.Errorf("another share of a canary that does not stop itself: %s", got)
	}

	exits(t, cli.ExitUsage, "withdraw --address "+address)
	hasWords(t, output("withdraw 1.8"), "The release 1.8 is withdrawn")
	for _, flag := range []string{"", " --move", " --undo"} {
		hasWords(t, exits(t, cli.ExitNotFound, "withdraw 1.9 --address "+address+flag), `no such release: "1.9"`, `["1.7"]`)
	}
	visitConsole(t, c, http.StatusNotFound, "act", url.Values{"action": {"withdraw"}, "release": {"1.9"}})
	output("canary 1.9 0")
	visitConsole(t, c, http.StatusSeeOther, "act", url.Values{"action": {"withdraw"}, "release": {"1.9\u00a0"}})
	hasWords(t, output("canary --end"), "There is no canary")
	exits(t, cli.ExitUsage, "withdraw 1.8 --move --undo --address "+address)
	if got := output("withdraw 1.8 --move"); !strings.Contains(got, "other releases take its runs") || strings.Contains(got, "no worker") {
		t.Errorf("the move from a withdrawn release: %s", got)
	}
	visitConsole(t, c, http.StatusSeeOther, "act", url.Values{"action": {"move-runs"}, "release": {"1.9"}})
	hasWords(t, output("releases"), "1.8 0 0 - yes: it is withdrawn", "1.9 0 0 - yes: it is withdrawn")
	visitConsole(t, c, http.StatusSeeOther, "act", url.Values{"action": {"readmit"}, "release": {"1.8"}})
	hasWords(t, output("withdraw 1.9 --undo -o json"), `"release": "1.9", "withdrawn": false`)
	if got := output("releases"); strings.Contains(got, "withdrawn") {
		t.Errorf("after both were readmitted: %s", got)
	}
}

// An instance that was started before its worker is stored as parked until its first turn has ended.
func TestTheFirstBreakpointIsNoLackOfWorkers(t *testing.T) {
	_, stopNode := startDev(t)
	defer stopNode()
	output := func(line string) string { return exits(t, cli.ExitOK, line) }
	await := func(want string) {
		for !strings.Contains(output("status a"), want) {
			time.Sleep(20 * time.Millisecond)
		}
	}
	output("start early --id a")
	await("Parked")

	c, err := client.Dial([]string{os.Getenv("REPRISE_ADDRESS")})
	if err != nil {
		t.Fatal(err)
	}
	r, breakpoint := reprise.NewRegistry(), make(chan struct{})
	reprise.Bind(r, reprise.NewOrchestrator[reprise.None, int]("early"), func(*reprise.Orchestration, reprise.None) (int, error) {
		<-breakpoint //reprisevet:ignore it stands for a debugger
		return 7, nil
	})
	ctx, stop := context.WithCancel(t.Context())
	var wg sync.WaitGroup
	wg.Go(func() {
		if err := worker.Run(ctx, c, r, worker.WithLogger(slog.New(slog.DiscardHandler))); err != nil {
			t.Error(err)
		}
	})
	defer func() { stop(); wg.Wait(); _ = c.Close() }() // the test is over
	await("has been running")
	hasWords(t, output("list"), "waits for an episode that has been running")
	hasWords(t, output("now"), "waits for its turn on a worker", "a worker has connected")
	hasWords(t, output("why a"), "its code has been running", "It runs on worker")
	if got := output("status a"); strings.Contains(got, "Parked") {
		t.Error(got)
	}
	close(breakpoint)
	hasWords(t, output("wait a"), "7")
}

func TestManyGoWorkersAreSummedUp(t *testing.T) {
	all := []history.Worker{{Name: "script", Agent: "js"}}
	for i := range 200 {
		about := history.GoWorker{Program: strings.Repeat("0a", 16), Stopping: i < 3}
		if i >= 198 {
			about = history.GoWorker{Program: "new\x1b[2J", Withheld: map[string]string{"order": "it would park 7"}}
		}
		all = append(all, history.Worker{
			Name: fmt.Sprint("w", i), Go: &about, Names: &[history.WorkKinds][]string{1: {"charge"}}, Limits: [...]int{9, 10, 9}, Running: [...]int{0, 1, 0},
		})
	}
	var out strings.Builder
	if err := instances.PrintWorkers(&cli.Program{Stdout: &out}, all); err != nil {
		t.Fatal(err)
	}
	lines := strings.Split(out.String(), "\n")
	hasWords(t, lines[1], "script js")
	hasWords(t, strings.Join(lines[len(lines)-12:], "\n"), "198 of release 0a0a0a0a0a0a (3 stopping)", "198/1980", `"order" has not passed preflight on 2 of 2: it would park 7`)
	if strings.Count(out.String(), "charge") != 2 || strings.Contains(out.String(), "\x1b") {
		t.Errorf("names are repeated, or a worker controls the terminal:\n%q", out.String())
	}
}
