//go:build long

package nodetest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/cluster/internal/manage"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/goworker"
)

func TestTheRunsOfABadCanaryWaitForADecision(t *testing.T) {
	for _, way := range []string{"undo", "move", "end"} {
		t.Run(way, func(t *testing.T) {
			withShop(t, func(t *testing.T, s *shop) {
				var bankIsUp atomic.Bool
				s.taxing("v1", newRules, &bankIsUp)
				s.canary("v2", 100, false)
				bad := s.taxing("v2", newRules, &bankIsUp)
				all := slices.Concat(s.sales("failed", "", 1), s.sales("parent", "child", 1), s.sales("retries", "retries", 1), s.sales("handler", "handler", 1))
				local := s.sales("local", "local", 1)
				time.Sleep(5 * time.Second) // some retries
				if way != "end" {
					s.withdraw("v2", false)
					s.canary("", 0, false)
				}
				bad.stop()
				bankIsUp.Store(true)
				for _, ref := range all[:2] {
					all = append(all, s.forkAfterFirstTurn(ref, "n2", newRules))
				}
				if n, err := s.rewindRelease("v2"); err != nil || n < 2 {
					t.Fatalf("the job has rewound %d runs: %v", n, err)
				}
				s.crash("n2")
				s.start("n2", 3)
				s.ready()
				time.Sleep(70 * time.Second) // the release is gone
				for _, ref := range slices.Concat(all, local) {
					s.whySays(ref, "belongs to release v2", "reprise withdraw v2 --move", "reprise canary v2 0", "reprise withdraw v2 --undo")
				}
				s.nowSays("belongs to release v2")
				s.wantOutcome("1200", s.sales("new", "child", 1)...)

				want := "1440" // as the operator has asked
				switch way {
				case "undo":
					err := s.liveNode().WithdrawRelease(s.within(time.Minute), "default", "v2", true)
					if !errors.Is(err, manage.ErrHubRefused) || !strings.Contains(err.Error(), `"reprise canary v2 0"`) {
						t.Fatalf("the readmission of a release that is not the canary: %v", err)
					}
					s.canary("v2", 0, false)
					s.withdraw("v2", true)
					s.taxing("v2", newRules, &bankIsUp)
					want = "1200"
				case "move":
					s.moveRuns("v2")
					s.withdraw("v2", true)
				case "end":
					err := s.liveNode().SetCanary(s.within(time.Minute), "default", history.Canary{})
					if err == nil || !strings.Contains(err.Error(), "would take the runs") {
						t.Fatalf("the end of a canary without workers: %v", err)
					}
					s.moveRuns("v2")
					s.canary("", 0, false)
				}
				s.allComplete(10*time.Second, all[2:]...)
				s.wantOutcome(want, all...)
				s.wantOutcome("1200", local...) // the release that runs it also makes its input
			})
		})
	}
}

func (s *shop) rewindEach(refs ...api.InstanceRef) {
	s.t.Helper()
	for _, ref := range refs {
		if err := s.liveNode().Rewind(s.within(time.Minute), api.RewindRequest{Instance: ref}); err != nil {
			s.t.Fatal(err)
		}
	}
	settleWork()
}

func (s *shop) deploy(release string, r *reprise.Registry) *testGoWorker {
	defer settleWork()
	return s.goWorker(release, "n1", r, func(c *goworker.Config) { c.Program = release })
}

func TestARewoundCallPrefersItsReleaseAfterTheCanary(t *testing.T) {
	withShop(t, func(t *testing.T, s *shop) {
		var bankIsUp atomic.Bool
		s.taxing("v1", newRules, &bankIsUp)
		s.canary("v2", 50, false)
		s.taxing("v2", newRules, &bankIsUp)
		all := s.sales("sale", "", 12)
		settleWork()
		s.canary("", 0, false)
		bankIsUp.Store(true)
		s.rewindEach(all...)
		s.wantOutcome("1200", all...)
	})
}

// chargingFare returns code with old rules that charges a fare at once, and looks at the outcome after "pay".
func chargingFare[F interface{ total() int }](f F, bankIsUp *atomic.Bool) *reprise.Registry {
	r, charge := reprise.NewRegistry(oldRules.options()...), reprise.NewActivity[F, string]("fare.charge")
	reprise.Bind(r, sale, func(o *reprise.Orchestration, _ string) (string, error) {
		charged := charge.Start(o, f)
		_, unpaid := salePay.Await(o)
		total, err := charged.Await(o)
		return total, cmp.Or(err, unpaid)
	})
	reprise.Bind(r, charge, func(_ context.Context, f F) (string, error) {
		if !bankIsUp.Load() {
			return "", reprise.NewError("refused", "the bank is down")
		}
		return fmt.Sprint(f.total()), nil
	})
	return r
}

