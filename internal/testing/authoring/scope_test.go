package authoring_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/history"
)

var held = reprise.NewOrchestrator[int, int]("held")

// An orchestration learns about its cancellation when it waits.
func TestCancellation(t *testing.T) {
	for _, c := range []struct {
		name   string
		fn     func(o *reprise.Orchestration, n int) (any, error)
		status history.Status
		want   string // of the output or the failure
	}{
		{"a wait", func(o *reprise.Orchestration, n int) (any, error) {
			ask.Start(o, "enough")
			_, err := never.Call(o, reprise.None{})
			return nil, fmt.Errorf("calling: %w", err)
		}, history.Canceled, "calling: canceled: enough: it never began"},
		{"of all kinds", func(o *reprise.Orchestration, n int) (any, error) {
			ask.Start(o, "enough")
			started := []reprise.Awaitable{never.Start(o, reprise.None{}), o.Timer(time.Hour), approved.Receive(o)}
			err := o.Sleep(time.Hour)
			var canceled *reprise.CanceledError
			if !errors.As(err, &canceled) {
				return nil, err
			}
			first, _ := reprise.Race(o, started...)
			return []any{first, canceled.Reason, o.Now().Sub(began).String()}, nil
		}, history.Completed, `[-1,"enough","0s"]`},
		{"what is started later fails at once", func(o *reprise.Orchestration, n int) (any, error) {
			ask.Start(o, "enough")
			o.Sleep(time.Hour)
			_, errActivity := double.Call(o, n)
			_, errEvent := approved.Await(o)
			_, errChild := held.Call(o, n)
			_, errDetached := held.StartDetached(o, n)
			errSend := approved.Send(o, "other", decision{})
			errScope := o.Scope(func(*reprise.Orchestration) error { panic("ran") })
			errWithin := o.Within(time.Hour, func(*reprise.Orchestration) error { panic("ran") })
			_, errTimeout := reprise.WithTimeout(o, time.Hour, double.Start(o, n))
			for i, err := range []error{errActivity, errEvent, errChild, errDetached, errSend, errScope, errWithin, errTimeout, o.Sleep(0), test.ContinueAsNew(o, 1), o.Canceled()} {
				if !errors.Is(err, reprise.ErrCanceled) || !strings.Contains(err.Error(), "enough") {
					return nil, fmt.Errorf("%d: %w", i, err)
				}
			}
			return "all", nil
		}, history.Completed, `"all"`},
		{"an error of another kind", func(o *reprise.Orchestration, n int) (any, error) {
			ask.Start(o, "enough")
			o.Sleep(time.Hour)
			return nil, errGone
		}, history.Failed, "gone"},
		{"a canceled future alone is no cancellation", func(o *reprise.Orchestration, n int) (any, error) {
			f := never.Start(o, reprise.None{})
			f.Cancel(o)
			return f.Await(o)
		}, history.Failed, "canceled: it never began"},
		{"cleanup is shielded", func(o *reprise.Orchestration, n int) (any, error) {
			ask.Start(o, "enough")
			err := o.Sleep(time.Hour)
			_ = o.Shielded(func(o *reprise.Orchestration) error {
				n, _ = double.Call(o, n)
				return o.Sleep(time.Minute)
			})
			return nil, fmt.Errorf("%d at %v: %w", n, o.Now().Sub(began), err)
		}, history.Canceled, "14 at 1m0s: canceled: enough"},
		{"a shield that began before", func(o *reprise.Orchestration, n int) (any, error) {
			ask.Start(o, "enough")
			err := o.Shielded(func(o *reprise.Orchestration) error { return o.Sleep(time.Minute) })
			return fmt.Sprint(err, o.Canceled(), o.Now().Sub(began)), nil
		}, history.Completed, `"\u003cnil\u003e canceled: enough 1m0s"`},
		{"a shield in a scope that is canceled", func(o *reprise.Orchestration, n int) (any, error) {
			return nil, o.Scope(func(o *reprise.Orchestration) error {
				ask.Start(o, "enough")
				return o.Shielded(func(inner *reprise.Orchestration) error {
					f := double.Start(inner, n)
					_, err := never.Start(o, reprise.None{}).Await(inner)
					n, _ := f.Await(inner)
					return fmt.Errorf("%d: %w", n, err)
				})
			})
		}, history.Canceled, "14: canceled: enough: it never began"},
		{"the first of many", func(o *reprise.Orchestration, n int) (any, error) {
			done := o.Timer(0)
			_, _ = done.Await(o)
			ask.Start(o, "enough")
			deadline := o.Timer(time.Hour)
			first, err := reprise.First(o, deadline, never.Start(o, reprise.None{}))
			if first != -1 {
				return first, errors.New("a canceled future passes for one that is done")
			}
			if first, err := reprise.First(o, deadline, done); first != 1 {
				return first, err
			}
			return nil, err
		}, history.Canceled, "canceled: enough"},
		{"until a condition holds", func(o *reprise.Orchestration, n int) (any, error) {
			ask.Start(o, "enough")
			within := o.Within(time.Minute, func(o *reprise.Orchestration) error {
				return o.WaitUntil(func() bool { return o.Now().Sub(began) > time.Hour })
			})
			held := o.WaitUntil(func() bool { return true })
			return nil, fmt.Errorf("%v, %v: %w", within, held, o.WaitUntil(func() bool { return false }))
		}, history.Canceled, "canceled: enough, <nil>: canceled: enough"},
		{"old rules: by itself", func(o *reprise.Orchestration, n int) (any, error) {
			o.Cancel(errGone)
			err := o.Sleep(time.Hour)
			if !errors.Is(err, errGone) {
				return nil, errors.New("the cause is lost")
			}
			return nil, err
		}, history.Canceled, "canceled: gone"},
		{"without a reason", func(o *reprise.Orchestration, n int) (any, error) {
			o.Cancel(nil)
			return nil, o.Sleep(time.Hour)
		}, history.Canceled, "canceled"},
		{"all of many say it once", func(o *reprise.Orchestration, n int) (any, error) {
			ask.Start(o, "enough")
			_, err := reprise.All(o, never.Start(o, reprise.None{}), never.Start(o, reprise.None{}), never.Start(o, reprise.None{}))
			return nil, err
		}, history.Canceled, "canceled: enough"},
		{"old rules: as completed", func(o *reprise.Orchestration, n int) (any, error) {
			ask.Start(o, "enough")
			count := 0
			for _, r := range reprise.AsCompleted(o, never.Start(o, reprise.None{}), double.Start(o, n), never.Start(o, reprise.None{})) {
				if errors.Is(r.Err, reprise.ErrCanceled) {
					count++
				}
			}
			return count, nil
		}, history.Completed, "3"},
		{"on the way to a new execution", func(o *reprise.Orchestration, n int) (any, error) {
			err := test.ContinueAsNew(o, 8)
			ask.Start(o, "enough")
			o.Sleep(time.Hour)
			return nil, err
		}, history.Canceled, "canceled: enough"},
		{"goes on shielded", func(o *reprise.Orchestration, n int) (any, error) {
			if n == 8 {
				return n, o.Canceled()
			}
			ask.Start(o, "enough")
			o.Sleep(time.Hour)
			return nil, o.Shielded(func(o *reprise.Orchestration) error { return test.ContinueAsNew(o, 8) })
		}, history.Completed, "8"},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := both(t, with(c.fn, rulesOf(c.name)...), "test", "7", "never")
			got := string(r.end.Result)
			if r.end.Failure != nil {
				got = r.end.Failure.Message
			}
			if r.end.Status != c.status || got != c.want {
				t.Errorf("%s %s, want %s %s\n%s", r.end.Status, got, c.status, c.want, r.history())
			}
		})
	}
}

