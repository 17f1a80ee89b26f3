package reprise

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"time"

	"github.com/reprise-run/reprise/engine"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/builtin"
	"github.com/reprise-run/reprise/internal/internalapi"
	"github.com/reprise-run/reprise/internal/patches"
)

// Orchestrator declares an orchestrator: its durable name and its input and output types.
// The function bound to it is the code; see [Bind].
//
// Reprise may remove a waiting orchestration from memory, and replay it later. So the deferred functions of the code
// may run several times. Steps in them, such as those of a [Saga], run only when the orchestrator really ends; until
// then, recover returns nil.
type Orchestrator[In, Out any] struct{ plain orchestrator }

type orchestrator struct {
	name, version string
	declares      *declaration
}

// NewOrchestrator declares an orchestrator.
func NewOrchestrator[In, Out any](name string) Orchestrator[In, Out] {
	return Orchestrator[In, Out]{orchestrator{name: name}}
}

// Name returns the durable name.
func (d Orchestrator[In, Out]) Name() string { return d.plain.name }

// bind implements [Descriptor].
func (d Orchestrator[In, Out]) bind(r *Registry, fn func(*Orchestration, In) (Out, error)) error {
	return d.plain.bind(r, functionOf(fn))
}

func (d orchestrator) bind(r *Registry, fn function[*Orchestration]) error {
	_, taken := r.orchestrators[d.name]
	if d.version != "" {
		taken = r.indexOfVersion(d.name, d.version) >= 0
	}
	if err := checkBinding(r, "orchestration", d.name, fn, taken); err != nil {
		return err
	}
	if err := checkVersion(d.version); err != nil {
		return fmt.Errorf("bind orchestration %q: %w", d.name, err)
	}
	program := d.program(r, fn)
	r.declare(binding{name: d.name, version: d.version}, d.declares, fn)
	if d.version != "" {
		r.bindVersion(d.name, d.version, program)
		r.inputs.Orchestrators[d.name+"@"+d.version] = describeInput(r, fn.in)
	} else {
		r.inputs.Orchestrators[d.name] = describeInput(r, fn.in)
		r.orchestrators[d.name] = program
	}
	return nil
}

// program returns what the engine runs for fn.
func (d orchestrator) program(r *Registry, fn function[*Orchestration]) engine.Program {
	what := fmt.Sprintf("orchestration %q", d.name)
	around := r.aroundOrchestrators
	if builtin.IsOfBatch(d.name) { // a batch is one step of the orchestrator that calls it
		around = nil
	}
	run := intercepted(around, overPayloads(r.codec, what, newFieldCheck(r, fn.in, "input of "+what), fn.newInput,
		func(c *OrchestrationCall, in any) (any, error) {
			return toEnd(c.Orchestration, func() (any, error) {
				out, err := fn.call(c.Orchestration, in)
				c.succeeded = err == nil
				return out, err
			})
		}))
	return func(h *engine.Handle) (history.Payload, *history.Failure) {
		o := newOrchestration(h, r)
		var output history.Payload
		var err error
		engine.CallUser(func() { output, err = run(&OrchestrationCall{o}, h.Started().Input) })
		var next *continuation
		if err = searchable(err); errors.As(err, &next) && next.overtaken(o.root) {
			err, next = o.root.err, nil
		}
		if (err == nil || next != nil) && h.MustFail() {
			err, next = errOverrun, nil
		}
		if next != nil {
			h.ContinueAsNew(next.input, next.version)
			return nil, nil
		}
		if err == nil && o.continuedAt != 0 && !o.hasOldRules() { // the old rules fail below, and undo nothing
			err = errNotReturned
		}
		if err != nil && o.succeeded && len(o.kept) > 0 && h.Rules().Corrected(patches.UndoesAfterSuccess) {
			engine.CallUser(func() { err = o.undoKept(err) })
		} else if err != nil {
			err = o.withKept(err)
		} else if o.continuedAt != 0 && h.Rules().Corrected(patches.MustReturn) {
			err = errNotReturned
		}
		if err != nil {
			o.nameStandingSteps()
		}
		if o.root.err != nil && errors.Is(err, ErrCanceled) {
			o.nameCompletedSteps()
		}
		if err = o.withChecks(o.withCause(o.root, err), 0); err != nil {
			if o.scope.err != nil && errors.Is(err, ErrCanceled) && !o.hasFailedCleanup(err) {
				h.EndAsCanceled()
			}
			if o.failsWithoutEffect(err) {
				h.Checklist().NoteNothingLeft()
			}
			return nil, FailureOf(o.codec, err)
		}
		return output, nil
	}
}

