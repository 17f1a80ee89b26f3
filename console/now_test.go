//go:build long

package console_test

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/console"
	"github.com/reprise-run/reprise/embedded"
	"github.com/reprise-run/reprise/history"
)

func TestNowShowsAPausedQueue(t *testing.T) {
	withSite(t, func(s *site) {
		ctx, q := s.t.Context(), reprise.NewQueue("builds", reprise.InAll(1))
		_, err := s.client.Queues().Change(ctx, history.QueueChange{Queue: q.Name(), Declared: new(q.Limits()), Paused: new(true)})
		s.must(err)
		_, err = s.client.Start(ctx, "build", nil, client.InQueue(q, ""))
		s.must(err)
		time.Sleep(time.Second) // simulated; the run reaches its queue
		s.expect(s.ask("?hub=shop", nil), http.StatusOK, `Queue "builds" is paused`)
	})
}

func TestNowSaysThatAnUpgradeIsNotFinished(t *testing.T) {
	dir := t.TempDir()
	for _, c := range []struct {
		known  int           // by the program
		after  time.Duration // negative: the level does not rise
		notice bool
	}{{7, -1, false}, {8, -1, true}, {8, 0, false}} {
		config := cluster.Config{Name: "n1", DataDir: dir, APIAddr: "127.0.0.1:0", Partitions: 1, FormatLevel: c.known, UpgradeAfter: c.after, Logger: slog.New(slog.DiscardHandler)}
		node, err := embedded.Start(t.Context(), config, reprise.NewRegistry())
		if err != nil {
			t.Fatal(err)
		}
		if err := node.Ready(t.Context()); err != nil {
			t.Fatal(errors.Join(err, node.Stop(context.Background())))
		}
		s := &site{t, node.Client(), console.New(node.Client())}
		w := s.ask("", nil)
		s.expect(w, http.StatusOK, "Nothing needs you")
		if got := strings.Contains(w.Body.String(), "rules of release 0.6"); got != c.notice {
			t.Errorf("%+v: the notice is shown: %t", c, got)
		}
		if err := node.Stop(context.Background()); err != nil {
			t.Fatal(err)
		}
	}
}
