//go:build long

package nodetest

import (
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

// All waits in this file are in the bubble's time.

var (
	shopRefund = reprise.NewActivity[string, string]("shop.refund")
	shopAmend  = reprise.NewUpdate[int, int]("amend")
)

// panickyShop is a shop whose program "bad" panics behind the approval, and in an update.
type panickyShop struct {
	shopFleet
	onWorkers bool
	programs  map[string]string // by node
	charges   atomic.Int32
	refunds   atomic.Int32
}

func withPanickyShop(t *testing.T, test func(*testing.T, *panickyShop)) {
	for _, onWorkers := range []bool{false, true} {
		t.Run(fmt.Sprint("workers=", onWorkers), func(t *testing.T) {
			bubble(t, func(t *testing.T, w *testCluster) {
				s := &panickyShop{shopFleet: shopFleet{testCluster: w}, onWorkers: onWorkers, programs: map[string]string{"n1": "bad", "n2": "bad", "n3": "bad"}}
				if w.bindsNothing = onWorkers; !onWorkers {
					w.configure = func(c *cluster.Config) { c.Program = s.programs[c.Name] }
					w.bind = func(r *reprise.Registry, node string) { s.fill(r, s.programs[node]) }
				}
				for _, name := range []string{"n1", "n2", "n3"} {
					w.start(name, 3)
				}
				w.ready()
				if onWorkers {
					s.deploy("bad")
				}
				test(t, s)
			})
		})
	}
}

func (s *panickyShop) fill(r *reprise.Registry, program string) *reprise.Registry {
	var notes map[string]bool
	note := func() {
		if program == "bad" {
			notes["approved"] = true
		}
	}
	reprise.Bind(r, shopCharge, func(ctx context.Context, _ string) (string, error) {
		key := reprise.Attempt(ctx).Key
		s.charges.Add(1)
		return key, nil
	})
	reprise.Bind(r, shopRefund, func(context.Context, string) (string, error) { s.refunds.Add(1); return "", nil })
	reprise.Bind(r, shopOrder, func(o *reprise.Orchestration, in string) (_ string, err error) {
		var saga reprise.Saga
		defer saga.Compensate(o, &err)
		if program == "bad" {
			shopAmend.Handle(o, func(int) (int, error) { note(); return 0, nil })
		}
		if _, err := reprise.Step(o, &saga, shopCharge, shopRefund.With(reprise.Local()), in).Await(o); err != nil {
			return "", err
		}
		err = waitFor(o)
		if err == nil && in == "local" {
			_, err = shopCharge.Call(o, in, reprise.Local())
		}
		note()
		return program, err
	})
	return r
}

// deploy runs a program in one process.
func (s *panickyShop) deploy(program string) {
	if s.onWorkers {
		s.goWorker(program, "n1", s.fill(reprise.NewRegistry(), program), func(cfg *goworker.Config) { cfg.Program = program })
		return
	}
	s.programs["n3"] = program
	s.restart("n3")
}

func (s *panickyShop) restart(node string) {
	s.crash(node)
	s.start(node, 3)
	s.ready()
}

func (s *panickyShop) letFail(ref api.InstanceRef) error {
	return s.nodes["n1"].LetFail(s.within(time.Minute), api.LetFailRequest{Instance: ref})
}

// amend sends the update that parks an order.
func (s *panickyShop) amend(order api.InstanceRef) api.UpdateRequest {
	update := api.UpdateRequest{Instance: order, Name: shopAmend.Name(), Input: history.Payload("1"), Identity: requestNow("amend")}
	if reply, err := s.nodes["n1"].Update(s.within(time.Second), update); err == nil {
		s.t.Fatalf("got the reply %+v", reply)
	}
	return update
}

func TestPanicParksUntilRepairOrLetFail(t *testing.T) {
	withPanickyShop(t, func(t *testing.T, s *panickyShop) {
		n, ctx, orders := s.nodes["n1"], s.within(time.Hour), slices.Concat(s.order(4, "local-", "local"), s.order(4, "order-", ""))
		if err := s.letFail(orders[0]); !errors.Is(err, api.ErrStale) {
			t.Errorf("let a healthy order fail: %v", err)
		}
		s.proceed(orders...)
		s.restart("n2")
		for _, ref := range orders {
			s.waitsAs(ref, inState(history.CodePanicked))
		}
		charged := s.charges.Load()
		answer, err := n.Why(ctx, orders[0])
		if text := fmt.Sprint(answer, answer.Advice); err != nil || !strings.Contains(text, "nil map") || !strings.Contains(text, "let-fail") {
			t.Errorf("why: %s, %v", text, err)
		}
		now, err := n.Overview(ctx, history.DefaultTaskHub)
		if err != nil || !slices.ContainsFunc(now.Troubles, func(t history.Trouble) bool { return t.Count == 8 && strings.HasSuffix(t.Title, "panics") }) {
			t.Errorf("now: %+v, %v", now.Troubles, err)
		}
		change := history.Change{Action: history.LetFail}
		if p, err := n.Preview(ctx, orders[0], change); err != nil || p.Refusal != "" || s.refunds.Load() != 0 {
			t.Fatalf("preview: %+v, %v; %d refunds", p, err, s.refunds.Load())
		}

		_, err = n.StartJob(ctx, manage.JobRequest{
			ID: "job", Execution: "01", Hub: history.DefaultTaskHub, Filter: history.Filter{IDPrefix: "local-1"}, Change: change, Identity: requestNow("job"),
		})
		if err := errors.Join(err, s.letFail(orders[0])); err != nil {
			t.Fatal(err)
		}
		for _, ref := range orders[:2] {
			if in, err := n.Wait(s.within(time.Minute), api.WaitRequest{Instance: ref, Ended: true}); err != nil || in.Status != history.Failed {
				t.Fatalf("%s is %v: %v", ref.ID, in.Status, err)
			}
		}
		s.deploy("repaired")
		s.allEndIn("repaired", orders[2:]...)
		if again := s.charges.Load() - charged; again != 0 {
			t.Errorf("%d local charges ran again after the panic", again)
		}
		if got := s.refunds.Load(); got != 2 {
			t.Errorf("%d refunds for 2 failed orders", got)
		}
	})
}

func TestLetFailOfAnUpdateCoversNoLaterPanic(t *testing.T) {
	withPanickyShop(t, func(t *testing.T, s *panickyShop) {
		order := s.order(1, "order-", "")[0]
		update := s.amend(order)
		if err := s.letFail(order); err != nil {
			t.Fatal(err)
		}
		if reply, err := s.nodes["n1"].Update(s.within(time.Minute), update); err != nil || reply.Failure == nil || reply.Failure.Type != history.FailurePanic {
			t.Fatalf("reply %+v, %v", reply, err)
		}
		s.proceed(order)
		s.waitsAs(order, inState(history.CodePanicked))
	})
}

// The old release refuses the update, so its turn records nothing.
func TestRollbackEndsParkingForAnUpdate(t *testing.T) {
	withPanickyShop(t, func(t *testing.T, s *panickyShop) {
		order := s.order(1, "order-", "")[0]
		update := s.amend(order)
		s.deploy("old")
		if reply, err := s.nodes["n1"].Update(s.within(time.Minute), update); err != nil || !reply.Refused {
			t.Fatalf("reply %+v, %v", reply, err)
		}
		s.proceed(order)
		s.allEndIn("old", order)
	})
}

func TestRewindRepeatsTheLocalFailureBeforeAParkedPanic(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		var repaired atomic.Bool
		w.bind = func(r *reprise.Registry, _ string) {
			reprise.Bind(r, shopCharge, func(ctx context.Context, _ string) (string, error) {
				if key := reprise.Attempt(ctx).Key; repaired.Load() {
					return key, nil
				}
				return "", reprise.NewError("refused", "the bank is down")
			})
			reprise.Bind(r, shopOrder, func(o *reprise.Orchestration, in string) (string, error) {
				receipt, _ := shopCharge.Call(o, in, reprise.Local())
				return receipt[:1], nil
			})
		}
		n, order := w.start("a", 1), startOf(shopOrder.Name(), "order", "")
		w.ready()
		ctx := w.within(time.Minute)
		ends := func(asked error, want history.Status) {
			if got, err := n.Wait(ctx, api.WaitRequest{Instance: order.Instance, Ended: true}); asked != nil || err != nil || got.Status != want {
				t.Fatalf("it is %v, want %v: %v, %v", got.Status, want, asked, err)
			}
		}
		w.mustStart(order)
		time.Sleep(time.Second) // until it is parked
		ends(n.LetFail(ctx, api.LetFailRequest{Instance: order.Instance}), history.Failed)
		repaired.Store(true)
		ends(n.Rewind(ctx, api.RewindRequest{Instance: order.Instance}), history.Completed)
	})
}
