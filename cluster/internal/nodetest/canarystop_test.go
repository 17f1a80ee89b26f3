//go:build long

package nodetest

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster/internal/manage"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/goworker"
	"github.com/reprise-run/reprise/schedule"
)

// stall starts a release whose sales only call a step.
func (s *shop) stall(name string, step func(context.Context, int) (string, error)) {
	r := reprise.NewRegistry()
	reprise.Bind(r, sale, func(o *reprise.Orchestration, _ string) (string, error) { return saleStep.Call(o, 0) })
	reprise.Bind(r, saleStep, step)
	s.goWorker(name, "n1", r, func(c *goworker.Config) { c.Program = name })
}

func (s *shop) wantStopped(want bool) history.Canary {
	s.t.Helper()
	time.Sleep(5 * time.Second) // two comparisons
	c, uses := s.releases()
	if c.Stopped.IsZero() == want {
		s.t.Fatalf("the canary is %+v, want stopped: %t; the releases are %+v", c, want, uses)
	}
	return c
}

// The failures of the canary come at once. Those of the old release, if any, come after its backlog.
func TestACanaryIsNotComparedWithABacklog(t *testing.T) {
	down := reprise.NewError("down", "the bank is down")
	for name, ofOld := range map[string]error{"an outage": down, "a bug": nil} {
		t.Run(name, func(t *testing.T) {
			withShop(t, func(t *testing.T, s *shop) {
				backlog := make(chan struct{})
				s.canary("v2", 30, true)
				s.stall("v1", func(ctx context.Context, _ int) (string, error) {
					select {
					case <-backlog:
					case <-ctx.Done():
					}
					return "", ofOld
				})
				s.stall("v2", func(context.Context, int) (string, error) { return "", down })
				settleWork()
				s.sales("sale", "", 80)
				s.wantStopped(false)
				close(backlog)
				s.wantStopped(ofOld == nil)
			})
		})
	}
}

func TestABrokenNewOrchestratorStopsTheCanary(t *testing.T) {
	withShop(t, func(t *testing.T, s *shop) {
		s.release("v1", "n1", nil)
		s.canary("v2", 10, true)
		r := reprise.NewRegistry()
		reprise.Bind(r, reprise.NewOrchestrator[int, int]("gift"), func(*reprise.Orchestration, int) (int, error) { panic("broken") })
		bad := s.goWorker("v2", "n2", r, func(c *goworker.Config) { c.Program = "v2" })
		time.Sleep(time.Minute) // until then, a new node expects other releases with the name
		for _, id := range strings.Split("abcdefghijklmnopqrstuvwxy", "") {
			s.launch(s.liveNode(), startOf("gift", id, 0))
		}
		s.wantStopped(false) // it may be an outage
		s.wantOutcome("v1 v1", s.sales("sale", "quick", 3)...)
		c := s.wantStopped(true)

		o, err := s.liveNode().Overview(s.within(time.Minute), "default")
		if err != nil || !slices.ContainsFunc(o.Troubles, func(t history.Trouble) bool {
			return t.Kind == history.TroubleCanary && strings.Contains(t.Detail, c.Why)
		}) {
			t.Errorf("the overview lacks the canary: %+v, %v", o.Troubles, err)
		}

		// It cannot be ended while it may only be between two crashes.
		end := func() error { return s.nodes["n2"].SetCanary(s.within(time.Minute), "default", history.Canary{}) }
		bad.moveTo(nil)
		time.Sleep(70 * time.Second) // the canary stays away
		if err := end(); !errors.Is(err, manage.ErrHubRefused) {
			t.Errorf("the end of a canary whose worker was lost: %v", err)
		}
		bad.moveTo(s.nodes["n2"])
		time.Sleep(20 * time.Second) // it connects again
		bad.stop()
		settleWork()
		if err := end(); err != nil {
			t.Errorf("the end of a canary whose worker was stopped: %v", err)
		}
	})
}

