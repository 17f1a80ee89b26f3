package ordinary

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/reprisetest"
)

// trip books a flight and then its seat in a coroutine, while it takes the payment.
func trip(r *registry, waitsFirst bool) (*agency, reprise.Orchestrator[none, none]) {
	a, pay := newAgency(r, time.Second), declining(r, 100*time.Millisecond)
	return a, orchestrator(r, "trip", func(o *orch, _ none) (_ none, err error) {
		var saga reprise.Saga
		defer saga.Compensate(o, &err)
		var group reprise.WaitGroup
		var booking error
		group.Go(o, func(o *orch) {
			if booking = a.step(o, &saga, "flight"); booking == nil {
				booking = a.step(o, &saga, "seat")
			}
		})
		if _, err = pay.Call(o, none{}); err != nil && !waitsFirst {
			return none{}, err
		}
		err = errors.Join(err, group.Wait(o))
		return none{}, errors.Join(err, booking)
	})
}

func TestSagaMissesNoStepOfACoroutine(t *testing.T) {
	underEachRules(t, func(t *testing.T, r *registry) {
		a, Trip := trip(r, false)
		c := start(t, r)
		run(t, c, Trip, "trip", none{})
		time.Sleep(time.Hour)
		a.expect(t, c, "trip", "[]")
	})
}

func TestSagaThatWaitsForItsGroupFirst(t *testing.T) {
	simulated(t, func(t *testing.T, r *registry) {
		a, Trip := trip(r, true)
		c := start(t, r)
		run(t, c, Trip, "trip", none{})
		time.Sleep(time.Hour)
		a.expect(t, c, "trip", "[]")
	})
}

// Go's usual fan-in: each branch sends its error, and the first one is returned.
func fanIn(t *testing.T, inScope bool) {
	underEachRules(t, func(t *testing.T, r *registry) {
		a, check := newAgency(r, time.Second), declining(r, 100*time.Millisecond)
		Order := orchestrator(r, "order", func(o *orch, items []string) (_ none, err error) {
			var saga reprise.Saga
			defer saga.Compensate(o, &err)
			all := func(o *orch) error {
				results := reprise.NewChannel[error](len(items))
				for _, item := range items {
					o.Go(func(o *orch) {
						var err error
						if item == "banned" {
							_, err = check.Call(o, none{})
						} else if err = a.step(o, &saga, "stock:"+item); err == nil {
							err = a.step(o, &saga, "charge:"+item)
						}
						_ = results.Send(o, err)
					})
				}
				for range items {
					if err := errors.Join(results.Receive(o)); err != nil {
						return err
					}
				}
				return nil
			}
			if inScope {
				return none{}, o.Scope(all)
			}
			return none{}, all(o)
		})
		c := start(t, r)
		run(t, c, Order, "order", []string{"lamp", "banned", "desk"})
		time.Sleep(time.Hour)
		a.expect(t, c, "order", "[]")
	})
}

func TestSagaMissesNoStepAfterTheFirstError(t *testing.T) { fanIn(t, false) }
func TestSagaWhoseBranchesAreInAScope(t *testing.T)       { fanIn(t, true) }

func TestSagaMissesNoStepOfAnUpdate(t *testing.T) {
	underEachRules(t, func(t *testing.T, r *registry) {
		a, pay := newAgency(r, 2*time.Second), declining(r, time.Second)
		Extra := reprise.NewUpdate[string, none]("extra")
		Trip := orchestrator(r, "trip", func(o *orch, _ none) (_ none, err error) {
			var saga reprise.Saga
			defer saga.Compensate(o, &err)
			Extra.Handle(o, func(what string) (none, error) {
				reprise.Step(o, &saga, a.Book, a.Unbook, what)
				return none{}, nil
			})
			if err := a.step(o, &saga, "flight"); err != nil {
				return none{}, err
			}
			return pay.Call(o, none{})
		})
		c := start(t, r)
		run(t, c, Trip, "trip", none{})
		time.Sleep(4 * time.Second) // the flight is being canceled
		if _, err := client.Update(t.Context(), c, "trip", Extra, "luggage"); err == nil {
			t.Error("the update has succeeded without its step")
		}
		time.Sleep(time.Hour)
		a.expect(t, c, "trip", "[]")
	})
}

