//go:build long

package console_test

import (
	"errors"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/console"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/reprisetest"
)

func TestNothingWorksOnANameThatDoesNotExist(t *testing.T) {
	withSite(t, func(s *site) {
		ctx, c := s.t.Context(), s.client
		second := func(_ any, err error) error { return err }
		for what, err := range map[string]error{
			"withdraw":         c.WithdrawRelease(ctx, "v22"),
			"readmit":          c.ReadmitRelease(ctx, "v22"),
			"move runs":        c.MoveRuns(ctx, "v22"),
			"pause a schedule": c.Schedules().Pause(ctx, "x", ""),
			"resume it":        c.Schedules().Resume(ctx, "x"),
			"reset it":         c.Schedules().Reset(ctx, "x"),
			"trigger it":       second(c.Schedules().Trigger(ctx, "x")),
			"delete it":        c.Schedules().Delete(ctx, "x"),
			"pause a queue":    second(c.Queues().Change(ctx, history.QueueChange{Queue: "x", Paused: new(true)})),
			"reset a queue":    second(c.Queues().Change(ctx, history.QueueChange{Queue: "x", Reset: true})),
			"delete a queue":   second(c.Queues().Change(ctx, history.QueueChange{Queue: "x", Delete: true})),
			"reset a limiter":  second(c.Limiters().Change(ctx, history.LimiterChange{Limiter: "x", Reset: true})),
			"delete a limiter": second(c.Limiters().Change(ctx, history.LimiterChange{Limiter: "x", Delete: true})),
			"stop a job":       c.CancelJob(ctx, "x"),
			"suspend a run":    c.Suspend(ctx, "x", ""),
			"resume a run":     c.Resume(ctx, "x", ""),
			"terminate a run":  c.Terminate(ctx, "x", nil),
			"purge an entity":  second(c.Purge(ctx, "@board@x")),
			"drain a node":     c.BeginDrain(ctx, "x"),
			"undo that":        c.UndoDrain(ctx, "x"),
		} {
			if !errors.Is(err, client.ErrNotFound) && !errors.Is(err, client.ErrNoNode) {
				s.t.Errorf("%s: %v", what, err)
			}
		}
		s.must(c.DeleteTaskHub(ctx, "empty")) // every name is that of a task hub
		s.expect(s.ask("act", s.dialog("action=withdraw", "")), http.StatusBadRequest, "release")
		form := s.dialog("action=withdraw", "")
		form.Set("release", "v22")
		s.expect(s.ask("act", form), http.StatusNotFound, `"v22" has no workers`)
		s.lacks("releases?hub=shop", "v22")
	})
}

// The others take a node for alive until gossip has noticed its death.
func TestADeadNodeIsNeverSafeToStop(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, mux := reprisetest.Start(t, reprise.NewRegistry(), reprisetest.Nodes(3)), http.NewServeMux()
		mux.Handle("/admin/flows/", console.New(n.Client()))
		s := &site{t, n.Client(), mux}
		s.must(nil)
		s.expect(s.ask("cluster", nil), http.StatusOK, ">Safe to stop<")
		n.Kill("n3")
		if cost, err := s.client.SafeToStop(t.Context(), "n3"); err != nil || len(cost.Silent) != 1 {
			t.Errorf("the cost of a dead node is %+v, %v", cost, err)
		}
		for range 10 {
			s.lacks("cluster", ">Safe to stop<")
			time.Sleep(3 * time.Second) // simulated; until gossip knows
		}
		s.expect(s.ask("cluster", nil), http.StatusOK, "Node n3 is down")
	})
}
