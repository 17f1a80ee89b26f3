package reprise

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"time"

	"github.com/reprise-run/reprise/engine"
	"github.com/reprise-run/reprise/history"
)

// The code of a batch and of its parts is the same for all batches. It gets the user's steps as data.

// storable is the descriptor of an activity or an orchestrator.
type storable interface {
	stored(*Orchestration) (storedStep, error)
}

// storedStep is a descriptor in the input of a run.
type storedStep struct {
	Name    string `json:"name"`
	Version string `json:"version,omitempty"`
	// Task is a [history.TaskScheduled] with the options, in its stored form. It is nil for an orchestrator.
	Task     []byte `json:"task,omitempty"`
	NoEffect bool   `json:"noEffect,omitempty"`
	// AsBound is set if the time limits are those with which the activity is bound. They then follow its releases.
	AsBound bool `json:"asBound,omitempty"`
}

func (d orchestrator) stored(*Orchestration) (storedStep, error) {
	return storedStep{Name: d.name, Version: d.version}, errors.Join(checkName(d.name), checkVersion(d.version))
}

func (a activity) stored(o *Orchestration) (storedStep, error) {
	s := a.options
	err := errors.Join(checkName(a.name), s.problem(), s.use.ratesProblem())
	if s.retries.handler != nil {
		err = errors.Join(err, errors.New("it has the option RetryWith; use Retry, or call the activity from an orchestrator for each item"))
	}
	if err != nil {
		return storedStep{}, fmt.Errorf("%s: %w", a.what, err)
	}
	bound, isBound := o.registry.boundLimits(a.name)
	step := storedStep{Name: a.name, NoEffect: s.noEffect, AsBound: isBound && bound == s.timeLimits()}
	s.local = false
	o.registry.defaults.complete(a.name, &s)
	if q := o.h.Started().Queue; q != nil {
		s.task.FairnessKey = cmp.Or(s.task.FairnessKey, q.Key)
	}
	task := &history.TaskScheduled{Retry: s.retries.policy, Timeout: s.timeout, Options: s.taskOptions()}
	step.Task = history.EncodeEvents([]history.Event{{Body: task}})
	return step, nil
}

// timeLimits are those of each attempt. A change to them changes no history.
type timeLimits struct{ attempt, heartbeat time.Duration }

func (s activityOptions) timeLimits() timeLimits {
	return timeLimits{s.timeout, s.task.HeartbeatTimeout}
}

func (r *Registry) boundLimits(activity string) (timeLimits, bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	l, ok := r.timeLimits[activity]
	return l, ok
}

// hasRates reports whether the step declares those of a limiter.
func (s storedStep) hasRates(r *Registry) bool {
	a, err := s.activity(r)
	return err == nil && a.options.task.Limiter != nil
}

// activity is the reverse of [activity.stored].
func (s storedStep) activity(r *Registry) (*activity, error) {
	events, err := history.DecodeEvents(s.Task)
	if err != nil || len(events) != 1 || events[0].Body.Kind() != history.KindTaskScheduled {
		return nil, fmt.Errorf("read the options of activity %q: %w", s.Name, cmp.Or(err, errors.New("they are not those of a call")))
	}
	task, a := events[0].Body.(*history.TaskScheduled), newActivity(s.Name, nil)
	a.options = activityOptions{retries: Retries{policy: task.Retry}, timeout: task.Timeout, noEffect: s.NoEffect}
	if task.Options != nil {
		a.options.task = *task.Options
	}
	if now, ok := r.boundLimits(s.Name); ok && s.AsBound {
		a.options.timeout, a.options.task.HeartbeatTimeout = now.attempt, now.heartbeat
	}
	if use := a.options.task.Limiter; use != nil {
		a.options.use = limiterOptions{limiter: Limiter{name: use.Limiter, rates: use.Rates}, key: use.Key, cost: use.Cost, hasLimiter: true, hasCost: true}
	}
	return &a, nil
}

var anyJSON = reflect.TypeFor[json.RawMessage]()

// adopting makes the start of a child take over the run that this instance has started with the ID.
func adopting(id InstanceID, how history.Adoption) ChildOption {
	return childOption(func(s *childOptions) { s.id, s.adoption = id, &how })
}

// dispatcher runs steps that do not depend on each other, from one loop. Their ends are handled in that loop, too.
type dispatcher struct {
	o     *Orchestration
	group engine.Group
	steps int
	ended []func() // in the order of the ends
}

// independent calls fn, whose steps no rewind takes for the fallback of another.
func (d *dispatcher) independent(fn func()) {
	d.steps++
	d.o.h.AsItem(&d.group, d.steps, fn)
}

// start begins a step. After its end, [dispatcher.wait] calls ended.
func (d *dispatcher) start(begin func() *future, ended func(f *future, err error)) (f *future) {
	d.independent(func() { f = begin() })
	queue := func() { d.ended = append(d.ended, func() { ended(f, f.look()) }) }
	if f.done {
		queue()
	} else {
		f.waiters = append(f.waiters, queue)
	}
	return f
}

// alarm is a timer of a [dispatcher]. The zero value is not set.
type alarm struct {
	timer *future
	rang  bool
}

// set starts the timer, unless it runs or has rung.
func (a *alarm) set(d *dispatcher, after time.Duration) {
	if a.timer == nil {
		a.timer = d.start(func() *future { return d.o.Timer(after).f }, func(f *future, err error) { a.rang = a.rang || err == nil && f == a.timer })
	}
}

func (a *alarm) reset() {
	if a.timer != nil {
		a.timer.end(ErrCanceled, "")
	}
	*a = alarm{}
}

// wait handles the next ends. It also waits in a canceled scope, whose steps are ending.
func (d *dispatcher) wait() {
	d.o.wait(func() bool { return len(d.ended) > 0 })
	for len(d.ended) > 0 {
		next(&d.ended)()
	}
}

// withOutcome returns the error of a batch or a part. Alone, the outcome keeps its own type.
func withOutcome(err, outcome error) error {
	if err == nil {
		return outcome
	}
	return errors.Join(err, outcome)
}

// awaitRetry comes before a run fails for its failed items. It begins a new turn, so a rewind takes back nothing else.
// The run then comes here again, and learns that it is to try them again.
func (d *dispatcher) awaitRetry() (last engine.Rewind, retry bool, err error) {
	before := d.o.h.LastRewind()
	err = d.o.Sleep(0)
	last = d.o.h.LastRewind()
	return last, err == nil && last.Number > before.Number, err
}
