package reprise

import (
	"fmt"
	"reflect"

	"github.com/reprise-run/reprise/engine"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/codecs"
	"github.com/reprise-run/reprise/internal/envelope"
	"github.com/reprise-run/reprise/internal/guard"
	"github.com/reprise-run/reprise/internal/internalapi"
)

// FailureOf returns what is recorded of err: its text, its code, and the same of the
// errors that it wraps. An error without a code gets the first code among those, so that
// retry policies see it. If the value of a [CodedError] cannot be encoded, the text says so.
// Failures have a maximum size; see [history.Failure.Bounded]. It returns nil for nil.
// The texts are encrypted if the codec is from package encryption.
//
// FailureOf does not panic. If a method of err or of the codec panics or calls runtime.Goexit,
// or if err wraps itself, the failure is that of a panic.
func FailureOf(c Codec, err error) *history.Failure {
	if err == nil {
		return nil
	}
	var f *history.Failure
	r := failureRecorder{codec: c}
	broken := inspect(err, func() {
		recorded := *r.failureOf(err, 0)
		if r.lost != nil {
			recorded.Message += "\n" + r.lost.Error()
		}
		f = r.waits.mark(&recorded)
	})
	if broken != nil {
		f = broken.failure()
	}
	return envelope.SealFailure(c, f.Bounded())
}

// inspect calls look, which calls methods of err. It returns nil, or why that is not possible.
func inspect(err error, look func()) *PanicError {
	what := fmt.Sprintf("the error of type %T", err)
	broken := &PanicError{Value: "a method of " + what + " called runtime.Goexit"}
	guard.Run(func() {
		engine.CallUser(func() {
			if guard.Endless(err) {
				broken.Value = what + " wraps errors without end"
				return
			}
			look()
			broken = nil
		})
	}, func(v any) {
		problem := "a method of " + what + " panicked"
		if e := reflect.ValueOf(err); e.Kind() == reflect.Pointer && e.IsNil() {
			problem = fmt.Sprintf("the error is a nil %T, which is not a nil error; return nil itself", err)
		}
		broken = &PanicError{Value: problem + ": " + guard.Text(v), Stack: engine.PanicStack()}
	})
	return broken
}

// searchable returns err, or a *[PanicError] if errors.As would panic or never get to its end.
func searchable(err error) error {
	if err == nil {
		return nil
	}
	if _, ours := err.(*continuation); ours {
		return err
	}
	if broken := inspect(err, func() { IsContinueAsNew(err) }); broken != nil {
		return broken
	}
	return err
}

func (e *PanicError) failure() *history.Failure {
	return &history.Failure{Type: history.FailurePanic, Message: e.Value, Stack: e.Stack}
}

// maxRecorded is how many errors of one tree are recorded in full. More do not fit into a failure.
const maxRecorded = 1024

// failureRecorder makes the failure of an error.
type failureRecorder struct {
	codec Codec // nil: values are not recorded
	// lost says why the value of a [CodedError] is not recorded; nil: all values are.
	lost error
	// recorded counts the errors so far.
	recorded int
	// marks has what [failureRecorder.addMarked] has found so far.
	marks map[mark]bool
	waits askedWaits
}

func (r *failureRecorder) failureOf(err error, depth int) *history.Failure {
	err = codecs.Original(err)
	switch e := err.(type) {
	case *RemoteError:
		return e.failure.WithoutWait()
	case *waitRequest:
		r.waits.add(e)
		return r.failureOf(e.err, depth)
	case *timeoutError:
		return e.record(r, depth)
	case *ofOtherStep:
		return r.failureOf(e.error, depth).AsBegun()
	case *nonRetryable:
		marked := *r.failureOf(e.err, depth)
		marked.NonRetriable = true
		return &marked
	case *PanicError:
		return e.failure()
	}
	r.recorded++
	f := &history.Failure{Type: fmt.Sprintf("%T", err), Message: err.Error(), Code: codeOf(err)}
	if _, ok := err.(internalapi.ForeignError); ok {
		f.Type = ""
	}
	var wrapped []error // those of f.Inner that are recorded in full
	for _, inner := range guard.Unwrap(err) {
		switch {
		case inner == nil:
		case depth < history.MaxFailureDepth && len(f.Inner) < history.MaxFailureInner && r.recorded < maxRecorded:
			wrapped = append(wrapped, inner)
			wrap(f, r.failureOf(inner, depth+1))
		default:
			r.addMarked(f, inner)
		}
	}
	r.addValue(f, err, wrapped)
	return f
}

// wrap adds an inner failure to f.
func wrap(f, inner *history.Failure) {
	f.Inner = append(f.Inner, inner)
	f.NonRetriable = f.NonRetriable || inner.NonRetriable
	if f.Code == "" {
		f.Code = inner.Code
	}
}

// mark is what distinguishes errors for errors.Is, errors.As and sagas.
type mark struct {
	t          reflect.Type
	code       string
	lostOutput bool
}

// addMarked is for an error that does not fit into the failure. It adds only those parts to f that
// code can recognize, the first of each kind. [history.Failure.Bounded] finds room for them.
func (r *failureRecorder) addMarked(f *history.Failure, err error) {
	m := mark{t: reflect.TypeOf(err), code: codeOf(err)}
	switch e := err.(type) {
	case *RemoteError:
		wrap(f, e.failure.WithoutWait())
		return
	case *timeoutError:
		r.addMarked(f, ErrTimeout)
	case *waitRequest:
		r.waits.add(e)
	case *nonRetryable:
		f.NonRetriable = true
	case *PanicError:
		wrap(f, e.failure())
	case *PayloadError:
		m.lostOutput = (&history.Failure{Code: m.code, Message: e.What}).OutcomeUnclear()
	}
	if m.code != "" && !r.marks[m] {
		if r.marks == nil {
			r.marks = make(map[mark]bool)
		}
		r.marks[m] = true
		marked := &history.Failure{Type: m.t.String(), Message: err.Error(), Code: m.code}
		r.addValue(marked, err, nil)
		wrap(f, marked)
	}
	for _, inner := range guard.Unwrap(err) {
		r.addMarked(f, inner)
	}
}

// codeOf returns the code of err itself; "" if it has none.
func codeOf(err error) string {
	if coded, ok := err.(CodedError); ok {
		return coded.ErrorCode()
	}
	for code, standard := range standardErrors {
		if err == standard {
			return code
		}
	}
	return ""
}

// addValue adds the encoded value of err to its failure, if it has one. wrapped are the errors
// with which f.Inner begins.
func (r *failureRecorder) addValue(f *history.Failure, err error, wrapped []error) {
	coded, ok := err.(CodedError)
	if _, sentinel := err.(*Error); !ok || sentinel || r.codec == nil {
		return
	}
	what := fmt.Sprintf("errors.As will not find the error %q", coded.ErrorCode())
	if problem := encodeCoded(r.codec, what, f, err, wrapped); problem != nil {
		r.lost = problem
	}
}
