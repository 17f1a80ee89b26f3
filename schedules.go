package reprise

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/schedule"
)

// Schedule declares a schedule that starts an orchestration:
//
//	reprise.Schedule(registry, "nightly", Report, ReportInput{Region: "eu"},
//		reprise.Cron("0 2 * * *"), reprise.InZone("Europe/Berlin"))
//
// A node creates it when it starts, and so does a Go worker with the role operate. The schedule then follows the newest
// release that runs and is no canary, unless an operator replaces it. So declare the same at each start: no
// [time.Now] in its input or its times. [Registry.Err] returns what is wrong with a schedule.
//
// A schedule that you delete returns when the next program starts, so remove the declaration first.
func Schedule[In, Out any](r *Registry, name string, d Orchestrator[In, Out], in In, opts ...ScheduleOption) {
	input, err := EncodePayload(r.codec, fmt.Sprintf("input of orchestration %q", d.Name()), in)
	d.plain.schedule(r, name, input, err, opts)
}

func (d orchestrator) schedule(r *Registry, name string, input history.Payload, err error, opts []ScheduleOption) {
	spec := schedule.Spec{Name: name, Target: schedule.Target{Orchestration: d.name, Version: d.version, Input: input}}
	for _, opt := range opts {
		opt(&spec)
	}
	if err == nil && d.declares != nil && d.declares.queue != nil && history.QueueOfTags(spec.Tags) != nil {
		err = d.declares.errOwnQueue()
	}
	r.schedule(spec, err, nil)
}

// ScheduleSignal declares a schedule that signals an entity; see [Schedule].
func ScheduleSignal[State, In, Out any](r *Registry, name string, e EntityRef[State], p Operation[State, In, Out], in In, opts ...ScheduleOption) {
	input, err := p.plain.input(r.codec, p.plain.what(e.id), e.id, in)
	r.schedule(schedule.Spec{Name: name, Target: schedule.Target{Entity: e.id, Operation: p.Name(), Input: input}}, err, opts)
}

// ScheduleOption sets a part of a schedule: [Cron], [Every], [InZone], [IfRunning], [IfMissed],
// [InputTemplate], [ScheduleInQueue]. For other parts, write a function:
//
//	func(s *schedule.Spec) { s.Jitter = schedule.Duration(time.Minute) }
type ScheduleOption func(*schedule.Spec)

// Cron sets the times as a cron expression with five fields, or six with seconds.
func Cron(expression string) ScheduleOption {
	return func(s *schedule.Spec) { s.Cron = expression }
}

// Every sets an interval of whole seconds. It counts from [schedule.Spec].From, or else from 1970-01-01 00:00.
// Whole days follow the clocks of [InZone].
func Every(d time.Duration) ScheduleOption {
	return func(s *schedule.Spec) { s.Every = schedule.Duration(d) }
}

// InZone sets the time zone of [Cron] and [Every], such as Europe/Berlin. The default is UTC.
func InZone(name string) ScheduleOption { return func(s *schedule.Spec) { s.Zone = name } }

// IfRunning says what happens when a time comes and the run before has not ended. By default the time
// waits if an [InputTemplate] names it, and is skipped otherwise.
func IfRunning(o schedule.Overlap) ScheduleOption { return func(s *schedule.Spec) { s.Overlap = o } }

// IfMissed says what happens to times that passed during an outage or a pause. By default the latest one runs.
// If an [InputTemplate] names the time, all times of an outage run.
func IfMissed(m schedule.Missed) ScheduleOption { return func(s *schedule.Spec) { s.Missed = m } }

// InputTemplate makes the input of each run from its scheduled time; see [schedule.Target.InputAt]. It
// replaces the whole input, so pass the zero value for that:
//
//	reprise.Schedule(registry, "nightly", Report, ReportInput{}, reprise.Cron("0 2 * * *"),
//		reprise.InputTemplate(`{"day": "{{.Time.Format "2006-01-02"}}"}`))
//
// The template may use .Time, .Name (of the schedule), "if" and comparisons, but no loops, variables, pipes or
// other functions. .Time is in the zone of the schedule; for a run that is triggered by hand, it is the present.
func InputTemplate(text string) ScheduleOption {
	return func(s *schedule.Spec) { s.Target.Input, s.Target.Template = nil, text }
}

// schedule adds a schedule to the registry. err is what is wrong with its input.
func (r *Registry) schedule(s schedule.Spec, err error, opts []ScheduleOption) {
	for _, opt := range opts {
		opt(&s)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if slices.ContainsFunc(r.schedules, func(other schedule.Spec) bool { return other.Name == s.Name }) {
		err = errors.Join(err, errors.New("the name is in use"))
	}
	if err = errors.Join(err, s.Validate()); err != nil {
		r.errs = append(r.errs, fmt.Errorf("schedule %q: %w", s.Name, err))
	}
	r.schedules = append(r.schedules, s)
}

// Schedules returns the schedules that the program declares, in the order of their declaration.
func (r *Registry) Schedules() []schedule.Spec {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.schedules)
}
