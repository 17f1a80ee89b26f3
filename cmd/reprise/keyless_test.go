//go:build long

package main

import (
	"context"
	"errors"
	"log/slog"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/cmd/reprise/internal/cli"
	"github.com/reprise-run/reprise/embedded"
	"github.com/reprise-run/reprise/internal/freeaddr"
)

// openBilling starts a node whose code encrypts, and returns the flag for its key.
func openBilling(t *testing.T) (withKey string) {
	key, log := filepath.Join(t.TempDir(), "payload.key"), slog.New(slog.DiscardHandler)
	exits(t, cli.ExitOK, "payload-key create "+key)
	r := reprise.NewRegistry(reprise.WithCodec(orPanic(cli.PayloadCodec(key))), reprise.WithLogger(log))
	charge := reprise.NewActivity[int, int]("charge")
	reprise.Bind(r, charge, func(context.Context, int) (int, error) { return 0, errors.New("the bank is closed") })
	reprise.Bind(r, reprise.NewOrchestrator[int, int]("bill"), func(o *reprise.Orchestration, cents int) (int, error) {
		return charge.Call(o, cents)
	})
	reprise.Bind(r, reprise.NewOperation[int, int](reprise.NewEntity[int]("account"), "book"), func(*reprise.EntityContext, *int, int) (int, error) {
		return 0, errors.New("no funds")
	})
	node := orPanic(embedded.Start(t.Context(), cluster.Config{
		Name: "n1", DataDir: t.TempDir(), Partitions: 1, Logger: log,
		APIAddr: orPanic(freeaddr.Loopback()), PeerAddr: orPanic(freeaddr.Loopback()), GossipAddr: orPanic(freeaddr.Loopback()),
	}, r))
	t.Cleanup(func() { _ = node.Stop(context.Background()) }) // it has nobody to hand over to
	if err := node.Ready(t.Context()); err != nil {
		t.Fatal(err)
	}
	t.Setenv("REPRISE_ADDRESS", node.APIAddr())
	return " --payload-key " + key
}

// onceItPrints repeats a command until its output has the text, and returns that output.
func onceItPrints(t *testing.T, line, text string) string {
	t.Helper()
	for end := time.Now().Add(time.Minute); ; time.Sleep(10 * time.Millisecond) { // the node works in real time
		got := try(t, "", strings.Fields(line)...)
		if strings.Contains(got.stdout, text) {
			return got.stdout
		} else if time.Now().After(end) {
			t.Fatalf("%s lacks %q: %+v", line, text, got)
		}
	}
}

func TestStartWithoutTheKeyIsRefused(t *testing.T) {
	withKey := openBilling(t)
	for _, line := range []string{"start bill --input 42", "start bill --id a --once --input 42", "start bill --id b --raise paid --data 42"} {
		if got := try(t, "", strings.Fields(line)...); got.code != cli.ExitRefused || !strings.Contains(got.stderr, "--accept-plain") {
			t.Errorf("%s: %+v", line, got)
		}
		exits(t, cli.ExitOK, line+withKey)
	}
}

func TestKeyShowsWhyAnActivityIsRetried(t *testing.T) {
	withKey := openBilling(t)
	exits(t, cli.ExitOK, "start bill --id a --input 42"+withKey)
	if out := onceItPrints(t, "why a", `failed: "encrypted"`); !strings.Contains(out, "reprise timeline a --payload-key FILE") {
		t.Errorf("why does not say how to read the error:\n%s", out)
	}
	if out := try(t, "", strings.Fields("timeline a"+withKey)...).stdout; !strings.Contains(out, `failed: "the bank is closed"`) {
		t.Errorf("with the key:\n%s", out)
	}
	if out := try(t, "", "timeline", "a", "-o", "json").stdout; strings.Contains(out, "the bank") || strings.Contains(out, "panic") {
		t.Errorf("without the key:\n%s", out)
	}
}

func TestDecryptedInputIsNotCut(t *testing.T) {
	withKey := openBilling(t)
	exits(t, cli.ExitOK, "signal @account@ann book --data 42"+withKey)
	if out := onceItPrints(t, "unhandled -o json"+withKey, "no funds"); !strings.Contains(out, `"input":42,"inputBytes":2,"reason"`) {
		t.Errorf("got %s", out)
	}
}
