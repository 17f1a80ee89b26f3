package partition

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition/internal/rows"
)

// jitterOf returns a time from 0 to below most. It looks random, but depends only on what waits: a decision of an
// execution, and the number of its attempt.
func jitterOf(a Address, execution history.ExecutionID, decision int32, attempt int, most time.Duration) time.Duration {
	if most <= 0 {
		return 0
	}
	identity := fmt.Appendf(nil, "%s/%s/%s/%d/%d", a.Hub, a.ID, execution, decision, attempt)
	return time.Duration(xxhash.Sum64(identity) % uint64(most))
}

// AddJitter returns a time at or after next, which [Activity.RetryAt] has returned. The attempt keeps at least half of
// the time that it would have had until the activity must end.
func (x *Activity) AddJitter(a Address, taskID int32, now, next time.Time) time.Time {
	most := x.Retry.MostJitter(x.First, now, next)
	if !x.CloseBy.IsZero() {
		most = min(most, x.CloseBy.Sub(next)/2)
	}
	return rows.NormalTime(next.Add(jitterOf(a, x.Execution, taskID, x.Attempt, most)))
}

// withJitter returns a new timer of an episode as it is armed.
func withJitter(a Address, r *Record, timerID int32, b *history.TimerCreated, all []history.TimerJitter) *history.TimerCreated {
	i, found := slices.BinarySearchFunc(all, timerID, func(j history.TimerJitter, id int32) int { return cmp.Compare(j.TimerID, id) })
	if !found {
		return b
	}
	return &history.TimerCreated{FireAt: history.StoredTime(b.FireAt.Add(jitterOf(a, r.Execution, timerID, 0, all[i].Most)))}
}

// setRetries records the steps that the code tries again, with the times at which their timers are armed. The code
// does not know their jitter.
func setRetries(s Store, a Address, r *Record, retries []history.CodeRetry) error {
	r.Retries = slices.Clone(retries)
	for i, retry := range retries {
		if retry.Due.IsZero() {
			continue
		}
		value, err := s.Get(timerOfKey(a, retry.Decision))
		if err == nil && value != nil {
			r.Retries[i].Due, err = decodeDue(value)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
