package reprise

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"strings"
	"time"

	"github.com/reprise-run/reprise/engine"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/attemptmarks"
)

// Activity declares an activity: its durable name, its input and output types, and its
// default options. An activity is a Go function that may do anything, such as I/O. It runs
// at least once, and its outcome is recorded exactly once.
//
// An error with one of your codes (see [NewError] and [CodedError]), or one that is [NonRetryable], is the answer of
// the service. Any other error, a panic and a timeout are trouble: the attempt may have acted. Without [Retry],
// [RetryWith] and [AtMostOnce], an answer ends the call, and trouble is tried again with the same key. After 30 attempts
// in a day, the call waits for a new release, "reprise retry" or "reprise resolve".
//
// Attempts may run one after the other on the same goroutine. So the function must undo
// runtime.LockOSThread before it returns. To change a thread for good, start a goroutine.
type Activity[In, Out any] struct{ plain activity }

type activity struct {
	name    string
	what    string // names it in errors
	options activityOptions
	jobs    *declaration // see [Activity.JobsInQueue]
}

// NewActivity declares an activity. The options apply to every call; options of a call
// override them. If you bind this descriptor, its [AtMostOnce] and its limiter also hold for callers that have another one.
func NewActivity[In, Out any](name string, opts ...ActivityOption) Activity[In, Out] {
	return Activity[In, Out]{newActivity(name, opts)}
}

func newActivity(name string, opts []ActivityOption) activity {
	a := activity{name: name, what: fmt.Sprintf("activity %q", name)}
	a.options.apply(opts)
	return a
}

// Name returns the durable name.
func (a Activity[In, Out]) Name() string { return a.plain.name }

// Start schedules the activity and returns a future of its output. Options override those
// of [NewActivity].
func (a Activity[In, Out]) Start(o *Orchestration, in In, opts ...ActivityOption) Future[Out] {
	return Future[Out]{a.plain.start(o, in, reflect.TypeFor[In](), reflect.TypeFor[Out](), opts)}
}

func (a *activity) start(o *Orchestration, in any, inType, outType reflect.Type, opts []ActivityOption) *future {
	name, options := a.name, a.options
	options.apply(opts)
	o.registry.defaults.complete(name, &options)
	f := o.newCall(a.what)
	if f.noEffect = options.noEffect; f.done {
		return f
	}
	input, err := EncodePayload(o.codec, "input of "+f.what, in)
	problem := errors.Join(checkName(name), options.problem())
	if problem == nil && err == nil {
		problem = o.h.CheckRates(name, options.use.recorded(), options.use.ratesProblem())
	}
	if problem != nil {
		err = fmt.Errorf("start %s: %w", f.what, problem)
	}
	if err != nil {
		f.settle(nil, err)
		return f
	}
	all := &attempts{o: o, future: f, next: options.retries.byHandler(o), about: history.CodeRetry{Kind: history.WaitsForActivity, Name: name}}
	if !isOurs(name) {
		all.out = outType
	}
	if all.next != nil && options.task.AtMostOnce {
		all.next = all.next.atMostOnce(o)
	}
	var first, last *engine.Promise
	var progress history.Payload
	tags, recorded := o.inherit(nil), o.firstInput(name, all.next != nil || options.local)
	all.begin = func(settled func(*engine.Promise)) *engine.Promise {
		task := &history.TaskScheduled{
			Name: name, Input: input, Retry: options.retries.policy, Timeout: options.timeout, Options: options.taskOptions(), Tags: maps.Clone(tags),
			Key: options.key,
		}
		if saved, tell := options.progress, settled; saved != nil {
			task.Progress, settled = *saved, func(p *engine.Promise) {
				if p.Progress != nil {
					*saved = p.Progress
				}
				tell(p)
			}
		}
		if f.unlisted() {
			o.h.Checklist().Unlist(task)
		}
		if o.h.InputChecks().Recall(task, recorded); first == nil {
			compareInput(o, task, inType)
			first = o.h.Schedule(task, settled)
			last, all.total = first, first.ScheduleToClose
		} else {
			if last.Progress != nil {
				progress = last.Progress
			}
			task.Earlier, task.Progress = int32(all.count-1), progress
			if left, limited := all.timeLeft(); limited {
				task.Options = cmp.Or(task.Options, &history.TaskOptions{})
				task.Options.ScheduleToClose = left
			}
			last = o.h.ScheduleAgain(first, task, settled)
		}
		f.trail.began(history.AwaitedStep{TaskID: last.ID(), Name: name})
		return last
	}
	if limit, beat := options.timeout, options.task.HeartbeatTimeout; options.retries.policy != nil && !options.retries.policy.IsDefault() && !options.local {
		all.retriedAfter = min(cmp.Or(limit, beat), cmp.Or(beat, limit))
	}
	if options.local {
		all.localTimeout = options.timeout
		beginLocal(o, all, name, inType, input, recorded, options)
	}
	all.start()
	return f
}

