package wire

import (
	"github.com/reprise-run/reprise/api/durabletask"
	"github.com/reprise-run/reprise/history"
)

// FromQueueEntry returns the wire form of a run's queue; nil for nil.
func FromQueueEntry(e *history.QueueEntry) *durabletask.QueueEntry {
	if e == nil {
		return nil
	}
	m := &durabletask.QueueEntry{Queue: e.Queue, Key: e.Key, Priority: int64(e.Priority), Declared: e.Declared}
	if l := e.Limits; l != nil {
		m.Limits = &durabletask.QueueEntry_Limits{
			PerKey: int64(l.PerKey), InAll: int64(l.InAll), MaxWaiting: int64(l.MaxWaiting), WhenFull: uint32(l.WhenFull), FreeWhileWaiting: l.FreeWhileWaiting,
		}
	}
	return m
}

// QueueEntry is the inverse of [FromQueueEntry]. What is invalid stays invalid.
func QueueEntry(m *durabletask.QueueEntry) *history.QueueEntry {
	if m == nil {
		return nil
	}
	e := &history.QueueEntry{Queue: m.GetQueue(), Key: m.GetKey(), Priority: int(m.GetPriority()), Declared: m.GetDeclared()}
	if l := m.GetLimits(); l != nil {
		e.Limits = &history.QueueLimits{
			PerKey: int(l.GetPerKey()), InAll: int(l.GetInAll()), MaxWaiting: int(l.GetMaxWaiting()), WhenFull: history.WhenFull(min(l.GetWhenFull(), 255)),
			FreeWhileWaiting: l.GetFreeWhileWaiting(),
		}
	}
	return e
}

func fromTaskLimiter(u *history.LimiterUse) *durabletask.TaskLimiter {
	if u == nil {
		return nil
	}
	r := u.Rates
	return &durabletask.TaskLimiter{
		Limiter: u.Limiter, Key: u.Key, Cost: u.Cost, Burst: r.Burst,
		Calls: r.Calls.Amount, CallsWindow: fromDuration(r.Calls.Window), Units: r.Units.Amount, UnitsWindow: fromDuration(r.Units.Window),
	}
}

func taskLimiter(m *durabletask.TaskLimiter) *history.LimiterUse {
	if m == nil {
		return nil
	}
	return &history.LimiterUse{Limiter: m.GetLimiter(), Key: m.GetKey(), Cost: m.GetCost(), Rates: history.Rates{
		Calls: history.Quota{Amount: m.GetCalls(), Window: duration(m.GetCallsWindow())},
		Units: history.Quota{Amount: m.GetUnits(), Window: duration(m.GetUnitsWindow())},
		Burst: m.GetBurst(),
	}}
}
