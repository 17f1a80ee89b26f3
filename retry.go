package reprise

import (
	"fmt"
	"math"
	"reflect"
	"time"

	"github.com/reprise-run/reprise/engine"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/patches"
)

// Retries is an [ActivityOption], a [ChildOption] and an [OperationOption], created by
// [Retry], [RetryForever] or [RetryWith].
type Retries struct {
	policy  *history.RetryPolicy
	handler RetryHandler
	jitter  history.Jitter // of the handler's waits
	err     error
}

// Retry retries a failing activity, sub-orchestration or operation, up to the given number
// of attempts in total. It waits for first before the second attempt, and twice as long
// before each further one; [Backoff] changes that. [Jitter] lengthens each wait.
//
//	Charge.Call(o, order, reprise.Retry(5, time.Second, reprise.MaxInterval(time.Minute)))
//
// Unlike the default of an [Activity], it also repeats errors with a code, and it gives up. The orchestrator sees the last
// failure. That also is [ErrOutcomeUnknown] if an attempt may have acted, as after an error without a code. Attempts of an activity share one idempotency key.
// Each attempt of a sub-orchestration is a new execution.
func Retry(attempts int, first time.Duration, opts ...RetryOption) Retries {
	policy := history.RetryPolicy{MaxAttempts: attempts, First: first, Backoff: 2}
	for _, opt := range opts {
		opt(&policy)
	}
	return Retries{policy: &policy, err: checkPolicy(policy)}
}

// RetryForever is [Retry] without a limit on the attempts. They end with a success, a cancellation, an error that is
// [NonRetryable] or in [NotOn], [TotalTime] or [ScheduleToClose]. Unless you set [MaxInterval], the waits grow to 100
// times first, which must be above 0.
//
// The attempts of a sub-orchestration, an operation and a [Local] activity lengthen the history.
func RetryForever(first time.Duration, opts ...RetryOption) Retries {
	r := Retry(history.EndlessAttempts, first, append([]RetryOption{MaxInterval(100 * min(first, math.MaxInt64/100))}, opts...)...)
	if first <= 0 {
		r.err = fmt.Errorf("retries without end and a first wait of %v; it must be above 0", first)
	}
	return r
}

// RetryWith lets a function decide about retries. All attempts of an activity have the same
// idempotency key, and get the saved progress. Prefer [Retry] if a policy is enough: it writes less history.
// The waits get the default [Jitter]; see [Retries.WithJitter].
func RetryWith(handler RetryHandler) Retries { return Retries{handler: handler} }

// WithJitter returns the retries with another [Jitter]. Use it after [RetryWith], which takes no options.
func (r Retries) WithJitter(factor float64) Retries {
	policy := history.RetryPolicy{MaxAttempts: 1, Backoff: 1}
	if r.policy != nil {
		policy = *r.policy
		r.policy = &policy
	}
	Jitter(factor)(&policy)
	r.jitter, r.err = policy.Jitter, checkPolicy(policy)
	return r
}

func (r Retries) activity(s *activityOptions) { s.retries = r }
func (r Retries) child(s *childOptions)       { s.retries = r }

// RetryOption changes a [Retry].
type RetryOption func(*history.RetryPolicy)

// Backoff sets the factor by which the waits grow; at least 1. The default is 2.
func Backoff(factor float64) RetryOption {
	return func(p *history.RetryPolicy) { p.Backoff = factor }
}

// MaxInterval limits the wait between two attempts, before [Jitter] lengthens it.
func MaxInterval(d time.Duration) RetryOption {
	return func(p *history.RetryPolicy) { p.MaxInterval = d }
}

// TotalTime limits the time from the first attempt to the start of the last.
func TotalTime(d time.Duration) RetryOption {
	return func(p *history.RetryPolicy) { p.Total = d }
}

// Jitter lengthens each wait by a random part of up to factor times the wait, so that attempts that failed
// together do not come back together. With 0, the waits are exact.
//
// By default a wait at most doubles; one of more than a minute gets up to a minute or a tenth, whichever is more.
// Jitter never makes a wait end after [TotalTime]. Package reprisetest adds no jitter.
func Jitter(factor float64) RetryOption {
	return func(p *history.RetryPolicy) {
		switch {
		case factor == 0:
			p.Jitter = history.NoJitter
		case factor > 0:
			p.Jitter = history.Jitter(factor)
		default:
			p.Jitter = history.Jitter(math.NaN()) // for checkPolicy
		}
	}
}

// NotOn stops the retries at these errors, which are recognized by their codes. The codes
// may have at most [history.MaxNonRetryableBytes] in total. See also [NonRetryable].
func NotOn(errs ...CodedError) RetryOption {
	return func(p *history.RetryPolicy) {
		for _, err := range errs {
			p.NonRetryable = append(p.NonRetryable, err.ErrorCode())
		}
	}
}

