//go:build long

package outcomes

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/internal/internalapi"
	"github.com/reprise-run/reprise/oldruns"
)

const (
	attempts = 3
	// A service that is Slow or Stubborn takes lag: more than shortLimit, and less than longLimit.
	shortLimit, lag, longLimit = 700 * time.Millisecond, time.Second, 2 * time.Second
	// longLag is the time of a Lengthy service.
	longLag = 8 * time.Second
)

var (
	interpret = reprise.NewOrchestrator[job, []receipt]("interpret")
	// queues has one queue for each depth, because a child cannot wait in that of its parent.
	queues = [maxDepth + 1]reprise.Queue{
		reprise.NewQueue("roots", reprise.PerKey(4)), reprise.NewQueue("children", reprise.PerKey(1)), reprise.NewQueue("inner", reprise.PerKey(1)),
	}
	errGivenUp = reprise.NewError("outcomes.given_up", "the program gives up")
)

// job is the input of the orchestrator. Its output is the receipts of the effects that it relies on.
type job struct {
	Path  string
	Steps []Step
	// Seen and Kept come from the executions before a continue-as-new.
	Seen report    `json:",omitempty"`
	Kept []receipt `json:",omitempty"`
}

// frame is what the interpreter knows at a step.
type frame struct {
	code
	*progress
	saga   *saga
	block  *openBlock
	around []*openBlock // the blocks whose end can cancel the step, also those that hold none of its sleeps back
	last   receipt      // of the step before
	racers *[]racer     // of the Select that the step is a case of
	offer  *offer       // of the branch that the step is in
}

// progress is what the coroutines of an execution share.
type progress struct {
	began    time.Time
	seen     report
	ended    int // steps
	returned bool
}

// saga is a saga with the paths of its steps.
type saga struct {
	reprise.Saga
	path   string
	paths  []string
	failed bool
	block  openBlock // its end can cancel only its own steps, but also shielded ones
}

// openBlock is an execution, a scope or a saga.
type openBlock struct {
	outer    *openBlock // nil if it goes on as usual while the blocks around it finish
	returned time.Time  // when its function has succeeded
}

func (b *openBlock) noteReturn(o *reprise.Orchestration, err error) {
	if err == nil || reprise.IsContinueAsNew(err) {
		b.returned = internalapi.QuietNow(o)
	}
}

// firstReturn returns when the function of the block, or of one around it, first succeeded; or zero.
func (b *openBlock) firstReturn() (first time.Time) {
	for ; b != nil; b = b.outer {
		if first.IsZero() || !b.returned.IsZero() && b.returned.Before(first) {
			first = b.returned
		}
	}
	return first
}

// asBlock returns the function of a block, which notes when it returns.
func (f frame) asBlock(body func(frame, *reprise.Orchestration) error) func(*reprise.Orchestration) error {
	return func(o *reprise.Orchestration) error {
		f.block = &openBlock{outer: f.block}
		f.around = append(slices.Clip(f.around), f.block)
		err := body(f, o)
		f.block.noteReturn(o, err)
		return err
	}
}

// interpret runs the steps of a job, and leaves its report as the custom status.
func (c code) interpret(o *reprise.Orchestration, j job) ([]receipt, error) {
	c.order(j.Path).enrol(o.InstanceID(), o.Parent())
	f := frame{code: c, progress: &progress{began: internalapi.QuietNow(o), seen: j.Seen}, block: &openBlock{}}
	f.around = []*openBlock{f.block}
	c.order(j.Path).noteRules(j.Path, oldruns.HasOldRules(o), f.began)
	if f.seen == nil {
		f.seen = report{}
	}
	kept, err := f.inSaga(o, j.Path, func(f frame) ([]receipt, error) {
		end := slices.IndexFunc(j.Steps, func(s Step) bool { return s.Do == Continue })
		if end < 0 {
			return f.sequence(o, j.Steps)
		}
		kept, err := f.sequence(o, j.Steps[:end])
		if err != nil {
			return nil, err
		}
		f.at(Reached, j.Steps[end].Path)
		f.at(Passed, j.Steps[end].Path)
		return nil, interpret.ContinueAsNew(o, job{j.Path, j.Steps[end+1:], f.seen, append(j.Kept, kept...)})
	})
	f.block.noteReturn(o, err)
	if f.returned = true; reprise.IsContinueAsNew(err) {
		return nil, cmp.Or(f.seen.show(o), err) // it may still be canceled
	}
	f.seen.of(j.Path).end(err)
	return append(j.Kept, kept...), cmp.Or(f.seen.show(o), err)
}

