package authoring_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/history"
)

var (
	reserve = reprise.NewActivity[string, int]("reserve")
	release = reprise.NewActivity[string, reprise.None]("release")
	charge  = reprise.NewActivity[string, int]("charge")
	refund  = reprise.NewActivity[reprise.Undo[string, int], reprise.None]("refund")
	trip    = reprise.NewOrchestrator[string, int]("trip")
)

// booking binds the activities of a saga. Those that have an effect write it to the log.
func booking(fn func(o *reprise.Orchestration, s *reprise.Saga, in string) (int, error), log *[]string, opts ...reprise.RegistryOption) *reprise.Registry {
	r := reprise.NewRegistry(opts...)
	act := func(what string) (int, error) {
		*log = append(*log, what)
		switch {
		case strings.HasSuffix(what, "fail"):
			return 0, reprise.NewError("refused", what)
		case strings.HasSuffix(what, "late"):
			return 0, reprise.ErrTimeout
		case strings.HasSuffix(what, "unknown"):
			return 0, reprise.ErrOutcomeUnknown
		case strings.HasSuffix(what, "refused"): // by the last attempt
			return 0, reprise.ErrorOf(reprise.JSON, &history.Failure{Type: "error", Message: what, MayHaveActed: true})
		case strings.HasSuffix(what, "flooded"):
			return 0, reprise.ErrFlooded
		case strings.HasSuffix(what, "overlarge"): // as the server ends a child
			return 0, reprise.ErrorOf(reprise.JSON, &history.Failure{Type: history.FailureTooLarge, Message: "too much"})
		case strings.HasSuffix(what, "panic"):
			return 0, &reprise.PanicError{Value: what}
		}
		return len(what), nil
	}
	reprise.Bind(r, reserve, func(_ context.Context, s string) (int, error) { return act("reserve " + s) })
	reprise.Bind(r, charge, func(_ context.Context, s string) (int, error) { return act("charge " + s) })
	reprise.Bind(r, release, func(_ context.Context, s string) (reprise.None, error) {
		_, err := act("release " + strings.TrimSuffix(strings.TrimSuffix(s, " late"), " panic"))
		return reprise.None{}, err
	})
	reprise.Bind(r, refund, func(_ context.Context, u reprise.Undo[string, int]) (reprise.None, error) {
		*log = append(*log, fmt.Sprintf("refund %s %d %t", u.Input, u.Output, u.Done))
		return reprise.None{}, nil
	})
	reprise.Bind(r, trip, func(o *reprise.Orchestration, in string) (n int, err error) {
		var saga reprise.Saga
		defer saga.Compensate(o, &err)
		return fn(o, &saga, in)
	})
	return r
}

