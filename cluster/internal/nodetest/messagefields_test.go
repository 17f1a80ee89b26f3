//go:build long

package nodetest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"reflect"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/fields"
	"github.com/reprise-run/reprise/internal/goworker"
)

type (
	fare        struct{ Cents int }
	reducedFare struct{ Cents, Discount int }
	fullFare    struct {
		_ struct{} `reprise:"ignore=Discount"`
		fare
	}
)

func (f fare) total() int        { return f.Cents }
func (f reducedFare) total() int { return f.Cents - f.Discount }

const withDiscount, withStrayField = `{"Cents":100,"Discount":30}`, `{"Cents":100,"Discount":0,"Agent":"x"}`

// bindRide binds a run that gets its fare in the way that its input names, and returns the total after "pay". It returns
// the messages of a process that has only this release.
func bindRide[F interface{ total() int }](r *reprise.Registry) map[string]string {
	event, update := reprise.NewEvent[F]("Fare"), reprise.NewUpdate[F, int]("fare")
	reprise.Bind(r, reprise.NewOrchestrator[string, int]("ride"), func(o *reprise.Orchestration, way string) (_ int, err error) {
		var got F
		switch way {
		case "event":
			got, err = event.Await(o)
		case "local":
			if err := o.Sleep(time.Minute); err != nil {
				return 0, err
			}
			if _, err := saleStep.Call(o, 0, reprise.Local()); err != nil {
				return 0, err
			}
			got, err = event.Await(o)
		case "handle":
			update.Handle(o, func(f F) (int, error) { got = f; return f.total(), nil })
		case "late":
			update.Check(o, func(F) error { return nil })
			if err := o.Sleep(time.Minute); err != nil {
				return 0, err
			}
			fallthrough
		case "receive":
			asked, err := update.Receive(o).Await(o)
			if err != nil {
				return 0, err
			}
			got = asked.In
			asked.Reply(got.total(), nil)
		}
		_, unpaid := salePay.Await(o)
		return got.total(), cmp.Or(err, unpaid)
	})
	return messagesOf[F]()
}

func messagesOf[F any]() map[string]string {
	var c fields.Catalog
	c.Add(`event "fare"`, reflect.TypeFor[F]())
	c.Add(`update "fare"`, reflect.TypeFor[F]())
	return c.Describe(true)
}

func (s *shop) rideWorker(release string, rules rules, bind func(*reprise.Registry) map[string]string) *testGoWorker {
	r := reprise.NewRegistry(rules.options()...)
	defer settleWork()
	return s.goWorker(release, "n2", r, func(c *goworker.Config) { c.Program, c.Messages = release, bind(r) })
}

func (s *shop) ride(id, way string) api.InstanceRef {
	defer settleWork()
	return s.launch(s.liveNode(), startOf("ride", id, way))
}

func (s *shop) raiseFare(ref api.InstanceRef, data string) {
	s.t.Helper()
	req := api.RaiseRequest{Instance: ref, Name: "fare", Data: history.Payload(data), Identity: api.RequestIdentity{ID: "fare " + string(ref.ID), Sent: time.Now()}}
	if err := s.liveNode().Raise(s.within(time.Minute), req); err != nil {
		s.t.Fatal(err)
	}
	settleWork()
}

func (s *shop) wantFareTaken(ref api.InstanceRef) {
	s.t.Helper()
	if got, err := s.update(s.liveNode(), string(ref.ID), "fare", withDiscount, "fare "+string(ref.ID)); got != "70" || err != nil {
		s.t.Errorf("the update of %s returned %s, %v; want 70", ref.ID, got, err)
	}
}

func (s *shop) wantWaitForDiscount(refs ...api.InstanceRef) {
	s.t.Helper()
	for _, ref := range refs {
		a, err := s.liveNode().Why(s.within(time.Minute), ref)
		text := strings.Replace(a.String(), "the run has read this value before, and now ", "", 1) // as after a rollback
		if err != nil || !strings.Contains(text, `are", because the code would drop the field "Discount"`) || !strings.Contains(fmt.Sprint(a.Advice), "end the canary") {
			s.t.Errorf("why %s: %s %v, %v", ref.ID, a.String(), a.Advice, err)
		}
	}
}

func TestTheOldReleaseDropsNoFieldOfAMessage(t *testing.T) {
	withShop(t, func(t *testing.T, s *shop) {
		s.rideWorker("v1", newRules, bindRide[fare])
		early, stray, event := s.ride("early", "event"), s.ride("stray", "event"), s.ride("event", "event")
		updated := []api.InstanceRef{s.ride("handle", "handle"), s.ride("receive", "receive")}
		s.raiseFare(early, withDiscount) // no release reads it yet

		s.canary("v2", 10, false)
		s.rideWorker("v2", newRules, bindRide[reducedFare])
		s.raiseFare(stray, withStrayField)
		s.raiseFare(event, withDiscount)
		for _, ref := range updated {
			if got, err := s.update(s.liveNode(), string(ref.ID), "fare", withDiscount, "fare "+string(ref.ID)); err == nil || !strings.Contains(err.Error(), `field "Discount"`) {
				t.Fatalf("the update of %s returned %s, %v", ref.ID, got, err)
			}
		}
		s.crash("n1")
		pass(20 * time.Second)
		s.pay(early, stray, event)
		s.wantOutcome("100", early, stray)
		s.wantWaitForDiscount(event)

		s.canary("", 0, false)
		for _, ref := range updated {
			s.wantFareTaken(ref)
		}
		s.pay(updated...)
		s.wantOutcome("70", append(updated, event)...)
	})
}