func (f frame) inSaga(o *reprise.Orchestration, path string, body func(frame) ([]receipt, error)) (kept []receipt, err error) {
	f.saga = &saga{path: path}
	var end time.Time
	func() {
		defer f.saga.Compensate(o, &err)
		if kept, err = body(f); err != nil && !reprise.IsContinueAsNew(err) {
			end = internalapi.QuietNow(o)
		}
		f.saga.block.noteReturn(o, err)
	}()
	if f.saga.failed = err != nil && !reprise.IsContinueAsNew(err); f.saga.failed {
		_, named := errors.AsType[*reprise.CompensationError](err)
		for _, path := range f.saga.paths {
			saw := f.seen.of(path)
			saw.SagaFailed, saw.GivenUp, saw.ToCheck = true, end, saw.ToCheck || named
		}
	}
	return kept, err
}

func (f frame) sequence(o *reprise.Orchestration, steps []Step) (kept []receipt, _ error) {
	for _, s := range steps {
		more, err := f.step(o, s)
		if err != nil {
			if s.has(Apologizes) {
				_, _ = apologize.Call(o, call{Path: s.Path}) // it does not matter
			}
			return nil, err
		}
		kept, f.last = append(kept, more...), f.seen.of(s.Path).Receipt
	}
	return kept, nil
}

// step runs a step with the options that all kinds have, and notes its outcome.
func (f frame) step(o *reprise.Orchestration, s Step) (kept []receipt, err error) {
	f.at(Reached, s.Path)
	if s.has(Buggy) && f.process.release == badRelease {
		panic("a bug in the release with " + secret)
	}
	f.seen.of(s.Path).From = o.Now()
	if s.has(Shielded) {
		f.block, f.around = nil, nil // the blocks around it neither hold its sleeps back nor cancel its calls
	}
	if s.has(Within, Scoped, Shielded) {
		err = inScope(o, s, f.asBlock(func(f frame, o *reprise.Orchestration) (err error) {
			kept, err = f.do(o, s)
			return err
		}))
	} else {
		kept, err = f.do(o, s)
	}
	if f.leave(o, s.Path, err); f.returned {
		err = cmp.Or(f.seen.show(o), err)
	}
	f.at(Passed, s.Path)
	if err == nil {
		if !f.seen.of(s.Path).Unseen {
			execution := string(o.InstanceID()) + "/" + string(o.ExecutionID())
			f.checkRelease(execution, s)
			f.checkRules(firstTurn{execution, f.began.UnixMicro()}, s, oldruns.HasOldRules(o))
		}
		return kept, nil
	}
	if s.has(Caught) {
		return nil, nil
	}
	return nil, err
}

// inScope calls fn in the scope that the options of a step ask for.
func inScope(o *reprise.Orchestration, s Step, fn func(*reprise.Orchestration) error) error {
	switch {
	case s.has(Within):
		return o.Within(shortLimit, fn)
	case s.has(Scoped):
		return o.Scope(fn)
	case s.has(Shielded):
		return o.Shielded(fn)
	}
	return fn(o)
}

// leave notes the end of a step.
func (f frame) leave(o *reprise.Orchestration, path string, err error) {
	f.ended++
	saw := f.seen.of(path)
	saw.To, saw.Ended, saw.Canceled = internalapi.QuietNow(o), f.ended, o.Canceled() != nil
	overdue := func(b *openBlock) bool { return !b.returned.IsZero() && saw.To.Sub(b.returned) >= 10*time.Minute }
	saw.Overdue = slices.ContainsFunc(f.around, overdue) || saw.Saga != "" && overdue(&f.saga.block)
	if saw.end(err); f.trial.canary {
		saw.Release = f.process.release
	}
}

// followsRecordedTurn reports whether the success of a step shows that its execution has a recorded turn of its own.
func (c code) followsRecordedTurn(s Step) bool {
	forks := func(r Repair) bool { return r.Do == Fork || r.Do == ForkRedo } // a fork replays under the IDs of its source
	return slices.Contains(activities, s.Do) && !s.has(Local) && !slices.ContainsFunc(c.order(s.Path).program.Then, forks)
}

// checkRelease is called after a step has succeeded.
//
//reprisevet:ignore no decision depends on it
func (c code) checkRelease(run string, s Step) {
	if !c.trial.canary || !c.followsRecordedTurn(s) {
		return
	}
	if first, _ := c.trial.releases.LoadOrStore(run, c.process.release); first != c.process.release {
		c.order(s.Path).complain(releaseStays, "%s was passed on release %s, and its run had release %s", s.Path, c.process.release, first)
	}
}

