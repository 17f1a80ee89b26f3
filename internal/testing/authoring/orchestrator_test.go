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

var (
	kid    = reprise.NewOrchestrator[int, string]("kid")
	clumsy = reprise.NewOrchestrator[string, reprise.None]("clumsy")
	parent = reprise.NewOrchestrator[int, any]("parent")
)

// family binds a parent and the children that it may have.
func family(fn func(o *reprise.Orchestration, n int) (any, error)) func() *reprise.Registry {
	return func() *reprise.Registry {
		r := with(fn)()
		reprise.Bind(r, parent, fn)
		reprise.Bind(r, kid, func(o *reprise.Orchestration, n int) (string, error) {
			twice, err := double.Call(o, n)
			return fmt.Sprintf("%s of %s: %d", o.InstanceID(), o.Parent().Instance, twice), err
		})
		reprise.Bind(r, clumsy, func(o *reprise.Orchestration, how string) (reprise.None, error) {
			_, err := fails.Call(o, how)
			return reprise.None{}, err
		})
		return r
	}
}

func TestChildren(t *testing.T) {
	for _, c := range []struct {
		name string
		fn   func(o *reprise.Orchestration, n int) (any, error)
		want string
	}{
		{"call", func(o *reprise.Orchestration, n int) (any, error) {
			return kid.Call(o, n, reprise.ChildID("kid-1"))
		}, `"kid-1 of instance: 14"`},
		{"derived IDs differ", func(o *reprise.Orchestration, n int) (any, error) {
			all, err := reprise.All(o, kid.Start(o, 1), kid.Start(o, 2))
			return len(all) == 2 && all[0][:9] != all[1][:9], err
		}, "true"},
		{"three levels keep an error's identity", func(o *reprise.Orchestration, n int) (any, error) {
			if n > 0 {
				_, err := parent.Call(o, n-3)
				if n == 7 {
					return errors.Is(err, errGone), nil
				}
				return nil, fmt.Errorf("level %d: %w", n, err)
			}
			_, err := clumsy.Call(o, "gone")
			return nil, err
		}, "true"},
		{"retries", func(o *reprise.Orchestration, n int) (any, error) {
			_, err := clumsy.Call(o, "gone", reprise.Retry(3, time.Minute))
			return []any{err.Error(), o.Now().Sub(began).String()}, nil
		}, `["look for it: gone","3m0s"]`},
		{"no retry of what is not retryable", func(o *reprise.Orchestration, n int) (any, error) {
			_, err := clumsy.Call(o, "fatal", reprise.Retry(3, time.Minute))
			return []any{reprise.IsNonRetryable(err), o.Now().Sub(began).String()}, nil
		}, `[true,"0s"]`},
		{"names, versions and tags that nobody could keep", func(o *reprise.Orchestration, n int) (any, error) {
			tags := map[string]string{"k": strings.Repeat("v", history.MaxTagsBytes)}
			_, name := reprise.NewOrchestrator[int, int]("a\x00b").Call(o, n)
			_, version := kid.Call(o, n, reprise.ChildVersion("1\x002"))
			_, detached := kid.Version(strings.Repeat("9", history.MaxNameBytes+1)).StartDetached(o, n)
			_, tagged := kid.Call(o, n, reprise.ChildTags(tags))
			_, unnamed := kid.Call(o, n, reprise.ChildTags(map[string]string{"": "v"}))
			_, garbled := kid.Call(o, n, reprise.ChildTags(map[string]string{"k": "\xff"}), reprise.ChildID("good"))
			_, activity := reprise.NewActivity[int, int]("\xff").Call(o, n)
			for i, err := range []error{name, version, detached, tagged, unnamed, garbled, activity} {
				if err == nil {
					return i, nil
				}
			}
			return strings.Count(fmt.Sprint(name, version, detached, tagged, unnamed, garbled, activity), "start"), nil
		}, "7"},
		{"detached", func(o *reprise.Orchestration, n int) (any, error) {
			return kid.StartDetached(o, n)
		}, `"00ff:0001"`},
		{"an invalid ID", func(o *reprise.Orchestration, n int) (any, error) {
			_, err := kid.Call(o, n, reprise.ChildID("@entity"))
			var invalid *history.InvalidIDError
			return errors.As(err, &invalid), nil
		}, "true"},
		{"a race", func(o *reprise.Orchestration, n int) (any, error) {
			_, err := reprise.WithTimeout(o, time.Hour, reprise.NewOrchestrator[int, int]("held").Start(o, n))
			return errors.Is(err, reprise.ErrTimeout), nil
		}, "true"},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := both(t, family(c.fn), "test", "7", "held")
			if got := output(t, r); got != c.want {
				t.Errorf("%s, want %s\n%s", got, c.want, r.history())
			}
		})
	}
}

// Failures of sub-orchestrations that Reprise creates are errors that callers can
// recognize.
func TestChildErrors(t *testing.T) {
	for typ, want := range map[string]error{
		history.FailureTerminated: reprise.ErrTerminated,
		history.FailureExists:     reprise.ErrInstanceExists,
		history.FailureTimeout:    reprise.ErrTimeout,
		history.FailureTooDeep:    reprise.ErrTooDeep,
		history.FailureFlooded:    reprise.ErrFlooded,
	} {
		err := fmt.Errorf("wrapped: %w", reprise.ErrorOf(reprise.JSON, &history.Failure{Type: typ, Message: "why"}))
		if !errors.Is(err, want) || errors.Is(err, reprise.ErrCanceled) || !strings.Contains(err.Error(), "why") {
			t.Errorf("%s: %v", typ, err)
		}
	}
	if err := reprise.ErrorOf(reprise.JSON, &history.Failure{Message: "why"}); errors.Is(err, reprise.ErrTerminated) {
		t.Error("an ordinary failure passes for a termination")
	}
}

