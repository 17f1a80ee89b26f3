package schedules

import (
	"cmp"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/internal/layout"
	"github.com/reprise-run/reprise/schedule"
)

// ChangeOperation is the operation by which clients change a schedule. Its input is a [schedule.Command].
const ChangeOperation = "change"

// WakeOperation is the operation by which a schedule is woken. Its input is a [schedule.WakeUp].
const WakeOperation = "wake"

var (
	entity   = reprise.NewEntity[schedule.State](schedule.EntityName)
	wake     = reprise.NewOperation[schedule.WakeUp, reprise.None](entity, WakeOperation)
	ended    = reprise.NewOperation[reprise.Outcome, reprise.None](entity, "ended")
	ended2   = reprise.NewOperation[reprise.Outcome, reprise.None](entity, schedule.EndedInEdition2Operation)
	reopened = reprise.NewOperation[schedule.Run, reprise.None](entity, schedule.ReopenedOperation)
	change   = reprise.NewOperation[schedule.Command, reprise.None](entity, ChangeOperation)
)

// Registry returns a registry with the code of schedules. current returns the layout of the cluster, or nil.
func Registry(current func() *layout.Layout) *reprise.Registry {
	r := reprise.NewRegistry()
	known := &calendars{}
	run := func(e *reprise.EntityContext, s *schedule.State, step func(schedule.Env) schedule.Effects) (reprise.None, error) {
		env := schedule.Env{Now: e.Now().UTC().Truncate(time.Millisecond), Random: e.Rand(), NewCalendar: known.of}
		if l := current(); l != nil {
			env.Restored, env.OldForms = l.Restored, l.FormatLevel < schedule.Level
		}
		carryOut(e, s, env, step(env))
		if !s.Exists() { // it was deleted, and something still came
			e.Delete()
		}
		return reprise.None{}, nil
	}
	reprise.Bind(r, wake, func(e *reprise.EntityContext, s *schedule.State, w schedule.WakeUp) (reprise.None, error) {
		return run(e, s, func(env schedule.Env) schedule.Effects { return s.Woken(env, w.Number) })
	})
	runEnded := func(e *reprise.EntityContext, s *schedule.State, o reprise.Outcome) (reprise.None, error) {
		return run(e, s, func(env schedule.Env) schedule.Effects { return s.Ended(env, o) })
	}
	reprise.Bind(r, ended, runEnded)
	reprise.Bind(r, ended2, runEnded)
	reprise.Bind(r, reopened, func(e *reprise.EntityContext, s *schedule.State, again schedule.Run) (reprise.None, error) {
		return run(e, s, func(env schedule.Env) schedule.Effects { return s.Reopened(env, again) })
	})
	reprise.Bind(r, change, func(e *reprise.EntityContext, s *schedule.State, c schedule.Command) (reprise.None, error) {
		if c.Action == schedule.Delete {
			e.Delete()
			return reprise.None{}, nil
		}
		return run(e, s, func(env schedule.Env) schedule.Effects { return s.Change(env, e.Key(), c) })
	})
	return r
}

// carryOut sends what a step wants. A run that cannot be sent is skipped: an operation that fails would take
// its wake-up with it, and the schedule would sleep forever.
func carryOut(e *reprise.EntityContext, s *schedule.State, env schedule.Env, effects schedule.Effects) {
	for _, instance := range effects.Cancel {
		if err := e.Cancel(instance, "the next run of its schedule waits"); err != nil {
			e.Log().Warn("a schedule could not cancel a run", "instance", string(instance), "error", err)
		}
	}
	if refused := launch(e, effects); len(refused) > 0 {
		next := s.Refused(env, refused)
		next.Wake = cmp.Or(next.Wake, effects.Wake)
		carryOut(e, s, env, next)
		return
	}
	if w := effects.Wake; w != nil {
		if err := wake.Signal(e, entity.Key(e.Key()), *w, reprise.SignalAt(w.At)); err != nil {
			e.Log().Error("a schedule could not arm its next wake-up; its next operation does that", "error", err)
			s.WakeAt = time.Time{}
		}
	}
}

// launch sends the starts and signals of a step, and returns those that it could not send.
func launch(e *reprise.EntityContext, effects schedule.Effects) (refused []schedule.Refusal) {
	for _, r := range effects.Start {
		opts := []reprise.ChildOption{
			reprise.ChildID(r.Instance), reprise.ChildVersion(r.Target.Version), reprise.ChildTags(r.Tags), reprise.TellEndTo(ended),
		}
		_, err := reprise.NewOrchestrator[reprise.Raw, reprise.Raw](r.Target.Orchestration).StartDetached(e, reprise.Raw(r.Input), opts...)
		if err != nil {
			refused = append(refused, schedule.Refusal{Run: r.Run, Err: err})
		}
	}
	for _, r := range effects.Signal {
		name, key := r.Target.Entity.Entity()
		of := reprise.NewEntity[reprise.Raw](name)
		if err := reprise.NewOperation[reprise.Raw, reprise.None](of, r.Target.Operation).Signal(e, of.Key(key), reprise.Raw(r.Input)); err != nil {
			refused = append(refused, schedule.Refusal{Run: r.Run, Err: err})
		}
	}
	return refused
}
