package leader

import (
	"maps"
	"slices"
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition"
)

// limiterSweep goes through the keys of all limiters, and deletes those that are no longer needed. It does so when the
// leadership begins, and when one is due.
type limiterSweep struct {
	done   bool          // no round is under way
	from   []byte        // where the round goes on; nil: at the beginning
	began  time.Duration // the round, by the loop's uptime
	lookAt time.Duration // the next step begins no earlier
	first  time.Time     // when the first key is no longer needed; zero: never
}

// limiterSweepPause is the shortest pause between two rounds.
const limiterSweepPause = time.Minute

func (s *limiterSweep) note(unneeded time.Time) {
	if s.first.IsZero() || unneeded.Before(s.first) {
		s.first = unneeded
	}
}

func (ls *limiters) sweepDue() time.Duration {
	switch s := &ls.sweep; {
	case !s.done:
		return s.lookAt
	case s.first.IsZero():
		return never
	default:
		return max(s.lookAt, ls.uptime+min(s.first.Sub(ls.now), history.MaxQuotaWindow))
	}
}

// sweepPage looks at a page of keys. Those in memory are noted when they leave it.
func (ls *limiters) sweepPage() error {
	s := &ls.sweep
	from, to := partition.TableRange(ls.cfg.Partition, partition.TableLimiterKeys)
	if s.from == nil {
		*s = limiterSweep{from: from, began: ls.uptime}
	}
	var page []limiterKey
	next, err := ls.state.Page(s.from, to, func(rowKey, value []byte) (bool, error) {
		a, key, row, err := partition.ParseLimiterKey(rowKey, value)
		if ls.loaded[a][key] == nil {
			page = append(page, limiterKey{addr: a, key: key, row: row})
		}
		return true, err
	})
	if err != nil {
		return err
	}
	for _, k := range page {
		lim, err := partition.ReadLimiter(&ls.state, k.addr)
		if err != nil {
			return err
		}
		switch until, ends := lim.NeededUntil(&k.row); {
		case !ends:
		case until.After(ls.now):
			s.note(until)
		default:
			partition.DeleteLimiterKey(&ls.state, k.addr, k.key)
		}
	}
	if s.from, s.lookAt = next, ls.uptime+purgeRest; next == nil {
		s.done, s.lookAt = true, ls.uptime+max(limiterSweepPause, 10*(ls.uptime-s.began))
	}
	return ls.proposeIfFull()
}

// delete deletes a limiter. The calls that wait for it get no permits.
func (ls *limiters) delete(a partition.Address) error {
	if err := partition.DeleteLimiter(&ls.state, a); err != nil {
		return err
	}
	for _, key := range slices.Sorted(maps.Keys(ls.loaded[a])) {
		k := ls.loaded[a][key]
		for _, c := range k.callers {
			if c.call != nil {
				ls.answerLater(c.call.done, PermitAnswer{})
			}
		}
		ls.unload(k)
	}
	return nil
}

// deleteSome deletes some limiters of a task hub, and returns how many.
func (ls *limiters) deleteSome(hub history.TaskHub) (int, error) {
	const most = 16
	var page []partition.Address
	err := partition.ScanLimiters(&ls.state, ls.cfg.Partition, hub, func(a partition.Address, _ partition.Limiter) bool {
		page = append(page, a)
		return len(page) < most
	})
	for _, a := range page {
		if err == nil {
			err = ls.delete(a)
		}
	}
	return len(page), err
}
