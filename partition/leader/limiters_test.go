package leader

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition"
	"github.com/reprise-run/reprise/partition/leader/internal/state"
)

// ownerLog commits each entry after a delay, in the time of its test.
type ownerLog struct {
	Log
	db                *pebble.DB
	now               time.Time
	delay             time.Duration
	waiting           [][]byte
	commitAt          time.Time
	proposed, applied uint64
}

func (g *ownerLog) Epoch() uint64        { return 1 }
func (g *ownerLog) State() pebble.Reader { return g.db }
func (g *ownerLog) Applied() uint64      { return g.applied }

func (g *ownerLog) Propose(batch []byte) (uint64, error) {
	g.waiting, g.commitAt = append(g.waiting, slices.Clone(batch)), g.now.Add(g.delay)
	g.proposed++
	return g.proposed, nil
}

// ownerTest drives the owner of one limiter. Each demand belongs to a partition that always wants more.
type ownerTest struct {
	*testing.T
	log      *ownerLog
	leader   *Leader
	rates    history.Rates
	declared time.Time
	demands  []PermitDemand
	askAt    []time.Time // zero: its call waits
	number   uint64
	granted  []time.Time
	byKey    map[string]int
	last     PermitAnswer
}

func newOwnerTest(t *testing.T, rates history.Rates, demands ...PermitDemand) *ownerTest {
	db, err := pebble.Open("", &pebble.Options{FS: vfs.NewMem(), FormatMajorVersion: pebble.FormatNewest})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = db.Close() })
	log := &ownerLog{db: db, now: time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC), delay: 5 * time.Millisecond}
	o := &ownerTest{T: t, log: log, rates: rates, declared: time.Unix(1, 0), demands: demands, byKey: map[string]int{}}
	o.failOver()
	return o
}

func (o *ownerTest) must(err error) {
	o.Helper()
	if err != nil {
		o.Fatal(err)
	}
}

// failOver loses the entries in flight, and all memory.
func (o *ownerTest) failOver() {
	o.log.waiting, o.log.proposed, o.log.applied = nil, 0, 0
	o.leader = New(Config{Partition: 1, Log: o.log, Clock: func() time.Time { return o.log.now }})
	l, began := o.leader.loop, o.log.now
	l.ctx, l.elapsed = context.Background(), func() time.Duration { return o.log.now.Sub(began) }
	l.chores = []chore{{always, l.limiters.due, l.limiters.serveDue}, {always, l.limiters.sweepDue, l.limiters.sweepPage}}
	o.askAt = slices.Repeat([]time.Time{began}, len(o.demands))
}

func (o *ownerTest) call(from int) PermitCall {
	o.number++
	return PermitCall{Hub: "default", Limiter: "provider", From: uint32(from), Epoch: 1, Number: o.number, Rates: o.rates, Declared: o.declared}
}

func (o *ownerTest) run(d time.Duration) {
	for end := o.log.now.Add(d); o.log.now.Before(end); o.log.now = o.log.now.Add(5 * time.Millisecond) {
		for g := o.log; len(g.waiting) > 0 && !g.now.Before(g.commitAt); g.waiting = g.waiting[1:] {
			b := g.db.NewBatch()
			o.must(errors.Join(b.SetRepr(g.waiting[0]), b.Commit(pebble.NoSync)))
			g.applied++
		}
		for i, demand := range o.demands {
			if o.askAt[i].IsZero() || o.askAt[i].After(o.log.now) {
				continue
			}
			call := o.call(i + 1)
			call.Demands, o.askAt[i] = []PermitDemand{demand}, time.Time{}
			o.leader.AskPermits(call, func(a PermitAnswer, err error) {
				o.must(err)
				o.last, o.askAt[i] = a, o.log.now.Add(a.Wait)
				for _, p := range a.Permits {
					o.byKey[p.FairnessKey] += len(p.Costs)
					o.granted = append(o.granted, slices.Repeat([]time.Time{o.log.now}, len(p.Costs))...)
				}
			})
		}
		l := o.leader.loop
		l.taken = append(l.taken, l.inputs.take(nil)...)
		_, err := l.step()
		o.must(err)
	}
}

func (o *ownerTest) checkWindows(most int, window time.Duration) {
	o.Helper()
	for i := most; i < len(o.granted); i++ {
		if d := o.granted[i].Sub(o.granted[i-most]); d < window {
			o.Fatalf("%d permits within %v, up to %v", most+1, d, o.granted[i])
		}
	}
	violations, err := partition.Check(state.Applied{Reader: o.log.db}, 1)
	if err != nil || len(violations) > 0 {
		o.Fatal(violations, err)
	}
}

func demandOf(key string, priority int32, cost int64) PermitDemand {
	return PermitDemand{Priority: priority, FairnessKey: key, Costs: slices.Repeat([]int64{cost}, 200)}
}

