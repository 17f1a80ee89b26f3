package authoring_test

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/history"
)

// brokenError calls fail in the method that it names.
type brokenError struct {
	Method string
	fail   func()
}

func (e *brokenError) in(method string) {
	if e.Method == method {
		e.fail()
	}
}

func (e *brokenError) Error() string                { e.in("Error"); return "broken" }
func (e *brokenError) Unwrap() error                { e.in("Unwrap"); return nil }
func (e *brokenError) ErrorCode() string            { e.in("ErrorCode"); return "test.broken" }
func (e *brokenError) MarshalJSON() ([]byte, error) { e.in("MarshalJSON"); return []byte("{}"), nil }

// unprintable panics with itself, which package fmt does not recover from.
type unprintable struct{}

func (u unprintable) Error() string { panic(u) }

// loop wraps itself, and so does knot, twice.
type (
	loop struct{}
	knot struct{}
)

func (l *loop) Error() string  { return "again: " + l.Unwrap().Error() }
func (l *loop) Unwrap() error  { return l }
func (knot) Error() string     { return "knot" }
func (k knot) Unwrap() []error { return []error{k, k} }

// brokenErrors returns errors that cannot be recorded, by a part of the text of their failures.
func brokenErrors() map[string]error {
	all := map[string]error{
		"is a nil *authoring_test.declined":    (*declined)(nil),
		"is a nil *authoring_test.brokenError": (*brokenError)(nil),
		"is a nil *reprise.RemoteError":        (*reprise.RemoteError)(nil),
		"is a nil *reprise.PanicError":         (*reprise.PanicError)(nil),
		"*reprise.RemoteError panicked":        &reprise.RemoteError{},
		"*errors.joinError panicked":           errors.Join(errGone, (*declined)(nil)),
		"cannot be printed":                    unprintable{},
		"loop wraps errors without end":        &loop{},
		"knot wraps errors without end":        knot{},
		"called runtime.Goexit":                &brokenError{"Error", runtime.Goexit},
	}
	for _, method := range []string{"Error", "Unwrap", "ErrorCode", "MarshalJSON"} {
		all["panicked: in "+method] = &brokenError{method, func() { panic("in " + method) }}
	}
	return all
}

func TestBrokenErrorsFailLikePanics(t *testing.T) {
	thing := reprise.NewEntity[int]("thing")
	change := reprise.NewOperation[reprise.None, int](thing, "change")
	act := reprise.NewActivity[reprise.None, int]("act")
	for want, broken := range brokenErrors() {
		var log []string
		r := booking(func(o *reprise.Orchestration, s *reprise.Saga, in string) (int, error) {
			_, _ = reprise.Step(o, s, reserve, release, in).Await(o)
			return 0, broken
		}, &log)
		reprise.Bind(r, act, func(context.Context, reprise.None) (int, error) { return 0, broken })
		reprise.Bind(r, change, func(_ *reprise.EntityContext, n *int, _ reprise.None) (int, error) { *n++; return 0, broken })

		got := map[string]*history.Failure{"orchestration": (&run{registry: r, rebuild: true}).start(t, "trip", `"a"`).Failure}
		if !slices.Equal(log, []string{"reserve a", "release a"}) {
			t.Errorf("%s: the saga did %q", want, log)
		}
		fn, _ := r.Activity("act")
		_, got["activity"] = fn(t.Context(), nil)
		code, _ := r.Entity("thing")
		entity := code.Begin(reprise.EntityInfo{Entity: "@thing@1"}, history.Payload("7"))
		entity.Do("change", history.Trace{}, nil)
		got["operation"] = entity.Batch().Results[0].Failure
		if state := string(entity.Batch().State); state != "7" {
			t.Errorf("%s: the state became %s", want, state)
		}
		for what, f := range got {
			if f == nil || f.Type != history.FailurePanic || !strings.Contains(f.Message, want) {
				t.Errorf("%s: failure %+v, want a panic with %q", what, f, want)
			}
		}
	}
}

