//go:build long

package main

import (
	"html"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"

	"github.com/reprise-run/reprise"
	dt "github.com/reprise-run/reprise/api/durabletask"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/cmd/reprise/internal/cli"
	"github.com/reprise-run/reprise/console"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/wire"
	"github.com/reprise-run/reprise/preflight"
)

// beginOnWorker connects the worker "painter", and lets it begin the instance "s1". That signals an entity, which
// leaves a note of the SDK in the history, and then waits.
func beginOnWorker(t *testing.T, address string) *client.Client {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	c, err := client.Dial([]string{address})
	must(err)
	conn, err := grpc.NewClient(address, grpc.WithTransportCredentials(insecure.NewCredentials()))
	must(err)
	t.Cleanup(func() { must(conn.Close()); must(c.Close()) })
	sidecar, ctx := dt.NewTaskHubSidecarServiceClient(conn), metadata.AppendToOutgoingContext(t.Context(), "workerid", "painter")
	items, err := sidecar.GetWorkItems(ctx, &dt.GetWorkItemsRequest{
		MaxConcurrentOrchestrationWorkItems: 7, WorkItemFilters: &dt.WorkItemFilters{Orchestrations: []*dt.OrchestrationFilter{{Name: "Script"}}},
	})
	must(err)
	_, err = c.Start(t.Context(), "Script", nil, client.WithID("s1"))
	must(err)
	var item *dt.WorkItem
	for item.GetOrchestratorRequest() == nil {
		item, err = items.Recv()
		must(err)
	}
	signal := &dt.SendEntityMessageAction{EntityMessageType: &dt.SendEntityMessageAction_EntityOperationSignaled{
		EntityOperationSignaled: &dt.EntityOperationSignaledEvent{RequestId: "r", Operation: "fill", TargetInstanceId: wire.FromText("@jar@1")},
	}}
	_, err = sidecar.CompleteOrchestratorTask(ctx, &dt.OrchestratorResponse{InstanceId: "s1", CompletionToken: item.CompletionToken, Actions: []*dt.OrchestratorAction{
		{Id: 1, OrchestratorActionType: &dt.OrchestratorAction_SendEntityMessage{SendEntityMessage: signal}},
	}})
	must(err)
	_, err = c.WaitStart(t.Context(), "s1")
	must(err)
	return c
}

// All tools show the same instance of a worker.
func TestWorkers(t *testing.T) {
	address := openRestaurant(t)
	has := func(got string, want ...string) {
		t.Helper()
		for _, text := range want {
			if !strings.Contains(strings.Join(strings.Fields(got), " "), text) {
				t.Errorf("%q is missing in %s", text, got)
			}
		}
	}
	output := func(code int, line string) string { return exits(t, code, line+" --address "+address) }
	c := beginOnWorker(t, address)
	has(output(cli.ExitOK, "workers"), "painter n grpc-go", "0/7", "orchestrators: script")
	has(output(cli.ExitOK, "workers -o json"), `"name": "painter"`, `"answered": "20`, `"limit": 7`, `"script": []`)
	has(output(cli.ExitOK, "workers -o json --task-hub patio")[:2], "[]")
	has(output(cli.ExitOK, "code"), "WORKERS Script - 1 0 1")
	has(output(cli.ExitOK, "status s1"), "Runs on a worker; connected: painter", "an event, probably")
	has(output(cli.ExitOK, "status s1 -o json"), `"onWorker": true, "workers": [ "painter" ]`)
	has(output(cli.ExitOK, "raise s1 go --dry-run"), "Its worker gets the event")
	for _, line := range []string{"history s1", "history s1 --limit 9", "timeline s1"} {
		has(output(cli.ExitOK, line), "fill")
	}
	has(output(cli.ExitRefused, "stack s1"), "which cannot tell where it waits")
	has(output(cli.ExitRefused, "fork s1 --event 3"), "runs on a worker")
	has(output(cli.ExitRefused, "repro s1 --dir "+t.TempDir()), "runs on a worker")

	for view, want := range map[string][]string{
		"code":           {">1 worker<", "<td>painter", "0 of 7", "orchestrators: script"},
		"instance?id=s1": {"worker</a>: painter", "an event, probably", "Raise an event"},
		"instances":      {"waits for an event, probably"},
	} {
		r, w := httptest.NewRequest(http.MethodGet, "http://localhost/"+view, nil), httptest.NewRecorder()
		r.RemoteAddr = "127.0.0.1:1"
		console.New(c).ServeHTTP(w, r)
		has(html.UnescapeString(w.Body.String()), want...)
	}

	port := reprise.NewRegistry()
	reprise.Bind(port, reprise.NewOrchestrator[int, int]("Script"), func(*reprise.Orchestration, int) (int, error) { return 0, nil })
	if _, err := preflight.Run(t.Context(), c, port); err != nil {
		t.Errorf("preflight of a Go program with the same name: %v", err)
	}

	has(output(cli.ExitOK, "start other"), "no node or worker has code")
	if got := output(cli.ExitOK, "start Script --id s2"); got != "s2\n" {
		t.Errorf("a start for a worker prints %q", got)
	}
	if got := cli.UnboundNote(nil, []history.Worker{{}}, "other", "it waits"); got != "" {
		t.Errorf("a start for a worker without filters prints %q", got)
	}
}