// Start starts a sub-orchestration and returns a future of its output. The
// sub-orchestration is an instance with its own status and history, and can run on another
// node.
//
// If it fails, the future has its error; [ErrTerminated] if it was terminated;
// [ErrInstanceExists] if the chosen ID is in use, see [ChildID].
//
// Canceling the future or the scope of o asks the sub-orchestration to end. It may clean up,
// and its outcome still arrives. It does not outlive its scope; see [Orchestration.Scope].
func (d Orchestrator[In, Out]) Start(o *Orchestration, in In, opts ...ChildOption) Future[Out] {
	return Future[Out]{d.plain.start(o, in, reflect.TypeFor[In](), opts)}
}

func (d orchestrator) start(o *Orchestration, in any, inType reflect.Type, opts []ChildOption) *future {
	f := o.newCallOutsideSection(fmt.Sprintf("sub-orchestration %q", d.name))
	if f.done {
		return f
	}
	options := d.startOptions(o, in, opts)
	options.version = cmp.Or(options.version, d.version)
	input, err := d.input(o.codec, f.what, in, options)
	if err == nil {
		if err = errors.Join(o.section.checkStart(), options.refuseTellEnd()); err != nil {
			err = fmt.Errorf("start %s: %w", f.what, err)
		}
	}
	if err != nil {
		f.settle(nil, err)
		return f
	}
	a := &attempts{o: o, future: f, next: options.retries.inCode(o), about: history.CodeRetry{Kind: history.WaitsForChild, Name: d.name}}
	recorded := o.firstInput(d.name, a.next != nil)
	hadRun := false // an attempt has got the ID; one that found it taken must not replace that run
	a.begin = func(settled func(*engine.Promise)) *engine.Promise {
		child := options.created(d.name, input)
		o.h.InputChecks().Recall(child, recorded)
		compareInput(o, child, inType)
		if a.count > 1 && a.queueAge == 0 && (child.Queue != nil || history.QueueOfTags(child.Tags) != nil) {
			a.queueAge = history.QueueAge(a.about.First.UnixNano()) // the queue has refused it, or gave no ages yet
		}
		var p *engine.Promise
		if options.adoption != nil {
			p = o.h.AdoptChild(*options.adoption, child, settled)
		} else {
			p = o.h.StartChildAsOf(a.queueAge, hadRun, child, func(p *engine.Promise) {
				hadRun = hadRun || p.Failure != nil && p.Failure.Type != history.FailureExists
				settled(p)
			})
		}
		f.trail.began(history.AwaitedStep{TaskID: p.ID(), Name: d.name, Child: child.Instance})
		return p
	}
	a.start()
	f.askToEnd = a.askToEnd
	return f
}

// Call starts a sub-orchestration and waits for its output; see [Orchestrator.Start].
func (d Orchestrator[In, Out]) Call(o *Orchestration, in In, opts ...ChildOption) (Out, error) {
	return d.Start(o, in, opts...).Await(o)
}

// StartDetached starts an orchestration without a parent, and returns its instance ID. The
// orchestration does not depend on its starter, and its outcome is not reported to the
// starter, unless that is an entity and wants it; see [TellEndTo]. If an instance has the chosen
// ID, or has had it, nothing is started. The starter is not told, but the task hub keeps the start among its dropped
// events. The error says that the input or an option is invalid; [Retry] and [RetryWith] are not
// allowed.
//
// The orchestration is certain to be created, but that can be after its starter has ended. Until then, clients do not
// find it.
func (d Orchestrator[In, Out]) StartDetached(from Sender, in In, opts ...ChildOption) (history.InstanceID, error) {
	return d.plain.startDetached(from, in, reflect.TypeFor[In](), opts)
}

func (d orchestrator) startDetached(from Sender, in any, inType reflect.Type, opts []ChildOption) (history.InstanceID, error) {
	child, err := d.detached(from, in, d.startOptions(from, in, opts))
	if err != nil {
		return "", err
	}
	compareInput(from, child, inType)
	if err := from.startDetached(child); err != nil {
		return "", fmt.Errorf("start orchestration %q: %w", d.name, err)
	}
	return child.Instance, nil
}

