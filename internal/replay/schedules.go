package replay

import (
	"context"
	"iter"
	"sync/atomic"

	"github.com/reprise-run/reprise/engine"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/schedule"
)

// ScheduleSource is a [Source] that also knows schedules.
type ScheduleSource interface {
	Schedules(ctx context.Context) (map[history.TaskHub][]schedule.Start, error)
}

// WithSchedules returns a source whose lists also have the next run of each schedule that names a version. That run
// has the ID of the schedule's entity, and no history. The source reads the schedules once. [Check] calls this by itself.
func WithSchedules(s Source) Source {
	if schedules, ok := s.(ScheduleSource); ok {
		return &nextRuns{stored: s, schedules: schedules}
	}
	return s
}

type nextRuns struct {
	stored    Source
	schedules ScheduleSource
	read      atomic.Pointer[map[history.TaskHub][]schedule.Start]
}

func (s *nextRuns) List(ctx context.Context, f history.Filter) iter.Seq2[Instance, error] {
	return func(yield func(Instance, error) bool) {
		for in, err := range s.stored.List(ctx, f) {
			if !yield(in, err) || err != nil {
				return
			}
		}
		if s.read.Load() == nil {
			byHub, err := s.schedules.Schedules(ctx)
			if err != nil {
				yield(Instance{}, err)
				return
			}
			s.read.Store(&byHub)
		}
		for hub, all := range *s.read.Load() {
			for _, start := range all {
				if start.Orchestration == f.Name && start.Version != "" && !yield(s.nextRun(ctx, hub, start)) {
					return
				}
			}
		}
	}
}

// nextRun fares like the newest run of its schedule. If that has no Go code already, no program makes it worse.
func (s *nextRuns) nextRun(ctx context.Context, hub history.TaskHub, start schedule.Start) (Instance, error) {
	next := Instance{Identity: engine.Identity{Hub: hub, Instance: schedule.EntityID(start.Schedule)}, Name: start.Orchestration, Version: start.Version}
	for in, err := range s.stored.List(ctx, history.Filter{Name: next.Name, Version: next.Version, Parent: next.Instance}) {
		if err != nil {
			return next, err
		}
		if in.Hub != hub {
			continue
		}
		if cause, _ := in.parked(); cause.State == history.CodeUnbound {
			next.Causes = in.Causes
		}
		next.OnWorker = in.OnWorker
		break
	}
	return next, nil
}

func (s *nextRuns) History(ctx context.Context, in Instance) iter.Seq2[history.Event, error] {
	if in.Instance.IsEntity() {
		return func(func(history.Event, error) bool) {}
	}
	return s.stored.History(ctx, in)
}
