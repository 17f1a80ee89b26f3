//go:build long

package console_test

import (
	"context"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/console"
	"github.com/reprise-run/reprise/encryption"
	"github.com/reprise-run/reprise/internal/envelope"
	"github.com/reprise-run/reprise/reprisetest"
	"github.com/reprise-run/reprise/timeline"
)

func panicBelow(calls int) {
	if calls == 0 {
		panic("card 4242")
	}
	panicBelow(calls - 1)
}

func TestStackOfARetriedPanic(t *testing.T) {
	codec, err := encryption.FromText("encrypt " + envelope.NewKey())
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		encrypted bool
		calls     int
		shown     string
	}{{false, 60, "panic_test.go:"}, {true, 1, "panic_test.go:"}, {true, 60, "has panicked"}} {
		synctest.Test(t, func(t *testing.T) {
			r, fragile := reprise.NewRegistry(), reprise.NewActivity[string, string]("fragile", reprise.Retry(3, time.Hour))
			if c.encrypted {
				r = reprise.NewRegistry(reprise.WithCodec(codec))
			}
			reprise.Bind(r, fragile, func(context.Context, string) (string, error) { panicBelow(c.calls); return "", nil })
			reprise.Bind(r, order, func(o *reprise.Orchestration, in string) (string, error) { return fragile.Call(o, in) })
			cluster := reprisetest.Start(t, r).Client()
			s := &site{t, cluster.InTaskHub("shop"), console.New(cluster)}
			_, err := client.Run(t.Context(), s.client, order, "", client.WithID("o1"))
			s.must(err)
			s.expect(s.ask(approval, nil), http.StatusOK, c.shown)
			_, links, _ := s.steps()
			s.expect(s.ask(links[0], nil), http.StatusOK, `id="step-panic"`)
			line, err := s.client.Timeline(t.Context(), "o1", timeline.Query{})
			s.must(err)
			if p := line.Rows[0].Panic; p.Bytes() > 2500 || c.encrypted && (p.Stack != "" || strings.Contains(p.Message+string(p.Data), "card 4242")) {
				t.Errorf("%+v: the cluster has stored %+v", c, p)
			}
		})
	}
}
