//go:build long

package nodetest

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/goworker"
)

type (
	plainLoan    struct{ Balance int }
	interestLoan struct{ Balance, Interest int }
)

// booking starts a release whose loans book an entry, and then wait for "pay".
func booking[Entry any](s *shop, name, step string, entry Entry, fault error) *testGoWorker {
	r, book := reprise.NewRegistry(), reprise.NewActivity[Entry, int](step)
	reprise.Bind(r, book, func(context.Context, Entry) (int, error) { return 0, fault })
	reprise.Bind(r, reprise.NewOrchestrator[plainLoan, string]("loan"), func(o *reprise.Orchestration, _ plainLoan) (string, error) {
		if _, err := book.Call(o, entry, byPolicy...); err != nil {
			return "", err
		}
		_, err := salePay.Await(o)
		return name, err
	})
	return s.goWorker(name, "n1", r, func(c *goworker.Config) { c.Program = name })
}

func TestARepairedCanaryTakesTheMovedRunsThatFitNoOtherRelease(t *testing.T) {
	type start func(s *shop, name string) *testGoWorker
	lends := func(s *shop, name string) *testGoWorker { return lending(s, name, plainLoan{1}) }
	books := func(s *shop, name string) *testGoWorker { return booking(s, name, "book", plainLoan{1}, nil) }
	for name, c := range map[string]struct {
		old, newer start
		want       string
	}{
		"no change":    {books, books, "v1"},
		"field":        {lends, func(s *shop, name string) *testGoWorker { return lending(s, name, interestLoan{1, 2}) }, "v3"},
		"step":         {lends, books, "v3"},
		"orchestrator": {func(s *shop, name string) *testGoWorker { return s.release(name, "n1", nil) }, books, "v3"},
		"pending call": {books, func(s *shop, name string) *testGoWorker {
			return booking(s, name, "post", interestLoan{1, 2}, map[string]error{"v2": errors.New("broken")}[name])
		}, "v3"},
		"field of a pending call": {books, func(s *shop, name string) *testGoWorker {
			return booking(s, name, "book", interestLoan{1, 2}, map[string]error{"v2": errors.New("broken")}[name])
		}, "v1"},
	} {
		t.Run(name, func(t *testing.T) {
			withShop(t, func(t *testing.T, s *shop) {
				c.old(s, "v1")
				s.canary("v2", 100, false)
				bad := c.newer(s, "v2")
				settleWork()
				loan := s.launch(s.liveNode(), startOf("loan", "loan", plainLoan{1}))
				time.Sleep(90 * time.Second) // simulated; it may continue as new
				s.moveRuns("v2")
				bad.stop()
				s.pay(loan)
				s.canary("v3", 0, false)
				c.newer(s, "v3")
				time.Sleep(2 * time.Minute) // simulated; v2 is gone
				if c.want == "v3" && s.status(s.liveNode(), loan).Status.Ended() {
					t.Error("a canary without a share has taken the run")
				}
				s.canary("v3", 0.0001, false)
				s.wantOutcome(c.want, loan)
			})
		})
	}
}

func TestAStoppedCanaryContinuesWhatOthersCannot(t *testing.T) {
	for name, old := range map[string]func(*shop){
		"orchestrator": func(s *shop) { s.release("v1", "n1", nil) },
		"type":         func(s *shop) { lending(s, "v1", struct{ Balance string }{}) },
	} {
		t.Run(name, func(t *testing.T) {
			withShop(t, func(t *testing.T, s *shop) {
				old(s)
				s.canary("v2", 100, false)
				lending(s, "v2", plainLoan{1})
				settleWork()
				loan := s.launch(s.liveNode(), startOf("loan", "loan", plainLoan{1}))
				settleWork()
				s.canary("v2", 0, false)
				time.Sleep(150 * time.Second) // simulated; it continues as new twice
				if in := s.status(s.liveNode(), loan); in.Status.Ended() {
					t.Fatalf("the loan has ended: %v", in.Failure)
				}
				s.pay(loan)
				s.wantOutcome("v2", loan)
			})
		})
	}
}

func TestWhyNamesWhatKeepsARunFromARelease(t *testing.T) {
	withShop(t, func(t *testing.T, s *shop) {
		s.release("v1", "n1", nil)
		s.canary("v2", 100, false)
		s.release("v2", "n2", func(history.InstanceID) error { panic("broken") })
		settleWork()
		sale := s.sales("sale", "quick", 1)[0]
		settleWork()
		s.whySays(sale, "Release v1 is connected, but the canary v2", "reprise canary v2 0")
		s.canary("v2", 0, false)
		s.wantOutcome("v1 v1", sale)
	})
	withShop(t, func(t *testing.T, s *shop) {
		lending(s, "v1", plainLoan{1})
		s.canary("v2", 100, false)
		booking(s, "v2", "book", 0, nil)
		settleWork()
		loan := s.launch(s.liveNode(), startOf("loan", "loan", plainLoan{1}))
		settleWork()
		s.moveRuns("v2")
		s.pay(loan)
		settleWork()
		s.whySays(loan, "Release v2 is connected, but withdrawn", "reprise withdraw v2 --undo")
		s.withdraw("v2", true)
		s.wantOutcome("v2", loan)
	})
	withShop(t, func(t *testing.T, s *shop) {
		lending(s, "v1", plainLoan{1})
		s.canary("v2", 0.0001, false)
		lending(s, "v2", interestLoan{1, 2})
		settleWork()
		loan := s.launch(s.liveNode(), startOf("loan", "loan", interestLoan{1, 2}))
		s.pay(loan)
		settleWork()
		s.whySays(loan, "Release v2 is connected, but as the canary", "reprise canary --end")
		if err := s.liveNode().SetCanary(s.within(time.Minute), "default", history.Canary{}); err != nil {
			t.Fatal(err)
		}
		s.wantOutcome("v2", loan)
	})
}