// A sub-orchestration in a canceled scope is asked to end, and its outcome is awaited.
func TestCancelChildren(t *testing.T) {
	for _, c := range []struct {
		name string
		wait func(o *reprise.Orchestration, f reprise.Future[int]) error
	}{
		{"await", func(o *reprise.Orchestration, f reprise.Future[int]) error { _, err := f.Await(o); return err }},
		{"all", func(o *reprise.Orchestration, f reprise.Future[int]) error { _, err := reprise.All(o, f); return err }},
		{"any", func(o *reprise.Orchestration, f reprise.Future[int]) error {
			_, _, err := reprise.Any(o, f)
			return err
		}},
		{"with timeout", func(o *reprise.Orchestration, f reprise.Future[int]) error {
			_, err := reprise.WithTimeout(o, time.Hour, f)
			return err
		}},
		{"as completed", func(o *reprise.Orchestration, f reprise.Future[int]) (err error) {
			for i, r := range reprise.AsCompleted(o, never.Start(o, reprise.None{}), f) {
				if err = r.Err; i == 1 {
					break
				}
			}
			return err
		}},
		{"first", func(o *reprise.Orchestration, f reprise.Future[int]) error {
			if first, _ := reprise.First(o, o.Timer(time.Hour), f); !f.Done() {
				return fmt.Errorf("First has returned %d before the end of the child", first)
			}
			_, err := f.Await(o)
			return err
		}},
		{"left behind by a race", func(o *reprise.Orchestration, f reprise.Future[int]) error {
			_, _ = reprise.Race(o, f, never.Start(o, reprise.None{})) // the activity is canceled first
			_, err := f.Await(o)
			return err
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := both(t, with(func(o *reprise.Orchestration, n int) (any, error) {
				f := held.Start(o, n, reprise.Retry(3, time.Hour))
				ask.Start(o, "enough")
				return nil, c.wait(o, f)
			}), "test", "7", "never", "held")
			if r.end.Status != history.Canceled || r.end.Failure.Message != "the child was canceled: enough" {
				t.Errorf("%s %+v\n%s", r.end.Status, r.end.Failure, r.history())
			}
			if n := strings.Count(r.history(), "SubOrchestrationInstanceCanceled"); n != 1 || !strings.Contains(r.history(), `SubOrchestrationInstanceCanceled of=#1 request reason="enough"`) {
				t.Errorf("the child was not asked once:\n%s", r.history())
			}
		})
	}
}

