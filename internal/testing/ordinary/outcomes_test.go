package ordinary

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/oldruns"
)

// stubborn binds an activity that acts after d and succeeds, also if its context has ended: its request has left.
func stubborn(r *registry, name string, d time.Duration, l *ledger[string]) reprise.Activity[string, none] {
	return activity(r, name, func(_ context.Context, what string) (none, error) { time.Sleep(d); l.add(what); return none{}, nil })
}

// asksForACheck reports whether the run's error names a step that a person must check.
func asksForACheck(t *testing.T, c *client.Client, of id, step string) bool {
	f := get(c.Status(t.Context(), of))(t).Failure
	return f != nil && strings.Contains(f.Message, step)
}

// cancelOrder cancels an order that pays and then ships. Each step takes two seconds.
func cancelOrder(t *testing.T, after time.Duration) {
	simulated(t, func(t *testing.T, r *registry) {
		var shipped ledger[string]
		bank, ship := newAgency(r, 2*time.Second), stubborn(r, "parcel.ship", 2*time.Second, &shipped)
		Place := orchestrator(r, "place", func(o *orch, _ none) (_ none, err error) {
			saga := reprise.Saga{OwnKeys: true}
			defer saga.Compensate(o, &err)
			if err := bank.step(o, &saga, "payment"); err != nil {
				return none{}, err
			}
			return ship.Call(o, "lamp")
		})
		c := start(t, r)
		run(t, c, Place, "order", none{})
		time.Sleep(after)
		must(t, client.Cancel(t.Context(), c, "order"))
		time.Sleep(time.Hour)
		if len(shipped.all()) != len(bank.inForce()) && !asksForACheck(t, c, "order", "parcel.ship") {
			t.Errorf("the run is %s; bank %v, shipped %v; right: paid and shipped, or neither, or an error that names the step", describe(c, "order"), bank.calls.all(), shipped.all())
		}
	})
}

func TestOrderCanceledWhileItShips(t *testing.T)     { cancelOrder(t, 3*time.Second) }
func TestOrderCanceledDuringItsPayment(t *testing.T) { cancelOrder(t, time.Second) }

// purses are accounts.
type purses struct {
	of                reprise.Entity[int]
	Deposit, Withdraw reprise.Operation[int, int, none]
}

func newPurses(r *registry) purses {
	e := reprise.NewEntity[int]("purse")
	p := purses{e, reprise.NewOperation[int, none](e, "deposit"), reprise.NewOperation[int, none](e, "withdraw")}
	reprise.Bind(r, p.Deposit, func(_ *reprise.EntityContext, b *int, n int) (none, error) { *b += n; return none{}, nil })
	reprise.Bind(r, p.Withdraw, func(_ *reprise.EntityContext, b *int, n int) (none, error) { *b -= n; return none{}, nil })
	return p
}

func (p purses) total(t *testing.T, c *client.Client) (sum int) {
	for _, key := range []string{"ann", "bob"} {
		n, _, err := client.ReadEntity(t.Context(), c, p.of.Key(key))
		must(t, err)
		sum += n
	}
	return sum
}

// timedTransfer is a saga over two entities, with a time limit. An audit has locked the receiver for longer.
func timedTransfer(t *testing.T, lastIsStep bool) {
	simulated(t, func(t *testing.T, r *registry) {
		p := newPurses(r)
		ann, bob := p.of.Key("ann"), p.of.Key("bob")
		Audit := orchestrator(r, "audit", func(o *orch, _ none) (none, error) {
			return none{}, reprise.Critical(o, reprise.Lock(bob), func(*reprise.Section) error { return o.Sleep(20 * time.Second) })
		})
		Move := orchestrator(r, "move", func(o *orch, n int) (_ none, err error) {
			var saga reprise.Saga
			defer saga.Compensate(o, &err)
			if _, err := reprise.Step(o, &saga, p.Withdraw.On(ann), p.Deposit.On(ann), n).Await(o); err != nil {
				return none{}, err
			}
			if lastIsStep {
				return reprise.Step(o, &saga, p.Deposit.On(bob), p.Withdraw.On(bob), n).Await(o)
			}
			return p.Deposit.Call(o, bob, n)
		})
		c := start(t, r)
		get(client.CallEntity(t.Context(), c, ann, p.Deposit, 1000))(t)
		run(t, c, Audit, "audit", none{})
		time.Sleep(time.Second)
		run(t, c, Move, "move", 10, client.WithTimeout(10*time.Second))
		time.Sleep(time.Hour)
		if !asksForACheck(t, c, "move", "deposit") {
			expect(t, describe(c, "move")+"; total", p.total(t, c), "1000")
		}
	})
}

func TestTimeLimitOfATransferMakesNoMoney(t *testing.T) { timedTransfer(t, false) }
func TestTransferWhoseLastCallIsAStep(t *testing.T)     { timedTransfer(t, true) }

// shieldedTransfer waits for its locks as usual, and shields what must not be cut in two.
func shieldedTransfer(t *testing.T, outside bool) {
	underEachRules(t, func(t *testing.T, r *registry) {
		p, journal := newPurses(r), noting(r, "journal", 2*time.Second, &ledger[int]{})
		ann, bob := p.of.Key("ann"), p.of.Key("bob")
		move := func(o *orch) error {
			return reprise.Critical(o, reprise.Lock(ann, bob), func(s *reprise.Section) error {
				return o.Shielded(func(o *orch) error {
					if _, err := reprise.Do(s, ann, p.Withdraw, 10); err != nil {
						return err
					}
					if _, err := journal.Call(o, 10); err != nil {
						return err
					}
					return errorOf(reprise.Do(s, bob, p.Deposit, 10))
				})
			})
		}
		Move := orchestrator(r, "move", func(o *orch, _ none) (none, error) {
			if outside {
				return none{}, o.Shielded(move)
			}
			return none{}, move(o)
		})
		c := start(t, r)
		get(client.CallEntity(t.Context(), c, ann, p.Deposit, 1000))(t)
		run(t, c, Move, "move", none{})
		time.Sleep(time.Second)
		must(t, client.Cancel(t.Context(), c, "move"))
		time.Sleep(time.Hour)
		expect(t, describe(c, "move")+"; total", p.total(t, c), "1000")
	})
}

