package authoring_test

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"strings"
	"testing"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/history"
)

func TestErrorsKeepTheirIdentity(t *testing.T) {
	check := func(t *testing.T, how string, err error) {
		var d *declined
		var p *reprise.PanicError
		is := []bool{errors.Is(err, errGone), errors.As(err, &d), errors.Is(err, context.DeadlineExceeded)}
		want := map[string][]bool{"gone": {true, false, false}, "declined": {false, true, false}, "joined": {true, true, true}, "plain": {false, false, false}}[how]
		if !reflect.DeepEqual(is, want) || errors.Is(err, errOther) || errors.As(err, &p) {
			t.Errorf("%s: %v; gone, declined, deadline: %v", how, err, is)
		}
		if d != nil && d.Reason == "" {
			t.Errorf("%s: the value is lost: %+v", how, d)
		}
	}
	for _, how := range []string{"gone", "declined", "joined", "plain"} {
		r := both(t, with(func(o *reprise.Orchestration, _ int) (any, error) {
			_, err := fails.Call(o, how)
			check(t, how, err)
			return nil, fmt.Errorf("outer: %w", err)
		}), "test", "1")
		if r.end.Failure == nil || !strings.HasPrefix(r.end.Failure.Message, "outer: ") {
			t.Fatalf("%s: %+v", how, r.end)
		}
		// Then the failure travels to the client that started the orchestration.
		events, err := history.DecodeEvents(history.EncodeEvents([]history.Event{{Body: r.end}}))
		if err != nil {
			t.Fatal(err)
		}
		check(t, how, reprise.ErrorOf(reprise.JSON, events[0].Body.(*history.ExecutionCompleted).Failure))
	}
	if code := reprise.FailureOf(reprise.JSON, fmt.Errorf("x: %w", errGone)).Code; code != "test.gone" {
		t.Errorf("a retry policy sees the code %q", code)
	}
	if reprise.FailureOf(reprise.JSON, nil) != nil || reprise.ErrorOf(reprise.JSON, nil) != nil || reprise.NonRetryable(nil) != nil {
		t.Error("no error became one")
	}
	if err := reprise.ErrorOf(reprise.JSON, reprise.FailureOf(reprise.JSON, fmt.Errorf("x: %w", reprise.NonRetryable(errGone)))); !reprise.IsNonRetryable(err) {
		t.Errorf("%v is retryable", err)
	}
}

type hiddenDecline struct{ reason string }

func (d *hiddenDecline) Error() string { return "declined: " + d.reason }

func (*hiddenDecline) ErrorCode() string { return "test.hidden_decline" }

// An error whose value cannot be encoded is not restored as an empty one, and its text says why.
func TestErrorWithoutExportedFields(t *testing.T) {
	f := reprise.FailureOf(reprise.JSON, fmt.Errorf("pay: %w", errors.Join(errGone, &hiddenDecline{"no funds"})))
	err := reprise.ErrorOf(reprise.JSON, f)
	if d := new(hiddenDecline); errors.As(err, &d) {
		t.Errorf("it became %+v", d)
	}
	if text := err.Error(); !errors.Is(err, errGone) || !strings.Contains(text, "declined: no funds\nerrors.As will not find the error \"test.hidden_decline\": ") ||
		!strings.Contains(text, "hiddenDecline has only unexported fields, which JSON leaves out: export them") {
		t.Errorf("the text is %q", text)
	}
}

func TestPanicError(t *testing.T) {
	r := both(t, with(func(*reprise.Orchestration, int) (any, error) { panic(errors.New("boom")) }), "test", "1")
	var p *reprise.PanicError
	if err := reprise.ErrorOf(reprise.JSON, r.end.Failure); !errors.As(err, &p) || p.Value != "boom" || !strings.Contains(p.Stack, "errors_test.go:") {
		t.Errorf("%v: %+v", err, p)
	}
}

