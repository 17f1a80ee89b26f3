package reprisetest_test

// These programs ask for no option, and meet ordinary trouble. Each is judged by its effects.

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/reprisetest"
)

// plainShop has a registry without options, and a service that acts once for each key.
type plainShop struct {
	*reprise.Registry
	t *testing.T
	c *client.Client

	mu            sync.Mutex // guards the fields below
	keys, effects []string
}

var (
	plainOrder  = reprise.NewOrchestrator[reprise.None, reprise.None]("order")
	plainCharge = reprise.NewActivity[string, reprise.None]("charge")
	plainRefund = reprise.NewActivity[string, reprise.None]("refund")
	plainShip   = reprise.NewActivity[string, reprise.None]("ship") // takes ten seconds, also if it is canceled
)

func inPlainShop(t *testing.T, test func(*testing.T, *plainShop)) {
	synctest.Test(t, func(t *testing.T) {
		s := &plainShop{Registry: reprise.NewRegistry(), t: t}
		for _, a := range []reprise.Activity[string, reprise.None]{plainCharge, plainRefund, plainShip} {
			reprise.Bind(s.Registry, a, reprise.NoOutput(func(ctx context.Context, _ string) error {
				if a.Name() == plainShip.Name() {
					time.Sleep(10 * time.Second) // simulated, as are all sleeps here
				}
				s.act(ctx, a.Name())
				return nil
			}))
		}
		test(t, s)
	})
}

func (s *plainShop) act(ctx context.Context, effect string) {
	key := reprise.Attempt(ctx).Key
	s.mu.Lock()
	defer s.mu.Unlock()
	if !slices.Contains(s.keys, key) {
		s.keys, s.effects = append(s.keys, key), append(s.effects, effect)
	}
}

// order starts a saga that charges, and then does the rest.
func (s *plainShop) order(rest func(*reprise.Orchestration) error) {
	reprise.Bind(s.Registry, plainOrder, reprise.NoOutput(func(o *reprise.Orchestration, _ reprise.None) (err error) {
		var saga reprise.Saga
		defer saga.Compensate(o, &err)
		if _, err = reprise.Step(o, &saga, plainCharge, plainRefund, "").Await(o); err != nil {
			return err
		}
		return rest(o)
	}))
	s.start("")
}

// start starts the node, and the instance "order".
func (s *plainShop) start(input string) {
	s.t.Helper()
	s.c = reprisetest.Start(s.t, s.Registry, reprisetest.MayPark()).Client()
	_, err := s.c.Start(s.t.Context(), plainOrder.Name(), history.Payload(input), client.WithID("order"))
	s.must(err)
}

func (s *plainShop) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

// want checks the order and all effects after three days. If parked is not empty, the order must be parked for that.
func (s *plainShop) want(status history.Status, parked, effects string) {
	s.t.Helper()
	time.Sleep(72 * time.Hour)
	in, err := s.c.Status(s.t.Context(), "order")
	s.must(err)
	s.mu.Lock()
	defer s.mu.Unlock()
	got := strings.Join(s.effects, " ")
	if in.Status != status || (in.Parked == "") != (parked == "") || !strings.Contains(in.Parked, parked) || got != effects {
		s.t.Errorf("the order is %v (%v), parked for %q, with the effects %q; want %v, %q and %q", in.Status, in.Failure, in.Parked, got, status, parked, effects)
	}
}

func shipPlainly(o *reprise.Orchestration) error {
	_, err := plainShip.Call(o, "")
	return err
}

// The customer cancels while the parcel leaves.
func TestCanceledOrderThatHasShippedIsNotRefunded(t *testing.T) {
	inPlainShop(t, func(t *testing.T, s *plainShop) {
		s.order(shipPlainly)
		time.Sleep(5 * time.Second)
		s.must(client.Cancel(t.Context(), s.c, "order"))
		s.want(history.Completed, "", "charge ship")
	})
}

func TestPanicParksTheOrderAndRefundsNothing(t *testing.T) {
	inPlainShop(t, func(_ *testing.T, s *plainShop) {
		s.order(func(*reprise.Orchestration) error { panic("nil map") })
		s.want(history.Running, "nil map", "charge")
	})
}

// The order waits for its approval for three days, one day at a time. It comes on the second.
func TestWaitOfAnEarlierDayTakesNoApproval(t *testing.T) {
	inPlainShop(t, func(t *testing.T, s *plainShop) {
		s.order(func(o *reprise.Orchestration) error {
			for range 3 {
				if first, err := reprise.First(o, approved.Receive(o), o.Timer(24*time.Hour)); err != nil {
					return err
				} else if first == 0 {
					return shipPlainly(o)
				}
			}
			return errors.New("not approved")
		})
		time.Sleep(36 * time.Hour)
		s.must(client.Raise(t.Context(), s.c, "order", approved, true))
		s.want(history.Completed, "", "charge ship")
	})
}

// The payout to Ann fails, and that to Bob succeeds. Each has a timestamp.
func TestRewindPaysNobodyTwice(t *testing.T) {
	type payout struct {
		To string
		At time.Time
	}
	pay := reprise.NewActivity[payout, reprise.None]("pay")
	inPlainShop(t, func(t *testing.T, s *plainShop) {
		var repaired atomic.Bool
		reprise.Bind(s.Registry, pay, reprise.NoOutput(func(ctx context.Context, p payout) error {
			if p.To == "Ann" && !repaired.Load() {
				return reprise.NonRetryable(errors.New("declined"))
			}
			s.act(ctx, p.To)
			return nil
		}))
		reprise.Bind(s.Registry, plainOrder, reprise.NoOutput(func(o *reprise.Orchestration, _ reprise.None) error {
			_, ann := pay.Call(o, payout{"Ann", o.Now()})
			_, bob := pay.Call(o, payout{"Bob", o.Now()})
			return errors.Join(ann, bob)
		}))
		s.start("")
		s.want(history.Failed, "", "Bob")
		repaired.Store(true)
		if err := s.c.Rewind(t.Context(), "order", ""); !errors.Is(err, client.ErrRefused) { // the payout to Bob might have replaced that to Ann
			t.Fatalf("the rewind: %v", err)
		}
		s.want(history.Failed, "", "Bob")
		s.must(s.c.RewindWith(t.Context(), "order", decide(history.RunAgain, pay.Name())))
		s.want(history.Completed, "", "Bob Ann")
	})
}

// A newer client sends a field that this release does not know yet.
func TestUnknownFieldOfAnInputParksTheOrder(t *testing.T) {
	type price struct{ Cents int }
	inPlainShop(t, func(_ *testing.T, s *plainShop) {
		reprise.Bind(s.Registry, reprise.NewOrchestrator[price, reprise.None](plainOrder.Name()), func(o *reprise.Orchestration, in price) (reprise.None, error) {
			return plainCharge.Call(o, fmt.Sprint(in.Cents))
		})
		s.start(`{"Cents":1000,"Discount":300}`)
		s.want(history.Pending, "Discount", "")
	})
}