func TestShieldInASectionShieldsItsCalls(t *testing.T) { shieldedTransfer(t, false) }
func TestShieldAroundASection(t *testing.T)            { shieldedTransfer(t, true) }

func TestSagaInASectionUndoesAfterACancellation(t *testing.T) {
	underEachRules(t, func(t *testing.T, r *registry) {
		p, journal := newPurses(r), noting(r, "journal", 2*time.Second, &ledger[int]{})
		ann, bob := p.of.Key("ann"), p.of.Key("bob")
		Move := orchestrator(r, "move", func(o *orch, _ none) (none, error) {
			return none{}, reprise.Critical(o, reprise.Lock(ann, bob), func(s *reprise.Section) (err error) {
				var saga reprise.Saga
				defer saga.Compensate(o, &err)
				if _, err := reprise.Do(s, ann, p.Withdraw, 10); err != nil { // a section refuses Step with Withdraw.On
					return err
				}
				saga.OnFailure(o, "withdrawal", func(*orch) error { return errorOf(reprise.Do(s, ann, p.Deposit, 10)) })
				if _, err := journal.Call(o, 10); err != nil {
					return err
				}
				return errorOf(reprise.Do(s, bob, p.Deposit, 10))
			})
		})
		c := start(t, r)
		get(client.CallEntity(t.Context(), c, ann, p.Deposit, 1000))(t)
		run(t, c, Move, "move", none{})
		time.Sleep(time.Second)
		must(t, client.Cancel(t.Context(), c, "move"))
		time.Sleep(time.Hour)
		expect(t, describe(c, "move")+"; total", p.total(t, c), "1000")
	})
}

// The first hotel answers too slowly, so the code takes another. Both are steps of the saga.
func TestStepThatLostARaceIsUndone(t *testing.T) {
	underEachRules(t, func(t *testing.T, r *registry) {
		a := newAgency(r, 10*time.Second)
		Trip := orchestrator(r, "trip", func(o *orch, _ none) (_ none, err error) {
			var saga reprise.Saga
			defer saga.Compensate(o, &err)
			ritz := reprise.Step(o, &saga, a.Book, a.Unbook, "ritz")
			if _, err = reprise.WithTimeout(o, 5*time.Second, ritz); errors.Is(err, reprise.ErrTimeout) {
				if err := saga.Undo(o, ritz); err != nil {
					return none{}, err
				}
				err = a.step(o, &saga, "savoy")
			}
			return none{}, err
		})
		c := start(t, r)
		run(t, c, Trip, "trip", none{})
		time.Sleep(time.Hour)
		expect(t, fmt.Sprintf("%s; calls %v; rooms", describe(c, "trip"), a.calls.all()), len(a.inForce()), "1")
	})
}

// Silence for 14 days means yes. The parent waits for one day only.
func TestOuterTimeLimitIsNotTheInnerOne(t *testing.T) {
	simulated(t, func(t *testing.T, r *registry) {
		var paid ledger[int]
		pay, Objection := noting(r, "pay", 0, &paid), reprise.NewEvent[none]("objection")
		Notice := orchestrator(r, "notice", func(o *orch, _ none) (agreed bool, err error) {
			if _, err = reprise.WithTimeout(o, 14*day, Objection.Receive(o)); errors.Is(err, reprise.ErrTimeout) {
				return true, nil
			}
			return false, err
		})
		Claim := orchestrator(r, "claim", func(o *orch, cents int) (none, error) {
			if agreed, err := Notice.Call(o, none{}, reprise.Timeout(day)); !agreed {
				return none{}, err
			}
			return pay.Call(o, cents)
		})
		c := start(t, r)
		run(t, c, Claim, "claim", 5000)
		time.Sleep(2 * day)
		expect(t, describe(c, "claim")+"; paid on day 2 of 14", paid.all(), "[]")
	})
}

// The cancellation came earlier, during a mail whose error does not matter.
func TestRefusedChargeIsNotRefunded(t *testing.T) {
	underEachRules(t, func(t *testing.T, r *registry) {
		bank, mail := newAgency(r, time.Second), noting(r, "mail", 2*time.Second, &ledger[none]{})
		Place := orchestrator(r, "place", func(o *orch, _ none) (none, error) {
			_, _ = mail.Call(o, none{})
			charge := bank.Book.Start(o, "payment")
			oldruns.AwaitEnd(o, time.Minute, charge)
			_, err := charge.Await(o)
			if err != nil && !errors.Is(err, reprise.ErrNotBegun) {
				err = errors.Join(err, o.Shielded(func(o *orch) error { return errorOf(bank.Unbook.Call(o, "payment")) }))
			}
			return none{}, err
		})
		c := start(t, r)
		run(t, c, Place, "order", none{})
		time.Sleep(time.Second)
		must(t, client.Cancel(t.Context(), c, "order"))
		time.Sleep(time.Hour)
		expect(t, "calls of the bank", bank.calls.all(), "[]")
	})
}
