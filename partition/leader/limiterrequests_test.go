package leader

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
)

// change carries out the change of an operator.
func (o *ownerTest) change(c history.LimiterChange) {
	o.Helper()
	c.Limiter = "provider"
	q := &request{instance: api.InstanceRef{Hub: "default", ID: history.LimiterOwner(c.Limiter)}, command: &changeLimiterCommand{Hub: "default", Change: c}, done: make(chan outcome, 1)}
	o.must(o.leader.loop.inputs.push(q, requestInputs))
	if o.run(100 * time.Millisecond); len(q.done) == 0 {
		o.Fatalf("no answer to %+v", c)
	}
	o.must((<-q.done).err)
}

func TestOperatorsChangeRates(t *testing.T) {
	o := newOwnerTest(t, perSecond(20), demandOf("", 0, 1))
	grants := func(when string, rate int) {
		t.Helper()
		o.granted = nil
		o.run(10 * time.Second)
		if o.checkWindows(rate, time.Second); len(o.granted) < 7*rate {
			t.Errorf("%s: %d permits in 10 s, want %d a second", when, len(o.granted), rate)
		}
	}
	set := func(rate int64) history.RateSettings { return history.RateSettings{Calls: new(perSecond(rate).Calls)} }
	o.change(history.LimiterChange{Set: set(5)})
	grants("set before the first use", 5)
	o.change(history.LimiterChange{Set: set(50)})
	grants("raised", 50)
	o.change(history.LimiterChange{Key: new(""), Set: set(2)})
	grants("lowered for the key", 2)
	o.failOver()
	grants("after a failover", 2)
	o.change(history.LimiterChange{Key: new(""), Reset: true})
	o.change(history.LimiterChange{Key: new("other"), Set: set(1)})
	grants("after a reset of the key", 50)
	o.change(history.LimiterChange{Reset: true})
	grants("after a reset of the limiter", 20)
}

func TestCanaryRaisesNoRates(t *testing.T) {
	o, canary := newOwnerTest(t, perSecond(20), demandOf("", 0, 1)), history.Canary{Release: "v2", Percent: 10}
	o.leader.loop.cfg.Hub = func(history.TaskHub) history.HubSettings { return history.HubSettings{Canary: canary} }
	grants := func(when string, declared int64, rate int) {
		t.Helper()
		o.rates, o.declared = perSecond(declared), o.log.now
		o.run(2 * time.Second)
		o.granted = nil
		o.run(10 * time.Second)
		if o.checkWindows(rate, time.Second); len(o.granted) < 7*rate {
			t.Errorf("%s: %d permits in 10 s, want %d a second", when, len(o.granted), rate)
		}
	}
	grants("at the first use", 20, 20)
	grants("lowered during a canary", 5, 5)
	o.run(time.Minute)
	grants("after its calls have stopped", 20, 20)
	grants("raised during a canary", 50, 20)
	canary = history.Canary{}
	grants("after the canary", 50, 50)
}

func TestLoweredRateCountsEarlierPermits(t *testing.T) {
	o := newOwnerTest(t, history.Rates{Calls: history.Quota{Amount: 20, Window: time.Minute}, Burst: 20}, demandOf("", 0, 1))
	o.run(time.Second)
	o.change(history.LimiterChange{Set: history.RateSettings{Calls: &history.Quota{Amount: 10, Window: time.Minute}}})
	if o.run(58 * time.Second); len(o.granted) != 20 {
		t.Errorf("%d permits in the first window, want the burst of 20", len(o.granted))
	}
	if o.run(2 * time.Second); len(o.granted) != 30 {
		t.Errorf("%d permits after the first window, want 10 more", len(o.granted))
	}
}

func (b *queueRig) changeLimiter(c history.LimiterChange) error {
	c.Limiter = "provider"
	return b.leader.ChangeLimiter(b.t.Context(), api.ChangeLimiterRequest{Hub: "default", Change: c})
}

func TestOnlySettingCreatesALimiter(t *testing.T) {
	withQueueRig(t, Config{}, func(b *queueRig) {
		for _, c := range []history.LimiterChange{{Hold: true}, {Open: true}, {Reset: true}, {Delete: true}} {
			if err := b.changeLimiter(c); !errors.Is(err, api.ErrNotFound) {
				b.t.Errorf("%+v of an unknown limiter: %v", c, err)
			}
		}
		b.must(b.changeLimiter(history.LimiterChange{}))
		b.must(b.changeLimiter(history.LimiterChange{Hold: true}))
	})
}

func TestKeysOfALimiterComeInPages(t *testing.T) {
	withQueueRig(t, Config{}, func(b *queueRig) {
		keys := []string{"", "a", "a b", "ab", "é"}
		for i := range maxLimiterKeysPerPage {
			keys = append(keys, fmt.Sprint("k", i))
		}
		for _, key := range keys {
			b.must(b.changeLimiter(history.LimiterChange{Key: &key, Set: history.RateSettings{Burst: new(int64(1))}}))
		}
		neighbor := history.LimiterChange{Limiter: "provider2", Key: new("z"), Set: history.RateSettings{Burst: new(int64(1))}}
		b.must(b.leader.ChangeLimiter(b.t.Context(), api.ChangeLimiterRequest{Hub: "default", Change: neighbor}))
		slices.Sort(keys)
		for most, length := range map[int]int{-1: limiterKeysPerPage, 0: limiterKeysPerPage, 1: 1, len(keys) / 5: len(keys) / 5, 1 << 30: maxLimiterKeysPerPage} {
			var got []string
			for q := (history.LimiterQuery{Limiter: "provider", Max: most}); ; {
				page, err := b.leader.Limiter(b.t.Context(), api.LimiterRequest{Hub: "default", Query: q})
				b.must(err)
				if want := min(length, len(keys)-len(got)); len(page.KeyStates) != want || want == 0 {
					b.t.Fatalf("Max %d: the page from %q has %d keys, want %d", most, q.From, len(page.KeyStates), want)
				}
				for _, k := range page.KeyStates {
					got = append(got, k.Key)
				}
				if q.From = page.Next; q.From == "" {
					break
				}
			}
			if !slices.Equal(got, keys) {
				b.t.Errorf("Max %d: the pages have %q", most, got)
			}
		}
	})
}

func TestOwnerBoundsItsMemory(t *testing.T) {
	o := newOwnerTest(t, perSecond(1))
	ls := &o.leader.loop.limiters
	var permits, refused int
	ask := func(key string) {
		call := o.call(1)
		call.Key, call.Demands = key, []PermitDemand{demandOf("", 0, 1)}
		o.leader.AskPermits(call, func(a PermitAnswer, err error) {
			if errors.Is(err, api.ErrOverloaded) {
				refused++
				return
			}
			o.must(err)
			permits += len(a.Permits)
		})
	}
	const keys, oneKey = 8000, 8 << 10
	for i := range keys {
		ask(fmt.Sprint(i))
	}
	most := 0
	for range 4000 {
		o.run(5 * time.Millisecond)
		most = max(most, ls.bytes)
	}
	if most > maxLimiterBytes+oneKey || most < maxLimiterBytes/2 || refused == 0 || permits+refused != keys {
		t.Errorf("%d bytes at most; of %d keys, %d got a permit and %d were refused", most, keys, permits, refused)
	}
	if ls.bytes != 0 || len(ls.loaded) > 0 {
		t.Errorf("%d bytes are left without callers", ls.bytes)
	}
	permits = 0
	ask("late")
	if o.run(time.Second); permits != 1 {
		t.Errorf("%d permits after the overload", permits)
	}
}