func TestSaga(t *testing.T) {
	for _, c := range []struct {
		name    string
		fn      func(o *reprise.Orchestration, s *reprise.Saga, in string) (int, error)
		status  history.Status
		message string
		want    []string
	}{
		{"success undoes nothing", func(o *reprise.Orchestration, s *reprise.Saga, in string) (int, error) {
			if _, err := reprise.Step(o, s, reserve, release, "a").Await(o); err != nil {
				return 0, err
			}
			return reprise.StepWithOutput(o, s, charge, refund, "b").Await(o)
		}, history.Completed, "", []string{"reserve a", "charge b"}},
		{"canceled after it decided to continue as new", func(o *reprise.Orchestration, s *reprise.Saga, in string) (int, error) {
			if _, err := reprise.Step(o, s, reserve, release, "a").Await(o); err != nil {
				return 0, err
			}
			next := trip.ContinueAsNew(o, "again")
			o.Cancel(errGone)
			return 0, next
		}, history.Canceled, "canceled: gone", []string{"reserve a", "release a"}},
		{"newest first", func(o *reprise.Orchestration, s *reprise.Saga, in string) (int, error) {
			_, _ = reprise.Step(o, s, reserve, release, "a").Await(o)
			_, _ = reprise.StepWithOutput(o, s, charge, refund, "b").Await(o)
			return 0, errGone
		}, history.Failed, "gone", []string{"reserve a", "charge b", "refund b 8 true", "release a"}},
		{"what failed is not undone", func(o *reprise.Orchestration, s *reprise.Saga, in string) (int, error) {
			_, _ = reprise.Step(o, s, reserve, release, "a").Await(o)
			return reprise.Step(o, s, reserve, release, "fail").Await(o)
		}, history.Failed, "reserve fail", []string{"reserve a", "reserve fail", "release a"}},
		{"what nobody knows is undone", func(o *reprise.Orchestration, s *reprise.Saga, in string) (int, error) {
			_, _ = reprise.Step(o, s, reserve, release, "a late").Await(o)
			_, _ = reprise.Step(o, s, reserve, release, "b panic").Await(o)
			_, err := reprise.StepWithOutput(o, s, charge, refund, "c late").Await(o)
			return 0, err
		}, history.Failed, "timed out", []string{"reserve a late", "reserve b panic", "charge c late", "refund c late 0 false", "release b", "release a"}},
		{"what may have acted before it was lost is undone", func(o *reprise.Orchestration, s *reprise.Saga, in string) (int, error) {
			_, _ = reprise.StepWithOutput(o, s, charge, refund, "a flooded").Await(o) // a child that the server ended
			_, _ = reprise.StepWithOutput(o, s, charge, refund, "c overlarge").Await(o)
			_, err := reprise.StepWithOutput(o, s, charge, refund, "b unknown").Await(o)
			return 0, err
		}, history.Failed, "the outcome of the activity is unknown", []string{"charge a flooded", "charge c overlarge", "charge b unknown", "refund b unknown 0 false", "refund c overlarge 0 false", "refund a flooded 0 false"}},
		{"what an attempt before the last may have done is undone", func(o *reprise.Orchestration, s *reprise.Saga, in string) (int, error) {
			_, err := reprise.StepWithOutput(o, s, charge, refund, "a refused").Await(o)
			if !errors.Is(err, reprise.ErrOutcomeUnknown) {
				return 0, errGone
			}
			return 0, fmt.Errorf("step: %w", err)
		}, history.Failed, "step: charge a refused\ncheck by hand: the outcome of activity \"charge\" is unknown", []string{"charge a refused", "refund a refused 0 false"}},
		{"what is pending settles first", func(o *reprise.Orchestration, s *reprise.Saga, in string) (int, error) {
			reprise.Step(o, s, reserve, release, "a")
			reprise.Step(o, s, reserve, release, "b")
			return 0, errGone
		}, history.Failed, "gone", []string{"reserve a", "reserve b", "release b", "release a"}},
		{"leaving a loop", func(o *reprise.Orchestration, s *reprise.Saga, in string) (int, error) {
			fs := []reprise.Future[int]{reprise.Step(o, s, reserve, release, "fail"), reprise.Step(o, s, reserve, release, "b")}
			for _, r := range reprise.AsCompleted(o, fs...) {
				if r.Err != nil {
					return 0, r.Err // the other is canceled, and may be done already
				}
			}
			return 0, nil
		}, history.Failed, "reserve fail", []string{"reserve fail", "reserve b", "release b"}},
		{"canceled", func(o *reprise.Orchestration, s *reprise.Saga, in string) (int, error) {
			if _, err := reprise.Step(o, s, reserve, release, "a").Await(o); err != nil {
				return 0, err
			}
			ask.Start(o, "enough")
			reprise.StepWithOutput(o, s, charge, refund, "b")
			if err := o.Sleep(time.Hour); err != nil {
				_, _ = reprise.Step(o, s, reserve, release, "never begun").Await(o)
				return 0, err
			}
			return 0, nil
		}, history.Canceled, "canceled: enough", []string{"reserve a", "charge b", "refund b 8 true", "release a"}},
		{"an undo that fails", func(o *reprise.Orchestration, s *reprise.Saga, in string) (int, error) {
			s.OnFailure(o, "the first", func(o *reprise.Orchestration) error { return o.Sleep(time.Minute) })
			s.OnFailure(o, "the second", func(*reprise.Orchestration) error { return errOther })
			s.OnFailure(o, "the third", func(*reprise.Orchestration) error { panic("boom") })
			o.Cancel(errGone)
			return 0, o.Sleep(0)
		}, history.Failed, "canceled: gone\nundo the third: panic: boom\nundo the second: other", nil},
		{"a panic", func(o *reprise.Orchestration, s *reprise.Saga, in string) (int, error) {
			_, _ = reprise.Step(o, s, reserve, release, "a").Await(o)
			panic("boom")
		}, history.Failed, "boom", []string{"reserve a", "release a"}},
		{"a panic, and an undo that fails", func(o *reprise.Orchestration, s *reprise.Saga, in string) (int, error) {
			s.OnFailure(o, "it", func(*reprise.Orchestration) error { return errOther })
			panic("boom")
		}, history.Failed, "boom; then undo it: other", nil},
		{"continuing as new is no error", func(o *reprise.Orchestration, s *reprise.Saga, in string) (int, error) {
			if in == "again" {
				return 1, nil
			}
			_, _ = reprise.Step(o, s, reserve, release, "a").Await(o)
			return 0, trip.ContinueAsNew(o, "again")
		}, history.Completed, "", []string{"reserve a"}},
	} {
		t.Run(c.name, func(t *testing.T) {
			for _, rebuild := range []bool{false, true} {
				var log []string
				r := &run{registry: booking(c.fn, &log), rebuild: rebuild}
				end := r.start(t, "trip", `"x"`)
				message := ""
				if end.Failure != nil {
					message = end.Failure.Message
				}
				if end.Status != c.status || message != c.message || !slices.Equal(log, c.want) {
					t.Errorf("rebuilt %t: %s %q after %q, want %s %q after %q\n%s", rebuild, end.Status, message, log, c.status, c.message, c.want, r.history())
				}
			}
		})
	}
}