func TestScopes(t *testing.T) {
	for _, c := range []struct {
		name string
		fn   func(o *reprise.Orchestration, n int) (any, error)
		want string
	}{
		{"in time", func(o *reprise.Orchestration, n int) (any, error) {
			err := o.Within(time.Hour, func(o *reprise.Orchestration) (err error) {
				n, err = double.Call(o, n)
				return err
			})
			return n, err
		}, "14"},
		{"old rules: too late", func(o *reprise.Orchestration, n int) (any, error) {
			err := o.Within(time.Hour, func(o *reprise.Orchestration) error {
				_, err := never.Call(o, reprise.None{})
				return err
			})
			return []any{errors.Is(err, reprise.ErrTimeout), errors.Is(err, reprise.ErrCanceled), err.Error(), o.Canceled() == nil, o.Now().Sub(began).String()}, nil
		}, `[true,true,"canceled: not done within 1h0m0s",true,"1h0m0s"]`},
		{"old rules: nested, the outer one ends first", func(o *reprise.Orchestration, n int) (any, error) {
			var inner error
			err := o.Within(time.Hour, func(o *reprise.Orchestration) error {
				inner = o.Within(2*time.Hour, func(o *reprise.Orchestration) error { return o.Sleep(24 * time.Hour) })
				return o.Sleep(0)
			})
			return []any{inner == err, errors.Is(err, reprise.ErrTimeout), o.Now().Sub(began).String()}, nil
		}, `[true,true,"1h0m0s"]`},
		{"nested, the inner one ends first", func(o *reprise.Orchestration, n int) (any, error) {
			var inner error
			err := o.Within(2*time.Hour, func(o *reprise.Orchestration) error {
				inner = o.Within(time.Hour, func(o *reprise.Orchestration) error { return o.Sleep(24 * time.Hour) })
				return o.Sleep(time.Minute)
			})
			return []any{errors.Is(inner, reprise.ErrTimeout), err, o.Now().Sub(began).String()}, nil
		}, `[true,null,"1h1m0s"]`},
		{"old rules: what is left open is canceled", func(o *reprise.Orchestration, n int) (any, error) {
			var f reprise.Future[int]
			err := o.Scope(func(o *reprise.Orchestration) error {
				f = never.Start(o, reprise.None{})
				return nil
			})
			_, canceled := f.Await(o)
			return []any{err, canceled.Error()}, nil
		}, `[null,"canceled: its scope has ended"]`},
		{"a wait for what is not of the scope", func(o *reprise.Orchestration, n int) (any, error) {
			f := o.Timer(2 * time.Hour)
			err := o.Within(time.Hour, func(o *reprise.Orchestration) error {
				_, err := f.Await(o)
				return err
			})
			_, later := f.Await(o)
			return []any{errors.Is(err, reprise.ErrTimeout), later, o.Now().Sub(began).String()}, nil
		}, `[true,null,"2h0m0s"]`},
		{"by its code", func(o *reprise.Orchestration, n int) (any, error) {
			err := o.Scope(func(o *reprise.Orchestration) error {
				first, rest := double.Start(o, n), never.Start(o, reprise.None{})
				if _, err := first.Await(o); err != nil {
					return err
				}
				o.Cancel(errGone)
				o.Cancel(errOther) // once is enough
				_, err := rest.Await(o)
				return err
			})
			return []any{errors.Is(err, errGone), errors.Is(err, errOther), errors.Is(err, reprise.ErrCanceled), o.Canceled() == nil}, nil
		}, `[true,false,true,true]`},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := both(t, with(c.fn, rulesOf(c.name)...), "test", "7", "never")
			if got := output(t, r); got != c.want {
				t.Errorf("%s, want %s\n%s", got, c.want, r.history())
			}
		})
	}
}