type basket struct{ Items map[string]int }

func TestUndoGetsTheMapAsItWas(t *testing.T) {
	underEachRules(t, func(t *testing.T, r *registry) {
		var reserved, released ledger[basket]
		reserve, release, pay := noting(r, "reserve", 0, &reserved), noting(r, "release", 0, &released), declining(r, time.Minute)
		Remove := reprise.NewUpdate[string, none]("remove")
		Order := orchestrator(r, "order", func(o *orch, b basket) (_ none, err error) {
			var saga reprise.Saga
			defer saga.Compensate(o, &err)
			Remove.Handle(o, func(item string) (none, error) { delete(b.Items, item); return none{}, nil })
			if _, err := reprise.Step(o, &saga, reserve, release, b).Await(o); err != nil {
				return none{}, err
			}
			return pay.Call(o, none{})
		})
		c := start(t, r)
		run(t, c, Order, "order", basket{map[string]int{"desk": 1, "lamp": 2}})
		time.Sleep(time.Second)
		get(client.Update(t.Context(), c, "order", Remove, "lamp"))(t)
		time.Sleep(time.Hour)
		expect(t, "released", released.all(), fmt.Sprint(reserved.all()))
	})
}

func TestUndoGetsThePointerAsItWas(t *testing.T) {
	type bill struct{ Due int }
	underEachRules(t, func(t *testing.T, r *registry) {
		var bank ledger[int]
		charge := activity(r, "charge", func(_ context.Context, b *bill) (int, error) { bank.add(b.Due); return b.Due, nil })
		refund := activity(r, "refund", func(_ context.Context, b *bill) (none, error) { bank.add(-b.Due); return none{}, nil })
		next := declining(r, 0)
		Order := orchestrator(r, "order", func(o *orch, b *bill) (_ none, err error) {
			var saga reprise.Saga
			defer saga.Compensate(o, &err)
			paid, err := reprise.Step(o, &saga, charge, refund, b).Await(o)
			if err != nil {
				return none{}, err
			}
			b.Due -= paid
			return next.Call(o, none{})
		})
		run(t, start(t, r), Order, "order", &bill{100})
		time.Sleep(time.Hour)
		expect(t, "the bank has", bank.all(), "[100 -100]")
	})
}

func TestSagaWithATimeLimitAtEachMoment(t *testing.T) {
	for limit := 250 * time.Millisecond; limit < 3*time.Second; limit += 750 * time.Millisecond {
		simulated(t, func(t *testing.T, r *registry) {
			a, Trip := trip(r, true)
			n := reprisetest.Start(t, r)
			run(t, n.Client(), Trip, "trip", none{}, client.WithTimeout(limit))
			time.Sleep(limit + 300*time.Millisecond)
			n.Crash()
			time.Sleep(time.Hour)
			a.expect(t, n.Client(), "trip", "[]")
		})
	}
}

// The undo of a displaced run must not take away what the newest run has booked.
func TestDisplacedSagaIsUndoneBeforeTheNextRun(t *testing.T) {
	for _, givesUp := range []bool{false, true} {
		simulated(t, func(t *testing.T, r *registry) {
			policy := reprise.CancelOldest()
			if givesUp {
				policy = reprise.CancelWithoutPlace()
			}
			a, queue := newAgency(r, 2*time.Second), reprise.NewQueue("holds", reprise.PerKey(1), reprise.InAll(2), policy)
			Hold := orchestrator(r, "hold", func(o *orch, n int) (_ none, err error) {
				var saga reprise.Saga
				defer saga.Compensate(o, &err)
				if err = errors.Join(a.step(o, &saga, "room"), a.step(o, &saga, fmt.Sprint("deposit", n))); err != nil {
					return none{}, err
				}
				if !givesUp {
					return none{}, o.Sleep(time.Minute)
				}
				o.WithoutPlace(func() { err = o.Sleep(time.Minute) })
				return none{}, err
			})
			c := start(t, r)
			for n, pause := range []time.Duration{10, 1, 4, 20, 3600} {
				run(t, c, Hold, id(fmt.Sprint("hold", n)), n, client.InQueue(queue, "ann"))
				time.Sleep(pause * time.Second)
			}
			a.expect(t, c, "hold4", "[deposit4 room]")
		})
	}
}

