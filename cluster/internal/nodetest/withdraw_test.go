//go:build long

package nodetest

import (
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster/internal/manage"
	"github.com/reprise-run/reprise/history"
)

func (s *shop) withdraw(release string, undo bool) {
	s.t.Helper()
	if err := s.liveNode().WithdrawRelease(s.within(time.Minute), "default", release, undo); err != nil {
		s.t.Fatal(err)
	}
	settleWork()
}

func (s *shop) moveRuns(release string) {
	s.t.Helper()
	if err := s.liveNode().MoveRuns(s.within(time.Minute), "default", release); err != nil {
		s.t.Fatal(err)
	}
	settleWork()
}

func TestTheRunsOfAWithdrawnReleaseMoveToOneWithASimilarName(t *testing.T) {
	withShop(t, func(t *testing.T, s *shop) {
		var bankIsUp atomic.Bool
		bad := s.taxing("20270102", newRules, &bankIsUp)
		open := s.sales("open", "retries", 1)
		settleWork()
		s.withdraw("20270102", false)
		bad.stop()
		bankIsUp.Store(true)
		s.taxing("20270102a", newRules, &bankIsUp)
		s.moveRuns("20270102")
		s.wantOutcome("1200", open...)
	})
}

func TestAReleaseWithoutWorkersIsKnownByItsRuns(t *testing.T) {
	withShop(t, func(t *testing.T, s *shop) {
		bad := s.release("v2", "n1", nil)
		settleWork()
		s.sales("open", "waits", 5)
		settleWork()
		bad.stop()
		for _, name := range []string{"n1", "n2", "n3"} {
			s.crash(name)
			s.start(name, 3)
			s.ready()
		}
		s.release("v1", "n1", nil)
		if err := s.liveNode().WithdrawRelease(s.within(time.Minute), "default", "v22", false); !errors.Is(err, api.ErrNotFound) {
			t.Errorf("the withdrawal of a mistyped name: %v", err)
		}
		s.withdraw("v2", false)
		if _, uses := s.releases(); uses["v2"].Open != 5 || uses["v2"].Recent != 5 || uses[""].Open != 0 || uses["v22"].Withdrawn {
			t.Errorf("the releases are %+v", uses)
		}
	})
}

func TestAWithdrawnReleaseMakesRoomAtOnce(t *testing.T) {
	withShop(t, func(t *testing.T, s *shop) {
		set := func(c history.Canary) error { return s.liveNode().SetCanary(s.within(time.Minute), "default", c) }
		old := s.release("v1", "n1", nil)
		s.canary("v2", 100, false)
		bad := s.release("v2", "n2", nil)
		settleWork()
		open := s.sales("open", "waits", 5)
		settleWork()
		s.canary("v2", 0, false)
		bad.moveTo(nil)
		s.pay(open...)
		settleWork()
		if err := set(history.Canary{Release: "v3", Percent: 10}); !errors.Is(err, manage.ErrHubRefused) {
			t.Fatalf("the next canary after a kill: %v", err)
		}
		s.withdraw("v2\n", false)
		s.whySays(open[0], "it belongs to release v2")
		s.moveRuns("v2")
		s.allComplete(10*time.Second, open...)
		s.wantOutcome("v1 v1", open...)
		s.canary("v3", 10, false)
		if err := set(history.Canary{Release: "v2", Percent: 10}); !errors.Is(err, manage.ErrHubRefused) {
			t.Errorf("a share for a withdrawn release: %v", err)
		}

		// It comes back, to a node that has restarted.
		s.canary("", 0, false)
		s.crash("n2")
		s.start("n2", 3)
		s.ready()
		bad.moveTo(s.nodes["n2"])
		time.Sleep(20 * time.Second) // it connects again
		s.wantOutcome("v1 v1", s.sales("later", "quick", 10)...)
		if _, uses := s.releases(); !uses["v2"].Withdrawn || uses["v2"].Workers != 1 || uses["v2"].Needed != "" {
			t.Errorf("the releases are %+v", uses)
		}

		old.stop()
		last := s.sales("last", "quick", 1)[0]
		settleWork()
		s.whySays(last, "withdrawn release v2")
		s.withdraw("v2", true)
		s.wantOutcome("v2 v2", last)
	})
}

func TestTheAttemptsOfAWithdrawnReleaseMove(t *testing.T) {
	withShop(t, func(t *testing.T, s *shop) {
		var attempts atomic.Int32
		s.canary("v2", 100, false)
		s.retrying("v2", byPolicy, func() error { attempts.Add(1); return errors.New("broken") })
		open := s.sales("open", "", 5)
		settleWork()
		s.withdraw("v2", false)
		before := attempts.Load()
		time.Sleep(5 * time.Second) // the back-off ends
		s.retrying("v1", byPolicy, func() error { return nil })
		s.whySays(open[0], "it belongs to release v2")
		s.moveRuns("v2")
		s.allComplete(10*time.Second, open...)
		if c, _ := s.releases(); c.Percent != 0 || before == 0 || attempts.Load() != before {
			t.Errorf("the canary is %+v; it had made %d attempts, and now %d", c, before, attempts.Load())
		}
	})
}