// A step can be a sub-orchestration. Its parent learns that it could not be undone.
func TestSagaOfOrchestrations(t *testing.T) {
	var log []string
	r := booking(func(o *reprise.Orchestration, s *reprise.Saga, in string) (int, error) {
		s.OnFailure(o, "the booking", func(*reprise.Orchestration) error { return errOther })
		return 0, errGone
	}, &log)
	outer := reprise.NewOrchestrator[int, int]("outer")
	reprise.Bind(r, outer, func(o *reprise.Orchestration, _ int) (n int, err error) {
		var saga reprise.Saga
		defer saga.Compensate(o, &err)
		return reprise.Step(o, &saga, trip, trip, "x").Await(o)
	})
	end := (&run{registry: r}).start(t, "outer", "1")
	err := reprise.ErrorOf(reprise.JSON, end.Failure)
	var failed *reprise.CompensationError
	if !errors.Is(err, errGone) || !errors.Is(err, errOther) || !errors.As(err, &failed) || !slices.Equal(failed.Steps, []string{"the booking"}) {
		t.Errorf("%v: %+v", err, end.Failure)
	}
}

// The stack of a panic is that of the code that panicked, not that of the compensation.
func TestSagaKeepsTheStack(t *testing.T) {
	var log []string
	end := (&run{registry: booking(func(*reprise.Orchestration, *reprise.Saga, string) (int, error) { return explode() }, &log)}).start(t, "trip", `"x"`)
	if top, _, _ := strings.Cut(end.Failure.Stack, "\n"); !strings.HasSuffix(top, "authoring_test.explode") {
		t.Errorf("the stack does not tell who panicked:\n%s", end.Failure.Stack)
	}
}

//go:noinline
func explode() (int, error) { panic("boom") }