// A cancellation is recognized on every node.
func TestTimeoutOfAScopeTravels(t *testing.T) {
	r := both(t, with(func(o *reprise.Orchestration, n int) (any, error) {
		return nil, o.Within(time.Hour, func(o *reprise.Orchestration) error {
			return fmt.Errorf("step: %w", o.Sleep(24*time.Hour))
		})
	}), "test", "7")
	err := reprise.ErrorOf(reprise.JSON, r.end.Failure)
	if errors.Is(err, reprise.ErrCanceled) || !errors.Is(err, reprise.ErrTimeout) || !strings.Contains(err.Error(), "not done within 1h0m0s") {
		t.Errorf("%v: %+v", err, r.end.Failure)
	}
	if r.end.Status != history.Failed { // the orchestration itself was not canceled
		t.Errorf("status %s", r.end.Status)
	}
}

// When its deadline has passed, an orchestration is canceled and may clean up.
func TestDeadline(t *testing.T) {
	for _, c := range []struct {
		name   string
		fn     func(o *reprise.Orchestration, n int) (any, error)
		status history.Status
		want   string
	}{
		{"in time", func(o *reprise.Orchestration, n int) (any, error) { return n, o.Sleep(time.Minute) }, history.Completed, "7"},
		{"old rules: too late", func(o *reprise.Orchestration, n int) (any, error) {
			err := o.Sleep(24 * time.Hour)
			_ = o.Shielded(func(o *reprise.Orchestration) error { return o.Sleep(time.Minute) })
			return nil, fmt.Errorf("%v, at %v: %w", errors.Is(err, reprise.ErrTimeout), o.Now().Sub(began), err)
		}, history.Canceled, "true, at 1h1m0s: canceled: the orchestration's deadline has passed"},
		{"it is kept", func(o *reprise.Orchestration, n int) (any, error) {
			if err := o.Sleep(25 * time.Minute); err != nil {
				return nil, fmt.Errorf("round %d: %w", n, err)
			}
			return nil, test.ContinueAsNew(o, n+1)
		}, history.Canceled, "round 9: canceled: the orchestration's deadline has passed"},
	} {
		for _, rebuild := range []bool{false, true} {
			r := &run{registry: with(c.fn, rulesOf(c.name)...)(), rebuild: rebuild}
			r.execute(t, &history.ExecutionStarted{Name: "test", ExecutionID: "00ff", Input: history.Payload("7"), Deadline: began.Add(time.Hour)}, "instance")
			got := string(r.end.Result)
			if r.end.Failure != nil {
				got = r.end.Failure.Message
			}
			if r.end.Status != c.status || got != c.want {
				t.Errorf("%s: %s %s, want %s %s\n%s", c.name, r.end.Status, got, c.status, c.want, r.history())
			}
		}
	}
}

