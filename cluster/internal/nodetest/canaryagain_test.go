//go:build long

package nodetest

import (
	"context"
	"crypto/sha256"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/goworker"
)

// taxing starts a release that charges 1200 once the bank is up. In v1 the activity adds the tax, in v2 the orchestrator.
func (s *shop) taxing(name string, rules rules, bankIsUp *atomic.Bool) *testGoWorker {
	r := reprise.NewRegistry(rules.options()...)
	net, percent := 1000, 120
	if name == "v2" {
		net, percent = 1200, 100
	}
	reprise.Bind(r, sale, func(o *reprise.Orchestration, mode string) (string, error) {
		switch mode {
		case "retries":
			return saleStep.Call(o, net, reprise.RetryForever(time.Second))
		case "local":
			return saleStep.Call(o, net, reprise.RetryForever(time.Second), reprise.Local())
		case "handler":
			return saleStep.Call(o, net, byHandler...)
		case "child":
			return saleChild.Call(o, net)
		}
		return saleStep.Call(o, net)
	})
	reprise.Bind(r, saleChild, func(o *reprise.Orchestration, amount int) (string, error) { return saleStep.Call(o, amount) })
	reprise.Bind(r, saleStep, func(_ context.Context, amount int) (string, error) {
		if !bankIsUp.Load() {
			return "", reprise.NewError("refused", "the bank is down")
		}
		return fmt.Sprint(amount * percent / 100), nil
	})
	defer settleWork()
	return s.goWorker(name, "n1", r, func(c *goworker.Config) { c.Program = name })
}

// forkAfterFirstTurn forks a run through a node, at its first call.
func (s *shop) forkAfterFirstTurn(ref api.InstanceRef, via string, rules rules) api.InstanceRef {
	s.t.Helper()
	fork := api.InstanceRef{Hub: ref.Hub, ID: ref.ID + history.InstanceID(via)}
	req := cluster.AnewRequest{Instance: ref, Event: 5, As: fork.ID, Execution: history.ExecutionID(fmt.Sprintf("%.16x", sha256.Sum256([]byte(fork.ID))))}
	req.Undone = req.Undone.AllowRepeats()
	if rules == newRules {
		req.Event++ // the record of its rules
	}
	if _, err := s.nodes[via].Fork(s.within(time.Minute), req); err != nil {
		s.t.Fatal(err)
	}
	return fork
}

func TestARepeatedCallStaysWithTheCanary(t *testing.T) {
	withShop(t, func(t *testing.T, s *shop) {
		var bankIsUp atomic.Bool
		n := s.liveNode()
		check := func(err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}
		s.taxing("v2", newRules, &bankIsUp)
		all := s.sales("before the canary", "retries", 3)
		settleWork()
		s.canary("v2", 100, false)
		s.taxing("v1", newRules, &bankIsUp)
		all = append(all, s.sales("retried", "retries", 3)...)
		both := func(way string) []api.InstanceRef {
			return append(s.sales(way, "", 1), s.sales(way+" parent", "child", 1)...)
		}
		rewound, guarded, forked := both("rewound"), both("guarded"), both("forked")
		suspended := s.sales("suspended", "retries", 1)[0]
		settleWork()
		check(n.Suspend(s.within(time.Minute), api.SuspendRequest{Instance: suspended}))
		s.canary("v2", 0, false)
		for _, node := range []string{"n2", "n3"} {
			s.crash(node)
			s.start(node, 3)
			s.ready()
		}

		bankIsUp.Store(true)
		check(n.Resume(s.within(time.Minute), api.ResumeRequest{Instance: suspended}))
		for i, ref := range forked {
			check(n.Rewind(s.within(time.Minute), api.RewindRequest{Instance: rewound[i]}))
			check(n.Rewind(s.within(time.Minute), api.RewindRequest{Instance: guarded[i], Guard: &history.Guard{}}))
			for via := range s.nodes { // only one of them leads the original
				all = append(all, s.forkAfterFirstTurn(ref, via, newRules))
			}
			all = append(all, rewound[i], guarded[i])
		}
		s.wantOutcome("1200", append(all, suspended)...)
	})
}

func TestACanaryHasItsWorkersHoweverTheNameIsSaved(t *testing.T) {
	withShop(t, func(t *testing.T, s *shop) {
		s.release("v1", "n1", nil)
		s.canary(" v2\r", 0, false)
		for _, name := range []string{"v2\n", "\ufeffv2\r\n", `"v2" `} {
			s.release(name, "n2", nil)
		}
		settleWork()
		s.wantOutcome("v1 v1", s.sales("sale", "quick", 10)...)
		if c, uses := s.releases(); c.Release != "v2" || len(uses) != 2 || uses["v2"].Workers != 3 {
			t.Errorf("the canary is %+v, and the releases are %+v", c, uses)
		}
	})
}
