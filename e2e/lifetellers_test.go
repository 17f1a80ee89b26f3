//go:build long

package e2e

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
)

// tellers make transfers all the time, and audit the bank's total between them. Unlike a [load], they repeat each
// request until it has an answer. So they know what every account must have in the end.
type tellers struct {
	t       *testing.T
	api     *client.Client
	working sync.WaitGroup
	closing atomic.Bool
	begun   atomic.Int64 // transfers; they are numbered from 1
	audits  atomic.Int64
}

func openBank(ctx context.Context, t *testing.T, api *client.Client) *tellers {
	b := &tellers{t: t, api: api}
	for range 4 {
		b.working.Go(func() {
			for !b.closing.Load() {
				if err := b.serve(ctx, int(b.begun.Add(1))); err != nil {
					t.Error(err)
					return
				}
			}
		})
	}
	t.Cleanup(b.working.Wait)
	return b
}

// paymentOf returns the input of a transfer. The numbers go through all pairs of different accounts.
func paymentOf(number int) payment {
	n := len(accountKeys)
	return payment{fmt.Sprint("transfer-", number), accountKeys[number%n], accountKeys[(number+1+number%(n-1))%n], number}
}

// serve makes a transfer, and an audit after every tenth.
func (b *tellers) serve(ctx context.Context, number int) error {
	p := paymentOf(number)
	if _, err := insist(ctx, b.api, transfer, p.ID, p); err != nil || number%10 != 0 {
		return err
	}
	all, err := insist(ctx, b.api, balances, fmt.Sprint("audit-", number), accountKeys)
	if err != nil {
		return err
	}
	total := 0
	for _, balance := range all {
		total += balance
	}
	if total != 0 {
		return fmt.Errorf("after %s, the bank's total has changed by %d: %v", p.ID, total, all)
	}
	b.audits.Add(1)
	return nil
}

// insist runs an orchestration once, and returns its result. It asks again while the cluster is unavailable.
func insist[In, Out any](ctx context.Context, api *client.Client, o reprise.Orchestrator[In, Out], id string, in In) (Out, error) {
	for {
		out, err := client.Execute(ctx, api, o, in, client.StartOnce(history.InstanceID(id)))
		// A frozen cluster refuses at once, so the loop needs a pause.
		if !errors.Is(err, client.ErrUnavailable) || pause(ctx, 100*time.Millisecond) != nil {
			return out, err
		}
	}
}

// close ends the transfers, and checks that each has moved its money once and has notified at most once. Those after
// lastAtRisk must have notified.
func (b *tellers) close(ctx context.Context, l *ledger, lastAtRisk int) {
	b.closing.Store(true)
	b.working.Wait()
	want, failed := map[string]int{}, 0
	for number := 1; number <= int(b.begun.Load()); number++ {
		p := paymentOf(number)
		want[p.From] -= p.Amount
		want[p.To] += p.Amount
		n, err := client.Attach(b.api, transfer, history.InstanceID(p.ID)).Result(ctx)
		switch {
		case err != nil:
			b.t.Fatal(err)
		case l.times(p.ID) > 1:
			b.t.Errorf("%s has notified %d times", p.ID, l.times(p.ID))
		case n.Failure != "" && number <= lastAtRisk:
			failed++
		case !l.issued(n.Receipt, p.ID):
			b.t.Errorf("%s has no receipt of the ledger, which has seen it %d times: %+v", p.ID, l.times(p.ID), n)
		}
	}
	got, err := insist(ctx, b.api, balances, "last-audit", accountKeys)
	if err != nil {
		b.t.Fatal(err)
	}
	for i, key := range accountKeys {
		if got[i] != want[key] {
			b.t.Errorf("account %s has %d, want %d", key, got[i], want[key])
		}
	}
	b.t.Logf("%d transfers, %d audits; faults have cut off %d activities with AtMostOnce", b.begun.Load(), b.audits.Load(), failed)
}

// times returns how many effects the ledger has for a tag.
func (l *ledger) times(tag string) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.receipts[tag])
}
