//go:build long

package console_test

import (
	"net/http"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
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
