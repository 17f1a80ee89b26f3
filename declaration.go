package reprise

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/reprise-run/reprise/engine"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/internalapi"
)

// Place says where a run stands in its [Queue].
type Place struct {
	// Key groups the runs that share the places of [PerKey]. It may be empty. It is also the default [FairnessKey] of
	// the run's activities.
	Key string
	// Priority lets the run go before the waiting runs with a lower one. It is from -100 to 100.
	Priority int
}

// InQueue declares that each run of the orchestrator needs a place in a queue. fn gets the input of the run. With a
// nil fn, all runs have the empty key.
//
//	var Process = reprise.NewOrchestrator[Doc, Result]("process").
//		InQueue(Documents, func(d Doc) reprise.Place { return reprise.Place{Key: d.Customer} })
//
// That holds for every start, whatever queue its caller names. A Go caller with this declaration calls fn itself, and
// gets [ErrQueueFull] if the queue refuses the start. Any other start is pending until a worker has called fn. It keeps
// its order meanwhile, and it fails if the queue refuses it then.
//
// fn must depend only on the input. [Bind] also declares the queue; see [DeclareQueue]. You can add, change or remove
// the declaration while instances are open. It applies to a run that has begun when that continues as new, and when it
// is rewound without a place in the queue.
func (d Orchestrator[In, Out]) InQueue(q Queue, fn func(In) Place) Orchestrator[In, Out] {
	d.plain.declares = d.plain.declares.inQueue(q, ofAnyInput(fn))
	return d
}

// WithTags declares tags that each run of the orchestrator gets from its input, before its first step. They win over
// those of the caller. fn is called like that of [Orchestrator.InQueue]. No name may begin with "reprise.".
func (d Orchestrator[In, Out]) WithTags(fn func(In) map[string]string) Orchestrator[In, Out] {
	d.plain.declares = d.plain.declares.withTags(ofAnyInput(fn))
	return d
}

// ofAnyInput hides the type of a function's input. It returns nil for nil.
func ofAnyInput[In, T any](fn func(In) T) func(any) T {
	if fn == nil {
		return nil
	}
	return func(v any) T {
		in, _ := v.(In) // v is nil if In is an interface without a value
		return fn(in)
	}
}

// declaration is what an orchestrator declares for all of its starts. It never changes, and may be nil.
type declaration struct {
	queue *Queue
	place func(in any) Place
	tags  func(in any) map[string]string
}

func (d *declaration) inQueue(q Queue, place func(any) Place) *declaration {
	next := declaration{queue: &q, place: place}
	if d != nil {
		next.tags = d.tags
	}
	return &next
}

func (d *declaration) withTags(tags func(any) map[string]string) *declaration {
	next := declaration{tags: tags}
	if d != nil {
		next.queue, next.place = d.queue, d.place
	}
	return &next
}

// apply returns a start with what is declared for its input. The caller must have named no queue and no priority.
func (d *declaration) apply(in any, s internalapi.Start) (internalapi.Start, error) {
	if err := d.check(s); err != nil || d == nil {
		return s, err
	}
	if d.queue != nil {
		var p Place
		if d.place != nil {
			p = d.place(in)
		}
		s.Queue = &history.QueueEntry{Queue: d.queue.name, Key: p.Key, Priority: p.Priority, Limits: new(d.queue.limits)}
		if err := s.Queue.Validate(); err != nil {
			return s, fmt.Errorf("the input gives an invalid place in queue %q: %w", d.queue.name, err)
		}
	}
	if d.tags == nil {
		return s, nil
	}
	declared := d.tags(in)
	for _, name := range slices.Sorted(maps.Keys(declared)) {
		if strings.HasPrefix(strings.ToLower(name), "reprise.") {
			return s, fmt.Errorf("the input gives the tag %.64q, whose prefix belongs to Reprise", name)
		}
	}
	if len(declared) > 0 {
		all := make(map[string]string, len(s.Tags)+len(declared))
		maps.Copy(all, s.Tags)
		maps.Copy(all, declared)
		s.Tags = all
	}
	if err := history.ValidateTags(s.Tags); err != nil {
		return s, fmt.Errorf("the input gives invalid tags: %w", err)
	}
	return s, nil
}

