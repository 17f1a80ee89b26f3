//go:build long

package console_test

import (
	"context"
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
	for level, want := range map[int]bool{7: true, 8: false} {
		config := cluster.Config{Name: "n1", DataDir: t.TempDir(), APIAddr: "127.0.0.1:0", Partitions: 1, FormatLevel: level, Logger: slog.New(slog.DiscardHandler)}
		node, err := embedded.Start(t.Context(), config, reprise.NewRegistry())
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() {
			if err := node.Stop(context.Background()); err != nil {
				t.Error(err)
			}
		})
		if err := node.Ready(t.Context()); err != nil {
			t.Fatal(err)
		}
		s := &site{t, node.Client(), console.New(node.Client())}
		w := s.ask("", nil)
		s.expect(w, http.StatusOK, "Nothing needs you")
		if got := strings.Contains(w.Body.String(), "runs follow the rules of release 0.6"); got != want {
			t.Errorf("at level %d, the notice is shown: %t", level, got)
		}
	}
}