func TestACanaryFromItsScheduledRunsToAllEntities(t *testing.T) {
	withShop(t, func(t *testing.T, s *shop) {
		old := s.release("v1", "n1", nil)
		s.canary("v2", 50, true)
		s.release("v2", "n2", nil)
		settleWork()
		spec := &schedule.Spec{
			Name: "often", Every: schedule.Duration(time.Second), Overlap: schedule.Allow,
			Target: schedule.Target{Orchestration: "sale", Input: history.Payload(`"quick"`)},
		}
		if _, err := s.schedule(s.liveNode(), schedule.Command{Action: schedule.Create, Spec: spec}, spec.Name); err != nil {
			t.Fatal(err)
		}
		time.Sleep(30 * time.Second) // the schedule starts its runs
		if _, err := s.schedule(s.liveNode(), schedule.Command{Action: schedule.Pause, Reason: "enough"}, spec.Name); err != nil {
			t.Fatal(err)
		}
		settleWork()
		s.mu.Lock()
		on := map[string][]api.InstanceRef{}
		for id, release := range s.ran {
			on[release] = append(on[release], api.InstanceRef{Hub: "default", ID: id})
		}
		s.mu.Unlock()
		if len(on) != 2 {
			t.Fatalf("the scheduled runs were on %v", on)
		}
		s.wantOutcome("v1 v1", on["v1"]...)
		s.wantOutcome("v2 v1", on["v2"]...)

		s.canary("v2", 100, true)
		old.stop()
		stopped := time.Now()
		if s.wantOutcome("v2 v2", s.sales("last", "quick", 1)...); time.Since(stopped) > 30*time.Second {
			t.Errorf("the entity has waited %v for the old release", time.Since(stopped))
		}
	})
}

func TestWorkersWithOnlyActivitiesGetTheCallsOfTheirRelease(t *testing.T) {
	withShop(t, func(t *testing.T, s *shop) {
		s.canary("v2", 50, false)
		for _, name := range []string{"v1", "v2"} {
			runs, pool := reprise.NewRegistry(), reprise.NewRegistry()
			reprise.Bind(runs, sale, func(o *reprise.Orchestration, _ string) (string, error) {
				on, err := saleStep.Call(o, 0)
				return name + " " + on, err
			})
			reprise.Bind(pool, saleStep, func(context.Context, int) (string, error) { return name, nil })
			s.goWorker(name, "n1", runs, func(c *goworker.Config) { c.Program = name })
			s.goWorker(name+"-pool", "n2", pool, func(c *goworker.Config) { c.Program = name })
		}
		settleWork()
		got := map[string]bool{}
		for _, ref := range s.sales("sale", "", 12) {
			got[strings.TrimPrefix(s.outcome(ref), history.Completed.String()+" ")] = true
		}
		if len(got) != 2 || !got["v1 v1"] || !got["v2 v2"] {
			t.Errorf("the runs and their steps were on %v", got)
		}
	})
}

// lending starts a release whose loans continue as new each minute, with the state next.
func lending[State any](s *shop, name string, next State) *testGoWorker {
	r, loan := reprise.NewRegistry(), reprise.NewOrchestrator[State, string]("loan")
	reprise.Bind(r, loan, func(o *reprise.Orchestration, _ State) (string, error) {
		if _, err := reprise.WithTimeout(o, time.Minute, salePay.Receive(o)); !errors.Is(err, reprise.ErrTimeout) {
			return name, err
		}
		return "", loan.ContinueAsNew(o, next)
	})
	return s.goWorker(name, "n1", r, func(c *goworker.Config) { c.Program = name })
}

func TestAStoppedCanaryKeepsTheRunsThatOnlyItCanContinue(t *testing.T) {
	type plain struct{ Balance int }
	type withInterest struct{ Balance, Interest int }
	for want, next := range map[string]withInterest{"v1": {Balance: 1}, "v2": {Balance: 1, Interest: 2}} {
		withShop(t, func(t *testing.T, s *shop) {
			lending(s, "v1", plain{1})
			s.canary("v2", 100, false)
			lending(s, "v2", next)
			settleWork()
			loan := s.launch(s.liveNode(), startOf("loan", "loan", plain{1}))
			settleWork()
			s.canary("v2", 0, false)
			time.Sleep(150 * time.Second) // simulated; it continues as new twice
			if _, uses := s.releases(); uses[want].Open != 1 {
				t.Errorf("the releases are %+v; want the loan on %s", uses, want)
			}
			s.pay(loan)
			s.wantOutcome(want, loan)
		})
	}
}