// Call runs the activity and waits for its output; see [Activity.Start].
func (a Activity[In, Out]) Call(o *Orchestration, in In, opts ...ActivityOption) (Out, error) {
	// Start and Await would copy a into this frame. The goroutine of an orchestrator would then outgrow its first
	// stack when it decodes the output; see batch.GrowStack.
	f := a.plain.start(o, in, reflect.TypeFor[In](), reflect.TypeFor[Out](), opts)
	return valueOf[Out](f, f.await(o))
}

// bind implements [Descriptor].
func (a Activity[In, Out]) bind(r *Registry, fn func(context.Context, In) (Out, error)) error {
	return a.plain.bind(r, functionOf(fn))
}

func (a *activity) bind(r *Registry, fn function[context.Context]) error {
	_, taken := r.activities[a.name]
	if err := checkBinding(r, "activity", a.name, fn, taken); err != nil {
		return err
	}
	if err := cmp.Or(a.options.problem(), a.options.use.ratesProblem()); err != nil {
		return fmt.Errorf("bind activity %q: %w", a.name, err)
	}
	r.inputs.Activities[a.name] = describeInput(r, fn.in)
	a.bindPromises(r)
	run := intercepted(r.aroundActivities, activityOverPayloads(r, fmt.Sprintf("activity %q", a.name), fn))
	r.activities[a.name] = func(ctx context.Context, input history.Payload) (history.Payload, *history.Failure) {
		var output history.Payload
		var err error
		ctx = attemptmarks.WithToken(ctx)
		engine.CallUser(func() { output, err = run(ctx, input) })
		if err = searchable(err); errors.Is(err, ErrPending) {
			return nil, &history.Failure{Type: history.FailurePending, Message: err.Error()}
		}
		if err != nil {
			return nil, a.classified(failureOfAttempt(ctx, r.codec, err), err)
		}
		return output, nil
	}
	a.bindJob(r, fn)
	a.bindBatches(r, fn.out)
	return nil
}

// bindPromises notes the options that hold for every call. A fake keeps those of the function that it replaces.
func (a *activity) bindPromises(r *Registry) {
	if options := r.promises[a.name].AddTo(a.options.taskOptions()); options != nil {
		r.promises[a.name] = options.Promises()
	}
}

// OtherActivities is the name under which nodes and workers list the function of [BindOtherActivities].
const OtherActivities = "reprise.*"

// BindOtherActivities binds a function for all activities that no node and no worker binds by name. It gets the name
// and the encoded input. Mistakes are those of [Bind]. A [Local] activity must be bound by name.
func BindOtherActivities(r *Registry, fn func(ctx context.Context, name string, in Raw) (Raw, error)) {
	var run func(context.Context, Raw) (Raw, error)
	if fn != nil {
		run = func(ctx context.Context, in Raw) (Raw, error) { return fn(ctx, attemptOf(ctx).Name, in) }
	}
	Bind(r, NewActivity[Raw, Raw](OtherActivities), run)
}

// ActivityOption sets how an activity runs: [Retry], [RetryWith], [Timeout],
// [HeartbeatTimeout], [ScheduleToStart], [ScheduleToClose], [AtMostOnce], [Priority],
// [FairnessKey], [OnNodes], [Local], [Uses], [LimiterKey], [Cost], [NoEffect].
type ActivityOption interface{ activity(*activityOptions) }