// detached checks a start without a parent, and returns its decision.
func (d orchestrator) detached(from Sender, in any, options childOptions) (*history.SubOrchestrationInstanceCreated, error) {
	what := fmt.Sprintf("orchestration %q", d.name)
	options.version = cmp.Or(options.version, d.version)
	input, err := d.input(from.payloads(), what, in, options)
	if err != nil {
		return nil, err
	}
	if options.retries.policy != nil || options.retries.handler != nil {
		return nil, fmt.Errorf("start %s: a detached orchestration cannot be retried, because its outcome is not reported", what)
	}
	if err := options.checkTellEnd(from); err != nil {
		return nil, fmt.Errorf("start %s: %w", what, err)
	}
	return options.created(d.name, input), nil
}

// input checks a start and returns its encoded input.
func (d orchestrator) input(c Codec, what string, in any, options childOptions) (history.Payload, error) {
	if err := errors.Join(checkName(d.name), checkVersion(options.version), options.err, options.retries.err); err != nil {
		return nil, fmt.Errorf("start %s: %w", what, err)
	}
	if options.replacesCompleted {
		return nil, fmt.Errorf("start %s: ReplaceCompleted is only for StartAndSend", what)
	}
	return EncodePayload(c, "input of "+what, in)
}

// Parent returns the orchestration that waits for the outcome of this one, or the entity that
// is told the outcome; nil if there is neither. Do not change it.
func (o *Orchestration) Parent() *history.ParentInstance { return o.h.Started().Parent }

// ChildOption sets how an orchestration is started by another one: [ChildID], [ChildTags],
// [ChildVersion], [InQueue], [Priority], [ReplaceCompleted], [Retry], [RetryWith], [TellEndTo], [Timeout].
type ChildOption interface{ child(*childOptions) }

type childOptions struct {
	id      history.InstanceID
	version string
	tags    map[string]string
	retries Retries
	timeout time.Duration
	tellEnd string
	queue   *history.QueueEntry
	err     error

	priority          int
	replacesCompleted bool
	tellEndOf         string // the entity that has the operation tellEnd

	// These are for batches.
	generated bool // no run has had the ID
	adoption  *history.Adoption
}

// applyChild applies the options of a start, and adds the tags that it inherits.
func applyChild(from Sender, opts []ChildOption) childOptions {
	var options childOptions
	for _, opt := range opts {
		opt.child(&options)
	}
	if o, ok := from.(*Orchestration); ok && len(o.registry.inherited) > 0 {
		ChildTags(o.inherit(options.tags)).child(&options)
	}
	if options.err == nil {
		options.err = options.queue.SetPriority(options.priority)
	}
	if options.err == nil {
		options.err = checkTagNames(from, options.tags)
	}
	if o, ok := from.(*Orchestration); ok {
		options.tags = withTagsOfParent(options.tags, o.h.Tags().All())
	}
	return options
}

// created returns the decision to start an orchestration.
func (s childOptions) created(name string, input history.Payload) *history.SubOrchestrationInstanceCreated {
	return &history.SubOrchestrationInstanceCreated{Instance: s.id, Name: name, Version: s.version, Input: input, Tags: maps.Clone(s.tags), Timeout: s.timeout, TellEnd: s.tellEnd, Queue: s.queue, Generated: s.generated}
}

type childOption func(*childOptions)

func (f childOption) child(s *childOptions) { f(s) }

// ChildID sets the instance ID. Without it, the ID is generated from the parent's
// execution ID.
//
// A chosen ID runs once: if a run has it, or has had it and was not purged by hand, the start fails with
// [ErrInstanceExists]. That holds for a second call by the same parent, too, also after it has continued as new. These
// replace the parent's earlier child instead:
//
//   - a further attempt of [Retry] or [RetryWith];
//   - a call after the child was canceled, which waits until that has ended;
//   - a call by a parent that was itself restarted or replaced, or that a rewind has taken back before the first call.
//
// The ID must not contain / \ # ? or control characters, must not begin with
// @, and has a maximum length; see [history.ValidateOrchestrationID].
func ChildID(id history.InstanceID) ChildOption {
	return childOption(func(s *childOptions) {
		s.id = id
		s.err = errors.Join(s.err, history.ValidateOrchestrationID(id))
	})
}

// ChildTags sets tags. The orchestration also inherits the other tags of its starter, except those that begin with
// "reprise.", and as long as all its tags together have at most 8 KiB. Names and values must be UTF-8, and have at most
// [history.MaxTagsBytes] in total. An unknown name that begins with "reprise." fails the start.
func ChildTags(tags map[string]string) ChildOption {
	return childOption(func(s *childOptions) {
		s.tags = tags
		s.err = errors.Join(s.err, history.ValidateTags(tags))
	})
}