func TestAReplayAfterARollbackDropsNoFieldOfAMessage(t *testing.T) {
	withShop(t, func(t *testing.T, s *shop) {
		older := s.rideWorker("v1", newRules, bindRide[fare])
		early := s.ride("early", "event")
		s.raiseFare(early, withDiscount)
		older.stop()

		newer := s.rideWorker("v2", newRules, bindRide[reducedFare])
		rides := []api.InstanceRef{s.ride("event", "event"), s.ride("handle", "handle"), s.ride("receive", "receive")}
		s.raiseFare(rides[0], withDiscount)
		s.wantFareTaken(rides[1])
		s.wantFareTaken(rides[2])
		newer.stop()

		s.rideWorker("v1", newRules, bindRide[fare])
		if _, err := s.liveNode().Query(s.within(time.Minute), api.QueryRequest{Instance: rides[0], Name: history.StackQuery}); err == nil {
			t.Error("a query has replayed the event")
		}
		s.pay(append(rides, early)...)
		s.wantOutcome("100", early) // it has never had the discount
		pass(6 * time.Minute)
		s.wantWaitForDiscount(rides...)
		s.moveRuns("v2") // it has read the discounts
		s.wantWaitForDiscount(rides...)

		s.rideWorker("v3", newRules, bindRide[fullFare])
		s.wantOutcome("100", rides...)
	})
}

func TestOldRulesMayDropAFieldOfAMessage(t *testing.T) {
	withShop(t, func(t *testing.T, s *shop) {
		s.rideWorker("v2", oldRules, bindRide[reducedFare]).stop()
		s.rideWorker("v1", oldRules, bindRide[fare])
		ref := s.ride("event", "event")
		s.raiseFare(ref, withDiscount)
		s.pay(ref)
		s.wantOutcome("100", ref)
	})
}

func TestABadCanaryWithANewFieldStopsAndIsWithdrawn(t *testing.T) {
	withShop(t, func(t *testing.T, s *shop) {
		s.rideWorker("v1", newRules, bindRide[fare])
		s.canary("v2", 30, true)
		s.rideWorker("v2", newRules, func(r *reprise.Registry) map[string]string {
			reprise.Bind(r, reprise.NewOrchestrator[string, int]("ride"), func(o *reprise.Orchestration, _ string) (int, error) {
				return 0, cmp.Or(o.Sleep(5*time.Minute), errors.New("broken"))
			})
			return messagesOf[reducedFare]()
		})
		var old api.InstanceRef
		for i := range 60 {
			ref := s.ride(fmt.Sprint("sale", i), "event")
			if s.raiseFare(ref, withDiscount); s.status(s.liveNode(), ref).Release == "v1" {
				old = ref
			}
		}
		s.pay(old)
		pass(5 * time.Minute)
		s.wantStopped(true)
		s.wantWaitForDiscount(old)
		s.withdraw("v2", false)
		s.wantWaitForDiscount(old)
		s.moveRuns("v2")
		s.wantOutcome("100", old)
	})
}

func TestARunRestsWhileItWaitsForAField(t *testing.T) {
	withShop(t, func(t *testing.T, s *shop) {
		var calls atomic.Int32
		s.rideWorker("v2", newRules, bindRide[reducedFare]).stop()
		s.rideWorker("v1", newRules, func(r *reprise.Registry) map[string]string {
			reprise.Bind(r, saleStep, func(context.Context, int) (string, error) { calls.Add(1); return "", nil })
			return bindRide[fare](r)
		})
		pass(6 * time.Minute) // until nothing awaits v2
		ref := s.ride("local", "local")
		s.raiseFare(ref, withDiscount)
		pass(3 * time.Minute)
		if s.wantWaitForDiscount(ref); calls.Load() != 1 {
			t.Errorf("the local activity has run %d times", calls.Load())
		}
	})
}

func TestAnAcceptedUpdateWaitsForItsField(t *testing.T) {
	withShop(t, func(t *testing.T, s *shop) {
		s.rideWorker("v1", newRules, bindRide[fare])
		ref := s.ride("late", "late")
		req := api.UpdateRequest{Instance: ref, Name: "fare", Input: history.Payload(withDiscount), Identity: requestNow("fare")}
		if reply, err := s.liveNode().Update(s.within(time.Second), req); err == nil {
			t.Fatalf("got the reply %+v", reply)
		}
		s.rideWorker("v2", newRules, bindRide[reducedFare]).stop()
		pass(time.Minute)
		s.wantWaitForDiscount(ref)
		s.rideWorker("v2", newRules, bindRide[reducedFare])
		s.pay(ref)
		s.wantOutcome("70", ref)
	})
}

func TestANodeReplaysWhatItHasReadWithoutAField(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		w.bind = func(r *reprise.Registry, _ string) { bindRide[fare](r) }
		w.start("n2", 1)
		w.ready()
		s := &shop{testCluster: w}
		ref := s.ride("early", "event")
		s.raiseFare(ref, withDiscount)
		s.rideWorker("v2", newRules, bindRide[reducedFare]).stop()
		w.crash("n2")
		w.start("n2", 1)
		w.ready()
		late := s.ride("late", "event")
		s.raiseFare(late, withDiscount)
		s.pay(ref)
		s.wantOutcome("100", ref)
		s.wantWaitForDiscount(late)
	})
}
