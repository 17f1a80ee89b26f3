package memory

import (
	"context"
	"errors"
	"math/rand/v2"
	"sync"
	"testing"
)

func TestNilPoolHasNoLimit(t *testing.T) {
	var p *Pool
	granted := false
	p.TakeLater(1<<40, func() { granted = true })
	if !granted || !p.TryTake(1<<40) || p.Take(t.Context(), 1<<40) != nil || p.Used() != 0 || p.Full() {
		t.Error("it refused, or counted")
	}
}

func TestSmallRequestsPassLargeOnes(t *testing.T) {
	p := NewPool(8 * mib)
	if !p.TryTake(20 * mib) {
		t.Fatal("an empty pool refused a request that is larger than itself")
	}
	if p.TryTake(mib) {
		t.Error("a full pool took a large request")
	}
	for p.TryTake(smallBytes) {
	}
	if got := p.Used() - 20*mib; got != mib {
		t.Errorf("small requests got %d bytes, want an eighth of the pool", got)
	}
}

func TestLargeRequestIsNotStarved(t *testing.T) {
	for _, size := range []int64{smallBytes, mib} {
		p := NewPool(8 * mib)
		held := 0
		for ; p.TryTake(size); held++ {
		}
		granted := false
		p.TakeLater(20*mib, func() { granted = true })
		for range held { // each holder ends, and a new request comes at once
			p.Give(size)
			p.TryTake(size)
		}
		if !granted {
			t.Errorf("requests of %d bytes kept it waiting", size)
		}
	}
}

func TestWithdrawnRequestMakesWay(t *testing.T) {
	p := NewPool(8 * mib)
	p.Add(4 * mib)
	cancel := p.TakeLater(6*mib, func() { t.Error("6 MiB do not fit") })
	granted, room := false, make(chan struct{}, 1)
	tooLate := p.TakeLater(mib, func() { granted = true })
	if granted || p.TakeOrNotify(mib, room) {
		t.Fatal("a request overtook an older one")
	}
	if !cancel() || !granted || tooLate() || len(room) != 1 || p.Used() != 5*mib {
		t.Errorf("granted %v, %d notices, %d bytes used", granted, len(room), p.Used())
	}
}

func TestPoolLosesNoBytes(t *testing.T) {
	p := NewPool(mib)
	var wg sync.WaitGroup
	for seed := range uint64(8) {
		wg.Go(func() {
			random := rand.New(rand.NewPCG(seed, 1))
			for i := range 1000 {
				ctx, cancel := context.WithCancel(t.Context())
				if i%3 == 0 {
					go cancel()
				}
				n := random.Int64N(1 << (10 + i%12))
				if err := p.Take(ctx, n); err == nil {
					p.Give(n)
				} else if !errors.Is(err, context.Canceled) {
					t.Error(err)
				}
				cancel()
			}
		})
	}
	wg.Wait()
	if p.Used() != 0 {
		t.Errorf("%d bytes are still taken", p.Used())
	}
}