func TestSagaWhoseChildIsRefusedByAQueue(t *testing.T) {
	simulated(t, func(t *testing.T, r *registry) {
		a, queue := newAgency(r, time.Second), reprise.NewQueue("vans", reprise.PerKey(1), reprise.RefuseWhenFull())
		Ship := orchestrator(r, "ship", func(o *orch, what string) (none, error) {
			return none{}, errors.Join(errorOf(a.Book.Call(o, what)), o.Sleep(time.Minute))
		})
		Order := orchestrator(r, "order", func(o *orch, who string) (_ none, err error) {
			var saga reprise.Saga
			defer saga.Compensate(o, &err)
			if err := a.step(o, &saga, who); err != nil {
				return none{}, err
			}
			return reprise.Step(o, &saga, Ship.With(reprise.InQueue(queue, "")), a.Unbook, "van").Await(o)
		})
		c := start(t, r)
		run(t, c, Order, "ann", "ann")
		time.Sleep(5 * time.Second)
		run(t, c, Order, "bob", "bob")
		time.Sleep(time.Hour)
		a.expect(t, c, "bob", "[ann van]")
	})
}

// One time limit ends while the withdrawal runs.
func TestCanceledTransferLosesNoMoney(t *testing.T) {
	simulated(t, func(t *testing.T, r *registry) {
		Account := reprise.NewEntity[int]("account")
		Add := reprise.NewOperation[int, int](Account, "add")
		reprise.Bind(r, Add, func(_ *reprise.EntityContext, balance *int, cents int) (int, error) {
			time.Sleep(5 * time.Millisecond) // stands for the commits, which take no simulated time
			*balance += cents
			return *balance, nil
		})
		from, to := Account.Key("ann"), Account.Key("bob")
		Move := orchestrator(r, "move", func(o *orch, cents int) (none, error) {
			return none{}, reprise.Critical(o, reprise.Lock(from, to), func(s *reprise.Section) error {
				if _, err := reprise.Do(s, from, Add, -cents); err != nil {
					return err
				}
				return errorOf(reprise.Do(s, to, Add, cents))
			})
		})
		c := start(t, r)
		get(client.CallEntity(t.Context(), c, from, Add, 1000))(t)
		for n := range 40 { // a burst on one account; each transfer has a time limit
			run(t, c, Move, id(fmt.Sprint("move", n)), 10, client.WithTimeout(102*time.Millisecond))
		}
		time.Sleep(time.Minute)
		expect(t, "both accounts have", get(client.CallEntity(t.Context(), c, from, Add, 0))(t)+get(client.CallEntity(t.Context(), c, to, Add, 0))(t), "1000")
	})
}

// The payment fails while a parallel step waits for a signature, which now never comes.
func TestFailedSagaCancelsAParallelStep(t *testing.T) {
	simulated(t, func(t *testing.T, r *registry) {
		a, pay := newAgency(r, time.Second), declining(r, time.Second)
		Sign := orchestrator(r, "sign", func(o *orch, _ string) (none, error) { return Approved.Await(o) })
		Trip := orchestrator(r, "trip", func(o *orch, _ none) (_ none, err error) {
			var saga reprise.Saga
			defer saga.Compensate(o, &err)
			if err := a.step(o, &saga, "flight"); err != nil {
				return none{}, err
			}
			signed := reprise.Step(o, &saga, Sign, a.Unbook, "contract")
			if _, err := pay.Call(o, none{}); err != nil {
				return none{}, err
			}
			return signed.Await(o)
		})
		c := start(t, r)
		run(t, c, Trip, "trip", none{})
		time.Sleep(20 * day)
		a.expect(t, c, "trip", "[]")
	})
}
