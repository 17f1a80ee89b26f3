package suspects

import (
	"fmt"
	"slices"
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/suspicion"
)

// A bad release has a culprit in every instance. So a name has a level, too, and none of its work runs at a lower
// one. Each death then counts for all of them, until one has run without harm.

// heldInstances is how many held instances hold their name.
const heldInstances = 3

// Level implements [suspicion.Warden].
func (w *Warden) Level(work history.Work) int {
	if w.table.activities.Load() == 0 {
		return 0
	}
	return w.table.get(w.nameOf(work).subject()).Level
}

// Lost implements [suspicion.Warden]. The name gets the highest level that one of its attempts has reached.
func (w *Warden) Lost(a suspicion.Attempt) {
	name := w.nameOf(a.Work).subject()
	w.change(name, func(r *record, now time.Time) bool {
		level := min(a.Level, suspicion.Alone)
		// The attempts of one death have run for about the same time, and need not all be written.
		if level <= r.Level && a.Ran <= r.Ran+trialMargin/4 && a.Level < suspicion.Held {
			return false
		}
		if r.Level, r.Ran = max(r.Level, level), max(r.Ran, a.Ran); level >= suspicion.Suspect {
			r.Suspected = now
		}
		if a.Level < suspicion.Held {
			return true
		}
		for _, program := range a.Programs {
			r.Programs = suspicion.WithProgram(r.Programs, program)
		}
		if r.addCulprit(a.Task, now) {
			w.cfg.Log.Error("quarantined all attempts of an activity, because it ended processes in several instances",
				"activity", name.Name, "instances", r.instances(), "until", r.Until)
		}
		return true
	})
}

// addCulprit adds an instance to those that hold a name. Several activities of one instance count, too. It reports
// whether a pause of the name begins.
func (r *record) addCulprit(t suspicion.Task, now time.Time) bool {
	r.Held = append(without(r.Held, t), t)
	if r.Held = r.Held[max(len(r.Held)-heldInstances, 0):]; r.isHeld() {
		r.Level = suspicion.Alone
	}
	return r.beginPause(now)
}

func without(tasks []suspicion.Task, task suspicion.Task) []suspicion.Task {
	return slices.DeleteFunc(slices.Clone(tasks), func(t suspicion.Task) bool { return t == task })
}

func (r record) instances() (ids []history.InstanceID) {
	for _, t := range r.Held {
		ids = append(ids, t.Instance)
	}
	return ids
}

// describeCulprits names the held instances of a task hub. Its users must not see those of others.
func (r record) describeCulprits(hub history.TaskHub) string {
	r.Held = slices.DeleteFunc(slices.Clone(r.Held), func(t suspicion.Task) bool { return t.Hub != hub })
	if len(r.Held) == 0 {
		return "instances of other task hubs"
	}
	return fmt.Sprintf("instances such as %q", slices.Compact(r.instances()))
}

// Returned implements [suspicion.Warden].
func (w *Warden) Returned(work history.Work, level int) {
	if w.Level(work) > 0 {
		w.clearName(w.nameOf(work).subject(), level >= suspicion.Alone)
	}
}

// clearName notes that work of a name was harmless. If the name is held, only a try counts: older work may
// still end on other nodes.
func (w *Warden) clearName(name subject, wasTry bool) {
	changed := w.change(name, func(r *record, _ time.Time) bool {
		switch {
		case r.Level == 0, r.isHeld() && !wasTry:
			return false
		case r.isHeld():
			*r = record{}
			w.cfg.Log.Info("released quarantined code, because it passed a trial", "name", name.Name)
		}
		r.Level, r.Ran, r.Deaths, r.Instance = 0, 0, nil, ""
		return true
	})
	if changed {
		w.wakeLeaders()
	}
}

// Forgive implements [suspicion.Warden].
func (w *Warden) Forgive(work history.Work, task suspicion.Task) {
	w.forgive(w.nameOf(work).subject(), task)
}

// forgive takes an instance from those that hold a name.
func (w *Warden) forgive(name subject, task suspicion.Task) {
	w.change(name, func(r *record, _ time.Time) bool {
		before := len(r.Held)
		r.Held = without(r.Held, task)
		if len(r.Held) == before {
			return false
		}
		if r.Until = (time.Time{}); len(r.Held) == 0 {
			r.Holds, r.Programs = 0, nil
		}
		return true
	})
}

// Release implements [suspicion.Warden]. The name keeps its level, so the next attempt runs alone.
func (w *Warden) Release(work history.Work) bool {
	return w.change(w.nameOf(work).subject(), func(r *record, _ time.Time) bool {
		wasHeld := r.isHeld()
		r.Held, r.Until, r.Holds = nil, time.Time{}, 0
		return wasHeld
	})
}
