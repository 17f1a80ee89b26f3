//go:build long

package reprisetest_test

import (
	"errors"
	"fmt"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
)

var (
	piggy      = reprise.NewEntity[int]("piggy")
	piggyFeed  = reprise.NewOperation[int, int](piggy, "feed")
	piggyOfAnn = piggy.Key("ann")
)

// Amounts for which piggyFeed does not succeed.
const coinPanics, coinExits, coinRefused = 1000, 2000, 3000

type piggyBank struct {
	*site
	t        *testing.T
	repaired atomic.Bool
}

func startPiggyBank(t *testing.T, start starter) *piggyBank {
	b, r := &piggyBank{t: t}, reprise.NewRegistry()
	reprise.Bind(r, piggyFeed, func(_ *reprise.EntityContext, balance *int, cents int) (int, error) {
		*balance += cents
		switch {
		case b.repaired.Load():
		case cents == coinPanics:
			panic("a bent coin")
		case cents == coinExits:
			runtime.Goexit()
		case cents == coinRefused:
			return 0, errors.New("a foreign coin")
		}
		return *balance, nil
	})
	b.site = mayPark(start)(t, r)
	return b
}

func (b *piggyBank) feed(amounts ...int) {
	for _, cents := range amounts {
		if err := client.Signal(b.t.Context(), b.Client(), piggyOfAnn, piggyFeed, cents); err != nil {
			b.t.Fatal(err)
		}
	}
}

// has checks the entity when it has come to rest.
func (b *piggyBank) has(balance string, waiting, failed int64) history.EntityDetail {
	b.t.Helper()
	time.Sleep(time.Hour)
	e, err := b.Client().DescribeEntity(b.t.Context(), piggyOfAnn.ID())
	if err != nil || string(e.State) != balance || e.QueueLength != waiting || e.FailedCount != failed || (e.Parked != "") != (waiting > 0) {
		b.t.Fatalf("state %s, %d wait, %d failed, parked %q, %v; want %s, %d, %d", e.State, e.QueueLength, e.FailedCount, e.Parked, err, balance, waiting, failed)
	}
	return e
}

func TestEntityThatPanicsWaitsForAFix(t *testing.T) {
	bothWays(t, func(t *testing.T, start starter) {
		b := startPiggyBank(t, start)
		b.feed(1, coinRefused, 2)
		for range 150 {
			b.feed(coinPanics)
		}
		if e := b.has("3", 150, 1); !strings.Contains(e.Parked, `operation "feed" panicked at entitypanic_test.go:`) {
			t.Errorf("it is parked for %q", e.Parked)
		}
		answer, err := b.Client().Why(t.Context(), piggyOfAnn.ID())
		if text := fmt.Sprint(answer.Sentences, answer.Advice); err != nil || !strings.Contains(text, "a bent coin") || !strings.Contains(text, "only this operation") {
			t.Errorf("why: %s, %v", text, err)
		}
		now, err := b.Client().Overview(t.Context())
		if err != nil || len(now.Troubles) == 0 || now.Troubles[0].Title != `entity "piggy" panics` || !strings.Contains(now.Troubles[0].Detail, "a bent coin") {
			t.Errorf("now: %+v, %v", now.Troubles, err)
		}
		b.repaired.Store(true)
		b.killCode()
		b.has("150003", 0, 1)
	})
}

func TestLetFailFailsOneOperation(t *testing.T) {
	bothWays(t, func(t *testing.T, start starter) {
		b := startPiggyBank(t, start)
		c, id := b.Client(), piggyOfAnn.ID()
		b.feed(1)
		b.has("1", 0, 0)
		if err := c.LetFail(t.Context(), id); !errors.Is(err, client.ErrStale) {
			t.Errorf("let an operation of a healthy entity fail: %v", err)
		}
		called := make(chan error, 1)
		go func() {
			_, err := client.CallEntity(t.Context(), c, piggyOfAnn, piggyFeed, coinPanics)
			called <- err
		}()
		time.Sleep(time.Second)
		b.feed(coinExits, 2, coinPanics, 4)
		time.Sleep(time.Second)
		if p, err := c.Preview(t.Context(), id, history.Change{Action: history.LetFail}); err != nil || p.Refusal != "" {
			t.Errorf("preview: %+v, %v", p, err)
		}
		letFail := func() {
			if err := c.LetFail(t.Context(), id); err != nil {
				t.Fatal(err)
			}
		}
		letFail()
		if p, ok := errors.AsType[*reprise.PanicError](<-called); !ok || !strings.Contains(p.Stack, "entitypanic_test.go") {
			t.Errorf("the caller got %+v; want the panic with its stack", p)
		}
		b.has("1", 4, 0)
		letFail()
		b.has("3", 2, 1)
		letFail()
		b.has("7", 0, 2)
	})
}
