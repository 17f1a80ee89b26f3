//go:build long

package e2e

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
)

// A crossing has two activities with AtMostOnce. One runs when the freeze begins, and the other waits in the backup.
var (
	crossing    = reprise.NewOrchestrator[string, int64]("e2e.crossing")
	awaitFreeze = reprise.NewActivity[string, reprise.None]("e2e.await-freeze", reprise.AtMostOnce())
)

func bindCrossing(r *reprise.Registry, l *ledgerClient) {
	reprise.Bind(r, crossing, func(o *reprise.Orchestration, id string) (int64, error) {
		if _, err := awaitFreeze.Call(o, id+"/before"); err != nil {
			return 0, err
		}
		return notify.Call(o, id+"/after")
	})
	reprise.Bind(r, awaitFreeze, reprise.NoOutput(func(ctx context.Context, tag string) error {
		if _, err := l.write(ctx, tag); err != nil {
			return err
		}
		for {
			d, err := client.From(ctx).Cluster(ctx)
			// Nothing tells an activity of a freeze. The last pause lets the news reach all leaders.
			if err = errors.Join(err, pause(ctx, 500*time.Millisecond)); err != nil || d.Freezing {
				return err
			}
		}
	}))
}

// startCrossings returns when their first activities run.
func (l *life) startCrossings() (ids []string) {
	for i := range 12 { // in several partitions
		id := fmt.Sprint("crossing-", i)
		_, err := client.Run(l.ctx, l.api, crossing, id, client.WithID(history.InstanceID(id)))
		l.must(err)
		ids = append(ids, id)
	}
	for _, id := range ids {
		eventually(l.t, id+" runs", func() bool { return l.ledger.times(id+"/before") > 0 })
	}
	return ids
}

// checkCrossings checks that each activity has run once, and some after the given number of effects.
func (l *life) checkCrossings(ids []string, effectsAtFreeze int) {
	var last int64
	for _, id := range ids {
		receipt, err := client.Attach(l.api, crossing, history.InstanceID(id)).Result(l.ctx)
		if before, after := l.ledger.times(id+"/before"), l.ledger.times(id+"/after"); err != nil || before != 1 || after != 1 {
			l.t.Errorf("the activities of %s have run %d and %d times, want once: %v", id, before, after, err)
		}
		last = max(last, receipt)
	}
	if last <= int64(effectsAtFreeze) {
		l.t.Error("void: no activity with AtMostOnce has waited in the backup")
	}
}

// checkNothingRepeated checks the orders that have met no fault, only the freeze. Each step has one effect, except
// those that [double] fails on purpose. A start that the freeze has refused has none.
func (l *life) checkNothingRepeated(starts []start) {
	for _, s := range starts {
		for i, result := range expected(s.order) {
			most := 1
			switch {
			case errors.Is(s.err, client.ErrFrozen):
				most = 0
			case failsAfterEffect(result / 2):
				most = 2
			}
			if tag := fmt.Sprintf("%s/%d", s.order.ID, i); l.ledger.times(tag) > most {
				l.t.Errorf("%s has %d effects, want %d; the error of its start: %v", tag, l.ledger.times(tag), most, s.err)
			}
		}
	}
}