// The value of a panic may be one that package fmt cannot print.
func TestPanicsWithBrokenValues(t *testing.T) {
	itself := map[string]any{}
	itself["again"] = itself
	for _, v := range []any{unprintable{}, itself, &loop{}, &brokenError{"Error", runtime.Goexit}} {
		for where, fn := range map[string]func(*reprise.Orchestration, int) (any, error){
			"orchestrator": func(*reprise.Orchestration, int) (any, error) { panic(v) },
			"coroutine": func(o *reprise.Orchestration, _ int) (any, error) {
				o.Go(func(*reprise.Orchestration) { panic(v) })
				return double.Call(o, 1)
			},
			"undo": func(o *reprise.Orchestration, _ int) (_ any, err error) {
				var saga reprise.Saga
				defer saga.Compensate(o, &err)
				saga.OnFailure(o, "step", func(*reprise.Orchestration) error { panic(v) })
				return nil, errGone
			},
		} {
			want := fmt.Sprintf("a value of type %T that cannot be printed", v)
			if f := both(t, with(fn), "test", "1").end.Failure; f == nil || !strings.Contains(f.Message, want) {
				t.Errorf("%s: failure %+v, want %q", where, f, want)
			}
		}
	}
}

// An update whose check ends its goroutine is refused, and the next one is handled.
func TestUpdateCheckThatCallsGoexit(t *testing.T) {
	set := reprise.NewUpdate[int, int]("set")
	r := both(t, with(func(o *reprise.Orchestration, _ int) (any, error) {
		set.Check(o, func(n int) error {
			if n == 1 {
				runtime.Goexit()
			}
			return nil
		})
		tell.Start(o, [2]string{"set", "1"})
		tell.Start(o, [2]string{"set", "2"})
		asked, err := set.Receive(o).Await(o)
		return asked.In, err
	}), "test", "1")
	if got := output(t, r); got != "2" {
		t.Errorf("it got the update %s", got)
	}
}

// lazy cannot encode its zero value.
type lazy struct{ Text *string }

func (l lazy) MarshalText() ([]byte, error) { return []byte(*l.Text), nil }

func (l *lazy) UnmarshalText(text []byte) error { l.Text = new(string(text)); return nil }

func TestBindTypeWhoseZeroValuePanics(t *testing.T) {
	r := reprise.NewRegistry()
	reprise.Bind(r, reprise.NewActivity[int, lazy]("lazy"), func(context.Context, int) (lazy, error) { return lazy{new("x")}, nil })
	if err := r.Err(); err != nil {
		t.Fatal(err)
	}
	fn, _ := r.Activity("lazy")
	if out, f := fn(t.Context(), history.Payload("1")); string(out) != `"x"` {
		t.Errorf("output %s, failure %+v", out, f)
	}
}

// travel returns err as another node gets it.
func travel(t *testing.T, c reprise.Codec, err error) (*history.Failure, error) {
	t.Helper()
	events, problem := history.DecodeEvents(history.EncodeEvents([]history.Event{{Body: &history.TaskFailed{Failure: reprise.FailureOf(c, err)}}}))
	if problem != nil {
		t.Fatal(problem)
	}
	f := events[0].Body.(*history.TaskFailed).Failure
	return f, reprise.ErrorOf(c, f)
}

