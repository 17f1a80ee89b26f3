//go:build long

package main

import (
	"bytes"
	"context"
	"strings"
	"testing"

	"github.com/reprise-run/reprise/cmd/reprise/internal/cli"
	"github.com/reprise-run/reprise/internal/freeaddr"
)

// An empty directory may be a volume that is not mounted. So only an operator can say that the cluster is new.
func TestServerCreatesNoClusterByItself(t *testing.T) {
	line := "server --name n1 --partitions 1 --data-dir " + t.TempDir()
	for _, flag := range []string{"peer-addr", "gossip-addr", "api-addr"} {
		address, err := freeaddr.Loopback()
		if err != nil {
			t.Fatal(err)
		}
		line += " --" + flag + " " + address
		t.Setenv("REPRISE_ADDRESS", address)
	}
	whileItRuns := func(commands func()) (log string) {
		ctx, stop := context.WithCancel(t.Context())
		var stderr screen
		ended := make(chan int)
		go func() { ended <- run(ctx, strings.Fields(line), nil, new(bytes.Buffer), &stderr) }()
		defer func() { stop(); <-ended; log = stderr.text.String() }()
		commands()
		return ""
	}
	const advice = "reprise cluster create --nodes 1"
	log := whileItRuns(func() {
		if got := exits(t, cli.ExitOK, "cluster create --nodes 1 --timeout 2m"); !strings.Contains(got, "Created cluster") {
			t.Errorf("the server did not wait: %s", got)
		}
	})
	if !strings.Contains(log, "not mounted") || !strings.Contains(log, advice) {
		t.Errorf("the log does not say what to do: %s", log)
	}
	if log = whileItRuns(func() { exits(t, cli.ExitOK, "list --timeout 2m") }); strings.Contains(log, advice) {
		t.Errorf("with its data: %s", log)
	}
}
