//go:build long

package embedded_test

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/embedded"
)

// The generated programs look for payloads in other lines. They have no preflight, and no query of code that does not fit.
func TestBadReleaseLogsNoPayload(t *testing.T) {
	var logged log
	config := consoleConfig(t)
	config.Logger = slog.New(slog.NewJSONHandler(&logged, &slog.HandlerOptions{Level: slog.LevelDebug}))
	total := reprise.NewQuery[reprise.None, int]("total")
	release := func(step string, until func(*client.Client) bool, options ...reprise.RegistryOption) {
		t.Helper()
		r, pay := reprise.NewRegistry(options...), reprise.NewActivity[string, string](step)
		reprise.Bind(r, pay, func(context.Context, string) (string, error) { return "", reprise.ErrPending })
		reprise.Bind(r, greet, func(o *reprise.Orchestration, card string) (string, error) {
			total.Handle(o, func(reprise.None) (int, error) { return 0, nil })
			return pay.Call(o, card)
		})
		config.Program = step
		node, err := embedded.Start(t.Context(), config, r)
		if err != nil {
			t.Fatal(err)
		}
		for end := time.Now().Add(time.Minute); !until(node.Client()); time.Sleep(20 * time.Millisecond) { // nothing signals a log line
			if time.Now().After(end) {
				t.Errorf("release %s has logged %s", step, &logged)
				break
			}
		}
		if err := node.Stop(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	release("charge", func(c *client.Client) bool {
		if _, err := client.Run(t.Context(), c, greet, "VISA", client.WithID("a")); err != nil && !errors.Is(err, client.ErrExists) {
			t.Fatal(err)
		}
		_, err := client.Query(t.Context(), c, "a", total, reprise.None{})
		return err == nil
	})
	callerIsTold := func(c *client.Client) bool {
		_, err := client.Query(t.Context(), c, "a", total, reprise.None{})
		return err != nil && strings.Contains(err.Error(), "VISA")
	}
	release("debit", callerIsTold)
	release("charge", callerIsTold, reprise.WithCodec(upside{reprise.JSON})) // its error quotes the value
	config.Preflight = true
	release("refund", func(*client.Client) bool {
		return strings.Contains(logged.String(), `"decided":"TaskScheduled \"refund\""`)
	})
	for line := range strings.Lines(logged.String()) {
		if strings.Contains(line, "VISA") {
			t.Errorf("a line has the payload: %s", line)
		}
	}
}