// Code that ignores its cancellation ends with an error that names the line.
func TestLoopAfterCancellation(t *testing.T) {
	for _, c := range []struct {
		name string
		fn   func(o *reprise.Orchestration, n int) error
	}{
		{"steps and pauses", func(o *reprise.Orchestration, n int) error {
			for {
				_, _ = double.Call(o, n)
				_ = o.Sleep(time.Minute)
			}
		}},
		{"in a part that took too long", func(o *reprise.Orchestration, n int) error {
			return o.Within(time.Hour, func(o *reprise.Orchestration) error {
				for {
					_ = o.Sleep(time.Minute)
				}
			})
		}},
		{"until a condition holds", func(o *reprise.Orchestration, n int) error {
			for o.WaitUntil(func() bool { return false }) != nil {
			}
			return nil
		}},
		{"in a coroutine", func(o *reprise.Orchestration, n int) error {
			var group reprise.WaitGroup
			group.Go(o, func(o *reprise.Orchestration) {
				for {
					_ = o.Scope(func(o *reprise.Orchestration) error { return o.Sleep(time.Minute) })
				}
			})
			return o.Shielded(func(o *reprise.Orchestration) error { return group.Wait(o) })
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			undone := 0
			r := both(t, with(func(o *reprise.Orchestration, n int) (_ any, err error) {
				var saga reprise.Saga
				defer saga.Compensate(o, &err)
				saga.OnFailure(o, "it", func(o *reprise.Orchestration) error { undone++; return o.Sleep(time.Minute) })
				o.Go(func(o *reprise.Orchestration) {
					_ = o.Sleep(2 * time.Hour)
					ask.Start(o, "enough")
				})
				return nil, c.fn(o, n)
			}), "test", "7")
			if r.end.Status != history.Failed || !strings.Contains(r.end.Failure.Message, "endless loop after a cancellation") ||
				!strings.Contains(r.end.Failure.Message, "scope_test.go:") || undone == 0 {
				t.Errorf("%s %+v, undone %d", r.end.Status, r.end.Failure, undone)
			}
		})
	}
}

// encodings counts how often a value was encoded.
type encodings struct{ n *int }

func (e encodings) MarshalJSON() ([]byte, error) { *e.n++; return []byte("{}"), nil }

func (encodings) UnmarshalJSON([]byte) error { return nil }

// A canceled scope refuses a step before it encodes the input, which may be large.
func TestRefusedStepsCostLittle(t *testing.T) {
	n := 0
	input := encodings{&n}
	r := both(t, with(func(o *reprise.Orchestration, _ int) (any, error) {
		o.Cancel(nil)
		_, child := reprise.NewOrchestrator[encodings, int]("child").Call(o, input)
		_, activity := reprise.NewActivity[encodings, int]("activity").Call(o, input)
		return nil, errors.Join(child, activity)
	}), "test", "7")
	if r.end.Status != history.Canceled || n > 0 {
		t.Errorf("%s, encoded %d times", r.end.Status, n)
	}
}

// A cleanup may try many steps after the cancellation, and ignore that they fail.
func TestLongCleanupAfterCancellation(t *testing.T) {
	r := both(t, with(func(o *reprise.Orchestration, n int) (any, error) {
		ask.Start(o, "enough")
		err := o.Sleep(time.Hour)
		for range 2 {
			for range 60_000 {
				_ = o.WaitUntil(func() bool { return false })
			}
			_ = o.Shielded(func(o *reprise.Orchestration) error { return o.Sleep(time.Minute) })
		}
		return nil, err
	}), "test", "7")
	if r.end.Status != history.Canceled {
		t.Errorf("%s %+v", r.end.Status, r.end.Failure)
	}
}