func TestTheInputRoutesARewoundCallUnderOldRules(t *testing.T) {
	withShop(t, func(t *testing.T, s *shop) {
		var bankIsUp atomic.Bool
		newer := s.deploy("v2", chargingFare(reducedFare{100, 30}, &bankIsUp))
		all := s.sales("sale", "", 1)
		settleWork()
		newer.stop()
		s.deploy("v1", chargingFare(fare{100}, &bankIsUp))
		s.pay(all...)
		settleWork()
		s.deploy("v2", chargingFare(reducedFare{100, 30}, &bankIsUp))
		bankIsUp.Store(true)
		s.rewindEach(all...)
		s.wantOutcome("70", all...)
	})
}

func TestARewoundChildReachesTheRepairOfItsPanic(t *testing.T) {
	withShop(t, func(t *testing.T, s *shop) {
		var bankIsUp atomic.Bool
		deploy := func(release string) {
			r := reprise.NewRegistry()
			reprise.Bind(r, sale, func(o *reprise.Orchestration, _ string) (string, error) { return saleChild.Call(o, 0) })
			reprise.Bind(r, saleChild, func(o *reprise.Orchestration, _ int) (string, error) {
				_, err := saleStep.Call(o, 0)
				if err == nil && release == "v1" {
					panic("broken")
				}
				return release, err
			})
			reprise.Bind(r, saleStep, func(context.Context, int) (string, error) {
				if !bankIsUp.Load() {
					return "", reprise.NewError("refused", "the bank is down")
				}
				return "", nil
			})
			s.deploy(release, r)
		}
		deploy("v1")
		all := s.sales("sale", "", 1)
		settleWork()
		bankIsUp.Store(true)
		s.rewindEach(all...)
		deploy("v2")
		s.wantOutcome("v2", all...)
	})
}

func TestAChildInAServiceUnderOldRulesIsNotKept(t *testing.T) {
	withShop(t, func(t *testing.T, s *shop) {
		parents := reprise.NewRegistry()
		reprise.Bind(parents, sale, func(o *reprise.Orchestration, _ string) (string, error) { return saleChild.Call(o, 0) })
		deploy := func(release string) {
			r := reprise.NewRegistry(oldRules.options()...)
			reprise.Bind(r, saleChild, func(o *reprise.Orchestration, _ int) (string, error) { return release, o.Sleep(20 * time.Second) })
			s.deploy(release, r)
		}
		s.deploy("shop", parents)
		deploy("v2")
		all := s.sales("sale", "", 1)
		settleWork()
		s.withdraw("v2", false)
		deploy("v1")
		s.wantOutcome("v1", all...)
	})
}

func TestAForkUnderOldRulesLeavesTheCanary(t *testing.T) {
	withShop(t, func(t *testing.T, s *shop) {
		var works, broken atomic.Bool
		works.Store(true)
		s.taxing("v1", oldRules, &works)
		s.canary("v3", 100, false)
		s.taxing("v3", oldRules, &broken)
		failed := s.sales("sale", "", 1)[0]
		settleWork()
		s.canary("v3", 0, false)
		s.wantOutcome("1200", s.forkAfterFirstTurn(failed, "n1", oldRules))
	})
}

func TestAForkInABackOffStaysWithTheCanary(t *testing.T) {
	withShop(t, func(t *testing.T, s *shop) {
		var bankIsUp atomic.Bool
		s.taxing("v1", newRules, &bankIsUp)
		s.canary("v2", 100, false)
		s.taxing("v2", newRules, &bankIsUp)
		ref := s.sales("sale", "handler", 1)[0]
		time.Sleep(5 * time.Second) // some retries
		s.canary("v2", 0, false)
		bankIsUp.Store(true)
		fork := api.InstanceRef{Hub: ref.Hub, ID: "fork"}
		req := cluster.AnewRequest{Instance: ref, Event: 9, As: fork.ID, Execution: history.ExecutionID(fmt.Sprintf("%032d", 1))}
		req.Undone = req.Undone.AllowRepeats()
		if _, err := s.liveNode().Fork(s.within(time.Minute), req); err != nil {
			t.Fatal(err)
		}
		s.wantOutcome("1200", fork)
	})
}

func TestALaterTurnDoesNotTakeACallToTheCanary(t *testing.T) {
	underEachRules(t, func(t *testing.T, rules rules) {
		withShop(t, func(t *testing.T, s *shop) {
			var bankIsUp atomic.Bool
			old := s.taxing("v1", rules, &bankIsUp)
			all := s.sales("sale", "retries", 2)
			settleWork()
			old.stop()
			s.taxing("v2", rules, &bankIsUp)
			s.pay(all...)
			settleWork()
			s.taxing("v1", rules, &bankIsUp)
			s.canary("v2", 10, false)
			bankIsUp.Store(true)
			s.wantOutcome("1200", all...)
		})
	})
}