// The time limit of a sub-orchestration is recorded with its start.
func TestChildTimeout(t *testing.T) {
	r := both(t, with(func(o *reprise.Orchestration, n int) (any, error) {
		_, wrong := held.Call(o, n, reprise.Timeout(0))
		_, err := held.StartDetached(o, n, reprise.Timeout(time.Minute))
		ask.Start(o, "enough")
		_, ended := held.Call(o, n, reprise.Timeout(time.Hour))
		return []string{wrong.Error(), ended.Error()}, err
	}), "test", "7", "held")
	if got, want := output(t, r), `["start sub-orchestration \"held\": timeout of 0s; it must be above 0","the child was canceled: enough"]`; got != want {
		t.Errorf("%s, want %s\n%s", got, want, r.history())
	}
	var timeouts []time.Duration
	for _, e := range r.recorded {
		if b, ok := e.Body.(*history.SubOrchestrationInstanceCreated); ok {
			timeouts = append(timeouts, b.Timeout)
		}
	}
	if len(timeouts) != 2 || timeouts[0] != time.Minute || timeouts[1] != time.Hour {
		t.Errorf("timeouts %v", timeouts)
	}
}

func TestContinueAsNew(t *testing.T) {
	for _, c := range []struct {
		name string
		fn   func(o *reprise.Orchestration, n int) (any, error)
		want string
	}{
		{"counts down", func(o *reprise.Orchestration, n int) (any, error) {
			if _, err := double.Call(o, n); err != nil {
				return nil, err
			}
			if n > 0 {
				return nil, test.ContinueAsNew(o, n-1)
			}
			return "done", nil
		}, `"done"`},
		{"keeps events in their order", func(o *reprise.Orchestration, n int) (any, error) {
			if n == 7 {
				for _, by := range []string{"a", "b", "c"} {
					if err := approved.Send(o, o.InstanceID(), decision{By: by}); err != nil {
						return nil, err
					}
				}
				first, err := approved.Await(o)
				if err != nil || first.By != "a" {
					return first, err
				}
				other := reprise.NewEvent[decision]("other")
				if err := other.Send(o, o.InstanceID(), decision{By: "d"}); err != nil {
					return nil, err
				}
				if _, err := other.Await(o); err != nil { // so that the others have arrived
					return nil, err
				}
				return nil, test.ContinueAsNew(o, 8)
			}
			b, err := approved.Await(o)
			if err != nil {
				return nil, err
			}
			c, err := approved.Await(o)
			return b.By + c.By, err
		}, `"bc"`},
		{"in another version", func(o *reprise.Orchestration, n int) (any, error) {
			switch {
			case n == 7:
				return nil, test.ContinueAsNew(o, 8, reprise.NextVersion("2.0"))
			case n == 8 && o.Version() == "2.0":
				return nil, test.ContinueAsNew(o, 9) // it stays
			}
			return o.Version(), nil
		}, `"2.0"`},
		{"in no such version", func(o *reprise.Orchestration, n int) (any, error) {
			err := test.ContinueAsNew(o, 8, reprise.NextVersion("2\x00"))
			return err.Error(), nil
		}, `"continue orchestration \"test\" as new: version: the name \"2\\x00\" has control characters"`},
		{"not as another", func(o *reprise.Orchestration, n int) (any, error) {
			return kid.ContinueAsNew(o, n).Error(), nil
		}, `"orchestration \"test\" cannot continue as \"kid\""`},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := both(t, with(c.fn), "test", "7")
			if got := output(t, r); got != c.want {
				t.Errorf("%s, want %s\n%s", got, c.want, r.history())
			}
		})
	}
}

// An orchestrator that forgets to return the error of ContinueAsNew must not look completed.
func TestContinueAsNewNotReturned(t *testing.T) {
	r := both(t, with(func(o *reprise.Orchestration, n int) (any, error) {
		_ = test.ContinueAsNew(o, n+1)
		return "done", nil
	}), "test", "7")
	if r.end.Status != history.Failed || !strings.Contains(r.end.Failure.Message, "must return the error") {
		t.Errorf("%s %s %+v", r.end.Status, r.end.Result, r.end.Failure)
	}
}

// A loop that calls ShouldContinueAsNew stops soon after the history has become long.
func TestShouldContinueAsNew(t *testing.T) {
	var lengths []int
	r := &run{registry: with(func(o *reprise.Orchestration, round int) (any, error) {
		for n := 0; ; n++ {
			if _, err := double.Call(o, n); err != nil {
				return nil, err
			}
			if o.ShouldContinueAsNew() {
				break
			}
		}
		if lengths = append(lengths, o.HistoryLength()); round > 0 {
			return "done", nil
		}
		return nil, test.ContinueAsNew(o, round+1)
	})()}
	r.start(t, "test", "0")
	if got, want := output(t, r), `"done"`; got != want || len(lengths) != 2 || lengths[0] != lengths[1] || lengths[0] < 10_000 || lengths[0] > 10_003 {
		t.Errorf("%s; the histories had %v events", got, lengths)
	}
}
