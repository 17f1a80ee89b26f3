//go:build long

package e2e

// TestLife also builds this file into the previous release, so it must compile there.

import (
	"context"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/internal/testing/testcluster"
)

// accountKeys are the accounts of the bank. Each begins at 0 and may be overdrawn, so the total is always 0.
var accountKeys = []string{"a", "b", "c", "d", "e", "f", "g", "h"}

// payment is the input of a transfer.
type payment struct {
	ID, From, To string
	Amount       int
}

// notice is the output of a transfer: the ledger's receipt for the message to the customer, or why there is none.
type notice struct {
	Receipt int64
	Failure string
}

var (
	account  = reprise.NewEntity[int]("e2e.account")
	book     = reprise.NewOperation[int, int](account, "book")
	notify   = reprise.NewActivity[string, int64]("e2e.notify", reprise.AtMostOnce())
	transfer = reprise.NewOrchestrator[payment, notice]("e2e.transfer")
	balances = reprise.NewOrchestrator[[]string, []int]("e2e.balances")
)

// bindOrdersAndBank binds the code of a node before it moves to workers.
func bindOrdersAndBank(r *reprise.Registry) {
	self := testcluster.Self()
	l := newLedgerClient(self.Extra, self.Name)
	bind(r, l)
	bindBank(r, l)
}

func bindBank(r *reprise.Registry, l *ledgerClient) {
	reprise.Bind(r, transfer, transferMoney)
	reprise.Bind(r, balances, readBalances)
	reprise.Bind(r, book, func(_ *reprise.EntityContext, balance *int, amount int) (int, error) {
		*balance += amount
		return *balance, nil
	})
	reprise.Bind(r, notify, func(ctx context.Context, tag string) (int64, error) {
		n, err := l.write(ctx, tag)
		if err != nil {
			return 0, err
		}
		return n.Receipt, pause(ctx, 200*time.Millisecond) // so that faults come between an effect and its record
	})
}

func transferMoney(o *reprise.Orchestration, p payment) (notice, error) {
	from, to := account.Key(p.From), account.Key(p.To)
	err := reprise.Critical(o, reprise.Lock(from, to), func(s *reprise.Section) error {
		if _, err := reprise.Do(s, from, book, -p.Amount); err != nil {
			return err
		}
		_, err := reprise.Do(s, to, book, p.Amount)
		return err
	})
	if err != nil {
		return notice{}, err
	}
	receipt, err := notify.Call(o, p.ID)
	if err != nil {
		return notice{Failure: err.Error()}, nil
	}
	return notice{Receipt: receipt}, nil
}

func readBalances(o *reprise.Orchestration, keys []string) (all []int, err error) {
	var accounts []reprise.EntityReference
	for _, key := range keys {
		accounts = append(accounts, account.Key(key))
	}
	err = reprise.Critical(o, reprise.Lock(accounts...), func(s *reprise.Section) (err error) {
		var reads []reprise.Future[int]
		for _, key := range keys {
			reads = append(reads, reprise.StartIn(s, account.Key(key), book, 0))
		}
		all, err = reprise.All(o, reads...)
		return err
	})
	return all, err
}