func checkPolicy(p history.RetryPolicy) error {
	codes := 0
	for _, code := range p.NonRetryable {
		codes += len(code)
	}
	switch {
	case codes > history.MaxNonRetryableBytes:
		return fmt.Errorf("retry policy with %d error codes in NotOn, %d bytes in total; at most %d are allowed: return such errors with NonRetryable instead", len(p.NonRetryable), codes, history.MaxNonRetryableBytes)
	case p.MaxAttempts < 1:
		return fmt.Errorf("retry policy with %d attempts; there must be at least 1", p.MaxAttempts)
	case p.First < 0 || p.MaxInterval < 0 || p.Total < 0:
		return fmt.Errorf("retry policy with a negative duration")
	case math.IsNaN(float64(p.Jitter)) || math.IsInf(float64(p.Jitter), 0):
		return fmt.Errorf("retry policy with an invalid jitter; it must be a finite number of at least 0")
	case !(p.Backoff >= 1):
		return fmt.Errorf("retry policy with a backoff of %v; it must be at least 1", p.Backoff)
	}
	return nil
}

// RetryContext is what a [RetryHandler] can base its decision on.
type RetryContext struct {
	Attempt int           // number of the failed attempt, from 1
	Err     error         // error of that attempt
	Elapsed time.Duration // time since the first attempt was scheduled
	// RetryAfter is what the attempt has asked for with [RetryAfter] or [HoldAll]; 0: nothing. The wait is at
	// least this long, whatever the handler returns.
	RetryAfter time.Duration
}

// RetryHandler decides whether to try again, and how long to wait before that. It is part
// of the orchestrator: it must decide the same on replay, and must not wait.
type RetryHandler func(RetryContext) (wait time.Duration, again bool)

// whatNext decides what follows a failed attempt: another attempt after a wait, or none.
type whatNext func(attempt int, f *history.Failure, err error) (wait backOff, again bool)

// backOff is the wait before another attempt.
type backOff struct {
	least, jitter time.Duration
	repair        bool // it lasts until [history.UntilRepair]
}

// attempts makes the attempts of something that an orchestrator started.
type attempts struct {
	o      *Orchestration
	future *future
	// begin makes the decision for one attempt. It returns its promise, or nil if the
	// attempt has settled already.
	begin   func(settled func(*engine.Promise)) *engine.Promise
	next    whatNext // nil: no retries
	count   int
	current *engine.Promise // the attempt, or the wait before the next one
	waits   bool            // whether current is a wait
	// about says what is tried, and how the last attempt failed.
	about history.CodeRetry
	// out is the type that a result from outside must fit; nil: there is no such check.
	out reflect.Type
	// retriedAfter is after how long the leader may replace an attempt that still runs; 0: never.
	retriedAfter time.Duration
	// total is the [ScheduleToClose] of an activity's first attempt. If a handler retries, the leader knows only single ones.
	total time.Duration
	// localTimeout is that of each attempt of a local activity.
	localTimeout time.Duration
	// late is true if the future was canceled, and the outcome of the attempt still arrives.
	late bool
	// requested is when the call was asked to end.
	requested time.Time
	// failed is true once the last attempt has failed.
	failed bool
	// inDoubt is true after [attempts.keepInDoubt].
	inDoubt bool
	// unencoded is true from [attempts.orOperator] until the wait begins.
	unencoded bool
	// queueAge is that of the first attempt of a sub-orchestration that a queue has taken.
	queueAge history.QueueAge
}

// start makes the first attempt.
func (a *attempts) start() {
	a.future.begun, a.about.First = true, a.o.h.Now()
	if a.future.cancel = a.cancel; !a.o.hasOldRules() {
		a.future.call = a
	}
	a.attempt()
}

// askToEnd asks a sub-orchestration to end, and reports whether its outcome will arrive. It
// returns false between two attempts, when none is running.
func (a *attempts) askToEnd(reason string) bool {
	if a.waits {
		return false
	}
	return a.o.h.RequestCancel(a.current, reason)
}

func (a *attempts) attempt() {
	a.future.trail.nextAttempt()
	a.waits = false
	a.count++
	var p *engine.Promise
	if a.future.decide(func() { p = a.begin(a.ended) }); p != nil {
		if a.current = p; a.count == 1 {
			a.future.taskID = p.ID()
		}
		if a.next == nil {
			a.begin = nil // it holds the input, which no further attempt needs
		}
		if a.count > 1 {
			a.report(a.count, time.Time{})
		}
	}
}

// report tells the engine that current serves an attempt after the first. due is the end of a wait.
func (a *attempts) report(attempt int, due time.Time) {
	a.about.Attempt, a.about.Due = attempt, due
	a.o.h.Retrying(a.current, a.about)
}

