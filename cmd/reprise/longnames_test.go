//go:build long

package main

import (
	"errors"
	"io"
	"net/http"
	"strings"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/reprise-run/reprise/api/durabletask"
	"github.com/reprise-run/reprise/cmd/reprise/internal/cli"
)

// A refusal names its cause, and does not repeat an oversized value.
func TestRefusalsOfHugeNamesAreShort(t *testing.T) {
	n, stop := startIn(t, t.TempDir())
	defer stop()
	t.Setenv("REPRISE_ADDRESS", n.APIAddr())
	exits(t, cli.ExitOK, "start order --id i --timeout 2m")
	huge := strings.Repeat("a b ", 50_000)
	check := func(what, text, cause string) {
		t.Helper()
		if len(text) > 2000 || !strings.Contains(text, cause) {
			t.Errorf("%s: %d bytes, want few with %q: %.100s … %s", what, len(text), cause, text, text[max(0, len(text)-200):])
		}
	}
	for _, line := range []string{
		"raise i _", "raise _ e", "update i _", "query i _", "signal @e@1 _", "call @e@1 _", "start _", "start order --id _", "status _",
		"start order --raise _ --id j", "schedule show _", "queue show _", "limiter show _", "job show _", "tail i _", "cluster drain _",
	} {
		args := strings.Fields(line + " --timeout 20s")
		for i := range args {
			args[i] = strings.Replace(args[i], "_", huge, 1)
		}
		got := try(t, "", args...)
		if check(line, got.stderr, "reprise: "); got.code == cli.ExitOK {
			t.Errorf("%s is not refused", line)
		}
	}

	conn, err := grpc.NewClient(n.APIAddr(), grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	_, err = durabletask.NewTaskHubSidecarServiceClient(conn).RaiseEvent(t.Context(), &durabletask.RaiseEventRequest{InstanceId: "i", Name: huge})
	if err == nil {
		t.Fatal("gRPC takes the event")
	}
	check("gRPC", err.Error(), "has 200000 bytes")

	api := strings.TrimSuffix(n.ConsoleURL(), "console/") + "runtime/webhooks/durabletask/"
	for _, path := range []string{"instances/i/raiseEvent/_", "orchestrators/_", "instances/_/terminate"} {
		answer, err := http.Post(api+strings.Replace(path, "_", strings.Repeat("a", 20_000), 1), "application/json", strings.NewReader("1"))
		if err != nil {
			t.Fatal(err)
		}
		body, err := io.ReadAll(answer.Body)
		if err := errors.Join(err, answer.Body.Close()); err != nil {
			t.Fatal(err)
		}
		check(path, string(body), `"message"`)
	}
}