// Whatever user code returns as an error, the recorded failure has a maximum size.
func TestFailuresAreBounded(t *testing.T) {
	long := strings.Repeat("x", 20<<20)
	fails := func(how string) error {
		switch how {
		case "panics":
			panic(long)
		case "deep":
			err := errors.New("the bottom")
			for range 100 { // each level of a recursion gets an error from elsewhere and wraps it
				err = reprise.ErrorOf(reprise.JSON, reprise.FailureOf(reprise.JSON, fmt.Errorf("level: %w", err)))
			}
			return err
		}
		return fmt.Errorf("with an error: %w", errors.New(long))
	}
	verbose := reprise.NewActivity[string, int]("verbose")
	loud := reprise.NewOrchestrator[string, int]("loud")
	horn := reprise.NewEntity[int]("horn")
	blow := reprise.NewOperation[string, int](horn, "blow")
	r := reprise.NewRegistry()
	reprise.Bind(r, verbose, func(_ context.Context, how string) (int, error) { return 0, fails(how) })
	reprise.Bind(r, loud, func(_ *reprise.Orchestration, how string) (int, error) { return 0, fails(how) })
	reprise.Bind(r, blow, func(_ *reprise.EntityContext, _ *int, how string) (int, error) { return 0, fails(how) })

	for _, how := range []string{"panics", "fails", "deep"} {
		input := fmt.Sprintf("%q", how)
		got := map[string]*history.Failure{"orchestration": (&run{registry: r}).start(t, "loud", input).Failure}
		if how != "panics" { // that of an activity is its executor's
			fn, _ := r.Activity("verbose")
			_, got["activity"] = fn(t.Context(), history.Payload(input))
		}
		code, _ := r.Entity("horn")
		entity := code.Begin(reprise.EntityInfo{Entity: "@horn@1"}, nil)
		entity.Do("blow", history.Trace{}, history.Payload(input))
		got["operation"] = entity.Batch().Results[0].Failure
		for what, f := range got {
			depth := 0
			for in := f; in != nil; depth++ {
				if len(in.Inner) == 0 {
					break
				}
				in = in.Inner[0]
			}
			if n := f.Bytes(); n > history.MaxFailureTextBytes || depth > history.MaxFailureDepth {
				t.Errorf("%s %s: a failure of %d bytes, %d deep", what, how, n, depth)
			}
		}
	}
}

// An error that wraps itself many times has a bounded failure too.
func TestFailureOfARecursion(t *testing.T) {
	bottom := reprise.NewError("test.bottom", "the bottom")
	var err error = bottom
	recorded := 0
	for level := range 1000 {
		f := reprise.FailureOf(reprise.JSON, fmt.Errorf("level %d of the recursion: %w", level, err))
		recorded += f.Bytes()
		err = reprise.ErrorOf(reprise.JSON, f)
	}
	if recorded > 64<<20 {
		t.Errorf("1,000 levels record failures of %d bytes", recorded)
	}
	if text := err.Error(); !strings.HasPrefix(text, "level 999 of the recursion: level 998") || !errors.Is(err, bottom) {
		t.Errorf("the outermost error is %.80q, of code %q", text, reprise.FailureOf(reprise.JSON, err).Code)
	}
}

// The leader and sagas agree on which failures leave the outcome unknown.
func TestWhatLeavesOpenIsTheSame(t *testing.T) {
	for _, err := range []error{
		reprise.ErrTimeout, reprise.ErrCanceled, reprise.ErrTerminated, reprise.ErrOutcomeUnknown, reprise.ErrTooLarge, reprise.ErrFlooded,
		&reprise.PanicError{Value: "boom"}, &reprise.CanceledError{Reason: "enough"},
	} {
		if f := reprise.FailureOf(reprise.JSON, fmt.Errorf("call: %w", err)); !f.OutcomeUnclear() {
			t.Errorf("%v does not leave open whether it has acted: %+v", err, f)
		}
	}
	if f := reprise.FailureOf(reprise.JSON, errors.New("no")); f.OutcomeUnclear() {
		t.Errorf("%+v leaves open whether it has acted", f)
	}
}
