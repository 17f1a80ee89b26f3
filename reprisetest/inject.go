package reprisetest

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/internal/guard"
	"github.com/reprise-run/reprise/internal/internalapi"
	"github.com/reprise-run/reprise/partition/leader"
)

// An election and a client that reconnects make random pauses. These must not change what
// follows, so each start of a node takes the same time.
const (
	electionTime = 7 * time.Second  // until the leader begins
	downtime     = 10 * time.Second // until code runs
)

// injectorKey is the key of the injector in the context of a test.
type injectorKey struct{}

// injector injects the faults of one run. Without options, it only makes activities wait and nodes crash. The
// node itself decides what runs again, with which key and fence, as it does in production.
// It is safe for concurrent use.
type injector struct {
	plan      plan
	usual     baseline
	maxDelay  time.Duration
	optional  optionalFaults
	places    *places
	sequencer sequencer
	overdue   *time.Timer // fires if the run hangs

	mu       sync.Mutex // guards the fields below
	injected []fault
	seen     baseline
	running  int                              // how many attempts and own requests run now
	tasks    map[string]contract.ActivityTask // by idempotency key; local activities have none
	cutOff   map[string]context.Context       // attempts that wait for their double, by place
}

// attach sets the time limit of the run, and returns the registry that a node must run.
func (in *injector) attach(n *Node) *reprise.Registry {
	n.options.patience = max(n.options.patience, n.options.patience+maxFaults*in.optional.stall) // the sum may overflow
	// A call that hangs fails before this limit, and can say more. The sum may overflow.
	limit := 2*in.usual.took + n.options.patience + maxFaults*(in.maxDelay+downtime) + time.Hour
	if in.usual.attempts > 0 && limit > 0 {
		in.overdue.Reset(limit)
	}
	return n.registry.WrapActivities(func(fn reprise.ActivityFunc) reprise.ActivityFunc {
		return func(ctx context.Context, input history.Payload) (history.Payload, *history.Failure) {
			return in.attempt(ctx, n, fn, input)
		}
	})
}

// attempt runs an attempt of an activity, with the fault that the plan has for it.
func (in *injector) attempt(ctx context.Context, n *Node, fn reprise.ActivityFunc, input history.Payload) (history.Payload, *history.Failure) {
	a := peek(ctx)
	rank := fmt.Sprintf("activity %s %010d", in.places.rank(a.Instance, &history.ExecutionStarted{}), a.TaskID)
	defer in.runs()()
	defer func() {
		if ctx.Err() != nil { // one cancellation ends many attempts at once, and the code waits for their outcomes
			in.sequencer.pass(context.WithoutCancel(ctx), rank)
		}
	}()
	wait := func(d time.Duration) bool { return sleep(ctx, d) && in.sequencer.pass(ctx, rank) }
	if !wait(0) {
		return interrupted(ctx)
	}
	place := in.places.activity(a.Instance, activityCall{a.Key, a.Name}, input)
	if a.Number > 1 {
		place = fmt.Sprintf("attempt %d of %s", a.Number, place)
	}
	f := in.choose(ctx, place)
	if f.kind == crashBefore || f.kind == doubleRun {
		return crashIn(ctx, n)
	}
	if f.kind == lateStart && !wait(f.delay) {
		return interrupted(ctx)
	}
	var double sync.WaitGroup
	if old := in.takeCutOff(place); old != nil {
		double.Go(func() { in.callCutOff(ctx, old, n, fn, input) })
		if !wait(0) {
			return interrupted(ctx)
		}
	}
	output, failure := in.callDisturbed(ctx, n, f, fn, input)
	double.Wait()
	if f.kind == lateResult {
		sleep(ctx, f.delay)
	}
	if wait(0) && f.kind == crashAfter {
		return crashIn(ctx, n)
	}
	return output, failure
}

// runs keeps the bubble alive until done is called.
func (in *injector) runs() (done func()) {
	in.mu.Lock()
	defer in.mu.Unlock()
	in.running++
	return func() {
		in.mu.Lock()
		defer in.mu.Unlock()
		in.running--
	}
}

// peek returns the attempt without the commit that a local activity pays for its key, which would hide mistakes.
func peek(ctx context.Context) reprise.AttemptInfo {
	return reprise.Attempt(internalapi.WithKeyWait(ctx, nil))
}

// choose returns the fault of an attempt, and records it.
func (in *injector) choose(ctx context.Context, place string) fault {
	in.mu.Lock()
	defer in.mu.Unlock()
	a := peek(ctx)
	var longest time.Duration // a local activity has no queue and no network to wait in
	task, dispatched := in.tasks[a.Key]
	if dispatched {
		longest = in.longestDelay(task)
	}
	atMostOnce := task.Options != nil && task.Options.AtMostOnce
	f := in.pick(place, append(possibleFaults(place, longest, atMostOnce), in.optionalAt(place, a, !dispatched, atMostOnce)...))
	if f.kind == doubleRun {
		in.cutOff[place] = ctx
	}
	return f
}

// pick asks the plan for one of the possible faults, and records it. It needs mu.
func (in *injector) pick(place string, possible []fault) fault {
	in.seen.attempts++
	if len(in.injected) == maxFaults || len(possible) == 0 {
		return fault{}
	}
	earlier := 0
	for _, f := range in.injected {
		if f.place == place {
			earlier++
		}
	}
	f := in.plan(place, earlier, possible)
	if f.kind != noFault {
		in.injected = append(in.injected, f)
	}
	return f
}