// If a step of a sub-orchestration may have had an effect, the parent's saga knows it.
func TestSagaOfAChildThatMayHaveActed(t *testing.T) {
	var log []string
	r := booking(func(o *reprise.Orchestration, _ *reprise.Saga, in string) (int, error) {
		if in == "it" {
			_, err := charge.Call(o, "refused")
			return 0, fmt.Errorf("child: %w", err)
		}
		return 1, nil
	}, &log)
	outer := reprise.NewOrchestrator[int, int]("outer")
	reprise.Bind(r, outer, func(o *reprise.Orchestration, _ int) (n int, err error) {
		var saga reprise.Saga
		defer saga.Compensate(o, &err)
		return reprise.Step(o, &saga, trip, release, "it").Await(o)
	})
	end := (&run{registry: r}).start(t, "outer", "1")
	if want := []string{"charge refused", "release it"}; !slices.Equal(log, want) || end.Status != history.Failed {
		t.Errorf("%s after %q, want %q", end.Status, log, want)
	}
}

// Compensate also learns of a panic if a deferred function calls it.
func TestSagaInDeferredFunction(t *testing.T) {
	reserved := func(o *reprise.Orchestration, s *reprise.Saga, what string) {
		_, _ = reprise.Step(o, s, reserve, release, what).Await(o)
	}
	// subtask has a saga of its own, and succeeds.
	subtask := func(o *reprise.Orchestration) (err error) {
		var saga reprise.Saga
		defer func() { saga.Compensate(o, &err) }()
		reserved(o, &saga, "b")
		return nil
	}
	for _, c := range []struct {
		name    string
		fn      func(o *reprise.Orchestration, s *reprise.Saga) (err error)
		message string
		want    []string
	}{
		{"a panic", func(o *reprise.Orchestration, s *reprise.Saga) (err error) {
			defer func() { s.Compensate(o, &err) }()
			reserved(o, s, "a")
			panic("boom")
		}, "boom", []string{"reserve a", "release a"}},
		{"a runtime error, deeper", func(o *reprise.Orchestration, s *reprise.Saga) (err error) {
			cleanup := func() { s.Compensate(o, &err) }
			defer func() { cleanup() }()
			func() { reserved(o, s, "a") }()
			var none []int
			return fmt.Errorf("%d", none[len(o.TaskHub())])
		}, "runtime error: index out of range [7] with length 0", []string{"reserve a", "release a"}},
		{"an undo that fails", func(o *reprise.Orchestration, s *reprise.Saga) (err error) {
			defer func() { s.Compensate(o, &err) }()
			s.OnFailure(o, "it", func(*reprise.Orchestration) error { return errOther })
			panic("boom")
		}, "the orchestrator panicked, so its steps were undone; then undo it: other", nil},
		{"an error", func(o *reprise.Orchestration, s *reprise.Saga) (err error) {
			defer func() { s.Compensate(o, &err) }()
			reserved(o, s, "a")
			return errGone
		}, "gone", []string{"reserve a", "release a"}},
		{"success", func(o *reprise.Orchestration, s *reprise.Saga) (err error) {
			defer func() { s.Compensate(o, &err) }()
			reserved(o, s, "a")
			return nil
		}, "", []string{"reserve a"}},
		{"a panic that became an error", func(o *reprise.Orchestration, s *reprise.Saga) (err error) {
			defer func() {
				if v := recover(); v != nil {
					err = fmt.Errorf("recovered: %v", v)
				}
				s.Compensate(o, &err)
			}()
			reserved(o, s, "a")
			panic("boom")
		}, "recovered: boom", []string{"reserve a", "release a"}},
		{"a panic that was swallowed", func(o *reprise.Orchestration, s *reprise.Saga) (err error) {
			defer func() { _ = recover(); s.Compensate(o, &err) }()
			reserved(o, s, "a")
			panic("boom")
		}, "the orchestrator panicked, so its steps were undone", []string{"reserve a", "release a"}},
		{"what succeeds while another function panics", func(o *reprise.Orchestration, s *reprise.Saga) (err error) {
			defer func() {
				s.Compensate(o, &err)
				_ = subtask(o)
			}()
			reserved(o, s, "a")
			panic("boom")
		}, "boom", []string{"reserve a", "release a", "reserve b"}},
	} {
		t.Run(c.name, func(t *testing.T) {
			for _, rebuild := range []bool{false, true} {
				var log []string
				r := &run{registry: booking(nil, &log), rebuild: rebuild}
				outer := reprise.NewOrchestrator[int, int]("outer")
				reprise.Bind(r.registry, outer, func(o *reprise.Orchestration, _ int) (int, error) { return 0, c.fn(o, &reprise.Saga{}) })
				end := r.start(t, "outer", "1")
				message := ""
				if end.Failure != nil {
					message = end.Failure.Message
				}
				if message != c.message || !slices.Equal(log, c.want) {
					t.Errorf("rebuilt %t: %q after %q, want %q after %q\n%s", rebuild, message, log, c.message, c.want, r.history())
				}
			}
		})
	}
}

