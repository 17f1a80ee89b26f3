package reprisetest

import (
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/reprise-run/reprise/internal/chans"
)

// tick is the simulated time between two goroutines that pass a gate.
const tick = time.Microsecond

// gate makes the order of goroutines repeatable: each passes at its own instant of simulated
// time. That time advances only when all goroutines wait, so a step has had all its effects
// before the next begins. It is safe for concurrent use.
type gate struct {
	mu      sync.Mutex // guards the fields below, and the tickets
	waiting []*ticket  // have no time to pass yet; in the order of arrival
	last    time.Time  // of the newest ticket
	opens   time.Time  // see closeFor; pass ignores it
}

type ticket struct {
	rank            string
	arrived, passes time.Time
}

// pass waits for the caller's turn. Callers that arrive at the same instant pass in the order
// of their ranks. It returns false if ctx is done.
func (g *gate) pass(ctx context.Context, rank string) bool {
	own := &ticket{rank: rank, arrived: time.Now()}
	g.mu.Lock()
	g.waiting = append(g.waiting, own)
	g.mu.Unlock()
	return sleep(ctx, tick) && sleep(ctx, time.Until(g.turnOf(own)))
}

// turnOf gives a time to each ticket that arrived before now, and returns that of one.
func (g *gate) turnOf(own *ticket) time.Time {
	g.mu.Lock()
	defer g.mu.Unlock()
	now := time.Now()
	count, _ := slices.BinarySearchFunc(g.waiting, now, func(t *ticket, at time.Time) int { return t.arrived.Compare(at) })
	due := g.waiting[:count]
	g.waiting = g.waiting[count:]
	slices.SortFunc(due, func(a, b *ticket) int { return strings.Compare(a.rank, b.rank) })
	if g.last.Before(now) {
		g.last = now
	}
	for _, t := range due {
		g.last = g.last.Add(tick)
		t.passes = g.last
	}
	return own.passes
}

// closeFor makes awaitOpen wait until d is over.
func (g *gate) closeFor(d time.Duration) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.opens = time.Now().Add(d)
}

// awaitOpen waits until the gate is open or ctx is done.
func (g *gate) awaitOpen(ctx context.Context) {
	g.mu.Lock()
	opens := g.opens
	g.mu.Unlock()
	sleep(ctx, time.Until(opens))
}

// sleep returns false if ctx is done.
func sleep(ctx context.Context, d time.Duration) bool {
	chans.Sleep(ctx, d)
	return ctx.Err() == nil
}