type activityOptions struct {
	retries  Retries
	timeout  time.Duration
	task     history.TaskOptions
	use      limiterOptions
	local    bool
	noEffect bool
	key      history.StepKey  // zero: the engine derives it
	progress *history.Payload // if set, the call begins with it, and leaves its own there
	err      error
}

func (s *activityOptions) apply(opts []ActivityOption) {
	for _, opt := range opts {
		opt.activity(s)
	}
	s.use.inThisList = false
}

// problem returns what is wrong with the options, or nil.
func (s *activityOptions) problem() error {
	var local error
	if s.local && s.use.hasLimiter {
		local = fmt.Errorf("a local activity cannot wait for limiter %q; remove the option Local or Uses", s.use.limiter.name)
	} else if s.local && s.taskOptions() != nil {
		local = fmt.Errorf("a local activity accepts only the options Retry, RetryWith, Timeout and NoEffect")
	}
	return errors.Join(s.err, s.retries.err, s.task.Validate(), s.use.problem(), local)
}

// taskOptions returns the options that are recorded with the activity; nil if there are
// none.
func (s *activityOptions) taskOptions() *history.TaskOptions {
	if !s.use.hasLimiter && reflect.ValueOf(s.task).IsZero() {
		return nil
	}
	task := s.task
	task.Limiter = s.use.recorded()
	return &task
}

type activityOption func(*activityOptions)

func (f activityOption) activity(s *activityOptions) { f(s) }

// TimeLimit is an [ActivityOption] and a [ChildOption], created by [Timeout].
type TimeLimit time.Duration

// Timeout limits how long each attempt may take, including the time until an outside
// program completes it.
//
// An attempt of an activity that takes longer fails with [ErrTimeout], and its context is
// canceled. By default, another attempt follows; [ScheduleToClose] limits the whole call. After the last attempt, the call
// returns when the function has, or after the grace, and its error also is [ErrOutcomeUnknown].
//
// A sub-orchestration that takes longer is canceled with [ErrTimeout] as the
// cause. It may clean up, and its parent gets the outcome that it ends with.
func Timeout(d time.Duration) TimeLimit { return TimeLimit(d) }

func (d TimeLimit) check() error {
	if d <= 0 {
		return fmt.Errorf("timeout of %v; it must be above 0", time.Duration(d))
	}
	return nil
}

func (d TimeLimit) activity(s *activityOptions) {
	s.timeout, s.err = time.Duration(d), errors.Join(s.err, d.check())
}

func (d TimeLimit) child(s *childOptions) {
	s.timeout, s.err = time.Duration(d), errors.Join(s.err, d.check())
}

// HeartbeatTimeout limits the time from the start of an attempt to its first [Heartbeat],
// and from one heartbeat to the next. An attempt that takes longer fails with
// [ErrTimeout].
func HeartbeatTimeout(d time.Duration) ActivityOption {
	return limit("heartbeat timeout", d, func(s *activityOptions) { s.task.HeartbeatTimeout = d })
}

// ScheduleToStart limits how long an attempt waits for a node to start it. If it waits
// longer, the activity fails with [ErrTimeout] and no policy retries it. A handler of
// [RetryWith] gets that error, and decides. See also [ErrNotBegun].
func ScheduleToStart(d time.Duration) ActivityOption {
	return limit("schedule-to-start timeout", d, func(s *activityOptions) { s.task.ScheduleToStart = d })
}

// ScheduleToClose limits the total time from scheduling to the outcome, including all
// attempts and the waits between them. An activity that takes longer fails with
// [ErrTimeout]. If a wait would pass the limit, it fails at once with its last error.
func ScheduleToClose(d time.Duration) ActivityOption {
	return limit("schedule-to-close timeout", d, func(s *activityOptions) { s.task.ScheduleToClose = d })
}