// However an orchestration ends, its coroutines undo what they have begun.
func TestSagasInCoroutines(t *testing.T) {
	succeeds := func(*reprise.Orchestration, func() error) error { return nil }
	continues := func(o *reprise.Orchestration, _ func() error) error { return test.ContinueAsNew(o, 8) }
	for _, c := range []struct {
		name   string
		end    func(o *reprise.Orchestration, wait func() error) error // a minute after the start
		undo   func(o *reprise.Orchestration) error
		status history.Status
		want   string // of the output or the failure
	}{
		{"canceled", func(o *reprise.Orchestration, wait func() error) error {
			ask.Start(o, "enough")
			return wait()
		}, nil, history.Canceled, "canceled: enough"},
		{"failed", func(*reprise.Orchestration, func() error) error { return errGone }, nil, history.Failed, "gone"},
		{"panicked", func(*reprise.Orchestration, func() error) error { panic("boom") }, nil, history.Failed, "boom"},
		{"completed", succeeds, nil, history.Completed, "7"},
		{"continued as new", continues, nil, history.Completed, "8"},
		{"old rules: canceled while it continues as new", continues, func(o *reprise.Orchestration) error {
			ask.Start(o, "enough")
			return o.Sleep(time.Minute)
		}, history.Canceled, "canceled: enough"},
		{"updated while it continues as new", continues, func(o *reprise.Orchestration) error {
			tell.Start(o, [2]string{"set", "9"})
			return o.Sleep(time.Minute)
		}, history.Completed, "9"},
		{"old rules: an undo that fails", succeeds, func(*reprise.Orchestration) error {
			return errOther
		}, history.Failed, "undo it: other\nundo it: other"},
		{"an undo that can never end", succeeds, func(o *reprise.Orchestration) error {
			_, err := reprise.NewChannel[int](0).Receive(o)
			return err
		}, history.Completed, "7"},
	} {
		t.Run(c.name, func(t *testing.T) {
			for _, rebuild := range []bool{false, true} {
				var log []string
				r := &run{registry: booking(nil, &log, rulesOf(c.name)...), rebuild: rebuild}
				place := func(o *reprise.Orchestration, what string) (err error) {
					var saga reprise.Saga
					defer saga.Compensate(o, &err)
					if _, err := reprise.Step(o, &saga, reserve, release, what).Await(o); err != nil {
						return err
					}
					if c.undo != nil {
						saga.OnFailure(o, "it", c.undo)
					}
					return o.Sleep(time.Hour)
				}
				reprise.Bind(r.registry, test, func(o *reprise.Orchestration, n int) (any, error) {
					set.Handle(o, func(to int) (int, error) { n = to; return n, nil })
					if n == 8 {
						err := o.Sleep(time.Minute)
						return n, err
					}
					var group reprise.WaitGroup
					errs := make([]error, 2)
					for i, what := range []string{"a", "b"} {
						group.Go(o, func(o *reprise.Orchestration) { errs[i] = place(o, what) })
					}
					if err := o.Sleep(time.Minute); err != nil {
						return nil, err
					}
					err := c.end(o, func() error {
						err := group.Wait(o)
						for _, one := range errs {
							if !errors.Is(one, reprise.ErrCanceled) {
								return fmt.Errorf("a coroutine still runs: %w", one)
							}
						}
						return err
					})
					return n, err
				})
				end := r.start(t, "test", "7")
				got := string(end.Result)
				if end.Failure != nil {
					got = end.Failure.Message
				}
				if end.Status != c.status || got != c.want {
					t.Errorf("rebuilt %t: %s %s, want %s %s\n%s", rebuild, end.Status, got, c.status, c.want, r.history())
				}
				slices.Sort(log)
				if want := []string{"release a", "release b", "reserve a", "reserve b"}; !slices.Equal(log, want) && !strings.Contains(c.name, "never end") {
					t.Errorf("rebuilt %t: did %q, want %q\n%s", rebuild, log, want, r.history())
				}
			}
		})
	}
}