func (f frame) do(o *reprise.Orchestration, s Step) ([]receipt, error) {
	switch s.Do {
	case Charge, Debit, Mail, Check:
		return f.keep(o, s, f.activity)
	case Book, Award, Peek, Signal:
		return f.keep(o, s, f.operation)
	case Event, Update:
		return f.keep(o, s, f.message)
	case Sleep:
		_, err := await(o, f, s, timerByRelease(o, f.process.release))
		f.seen.of(s.Path).BlockReturned = f.block.firstReturn()
		return nil, err
	case Silence:
		return nil, silence(o)
	case Hasty, FanIn:
		return f.returnEarly(o, s)
	case Select:
		return f.selectFirst(o, s)
	case Fallback:
		return f.fallback(o, s)
	case Hedge:
		return f.hedge(o, s)
	case Refunding:
		return f.refunding(o, s)
	case Handler:
		return nil, f.handle(o, s)
	case Background:
		f.block = nil // as for Shielded
		o.Background(f.unawaited(s))
		return nil, nil
	case Fail:
		return nil, errGivenUp
	case Sequence:
		return f.sequence(o, s.Steps)
	case Parallel, Race:
		return f.parallel(o, s)
	case Saga:
		return f.inSaga(o, s.Path, func(f frame) ([]receipt, error) { return f.sequence(o, s.Steps) })
	case Child:
		return f.child(o, s)
	}
	return nil, fmt.Errorf("step %s cannot be a %s", s.Path, s.Do)
}

// keep notes the result of a step, and returns it if it stands for an effect.
func (f frame) keep(o *reprise.Orchestration, s Step, do func(*reprise.Orchestration, Step) (receipt, error)) ([]receipt, error) {
	r, err := do(o, s)
	if err == nil && r != "" && s.has(services...) && !oldruns.HasOldRules(o) { // under the old rules, a rewound run publishes again
		err = announce(o, s.Path, r)
		f.seen.of(s.Path).Announced = err == nil
	}
	if f.seen.of(s.Path).Receipt = r; s.has(services...) || s.has(operations...) {
		return []receipt{r}, err
	}
	return nil, err
}

func (f frame) parallel(o *reprise.Orchestration, s Step) (kept []receipt, _ error) {
	err := o.Scope(f.asBlock(func(f frame, scope *reprise.Orchestration) error {
		var group reprise.WaitGroup
		var errs []error
		begin := func(o *reprise.Orchestration, branch Step, first *offer) {
			group.Go(o, func(o *reprise.Orchestration) {
				f := f
				f.offer = first
				more, err := f.step(o, branch)
				first.make(nil)
				if kept, errs = append(kept, more...), append(errs, err); s.Do == Race {
					scope.Cancel(nil)
				}
			})
		}
		switch f.offer.make(nil); {
		case s.has(Mapped, Joined) && s.Steps[0].Do == Child:
			declare[[]receipt](scope, s, begin)
		case s.has(Mapped, Joined):
			declare[receipt](scope, s, begin)
		default:
			for i, branch := range s.Steps {
				if s.has(TwoAtOnce) {
					_ = scope.WaitUntil(func() bool { return i-len(errs) < 2 }) //reprisevet:ignore the step sees a cancellation, too
				}
				begin(scope, branch, nil)
			}
		}
		if err := o.Shielded(group.Wait); err != nil || s.Do == Parallel {
			return errors.Join(append(errs, err)...)
		}
		return errs[0]
	}))
	return kept, err
}

func (f frame) child(o *reprise.Orchestration, s Step) ([]receipt, error) {
	var opts []reprise.ChildOption
	if s.has(Retry, RetryWith) {
		opts = append(opts, retries(s))
	}
	if s.has(Timeout) {
		opts = append(opts, reprise.Timeout(shortLimit))
	}
	if s.has(Queued) {
		opts = append(opts, reprise.InQueue(queues[strings.Count(s.Path, ".")], programOf(s.Path)))
	}
	in := job{Path: s.Path, Steps: s.Steps}
	if s.has(NoUndo) {
		return await(o, f, s, interpret.Start(o, in, opts...))
	}
	return sagaStep(o, f, s, interpret.With(opts...), recall, in)
}

func retries(s Step) reprise.Retries {
	const wait = 100 * time.Millisecond
	if s.has(Retry) {
		return reprise.Retry(attempts, wait)
	}
	return reprise.RetryWith(func(c reprise.RetryContext) (time.Duration, bool) { return wait, c.Attempt < attempts })
}

// timerByRelease returns a named timer, whose duration the later releases change.
func timerByRelease(o *reprise.Orchestration, r release) reprise.Future[none] {
	d := lag / 2
	if r != release1 {
		d += lag / 20
	}
	return o.WithTimerName("pause").Timer(d)
}

func eventOf(s Step) reprise.Event[receipt] { return reprise.NewEvent[receipt](s.Path) }

func updateOf(s Step) reprise.Update[receipt, receipt] {
	return reprise.NewUpdate[receipt, receipt](s.Path)
}

func (f frame) message(o *reprise.Orchestration, s Step) (receipt, error) {
	if s.Do == Event {
		return await(o, f, s, eventOf(s).Receive(o))
	}
	asked, err := updateOf(s).Receive(o).Await(o)
	if err != nil {
		return "", err
	}
	reply := receipt(fmt.Sprint(s.Path, "#", o.Now().UnixMicro())) // another turn would give another one
	asked.Reply(reply, nil)
	f.seen.of(s.Path).Asked = asked.In
	return reply, nil
}