func TestCutErrorsKeepTheirIdentities(t *testing.T) {
	others := func(n int, text string) (all []error) {
		for i := range n {
			all = append(all, fmt.Errorf("item %d: %s", i, text))
		}
		return all
	}
	remote := func(err error) error { return reprise.ErrorOf(reprise.JSON, reprise.FailureOf(reprise.JSON, err)) }
	hides := map[string]func(error) error{
		"40 joined":  func(err error) error { return errors.Join(append(others(39, "no"), err)...) },
		"long texts": func(err error) error { return errors.Join(append(others(30, strings.Repeat("ü", 50_000)), err)...) },
		"deep": func(err error) error {
			for range 200 {
				err = fmt.Errorf("level: %w", err)
			}
			return err
		},
		"wide and deep": func(err error) error {
			var all []error
			for range 32 {
				all = append(all, errors.Join(others(32, "no")...))
			}
			return errors.Join(errors.Join(all...), errors.Join(err))
		},
		"cut on every node": func(err error) error {
			for range 50 {
				err = remote(errors.Join(append(others(35, "no"), remote(err))...))
			}
			return err
		},
		"much data": func(err error) error {
			large := &detailed{Details: make([]byte, 6<<20-16)} // two of them fill the room for data
			return errors.Join(large, large, err)
		},
	}
	for how, hide := range hides {
		hidden := errors.Join(errGone, context.Canceled, reprise.NonRetryable(&declined{strings.Repeat("r", 100)}), &reprise.PanicError{Value: "boom"}, reprise.ErrOutcomeUnknown)
		f, err := travel(t, reprise.JSON, hide(hidden))
		var d *declined
		var p *reprise.PanicError
		found := []bool{
			errors.Is(err, reprise.ErrOutcomeUnknown), errors.Is(err, errGone), errors.Is(err, context.Canceled),
			errors.As(err, &d) && len(d.Reason) == 100, errors.As(err, &p) && p.Value == "boom", reprise.IsNonRetryable(err),
			!errors.Is(err, errOther), !errors.Is(err, reprise.ErrTimeout),
		}
		if slices.Contains(found, false) {
			t.Errorf("%s: %v", how, found)
		}
		data := 0
		for one := range f.All() {
			if data += len(one.Data); len(one.Inner) > history.MaxFailureInner {
				t.Errorf("%s: a failure wraps %d", how, len(one.Inner))
			}
		}
		if data > history.MaxFailureDataBytes || f.Bytes()-data > history.MaxFailureTextBytes {
			t.Errorf("%s: %d bytes, %d of them data", how, f.Bytes(), data)
		}
	}
}

type detailed struct{ Details []byte }

func (*detailed) Error() string     { return "with details" }
func (*detailed) ErrorCode() string { return "test.detailed" }

// If not all codes fit, those come first that make a saga undo the step.
func TestCutErrorWithManyCodes(t *testing.T) {
	var all []error
	for i := range 2000 {
		all = append(all, reprise.NewError(fmt.Sprint("test.code_", i), "no"))
	}
	f, err := travel(t, reprise.JSON, errors.Join(append(all, reprise.ErrOutcomeUnknown)...))
	if !errors.Is(err, reprise.ErrOutcomeUnknown) || !errors.Is(err, all[100]) || f.Bytes() > history.MaxFailureTextBytes {
		t.Errorf("a failure of %d bytes has lost a code", f.Bytes())
	}
	outcome := history.NewOutcome("child", history.Failed, f)
	if !outcome.Failure.OutcomeUnclear() || outcome.Failure.Bytes() > history.MaxOutcomeTextBytes {
		t.Errorf("the outcome has %d bytes; unclear: %t", outcome.Failure.Bytes(), outcome.Failure.OutcomeUnclear())
	}
}

func TestFailuresAreUTF8(t *testing.T) {
	cut := "Grü"[:3]
	for _, err := range []error{
		fmt.Errorf("ship: %w", errors.New(cut)), &reprise.PanicError{Value: cut, Stack: cut}, errors.New(strings.Repeat("a\xff", 1<<15)),
	} {
		f := reprise.FailureOf(reprise.JSON, err)
		for one := range f.All() {
			if !utf8.ValidString(one.Message) || !utf8.ValidString(one.Stack) || !strings.Contains(one.Message, "\uFFFD") {
				t.Errorf("message %.20q, stack %q", one.Message, one.Stack)
			}
		}
	}
}