// ChildVersion sets the version. The default is that of the [Orchestrator].
func ChildVersion(version string) ChildOption {
	return childOption(func(s *childOptions) { s.version = version })
}

// ContinueAsNew restarts the orchestration with a new input and an empty history. Use it
// in orchestrations that run for a long time, because their history would grow without
// limit. The orchestrator must return the error. If it returns nil instead, it fails.
//
//	func poll(o *reprise.Orchestration, s State) (reprise.None, error) {
//		// … one round …
//		return reprise.None{}, Poll.ContinueAsNew(o, s)
//	}
//
// The instance keeps its ID, parent, tags and version, and the events and updates that it
// has not looked at. Pending work ends as after a success; see [Orchestration.Scope]. What the work on a message
// changes meanwhile reaches the next execution only if in is a pointer or a map. Otherwise first wait for the work.
//
// If the scope of o is canceled, ContinueAsNew returns the *[CanceledError] instead.
//
// The old history is deleted, unless the task hub keeps earlier executions.
func (d Orchestrator[In, Out]) ContinueAsNew(o *Orchestration, in In, opts ...ContinueOption) error {
	return d.plain.continueAsNew(o, in, opts)
}

func (d orchestrator) continueAsNew(o *Orchestration, in any, opts []ContinueOption) error {
	if running := o.h.Started().Name; d.name != running {
		return fmt.Errorf("orchestration %q cannot continue as %q", running, d.name)
	}
	if err := o.Canceled(); err != nil {
		return err
	}
	encode := func() (history.Payload, error) {
		value := in
		if latest, ok := in.(internalapi.Latest); ok {
			value = latest()
		}
		return EncodePayload(o.codec, fmt.Sprintf("input of orchestration %q", d.name), value)
	}
	input, err := encode()
	if err != nil {
		return err
	}
	next := &continuation{input: input, shielded: o.shielded()}
	if k := reflect.ValueOf(in).Kind(); k == reflect.Pointer || k == reflect.Map || k == reflect.Func { // a copy would change only in part
		next.encode = encode
	}
	for _, opt := range opts {
		opt(next)
	}
	if err := checkVersion(next.version); err != nil {
		return fmt.Errorf("continue orchestration %q as new: %w", d.name, err)
	}
	o.continuedAt, o.served = nextMoment(), false
	if !o.hasOldRules() {
		o.root.continued = true
		o.h.Updates().StopHandlers()
	}
	return next
}

// ContinueOption changes how an orchestration continues as new: [NextVersion].
type ContinueOption func(*continuation)

// NextVersion sets the version for the next execution. With it, a long-lived instance
// moves to new code that does not fit its old history. If no node binds the version, the
// instance waits until one does. An empty version changes nothing.
func NextVersion(version string) ContinueOption {
	return func(c *continuation) { c.version = version }
}

// HistoryLength returns how many events the history had when the orchestrator last
// continued. It is the same on replay.
func (o *Orchestration) HistoryLength() int { return o.h.HistoryLength() }

// ShouldContinueAsNew reports whether the history is long: 10,000 events, or payloads of 8
// MiB in total. It waits until the input and the unread messages, with which the next
// execution would begin, are at most half of it. The orchestrator should then call
// [Orchestrator.ContinueAsNew] when it can. Otherwise it continues to work, but takes longer
// to load. The result is the same on replay.
func (o *Orchestration) ShouldContinueAsNew() bool { return o.h.IsHistoryLong() }

// continuation is the error of an orchestrator that continues as new.
type continuation struct {
	input   history.Payload
	encode  func() (history.Payload, error) // nil if the input is a copy
	version string                          // empty: it stays the same
	// shielded is true if a cancellation of the orchestration does not stop it.
	shielded bool
}

// refresh encodes the input again, because the work on a message may have changed it since. The function has returned,
// so an error can only park the run.
func (c *continuation) refresh() {
	if c.encode == nil {
		return
	}
	var err error
	if c.input, err = c.encode(); err != nil {
		panic(err)
	}
}

// overtaken reports whether the orchestration was canceled after it had decided to
// continue as new.
func (c *continuation) overtaken(root *scope) bool { return root.err != nil && !c.shielded }

// Error implements error. Users see the text only if they do not return the error.
func (*continuation) Error() string {
	return "the orchestration continues as new if the orchestrator returns this error"
}

// errNotReturned is the failure of an orchestrator that called ContinueAsNew for nothing.
var errNotReturned = NonRetryable(errors.New("the orchestrator called ContinueAsNew, but returned no error: it must return the error that it gets from ContinueAsNew"))
