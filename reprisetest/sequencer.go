package reprisetest

import (
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/reprise-run/reprise/internal/chans"
)

// tick is the simulated time between two goroutines that pass a sequencer.
const tick = time.Microsecond

// sequencer makes the order of goroutines repeatable: each passes at its own instant of simulated
// time. That time advances only when all goroutines wait, so a step has had all its effects
// before the next begins. It is safe for concurrent use.
type sequencer struct {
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
func (s *sequencer) pass(ctx context.Context, rank string) bool {
	own := &ticket{rank: rank, arrived: time.Now()}
	s.mu.Lock()
	s.waiting = append(s.waiting, own)
	s.mu.Unlock()
	return sleep(ctx, tick) && sleep(ctx, time.Until(s.turnOf(own)))
}

// turnOf gives a time to each ticket that arrived before now, and returns that of one.
func (s *sequencer) turnOf(own *ticket) time.Time {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := time.Now()
	count, _ := slices.BinarySearchFunc(s.waiting, now, func(t *ticket, at time.Time) int { return t.arrived.Compare(at) })
	due := s.waiting[:count]
	s.waiting = s.waiting[count:]
	slices.SortFunc(due, func(a, b *ticket) int { return strings.Compare(a.rank, b.rank) })
	if s.last.Before(now) {
		s.last = now
	}
	for _, t := range due {
		s.last = s.last.Add(tick)
		t.passes = s.last
	}
	return own.passes
}

// closeFor makes awaitOpen wait until d is over.
func (s *sequencer) closeFor(d time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.opens = time.Now().Add(d)
}

// awaitOpen waits until the sequencer is open or ctx is done.
func (s *sequencer) awaitOpen(ctx context.Context) {
	s.mu.Lock()
	opens := s.opens
	s.mu.Unlock()
	sleep(ctx, time.Until(opens))
}

// sleep returns false if ctx is done.
func sleep(ctx context.Context, d time.Duration) bool {
	chans.Sleep(ctx, d)
	return ctx.Err() == nil
}
