//go:build long

package console_test

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/console"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/reprisetest"
)

func TestOperatorSeesAStepThatOutlastsItsGrace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := reprise.NewRegistry()
		reprise.Bind(r, step, func(context.Context, string) (string, error) { time.Sleep(time.Minute); return "", nil })
		reprise.Bind(r, order, func(o *reprise.Orchestration, _ string) (string, error) {
			_, err := reprise.Race(o, step.Start(o, ""), o.Timer(time.Second))
			return "", err
		})
		c, mux := reprisetest.Start(t, r).Client(), http.NewServeMux()
		mux.Handle("/admin/flows/", console.New(c))
		s := &site{t, c.InTaskHub("shop"), mux}
		_, err := client.Run(t.Context(), s.client, order, "", client.WithID("o1"))
		s.must(err)

		time.Sleep(10 * time.Second)
		s.expect(s.ask(approval, nil), http.StatusOK, "canceled, waiting for its outcome until")
		answer, err := s.client.Why(t.Context(), "o1")
		if s.must(err); !strings.Contains(answer.String(), "to report its outcome") || !strings.Contains(fmt.Sprint(answer.Advice), "reprise resolve o1 1") {
			t.Error(answer)
		}

		time.Sleep(time.Minute)
		s.expect(s.ask(approval, nil), http.StatusOK, "must check</h2><ul><li>the outcome of activity")
		s.expect(s.ask("?hub=shop", nil), http.StatusOK, "person must check a step")
		s.expect(s.ask("instances?hub=shop", nil), http.StatusOK, "to check: the outcome of activity")
		purge, err := s.client.Preview(t.Context(), "o1", history.Change{Action: history.Purge})
		if s.must(err); !strings.Contains(fmt.Sprint(purge.Consequences), "are forgotten: the outcome of activity") {
			t.Error(purge.Consequences)
		}

		_, err = s.client.Restart(t.Context(), "o1", client.AllowRepeats())
		s.must(err)
		s.expect(s.ask(approval, nil), http.StatusOK, "See its history")
		s.expect(s.ask(approval, nil), http.StatusOK, "Idempotency key <code>shop/o1/")
		early := s.dialog("id=o1&action=dismiss&kind=check", "(the outcome of activity")
		time.Sleep(time.Minute) // simulated; the run lists another step
		s.expect(s.ask("act", early), http.StatusConflict, "has changed since you opened the page")
		s.confirm(s.dialog("id=o1&action=dismiss&kind=check", "No longer listed"), "o1")
		s.dialog("id=o1&action=dismiss&kind=check", "There is nothing to dismiss.")
	})
}
