//go:build long

package javascript

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"regexp"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/embedded"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/testing/dose"
	"github.com/reprise-run/reprise/internal/testing/releases"
)

// TestMCP runs mcp.test.ts against a node on which one run waits in a back-off, and another one has failed.
func TestMCP(t *testing.T) {
	dose.FullOnly(t, "builds the program, and starts Node.js")
	p, program := project(t), releases.Program(t, "cmd/reprise")
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()

	var charges atomic.Int32
	var tried sync.Map
	log := slog.New(slog.DiscardHandler)
	r := reprise.NewRegistry(reprise.WithLogger(log))
	charge, ship := reprise.NewActivity[string, int32]("charge"), reprise.NewActivity[string, int32]("ship", reprise.Retry(2, time.Hour))
	reprise.Bind(r, charge, func(context.Context, string) (int32, error) { return charges.Add(1), nil })
	reprise.Bind(r, ship, func(_ context.Context, parcel string) (int32, error) {
		down := errors.New("the carrier is down")
		if _, again := tried.LoadOrStore(parcel, true); again {
			return 0, nil
		} else if parcel == "broken" {
			return 0, reprise.NonRetryable(down)
		}
		return 0, down
	})
	order := reprise.NewOrchestrator[string, int32]("order")
	reprise.Bind(r, order, func(o *reprise.Orchestration, parcel string) (int32, error) {
		if _, err := charge.Call(o, parcel); err != nil {
			return 0, err
		}
		return ship.Call(o, parcel)
	})

	dir, callers := t.TempDir(), "callers:\n"
	for _, role := range []string{"read", "operate"} {
		callers += fmt.Sprintf("  - {name: %s, token: 'sha256:%x', roles: {default: %[1]s}}\n", role, sha256.Sum256([]byte(tokenOf(role))))
		must(t, os.WriteFile(filepath.Join(dir, role), []byte(tokenOf(role)), 0o600))
	}
	config := cluster.Config{Name: "n", DataDir: t.TempDir(), APIAddr: "127.0.0.1:0", Partitions: 1, Logger: log, AccessFile: filepath.Join(dir, "access.yaml")}
	must(t, os.WriteFile(config.AccessFile, []byte(callers), 0o600))
	node, err := embedded.Start(ctx, config, r)
	must(t, err)
	defer func() { must(t, node.Stop(context.Background())) }()
	must(t, node.Ready(ctx))
	_, err = node.Client().Start(ctx, "order", []byte(`"late"`), client.WithID("stuck"))
	must(t, err)
	_, err = node.Client().Start(ctx, "order", []byte(`"broken"`), client.WithID("failed"))
	must(t, err)
	if in, err := node.Client().Wait(ctx, "failed"); in.Status != history.Failed {
		t.Fatalf("the run is %v: %v", in.Status, err)
	}

	agent := p.Command(ctx, "--test", "--test-reporter=spec", "--test-timeout=120000", "mcp.test.ts")
	agent.Env = append(os.Environ(), "NODES="+node.APIAddr(), "TOKENS="+dir, "REPRISE_BINARY="+program)
	if report := output(t, agent); !regexp.MustCompile(` pass [1-9]`).Match(report) {
		t.Errorf("no test has run:\n%s", report)
	}
	if n := charges.Load(); n != 2 {
		t.Errorf("two orders were charged %d times", n)
	}
}

func tokenOf(role string) string { return "a-token-for-this-test-with-the-role-" + role }