// An orchestration may fail after its function has succeeded. Its steps are undone then, too.
func TestSagaOfAnOutputThatIsTooLarge(t *testing.T) {
	var log []string
	r := &run{registry: booking(nil, &log), rebuild: true}
	reprise.Bind(r.registry, test, func(o *reprise.Orchestration, _ int) (_ any, err error) {
		var saga reprise.Saga
		defer saga.Compensate(o, &err)
		saga.OnFailure(o, "it", func(*reprise.Orchestration) error { return errOther })
		_, err = reprise.Step(o, &saga, reserve, release, "a").Await(o)
		return make([]byte, history.MaxPayloadBytes), err
	})
	end := r.start(t, "test", "7")
	err := reprise.ErrorOf(reprise.JSON, end.Failure)
	if !errors.Is(err, reprise.ErrTooLarge) || !errors.Is(err, errOther) || strings.Contains(err.Error(), "not undone") || !slices.Equal(log, []string{"reserve a", "release a"}) {
		t.Errorf("%v after %q", err, log)
	}
}

// A saga that looks at the wrong variable takes each failure for a success. The orchestration
// says so when it fails.
func TestSagaWithoutNamedResult(t *testing.T) {
	const problem = `not undone: activity "reserve"`
	for _, c := range []struct {
		name string
		fn   func(o *reprise.Orchestration, n int) (any, error)
		want bool
	}{
		{"another variable", func(o *reprise.Orchestration, n int) (any, error) {
			var saga reprise.Saga
			var err error
			defer saga.Compensate(o, &err)
			if _, err = reprise.Step(o, &saga, reserve, release, "a").Await(o); err != nil {
				return nil, err
			}
			return nil, errGone
		}, true},
		{"the saga of a function that succeeded", func(o *reprise.Orchestration, n int) (any, error) {
			part := func() (err error) {
				var saga reprise.Saga
				defer saga.Compensate(o, &err)
				_, err = reprise.Step(o, &saga, reserve, release, "a").Await(o)
				return err
			}
			return nil, errors.Join(part(), errGone)
		}, false},
		{"the saga of a coroutine that succeeded", func(o *reprise.Orchestration, n int) (any, error) {
			var group reprise.WaitGroup
			group.Go(o, func(o *reprise.Orchestration) {
				var saga reprise.Saga
				var err error
				defer saga.Compensate(o, &err)
				_, err = reprise.Step(o, &saga, reserve, release, "a").Await(o)
			})
			return nil, errors.Join(group.Wait(o), errGone)
		}, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			var log []string
			r := &run{registry: booking(nil, &log), rebuild: true}
			reprise.Bind(r.registry, test, c.fn)
			end := r.start(t, "test", "7")
			if got := strings.Contains(end.Failure.Message, problem); got != c.want || !errors.Is(reprise.ErrorOf(reprise.JSON, end.Failure), errGone) {
				t.Errorf("%q", end.Failure.Message)
			}
		})
	}
}
