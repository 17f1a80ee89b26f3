//go:build long

package sim

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/partition/leader"
)

// permitWatch checks at every moment that no window of a limiter has too many permits or units (G37), that a hold
// stops permits, and that no attempt begins without one. It reads no row of a limiter. It sees what leaders send to
// owners, what they get back, and what they dispatch. It is safe for concurrent use.
type permitWatch struct {
	mu    sync.Mutex // guards the fields below, and all that they and a [watchedGates] point to
	keys  map[limiterKey]*grants
	first string // problem
	began int    // attempts
}

type limiterKey struct{ limiter, key string }

// grants is what the owners of a key have granted.
type grants struct {
	all []grant // by time
	// closedUntil is the latest end of a hold that an owner has reported.
	closedUntil time.Time
}

// grant is one answer with permits.
type grant struct {
	at    time.Time // by the owner's clock
	calls int64
	units int64 // without those that were given back
}

// watchedGates stands between one leadership and both the owners of limiters and the nodes.
type watchedGates struct {
	leader.Permits
	leader.Dispatcher
	watch     *permitWatch
	partition uint32
	keys      map[limiterKey]*gateState
}

// gateState is what one leadership has got for a key.
//
// Permits are committed in batches, one at a time. A batch that was chosen before a change may arrive after it. But
// a leadership gets only one answer from each batch, so its next permits must obey the change.
type gateState struct {
	unused  int64     // permits
	version int64     // of the limiter, in the last answer with permits
	despite time.Time // the end of the last hold in spite of which it got permits
}

func newPermitWatch() *permitWatch { return &permitWatch{keys: map[limiterKey]*grants{}} }

func (w *permitWatch) plant(c *leader.Config) {
	g := &watchedGates{Permits: c.Permits, Dispatcher: c.Dispatcher, watch: w, partition: c.Partition, keys: map[limiterKey]*gateState{}}
	c.Permits, c.Dispatcher = g, g
}

// of returns what is known about a key. The caller holds the lock.
func (g *watchedGates) of(key limiterKey) (*grants, *gateState) {
	if g.watch.keys[key] == nil {
		g.watch.keys[key] = &grants{}
	}
	if g.keys[key] == nil {
		g.keys[key] = &gateState{}
	}
	return g.watch.keys[key], g.keys[key]
}

func (g *watchedGates) Ask(call leader.PermitCall, done func(leader.PermitAnswer, error)) {
	key := limiterKey{call.Limiter, call.Key}
	g.watch.mu.Lock()
	granted, _ := g.of(key)
	closedUntil := granted.closedUntil
	for _, p := range call.Settled {
		if i, found := granted.find(p.Granted); found {
			granted.all[i].calls--
			granted.all[i].units -= p.Cost
		}
		if i, _ := granted.find(p.Used); !p.Used.IsZero() {
			granted.all = slices.Insert(granted.all, i, grant{at: p.Used, calls: 1, units: p.Cost})
		}
	}
	for _, c := range call.Corrections {
		if i, found := granted.find(c.Granted); found && c.Units < 0 {
			granted.all[i].units += c.Units
		}
	}
	g.watch.mu.Unlock()
	g.Permits.Ask(call, func(a leader.PermitAnswer, err error) {
		if err == nil {
			g.watch.mu.Lock()
			g.watch.note(key, g.take(key, a, closedUntil))
			g.watch.mu.Unlock()
		}
		done(a, err)
	})
}

// take notes an answer, and returns what is wrong with it. closedUntil is what was known when the call was sent.
func (g *watchedGates) take(key limiterKey, a leader.PermitAnswer, closedUntil time.Time) string {
	granted, gate := g.of(key)
	steady := key.limiter == steadyLimiter.Name()
	if steady && a.Hold != nil && a.Hold.Until.After(granted.closedUntil) { // nobody ends its holds early
		granted.closedUntil = a.Hold.Until
	}
	if len(a.Permits) == 0 {
		return ""
	}
	next := grant{at: a.Granted}
	for _, p := range a.Permits {
		for _, cost := range p.Costs {
			next.calls, next.units = next.calls+1, next.units+cost
		}
	}
	gate.unused += next.calls
	if a.Granted.Before(closedUntil) {
		if gate.despite.Equal(closedUntil) {
			return fmt.Sprintf("partition %d got permits of %v, during a hold until %v", g.partition, a.Granted, closedUntil)
		}
		gate.despite = closedUntil
	}
	i, _ := granted.find(a.Granted)
	granted.all = slices.Insert(granted.all, i, next)
	if steady {
		return granted.excessFrom(i, steadyLimiter.Rates())
	}
	settled := gate.version == a.Version
	gate.version = a.Version
	flaw := granted.excessFrom(i, history.Rates{Calls: history.Quota{Amount: mostTunedCalls, Window: tunedLimiter.Rates().Calls.Window}})
	if flaw == "" && settled {
		flaw = granted.excess(i, a.Rates)
	}
	return flaw
}

func (gs *grants) find(at time.Time) (int, bool) {
	return slices.BinarySearchFunc(gs.all, at, func(g grant, at time.Time) int { return g.at.Compare(at) })
}

// excessFrom checks the windows that end with a grant or a later one. Answers can arrive in any order.
func (gs *grants) excessFrom(first int, r history.Rates) (flaw string) {
	for i := first; i < len(gs.all) && flaw == ""; i++ {
		flaw = gs.excess(i, r)
	}
	return flaw
}

// excess checks the windows that end with a grant.
func (gs *grants) excess(last int, r history.Rates) string {
	end := gs.all[last].at
	var calls, units int64
	for i := last; i >= 0 && end.Sub(gs.all[i].at) < max(r.Calls.Window, r.Units.Window); i-- {
		g := gs.all[i]
		if end.Sub(g.at) < r.Calls.Window {
			calls += g.calls
		}
		if end.Sub(g.at) < r.Units.Window {
			units += g.units
		}
	}
	switch {
	case calls > r.Calls.Amount:
		return fmt.Sprintf("%d permits in the %v up to %v; %d are allowed", calls, r.Calls.Window, end, r.Calls.Amount)
	case units > r.Units.Amount:
		return fmt.Sprintf("%d units in the %v up to %v; %d are allowed", units, r.Units.Window, end, r.Units.Amount)
	}
	return ""
}

// Dispatch learns the limiter of an attempt from its input, because the leader may have lost its options.
func (g *watchedGates) Dispatch(task contract.ActivityTask) bool {
	taken := g.Dispatcher.Dispatch(task)
	if !taken || task.Name != callProvider.Name() {
		return taken
	}
	var p providerCall
	if err := json.Unmarshal(task.Input, &p); err != nil {
		panic(err)
	}
	key := limiterKey{simLimiters[p.Limiter].Name(), p.Key}
	g.watch.mu.Lock()
	defer g.watch.mu.Unlock()
	g.watch.began++
	_, gate := g.of(key)
	if gate.unused--; gate.unused < 0 {
		g.watch.note(key, fmt.Sprintf("attempt %+v began without a permit", task.Attempt))
	}
	return true
}

// note keeps the first flaw. The caller holds the lock.
func (w *permitWatch) note(key limiterKey, flaw string) {
	if flaw != "" {
		w.first = cmp.Or(w.first, fmt.Sprintf("limiter %s, key %q: %s", key.limiter, key.key, flaw))
	}
}

// problem returns the first thing that was wrong, or "".
func (w *permitWatch) problem() string {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.first
}

// countPermitted returns how many attempts have begun with a permit.
func (w *permitWatch) countPermitted() int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.began
}
