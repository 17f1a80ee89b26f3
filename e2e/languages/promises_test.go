//go:build long

package languages

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
)

// TestPromisesHoldForAllCallers lets each language call an activity of each, without the options of its binding.
func TestPromisesHoldForAllCallers(t *testing.T) {
	const hub = "promises"
	w, r := newWorld(t), reprise.NewRegistry()
	bank := reprise.NewLimiter("go.bank", reprise.AtMost(100, time.Second))
	pay := reprise.NewActivity[string, reprise.None]("go.pay", reprise.AtMostOnce(), reprise.Uses(bank))
	reprise.Bind(r, pay, func(context.Context, string) (reprise.None, error) {
		return reprise.None{}, errors.New("the connection was reset")
	})
	reprise.Bind(r, payerIn(inGo), func(o orchestration, language string) (reprise.None, error) {
		return reprise.NewActivity[string, reprise.None](language+".pay").Call(o, "rent")
	})
	c := w.dial(t, hub)
	serveGo(t, c, r, inGo)
	w.serveGuest(t, node(t, "typescript", "test/table/promises.ts"), hub)
	w.serveGuest(t, python(t, "python/tests", "-m", "table.promises"), hub)

	for _, caller := range allLanguages {
		for _, callee := range allLanguages {
			t.Run(caller+" calls "+callee, func(t *testing.T) {
				ctx, cancel := context.WithTimeout(t.Context(), patience)
				defer cancel()
				run, err := client.Run(ctx, c, payerIn(caller), callee)
				check(t, err)
				if _, err := run.Result(ctx); !errors.Is(err, reprise.ErrOutcomeUnknown) {
					t.Fatalf("got %v, want an unknown outcome", err)
				}
				for e, err := range run.History(ctx) {
					check(t, err)
					if failed, ok := e.Body.(*history.TaskFailed); ok && failed.Failure.Activity.Attempts != 1 {
						t.Errorf("%d attempts", failed.Failure.Activity.Attempts)
					}
				}
				if in, err := run.Status(ctx); err != nil || len(in.ToCheck) != 1 {
					t.Errorf("to check: %v, %v", in.ToCheck, err)
				}
				_, err = c.Limiters().Get(ctx, history.LimiterQuery{Limiter: callee + ".bank"}) // it exists once a call has asked for a permit
				check(t, err)
			})
		}
	}
}

func payerIn(language string) reprise.Orchestrator[string, reprise.None] {
	return reprise.NewOrchestrator[string, reprise.None](language + ".payer")
}
