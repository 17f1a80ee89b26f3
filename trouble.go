package reprise

import (
	"errors"
	"reflect"
	"slices"
	"strings"

	"github.com/reprise-run/reprise/engine"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/codecs"
	"github.com/reprise-run/reprise/internal/guard"
	"github.com/reprise-run/reprise/internal/internalapi"
	"github.com/reprise-run/reprise/internal/ownmodule"
	"github.com/reprise-run/reprise/internal/patches"
)

// The error of an activity is the answer of its service only if it says so. All else is trouble: the attempt may have
// acted, and another one may succeed.

// classified returns the failure f of the activity's error, with the mark of trouble unless that is an answer.
func (a *activity) classified(f *history.Failure, err error) *history.Failure {
	if f.Type == history.FailureNoKey || isOurs(a.name) {
		return f
	}
	final, unencoded := f.NonRetriable, false
	_ = inspect(err, func() { // if a method of err panics, f says so, and that is trouble
		payload, ok := errors.AsType[*PayloadError](err)
		ofOutput := ok && payload.What == "output of "+a.what
		unencoded = final && ofOutput && !errors.Is(err, ErrTooLarge) // that has exceeded a limit, and fails
		final = final || ofOutput || ok && payload.What == "input of "+a.what || isAnswer(err)
	})
	if unencoded {
		return f.AsUnencodedOutput()
	}
	if final {
		return f
	}
	return f.AsTrouble()
}

// isOurs reports whether an activity belongs to Reprise. Those have their own retries and limits.
func isOurs(activity string) bool {
	return strings.HasPrefix(activity, "reprise.") && activity != OtherActivities
}

// isAnswer reports whether err, or an error that it wraps, has one of the user's codes.
func isAnswer(err error) bool {
	switch e := codecs.Original(err).(type) {
	case nil:
		return false
	case *RemoteError: // the types are not known any more, but the mark tells of foreign codes
		return !e.failure.HasTrouble() && slices.ContainsFunc(slices.Collect(e.failure.All()), func(f *history.Failure) bool { return isUsersCode(f.Code) })
	case *Error:
		return isUsersCode(e.ErrorCode())
	case CodedError:
		if isUsersCode(e.ErrorCode()) && !isForeign(e) {
			return true
		}
	}
	return slices.ContainsFunc(guard.Unwrap(err), isAnswer)
}

func isUsersCode(code string) bool {
	return code != "" && !strings.HasPrefix(code, "reprise.") && standardErrors[code] == nil
}

// isForeign reports whether an error has the method of [CodedError] only by chance. Libraries put the code that a server
// has sent into a field. Only those of AWS also have a type for each code. The program's own types may have any code.
func isForeign(e CodedError) (foreign bool) {
	if _, ofAWS := e.(interface{ ErrorMessage() string }); ofAWS {
		return true
	}
	if ownmodule.Declares(reflect.TypeOf(e)) {
		return false
	}
	defer func() { foreign = recover() != nil || foreign }() // its code needs a field that is nil in a zero value
	zero, _ := zeroCoded(reflect.TypeOf(e))
	return zero.Interface().(CodedError).ErrorCode() != e.ErrorCode()
}

// retriesLocalTrouble makes the orchestration itself follow [history.DefaultRetry].
func (a *attempts) retriesLocalTrouble(attempt int, f *history.Failure, err error) (backOff, bool) {
	if !f.IsTrouble() || !a.o.h.Rules().Corrected(patches.RetriesLocalTrouble) {
		return backOff{}, false
	}
	return Retries{policy: history.DefaultRetry}.inCode(a.o)(attempt, f, err)
}

// takeResult ends the call with a result. But one from outside is a message, so if it does not fit, the call waits for
// another one. The activity does not run again: the sender has said that its work is done.
func (a *attempts) takeResult(p *engine.Promise) {
	why, refused := "", false
	if a.out != nil {
		why, refused = a.o.h.RefusesResult(p, func() *history.Failure {
			_, err := a.o.tryMessage(internalapi.Message{Kind: "activity", Name: a.about.Name}, "output of "+a.future.what, p.Result, a.out)
			return FailureOf(a.o.codec, err)
		})
	}
	if !refused {
		a.future.own = !p.FromOutside && a.isBoundHere()
		a.succeed(p.Result)
		return
	}
	if a.future.trail.unclear = true; a.future.ending {
		a.fail(a.o.errorOf(&history.Failure{Message: "the result from outside does not fit: " + why, MayHaveActed: true}))
		return
	}
	result := p.Result
	a.waits, a.about.LastFailure = true, why
	a.awaitRepair(history.AwaitResult, func(p *engine.Promise) { // it may fit the type of a new release
		p.Result, p.FromOutside = result, true
		a.takeResult(p)
	})
	a.report(a.count, history.UntilRepair)
	a.keepInDoubt()
}

// isBoundHere reports whether the program binds what it calls.
func (a *attempts) isBoundHere() (bound bool) {
	switch r := a.o.registry; a.about.Kind {
	case history.WaitsForActivity:
		_, bound = r.Activity(a.about.Name)
	case history.WaitsForChild:
		bound = r.Runs(a.about.Name)
	case history.WaitsForEntity:
		name, _ := a.about.Entity.Entity()
		_, bound = r.Entity(name)
	}
	return bound && !isOurs(a.about.Name)
}

// awaitRepair lets the call wait for an outcome by hand. repaired is called instead after a new release or a retry.
func (a *attempts) awaitRepair(policy *history.RetryPolicy, repaired func(*engine.Promise)) {
	ended := func(p *engine.Promise) {
		switch {
		case p.Failure == nil: // an operator has resolved it
			a.takeResult(p)
		case p.Failure.Type == history.FailureRepaired:
			repaired(p)
		default:
			a.fail(a.finalError(p.Failure, a.o.errorOf(p.Failure)))
		}
	}
	task := &history.TaskScheduled{Name: a.about.Name, Retry: policy}
	a.o.h.Checklist().Unlist(task) // the attempts may have acted, and not this task
	if a.unencoded {
		task.Retry, a.unencoded = history.AwaitOperator, false
	}
	a.future.decide(func() { a.current = a.o.h.Schedule(task, ended) })
}