// AtMostOnce prevents a second run when the outcome of the first is unknown. If the node
// dies during an attempt, the activity fails with [ErrOutcomeUnknown]; if the attempt
// times out after its start, with [ErrTimeout]. No error is retried by default, and
// [Retry] follows only errors that the function returned. Each attempt costs one more commit, before it starts.
//
// A rewind repeats an attempt with an unknown outcome only if the
// operator allows repeats.
func AtMostOnce() ActivityOption {
	return activityOption(func(s *activityOptions) { s.task.AtMostOnce = true })
}

// Priority lets work that waits go first: the higher, the earlier. The default is 0.
//
// For an activity, it orders the attempts that wait in a partition for free capacity. For a sub-orchestration, it orders
// the runs that wait in a [Queue]. There it needs [InQueue], and must be from -100 to 100.
func Priority(p int32) PriorityOption { return PriorityOption{p} }

// PriorityOption is an [ActivityOption] and a [ChildOption]; see [Priority].
type PriorityOption struct{ priority int32 }

func (p PriorityOption) activity(s *activityOptions) { s.task.Priority = p.priority }
func (p PriorityOption) child(s *childOptions)       { s.priority = int(p.priority) }

// FairnessKey names the tenant or customer that the activity runs for. If several attempts
// of an activity with the same [Priority] wait for free capacity, the keys take turns, no
// matter how many attempts each of them has.
func FairnessKey(key string) ActivityOption {
	return activityOption(func(s *activityOptions) { s.task.FairnessKey = key })
}

// OnNodes restricts the activity to nodes and Go workers that have all these labels, each
// "key=value". If there is none, the activity waits for one, and the status of the instance
// says so.
func OnNodes(labels ...string) ActivityOption {
	return activityOption(func(s *activityOptions) {
		s.task.Nodes = make(map[string]string, len(labels))
		for _, label := range labels {
			k, v, ok := strings.Cut(label, "=")
			if _, twice := s.task.Nodes[k]; !ok || twice {
				s.err = errors.Join(s.err, fmt.Errorf("node label %q: want key=value, each key once", label))
			}
			s.task.Nodes[k] = v
		}
	})
}

// limit returns an option for a time limit, which must be above 0.
func limit(what string, d time.Duration, set func(*activityOptions)) ActivityOption {
	return activityOption(func(s *activityOptions) {
		if set(s); d <= 0 {
			s.err = errors.Join(s.err, fmt.Errorf("%s of %v; it must be above 0", what, d))
		}
	})
}

// Local runs an activity on the node where the orchestrator runs, while the orchestrator
// waits. It needs no dispatch to another node and no commit of its own: all local
// activities of an episode are recorded by the commit that ends it. Use it for steps that
// take milliseconds.
//
// If the node dies before that commit, these local activities run again. One that calls [Attempt], or belongs to
// a [Saga], first waits until all that led to it is committed. So it runs again with the same input and Key, and a
// higher Fence. For long steps, use normal activities.
//
// The function must be bound on the nodes that run the orchestrator. Retries wait with
// durable timers. Set a [Timeout]: without one, a function that does not return blocks the
// orchestrator. Activity.Start returns only when the function has returned.
func Local() ActivityOption {
	return activityOption(func(s *activityOptions) { s.local = true })
}

// beginLocal makes the attempts of an activity run inside the episode.
func beginLocal(o *Orchestration, all *attempts, name string, inType reflect.Type, input history.Payload, first *engine.FirstInput, options activityOptions) {
	task := &engine.LocalTask{LocalTaskRun: history.LocalTaskRun{Name: name}, Input: input, First: first, Tags: o.inherit(nil), Timeout: options.timeout, Compare: comparerOf(o, inType)}
	if all.next = all.retriesLocalTrouble; !options.retries.policy.IsDefault() {
		all.next = options.retries.inCode(o)
	}
	all.next = all.orOperator(all.next)
	all.begin = func(settled func(*engine.Promise)) *engine.Promise {
		task.Attempt++
		task.ListIfRunning = all.needsListing()
		p := &engine.Promise{}
		p.Result, p.Failure = o.h.Locals().RunLocal(task)
		p.Repeated = task.Repeated
		all.future.trail.began(history.AwaitedStep{TaskID: task.ID, Name: name, Local: true})
		all.future.taskID = task.ID
		settled(p)
		return nil
	}
}