func (d *declaration) errOwnQueue() error {
	return fmt.Errorf("the orchestrator declares queue %q; remove the options for a queue and a priority from the start", d.queue.name)
}

// startOptions applies the options of a start by an orchestration or an entity, and what the orchestrator declares.
//
// If the input gives no valid place or tags, the run is started without them, and its first turn fails or parks it. The
// starter must decide the same as before the declaration was added.
func (d orchestrator) startOptions(from Sender, in any, opts []ChildOption) childOptions {
	options := applyChild(from, opts)
	s := internalapi.Start{Queue: options.queue, Priority: options.priority, Tags: options.tags}
	if err := d.declares.check(s); err != nil {
		options.err = errors.Join(err, options.err)
	} else if s, ok := d.declares.tryApply(in, s); ok {
		options.queue, options.tags = s.Queue, s.Tags
	}
	return options
}

// tryApply is apply, but an error or a panic only makes it return false.
func (d *declaration) tryApply(in any, s internalapi.Start) (_ internalapi.Start, ok bool) {
	defer func() { _ = recover() }()
	s, err := d.apply(in, s)
	return s, err == nil
}

// check returns what is wrong with a start, whatever its input.
func (d *declaration) check(s internalapi.Start) error {
	switch {
	case d == nil || d.queue == nil:
		return nil
	case s.Queue != nil || s.Priority != 0:
		return d.errOwnQueue()
	}
	return d.queue.Err()
}

// binding names the function that runs an instance.
type binding struct {
	name, version string
	builtIn       bool
}

// declare notes what a function that was just bound declares. Call it with mu held.
func (r *Registry) declare(b binding, d *declaration, fn function[*Orchestration]) {
	if delete(r.setups, b); d == nil {
		return
	}
	setup := &internalapi.Setup{}
	if d.queue != nil {
		r.declareQueue(*d.queue)
		setup.Queue = d.queue.name
	}
	what := fmt.Sprintf("input of orchestration %q", b.name)
	check := newFieldCheck(r, fn.in, what)
	setup.Compute = func(handle any) (s internalapi.Start, _ *history.Failure) {
		h := handle.(*engine.Handle)
		o, in := newOrchestration(h, r), fn.newInput()
		var err error
		compute := func() {
			if err = o.readInput(what, h.Started().Input, in, check); err == nil {
				s, err = d.apply(valueAt(in), internalapi.Start{Tags: h.Started().Tags})
			}
		}
		if r.aroundSetups != nil {
			r.aroundSetups(o, what, compute)
		} else {
			engine.CallUser(compute)
		}
		if err != nil {
			return s, FailureOf(o.codec, NonRetryable(fmt.Errorf("orchestration %q cannot run: %w", b.name, err)))
		}
		return s, nil
	}
	r.setups[b] = setup
}

// setupOf returns what the function for a name and a version declares, or nil.
func (r *Registry) setupOf(name, version string) *internalapi.Setup {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.setups) == 0 {
		return nil
	}
	if b, program := r.find(name, version); program != nil {
		return r.setups[b]
	}
	return nil
}

// declaredQueues returns [history.Inputs].Queues. Call it with mu held.
func (r *Registry) declaredQueues() map[string]string {
	if len(r.setups) == 0 {
		return nil
	}
	all := map[string]string{}
	for b, setup := range r.setups {
		if b.version != "" {
			all[b.name+"@"+b.version] = setup.Queue
		}
		version := ""
		for _, v := range r.versions[b.name] {
			if v.isDefault {
				version = v.version
			}
		}
		if unversioned, _ := r.find(b.name, version); unversioned == b {
			all[b.name] = setup.Queue
		}
	}
	return all
}
