//go:build long

package outcomes

import (
	"context"
	"slices"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
)

var limited = reprise.NewOrchestrator[purchase, none]("limited")

// purchase is the input of a run that uses a limiter.
type purchase struct {
	Path string
	Cost int64
}

// limiter returns the limiter as the present release declares it.
//
//reprisevet:ignore settings play no part in a replay
func (o *order) limiter() reprise.Limiter {
	n := o.rate.Load()
	return reprise.NewLimiter("rates-"+o.name, reprise.AtMost(int(n), time.Second), reprise.Units(n, time.Second))
}

// limited makes one call, whose retry comes late, and stays open during the next releases.
func (c code) limited(o *reprise.Orchestration, p purchase) error {
	c.at(Reached, p.Path)
	opts := []reprise.ActivityOption{reprise.Uses(c.order(p.Path).limiter()), reprise.Cost(p.Cost)}
	if c.order(p.Path).steps[p.Path].has(Busy) {
		opts = append(opts, reprise.Retry(2, longLimit))
	}
	if _, err := act.Call(o, call{Path: p.Path}, opts...); err != nil {
		return err
	}
	c.at(Passed, p.Path)
	return o.Sleep(longLimit)
}

// playRates lowers the rates for each step, when the call of the step before has begun. Then it repairs the oldest run.
func (o *order) playRates(ctx context.Context, e *evidence) error {
	o.setRoot(o.instanceOf(o.program.Steps[0].Path))
	var newest int64 // of the rates with which a call has begun
	for i, s := range o.program.Steps {
		rate, id := int64(100-i), o.instanceOf(s.Path)
		o.rate.Store(rate)
		o.enrol(id, nil)
		in := purchase{s.Path, rate} // more than later releases allow
		if s.has(Down, Busy) || i == 0 && o.program.has(Fork) {
			in.Cost = 1
		}
		h, err := client.Run(ctx, o.client, limited, in, client.WithID(id))
		for status := (client.Instance{}); err == nil && status.Completed.IsZero() && newest != rate; time.Sleep(lag / 4) { // polls in simulated time
			status, err = h.Status(ctx)
			if requests, _, _ := o.ledger.read(); slices.ContainsFunc(requests, func(q request) bool { return q.Path == s.Path }) {
				newest = rate
			}
		}
		if err != nil {
			return err
		}
	}
	o.repairFirst(ctx, e)
	if o.settle(e, func(j judge) { j.sceneEnds(j.canceledWhileBusy) }); newest == 0 {
		return nil
	}
	l, err := o.client.Limiters().Get(ctx, history.LimiterQuery{Limiter: o.limiter().Name()})
	if l.Rates.Calls.Amount > newest {
		o.complain(laterIsLater, "the rate is %d, although newer code has declared %d", l.Rates.Calls.Amount, newest)
	}
	return err
}
