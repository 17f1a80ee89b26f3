//go:build long

package main

import (
	"context"
	"log/slog"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/cluster/server"
	"github.com/reprise-run/reprise/cmd/reprise/internal/cli"
	"github.com/reprise-run/reprise/cmd/reprise/internal/instances"
)

// overloadedCluster refuses every start.
type overloadedCluster struct{ *backend }

func (overloadedCluster) StartInstance(context.Context, api.StartRequest) (api.StartAnswer, error) {
	return api.StartAnswer{}, &api.OverloadError{Reason: "much waits", RetryAfter: time.Minute}
}

func TestStartUnderOverload(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	s := server.NewFor(overloadedCluster{&backend{}}, server.Config{Logger: slog.New(slog.DiscardHandler)})
	go func() { _ = s.Serve(l) }() // ends with Stop
	t.Cleanup(func() { s.Stop(t.Context()) })
	c, err := client.Dial([]string{l.Addr().String()}, client.WithOverloadWait(0))
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	_, err = c.Start(t.Context(), "o", nil)
	if cli.ExitCode(err) != cli.ExitUnreachable || !strings.HasSuffix(err.Error(), "(much waits); nothing was done; try again in 1m0s") {
		t.Errorf("exit code %d: %v", cli.ExitCode(err), err)
	}
	if after, _, refused := instances.WhenToRetry(err); !refused || after != time.Minute {
		t.Errorf("an import goes on: %v, after %v", refused, after)
	}
}