// longestDelay returns a delay that leaves an activity well within its own time limits.
func (in *injector) longestDelay(task contract.ActivityTask) time.Duration {
	limits := []time.Duration{task.Timeout}
	if o := task.Options; o != nil {
		if o.ScheduleToClose > 0 {
			return 0 // queues and retries may need all of that time
		}
		limits = append(limits, o.HeartbeatTimeout)
	}
	longest := in.maxDelay
	took, known := in.usual.longest[task.Name]
	for _, limit := range limits {
		switch {
		case limit > 0 && !known:
			return 0
		case limit > 0:
			longest = min(longest, (limit-took)/2)
		}
	}
	return longest
}

func (in *injector) takeCutOff(place string) context.Context {
	in.mu.Lock()
	defer in.mu.Unlock()
	old := in.cutOff[place]
	delete(in.cutOff, place)
	return old
}

// callCutOff runs an old attempt, as a node does that does not know that it was replaced. The
// outcome reaches nobody. The attempt ends with ctx at the latest.
func (in *injector) callCutOff(ctx, old context.Context, n *Node, fn reprise.ActivityFunc, input history.Payload) {
	old, cancel := context.WithCancel(context.WithoutCancel(old))
	defer cancel()
	defer context.AfterFunc(ctx, cancel)()
	defer func() {
		if v := recover(); v != nil {
			n.log.Warn("activity panicked on the node that was cut off", "activity", peek(old).Name, "panic", guard.Text(v))
		}
	}()
	in.call(old, fn, input)
}

// call calls the function of an activity, and measures it.
func (in *injector) call(ctx context.Context, fn reprise.ActivityFunc, input history.Payload) (history.Payload, *history.Failure) {
	name, began := peek(ctx).Name, time.Now()
	defer func() {
		in.mu.Lock()
		defer in.mu.Unlock()
		in.seen.longest[name] = max(in.seen.longest[name], time.Since(began))
	}()
	return fn(ctx, input)
}

// crashIn crashes the node during an attempt.
func crashIn(ctx context.Context, n *Node) (history.Payload, *history.Failure) {
	if err := n.crash(); err != nil {
		n.watchdog.fail(err)
	}
	return interrupted(ctx)
}

// interrupted waits for the end of an attempt. The node replaces the failure with the cause.
func interrupted(ctx context.Context) (history.Payload, *history.Failure) {
	<-ctx.Done()
	return nil, &history.Failure{Type: history.FailureCanceled, Message: context.Cause(ctx).Error()}
}

// around is an interceptor that sends the calls of the client through the sequencer.
func (in *injector) around(next client.Handler) client.Handler {
	return func(ctx context.Context, call *client.Call) error {
		instance := in.places.rank(call.Instance, &history.ExecutionStarted{Name: call.Name})
		in.sequencer.awaitOpen(ctx)
		defer in.sequencer.awaitOpen(ctx)
		if call.Operation == "start" || call.Operation == "execute" {
			sleep(ctx, tick) // concurrent starts get their order at the first episode, which knows the input
		} else {
			in.sequencer.pass(ctx, fmt.Sprintf("call %s %s %s", instance, call.Operation, call.Name))
		}
		return next(ctx, call) // fails if ctx is done
	}
}

// starting begins the downtime of a node. It returns the function that lets the injector see
// the episodes and attempts of the node's leader.
func (in *injector) starting(n *Node) func(*leader.Config) {
	in.sequencer.closeFor(downtime)
	elected := time.Now().Add(electionTime)
	return func(c *leader.Config) {
		time.Sleep(time.Until(elected))
		c.Executor, c.Dispatcher = sequencedExecutor{c.Executor, in, n}, watchedDispatcher{c.Dispatcher, in}
		c.Limits.Episodes = 1 << 14 // episodes must wait at the sequencer, which knows their order
	}
}

// sequencedExecutor sends episodes through the sequencer, and names their instances.
type sequencedExecutor struct {
	leader.Executor
	in *injector
	n  *Node
}

// Episode implements [leader.Executor].
func (e sequencedExecutor) Episode(ctx context.Context, req contract.EpisodeRequest) (history.Episode, error) {
	start := &history.ExecutionStarted{Name: req.Name}
	for _, event := range req.Arrived {
		if b, ok := event.Body.(*history.ExecutionStarted); ok {
			start = b
		}
	}
	e.in.sequencer.awaitOpen(ctx)
	if !e.in.sequencer.pass(ctx, "episode "+e.in.places.rank(req.Key.Instance, start)) {
		return history.Episode{}, ctx.Err()
	}
	e.in.places.addInstance(req.Key.Instance, start)
	turn, err := e.Executor.Episode(ctx, req)
	if err == nil && ctx.Err() == nil {
		e.in.afterTurn(ctx, e.n, req, turn)
	}
	return turn, err
}

// watchedDispatcher tells the injector the options of activities.
type watchedDispatcher struct {
	leader.Dispatcher
	in *injector
}

// Dispatch implements [leader.Dispatcher].
func (d watchedDispatcher) Dispatch(task contract.ActivityTask) bool {
	d.in.mu.Lock()
	d.in.tasks[task.Key] = task
	d.in.mu.Unlock()
	return d.Dispatcher.Dispatch(task)
}

// Survey implements [leader.Dispatcher]. The attempts that a crash has lost wait for it.
func (d watchedDispatcher) Survey(ctx context.Context, partition uint32, epoch uint64) []contract.AttemptID {
	d.in.sequencer.awaitOpen(ctx)
	return d.Dispatcher.Survey(ctx, partition, epoch)
}