func perSecond(n int64) history.Rates {
	return history.Rates{Calls: history.Quota{Amount: n, Window: time.Second}}
}

func TestOwnerLetsOnePartitionUseTheRate(t *testing.T) {
	for _, rate := range []int{1, 20, 5000} {
		o := newOwnerTest(t, perSecond(int64(rate)), demandOf("", 0, 1))
		o.run(10 * time.Second)
		if o.checkWindows(rate, time.Second); len(o.granted) < 9*rate {
			t.Errorf("%d permits in 10 s, at %d a second", len(o.granted), rate)
		}
		o.checkWindows(rate*4/10+2, 250*time.Millisecond) // spread evenly
	}
}

func TestOwnerKeepsTheBoundThroughFailovers(t *testing.T) {
	for seed := range uint64(8) {
		random, rates := rand.New(rand.NewPCG(seed, 0)), perSecond(20)
		rates.Burst = int64(seed%2) * 20
		o := newOwnerTest(t, rates, demandOf("a", 0, 1), demandOf("b", 0, 1))
		for range 60 {
			o.log.delay = []time.Duration{0, 5, 5, 5, 40, 40, 700, 2500}[random.IntN(8)] * time.Millisecond
			if o.run(time.Duration(random.IntN(1500)) * time.Millisecond); random.IntN(3) == 0 {
				o.failOver()
			}
		}
		if o.checkWindows(20, time.Second); len(o.granted) < 60 {
			t.Errorf("seed %d: only %d permits", seed, len(o.granted))
		}
	}
}

func TestOwnerServesByPriorityAndInTurns(t *testing.T) {
	o := newOwnerTest(t, perSecond(100), demandOf("a", 1, 1), demandOf("a", 1, 1), demandOf("b", 1, 1), demandOf("low", 0, 1))
	o.run(4 * time.Second)
	if n := o.byKey; n["low"] > 0 || n["b"] < 170 || max(n["a"]-n["b"], n["b"]-n["a"]) > 2 {
		t.Errorf("permits by fairness key: %v", n)
	}
}

func TestOwnerCountsUnitsAndCorrections(t *testing.T) {
	o := newOwnerTest(t, history.Rates{Units: history.Quota{Amount: 100, Window: time.Minute}}, demandOf("", 0, 30))
	correct := func(granted time.Time, units int64, want int) {
		t.Helper()
		call := o.call(9)
		call.Corrections = []CostCorrection{{granted, units}}
		for range 2 { // the network may double a call
			o.leader.AskPermits(call, func(_ PermitAnswer, err error) { o.must(err) })
		}
		if o.run(3 * time.Second); len(o.granted) != want {
			t.Fatalf("%d permits after a correction by %d, want %d", len(o.granted), units, want)
		}
	}
	correct(time.Time{}, 0, 3)
	correct(o.granted[0], -25, 4)
	correct(o.granted[0].Add(-time.Hour), -90, 4)
	correct(o.granted[0], 500, 4)
	if o.run(55 * time.Second); len(o.granted) != 4 {
		t.Errorf("%d permits while too much is spent", len(o.granted))
	}
	if o.run(5 * time.Second); len(o.granted) != 7 {
		t.Errorf("%d permits after the window, want 7", len(o.granted))
	}
}

func TestOwnerKeepsHoldsAndForgetsIdleKeys(t *testing.T) {
	o := newOwnerTest(t, perSecond(20), demandOf("", 0, 1))
	call, began := o.call(9), o.log.now
	call.Hold = &HoldRequest{For: 10 * time.Second, Instance: "run-9", Reason: "429"}
	o.leader.AskPermits(call, func(_ PermitAnswer, err error) { o.must(err) })
	o.run(time.Second)
	o.failOver()
	if o.run(time.Second); o.last.Hold == nil || o.last.Hold.Instance != "run-9" || o.last.Wait == 0 {
		t.Errorf("the new owner answers %+v", o.last)
	}
	if o.run(9 * time.Second); len(o.granted) == 0 || o.granted[0].Sub(began) < 10*time.Second {
		t.Errorf("permits at %v, with a hold of 10 s from %v", o.granted, began)
	}
	o.demands = nil
	o.run(2 * time.Minute)
	ls := &o.leader.loop.limiters
	_, found, err := partition.ReadLimiterKey(state.Applied{Reader: o.log.db}, partition.LimiterAddress(1, "default", "provider"), "")
	if found || err != nil || ls.bytes != 0 || ls.due() != never || ls.sweepDue() != never {
		t.Errorf("the idle key: row %t (%v), %d bytes, due %v and %v", found, err, ls.bytes, ls.due(), ls.sweepDue())
	}
}