func (a *attempts) ended(p *engine.Promise) {
	if p.Failure = a.noteEnd(p); a.late {
		return
	}
	if p.Failure == nil {
		a.takeResult(p)
		return
	}
	a.queueAge = max(a.queueAge, p.QueueAge)
	err := a.o.errorOf(p.Failure)
	if a.next != nil && !a.future.ending {
		if wait, again := a.next(a.count, p.Failure, err); again && !a.future.done && !a.future.ending && a.fits(&wait) {
			due := a.o.h.Now().Add(max(wait.least, 0))
			a.waits, a.about.LastFailure = true, p.Failure.Brief()
			if p.Failure.RetryAfter() == 0 {
				a.about.Failures++
			}
			if wait.repair {
				a.awaitRepair(history.AwaitRepair, func(*engine.Promise) { a.attempt() })
			} else {
				try := a.future.taskID // the attempt of a local activity has no promise of its own
				if p == a.current {
					try = p.ID()
				}
				a.future.decide(func() { a.current = a.o.h.CreateBackOff(try, due, func(*engine.Promise) { a.attemptAgain(p.Failure) }) })
				a.o.h.AllowJitter(a.current, wait.jitter)
			}
			a.report(a.count+1, due)
			a.keepInDoubt()
			return
		}
	}
	a.fail(a.finalError(p.Failure, err))
}

// timeLeft returns how long the attempts after the first may still take, if that is limited. A rewind or a fork gives
// them the whole time again.
func (a *attempts) timeLeft() (left time.Duration, limited bool) {
	if a.total == 0 || !a.o.h.Rules().Corrected(patches.LimitsAllAttempts) {
		return 0, false
	}
	now := a.o.h.Now()
	return max(a.total-min(now.Sub(a.about.First), now.Sub(a.o.h.RewoundAt())), 0), true
}

// fits reports whether there is time for an attempt after a wait. It shortens the jitter to half of that time.
func (a *attempts) fits(wait *backOff) bool {
	left, limited := a.timeLeft()
	if left -= max(wait.least, 0); limited {
		wait.jitter = min(wait.jitter, left/2)
	}
	return !limited || left > 0
}

// attemptAgain follows the wait after a failure. That can end too late, as after a suspension. The timeout then names
// the failure, so that a rewind goes back to it.
func (a *attempts) attemptAgain(last *history.Failure) {
	if left, limited := a.timeLeft(); !limited || left > 0 {
		a.attempt()
		return
	}
	f := &history.Failure{
		Type:    history.FailureTimeout,
		Message: fmt.Sprintf("%s took longer than %v with all its attempts; the last one failed: %s", a.future.what, a.total, last.Message),
	}
	a.future.trail.notBegun, f.MayHaveActed = true, a.future.trail.unclear
	if !f.MayHaveActed {
		f = f.AsNotBegun()
	}
	a.fail(a.o.errorOf(f))
}

// byHandler lets the user's handler decide about retries.
func (r Retries) byHandler(o *Orchestration) whatNext {
	if r.handler == nil {
		return nil
	}
	first := o.h.Now()
	return func(attempt int, f *history.Failure, err error) (backOff, bool) {
		if f.NonRetriable {
			return backOff{}, false
		}
		wait, again := r.handler(RetryContext{Attempt: attempt, Err: err, Elapsed: o.h.Now().Sub(first), RetryAfter: f.RetryAfter()})
		if asked := f.RetryAfter(); asked > 0 {
			wait = max(wait, asked)
		}
		return backOff{least: wait, jitter: r.jitter.Most(wait)}, again
	}
}

// atMostOnce lets no attempt follow one that has timed out after its start, and may have had its effect.
func (next whatNext) atMostOnce(o *Orchestration) whatNext {
	return func(attempt int, f *history.Failure, err error) (backOff, bool) {
		wait, again := next(attempt, f, err)
		if again && f.Type == history.FailureTimeout && !f.NotBegun() {
			again = !o.h.Rules().Corrected(patches.TimeoutEndsRetries)
		}
		return wait, again
	}
}

// inCode makes the orchestration itself retry, by the handler or by the policy.
func (r Retries) inCode(o *Orchestration) whatNext {
	if r.policy == nil {
		return r.byHandler(o)
	}
	first := o.h.Now()
	return func(attempt int, f *history.Failure, err error) (backOff, bool) {
		next, again := r.policy.Next(attempt, first, o.h.Now(), f)
		if again {
			o.h.NoteRetry(r.policy, attempt, err)
		}
		return backOff{next.Sub(o.h.Now()), r.policy.MostJitter(first, o.h.Now(), next), next.Equal(history.UntilRepair)}, again
	}
}
