package partition

import (
	"cmp"
	"slices"
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition/internal/rows"
)

// While a guarded run holds work back or is parked, its timers stand still. Otherwise a timer would beat the held step,
// the code would claim its fallback, and both would act. Only the back-offs and graces of steps that run go on.

// setClock stops the timers, or lets them go on.
func (g *guarded) setClock(stop bool) error {
	switch {
	case stop:
		g.stopped = cmp.Or(g.stopped, g.t.Began)
		return g.stopTimers()
	case g.stopped.IsZero():
		return nil
	}
	if !g.r.Deadline.IsZero() {
		g.r.Deadline = g.r.Deadline.Add(g.t.Began.Sub(g.stopped))
	}
	g.stopped = time.Time{}
	all, err := readHeld(g, g.a, stoppedGroup)
	for _, h := range all {
		if err == nil {
			stood := max(g.t.Began.Sub(h.Held.Since), time.Millisecond) // the leader may still have the old key
			createTimer(g, g.a, g.r, h.id, &history.TimerCreated{FireAt: history.StoredTime(h.Held.Due.Add(stood))}, g.fx)
			err = deleteKept(g, g.r, heldKey(g.a, stoppedGroup, h.id))
		}
	}
	return err
}

func (g *guarded) stopTimers() error {
	if g.r.Timers == 0 {
		return nil
	}
	fired := make(map[int32]bool)
	for _, m := range g.t.Waiting {
		if b, ok := m.Event.Body.(*history.TimerFired); ok {
			fired[b.TimerID] = true
		}
	}
	var armed []Timer
	err := ReadTimers(g, g.a, func(id int32, due time.Time) bool {
		if !fired[id] && !slices.ContainsFunc(g.t.Episode.Retries, func(r history.CodeRetry) bool { return r.Decision == id }) {
			armed = append(armed, Timer{Due: due, Address: g.a, Kind: UserTimer, ID: id})
		}
		return true
	})
	for _, t := range armed {
		if err == nil {
			err = g.stopTimer(t)
		}
	}
	return err
}

func (g *guarded) stopTimer(t Timer) error {
	if value, err := g.Get(t.Key()); err != nil || len(value) > len(rows.TimerValue(nil)) { // a grace
		return err
	}
	if err := removeTimer(g, g.a, g.r, t.ID); err != nil {
		return err
	}
	return keep(g, g.r, heldKey(g.a, stoppedGroup, t.ID), kept{Held: &holding{Due: t.Due, Since: g.t.Began}}, rows.UnsplitBytes)
}

// forgetStopped deletes a timer if it stands still.
func (g *guarded) forgetStopped(id int32) error {
	if g.stopped.IsZero() {
		return nil
	}
	return deleteKept(g, g.r, heldKey(g.a, stoppedGroup, id))
}
