//go:build long

package patterns

import (
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/internal/testing/exploretest"
)

var (
	Account  = reprise.NewEntity[int]("account") // the state: cents
	Deposit  = reprise.NewOperation[int, int](Account, "deposit")
	Withdraw = reprise.NewOperation[int, int](Account, "withdraw")

	ErrNoFunds = reprise.NewError("no_funds", "not enough money")
)

func withdraw(e *reprise.EntityContext, balance *int, cents int) (int, error) {
	*balance -= cents
	if *balance < 0 {
		return 0, ErrNoFunds // an error discards all changes
	}
	return *balance, nil
}

var errClosed = reprise.NewError("closed", "the account is closed")

// accounts starts a node on which Alice has 5000. It returns a function that reads her balance and Bob's.
func accounts(x *exploretest.Trial) func() []int {
	registry := x.Registry
	reprise.Bind(registry, Withdraw, withdraw)
	reprise.Bind(registry, Deposit, func(e *reprise.EntityContext, balance *int, cents int) (int, error) {
		if e.Key() == "closed" {
			return 0, errClosed
		}
		return withdraw(e, balance, -cents)
	})
	x.Start()
	deposit := func(name string, cents int) int {
		balance, err := client.CallEntity(x.Context(), x.Client, Account.Key(name), Deposit, cents)
		x.Must(err)
		return balance
	}
	deposit("alice", 5000)
	return func() []int { return []int{deposit("alice", 0), deposit("bob", 0)} }
}

func TestWithdraw(t *testing.T) {
	exploretest.Run(t, func(x *exploretest.Trial) {
		pay := exploretest.Program(x, func(o *reprise.Orchestration, _ none) (int, error) {
			balance, err := Withdraw.Call(o, Account.Key("alice"), 4200)
			return balance, err
		})
		balances := accounts(x)
		_, ok := exploretest.Execute(x, pay, none{})
		x.Equal(balances(), map[bool]string{true: "[800 0]", false: "[5000 0]"}[ok])
	})
}

func transfer(o *reprise.Orchestration, receiver string) (none, error) {
	const cents = 10
	from, to := Account.Key("alice"), Account.Key(receiver)
	err := reprise.Critical(o, reprise.Lock(from, to), func(s *reprise.Section) (err error) {
		var saga reprise.Saga
		defer saga.Compensate(o, &err)
		if _, err := reprise.Do(s, from, Withdraw, cents); err != nil {
			return err
		}
		saga.OnFailure(o, "the withdrawal", func(*reprise.Orchestration) error {
			_, err := reprise.Do(s, from, Deposit, cents)
			return err
		})
		_, err = reprise.Do(s, to, Deposit, cents) // fails if that account is closed
		return err
	})
	return none{}, err
}

func TestTransfer(t *testing.T) {
	exploretest.Run(t, func(x *exploretest.Trial) {
		move := exploretest.Program(x, transfer)
		balances := accounts(x)
		_, ok := exploretest.Execute(x, move, "bob")
		x.Equal(balances(), map[bool]string{true: "[4990 10]", false: "[5000 0]"}[ok])
	})
}

func TestTransferToAClosedAccount(t *testing.T) {
	exploretest.Run(t, func(x *exploretest.Trial) {
		move := exploretest.Program(x, transfer)
		balances := accounts(x)
		_, ok := exploretest.Execute(x, move, "closed", errClosed)
		x.Equal(ok, "false")
		x.Equal(balances(), "[5000 0]")
		in, err := x.Client.Status(x.Context(), exploretest.ID)
		if x.Must(err); !x.Disturbed() {
			x.Equal(in.ToCheck, "[]")
		}
	})
}

var Batch = reprise.NewEntity[[]bool]("batch") // for each end: has the run completed?

var Ended = reprise.NewOperation[reprise.Outcome, reprise.None](Batch, "ended")

func TestFollowAnOrchestration(t *testing.T) {
	exploretest.Run(t, func(x *exploretest.Trial) {
		Convert, add := program(x, chargeAndShip), reprise.NewOperation[Order, reprise.InstanceID](Batch, "add")
		reprise.Bind(x.Registry, add, func(e *reprise.EntityContext, _ *[]bool, file Order) (reprise.InstanceID, error) {
			id, err := Convert.StartDetached(e, file, reprise.TellEndTo(Ended))
			return id, err
		})
		reprise.Bind(x.Registry, Ended, func(_ *reprise.EntityContext, ends *[]bool, end reprise.Outcome) (none, error) {
			*ends = append(*ends, end.Failure == nil)
			return none{}, nil
		})
		x.Start()
		x.Must(client.Signal(x.Context(), x.Client, Batch.Key("b"), add, lamp))
		time.Sleep(12 * time.Hour)
		ends, _, err := client.ReadEntity(x.Context(), x.Client, Batch.Key("b"))
		if err != nil || len(ends) != 1 {
			x.Fatalf("ends %v: %v", ends, err)
		}
		paid(x, ends[0])
	})
}
